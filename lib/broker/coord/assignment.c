/* Sorted sets of partitions and of topic names. Any thread. */
#include "broker/coord/assignment.h"

#include <stdlib.h>

/* Returns the number of distinct items. */
static size_t sort_distinct(void *items, size_t count, size_t size, int (*compare)(const void *, const void *)) {
    char *at = items;
    size_t kept = 1;
    if (count < 2) return count;
    qsort(items, count, size, compare);
    for (size_t i = 1; i < count; i++)
        if (compare(at + (kept - 1) * size, at + i * size) != 0) memmove(at + kept++ * size, at + i * size, size);
    return kept;
}

static int by_partition(const void *a, const void *b) {
    const cnk_assigned *x = a, *y = b;
    const int order = memcmp(&x->topic, &y->topic, sizeof x->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void cnk_assignment_sort(cnk_assignment *set) {
    set->count = sort_distinct(set->at, set->count, sizeof *set->at, by_partition);
}

const cnk_assigned *cnk_assignment_find(cnk_assignment set, const cnk_assigned *p) {
    return set.count ? bsearch(p, set.at, set.count, sizeof *p, by_partition) : NULL;
}

size_t cnk_assignment_common(cnk_assignment a, cnk_assignment b) {
    size_t common = 0;
    for (size_t i = 0, j = 0; i < a.count && j < b.count;) {
        const int order = by_partition(&a.at[i], &b.at[j]);
        common += order == 0;
        i += order <= 0;
        j += order >= 0;
    }
    return common;
}

bool cnk_assignment_equal(cnk_assignment a, cnk_assignment b) {
    return a.count == b.count && (a.at == b.at || cnk_assignment_common(a, b) == a.count);
}

size_t cnk_assignment_topic_end(cnk_assignment set, size_t from) {
    size_t end = from + 1;
    while (end < set.count && cnk_uuid_equal(&set.at[end].topic, &set.at[from].topic)) end++;
    return end;
}

size_t cnk_assignment_topic_count(cnk_assignment set) {
    size_t count = 0;
    for (size_t i = 0; i < set.count; i = cnk_assignment_topic_end(set, i)) count++;
    return count;
}

int cnk_names_compare(cnk_text a, cnk_text b) {
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len ? memcmp(a.p, b.p, len) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_name(const void *a, const void *b) {
    return cnk_names_compare(*(const cnk_text *)a, *(const cnk_text *)b);
}

void cnk_names_sort(cnk_names *names) {
    names->count = sort_distinct(names->at, names->count, sizeof *names->at, by_name);
}

const cnk_text *cnk_names_find(cnk_names names, cnk_text name) {
    return names.count ? bsearch(&name, names.at, names.count, sizeof name, by_name) : NULL;
}

bool cnk_names_equal(cnk_names a, cnk_names b) {
    if (a.count != b.count) return false;
    for (size_t i = 0; i < a.count; i++)
        if (!cnk_text_equal(a.at[i], b.at[i])) return false;
    return true;
}

void *cnk_copier_array(cnk_copier *c, size_t count, size_t size) {
    void *p = c->error == 0 && count <= SIZE_MAX / size ? cnk_arena_alloc(c->arena, count * size) : NULL;
    if (p == NULL) c->error = CHRONIK_ENOMEM;
    return p ? memset(p, 0, count * size) : NULL;
}

cnk_text cnk_copier_text(cnk_copier *c, cnk_text text) {
    char *p = text.p ? cnk_copier_array(c, text.len, 1) : NULL;
    return p ? (cnk_text){memcpy(p, text.p, text.len), text.len} : (cnk_text){NULL, 0};
}

cnk_names cnk_copier_names(cnk_copier *c, cnk_names names) {
    cnk_names copy = {cnk_copier_array(c, names.count, sizeof *copy.at), 0};
    for (; copy.at && copy.count < names.count; copy.count++)
        copy.at[copy.count] = cnk_copier_text(c, names.at[copy.count]);
    return copy;
}

cnk_assignment cnk_copier_assignment(cnk_copier *c, cnk_assignment set) {
    cnk_assigned *at = set.count ? cnk_copier_array(c, set.count, sizeof *at) : NULL;
    return at ? (cnk_assignment){memcpy(at, set.at, set.count * sizeof *at), set.count} : (cnk_assignment){NULL, 0};
}

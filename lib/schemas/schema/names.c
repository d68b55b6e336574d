#include "schemas/schema/names.h"

#include <stdlib.h>

bool cnk_schema_names_init(cnk_schema_walk *w, cnk_schema_names *names, size_t capacity) {
    *names = (cnk_schema_names){cnk_schema_alloc(w, capacity, sizeof *names->entries), 0};
    return names->entries != NULL;
}

void cnk_schema_names_add(cnk_schema_names *names, cnk_text name, const void *item) {
    names->entries[names->count] = (cnk_schema_name){name, item, names->count};
    names->count++;
}

static int by_name(const void *left, const void *right) {
    const cnk_text a = ((const cnk_schema_name *)left)->name, b = ((const cnk_schema_name *)right)->name;
    const int order = a.len && b.len ? memcmp(a.p, b.p, a.len < b.len ? a.len : b.len) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_name_and_position(const void *left, const void *right) {
    const cnk_schema_name *a = left, *b = right;
    const int order = by_name(a, b);
    return order ? order : (a->position > b->position) - (a->position < b->position);
}

const char *cnk_schema_names_sort(cnk_schema_names *names) {
    if (names->count > 1) qsort(names->entries, names->count, sizeof *names->entries, by_name_and_position);
    for (size_t i = 1; i < names->count; i++)
        if (by_name(&names->entries[i - 1], &names->entries[i]) == 0) return names->entries[i].name.p;
    return NULL;
}

const cnk_schema_name *cnk_schema_names_find(const cnk_schema_names *names, cnk_text name) {
    const cnk_schema_name key = {.name = name};
    return names->count ? bsearch(&key, names->entries, names->count, sizeof key, by_name) : NULL;
}

cnk_schema_names cnk_schema_names_of(cnk_schema_walk *w, const cnk_json_value *container) {
    cnk_schema_names names = {0};
    if (!container || !container->count || !cnk_schema_names_init(w, &names, container->count)) return names;
    for (const cnk_json_value *v = container->first; v; v = v->next) {
        const cnk_text name = container->type == CNK_JSON_OBJECT ? v->name : v->text;
        cnk_schema_names_add(&names, name, v);
        cnk_schema_step(w, 4 + name.len / 16);
    }
    cnk_schema_names_sort(&names);
    return names;
}

const cnk_json_value **cnk_schema_names_match(cnk_schema_walk *w, const cnk_schema_names *names,
                                              const cnk_json_value *object,
                                              bool (*is_alias)(const void *item, cnk_text name)) {
    if (object->type != CNK_JSON_OBJECT) cnk_schema_fail(w, "expected an object");
    const cnk_json_value **members =
        cnk_schema_step(w, names->count) ? cnk_calloc(names->count + 1, sizeof *members) : NULL;
    if (!members) cnk_schema_ok(w, CHRONIK_ENOMEM);
    for (const cnk_json_value *v = object->first; members && v && !w->rc; v = v->next) {
        const cnk_schema_name *known = cnk_schema_names_find(names, v->name);
        for (size_t i = 0; !known && is_alias && i < names->count && cnk_schema_step(w, 1); i++)
            if (is_alias(names->entries[i].item, v->name)) known = &names->entries[i];
        if (!known && strchr(v->name.p, '@')) continue;
        if (!known)
            cnk_schema_no_field(w, v);
        else if (members[known->position])
            cnk_schema_fail(w, "the field \"%s\" occurs twice", v->name.p);
        else
            members[known->position] = v;
    }
    if (!w->rc) return members;
    cnk_free(members);
    return NULL;
}

const cnk_json_value *cnk_schema_next_annotation(cnk_schema_walk *w, const cnk_schema_names *names,
                                                 const cnk_json_value *member) {
    while (member && (!strchr(member->name.p, '@') || cnk_schema_names_find(names, member->name)))
        member = member->next;
    if (member && !w->rc && cnk_text_is(member->name, CNK_SCHEMA_LOST)) {
        w->is_final = true;
        cnk_schema_fail(w, "the stored record has data that its JSON lacks, such as text that is not UTF-8. To send it "
                           "without, remove \"" CNK_SCHEMA_LOST "\"");
    }
    return w->rc ? NULL : member;
}

bool cnk_schema_no_field(cnk_schema_walk *w, const cnk_json_value *member) {
    return cnk_schema_fail(w, "the schema has no field \"%s\"", member->name.p);
}

bool cnk_schema_name_in(cnk_text name, const char *words) {
    while (*words) {
        const size_t len = strcspn(words, " ");
        if (cnk_text_equal(name, (cnk_text){words, len})) return true;
        words += len + (words[len] == ' ');
    }
    return false;
}

/* Which fields the records of a topic have (_mapping): those of the newest ones, with their kinds. There is no schema: other records may have others.
 *
 * Owner: the job of the search. */
#include "query/mapping.h"

#include <string.h>

#include "base/put.h"
#include "query/query.h"

enum { FIELDS_MAX = 1000, DEPTH_MAX = 20, TREE_MEMORY_MAX = 16 << 20 };

typedef enum kind { KIND_NONE, KIND_LONG, KIND_DOUBLE, KIND_BOOLEAN, KIND_TEXT, KIND_OBJECT } kind;

typedef struct field {
    cnk_text name;
    kind kind;
    struct field *first, *next;
} field;

typedef struct fields {
    query_search *search;
    size_t count;
} fields;

/* ---- what there is ---------------------------------------------------------------------------------------------------- */

/* NULL: there are enough. */
static field *find(fields *f, field *in, cnk_text name) {
    field **last = &in->first;
    while (*last && !cnk_text_equal((*last)->name, name)) last = &(*last)->next;
    if (*last || f->count == FIELDS_MAX) return *last;
    field *made = cnk_arena_alloc(&f->search->arena, sizeof *made + name.len);
    if (!made) return NULL;
    char *copy = (char *)(made + 1);
    if (name.len) memcpy(copy, name.p, name.len);
    *made = (field){.name = {copy, name.len}};
    f->count++;
    return *last = made;
}

static kind kind_of(const cnk_json_value *v) {
    switch (v->type) {
    case CNK_JSON_OBJECT: return KIND_OBJECT;
    case CNK_JSON_NUMBER: return strpbrk(v->text.p, ".eE") ? KIND_DOUBLE : KIND_LONG;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: return KIND_BOOLEAN;
    case CNK_JSON_STRING: return KIND_TEXT;
    default: return KIND_NONE;
    }
}

/* Of records that differ: numbers with and without a fraction are double; else an object stays one, and the rest is text. */
static kind both(kind a, kind b) {
    if (a == KIND_NONE || a == b) return b;
    if (b == KIND_NONE) return a;
    if (a == KIND_OBJECT || b == KIND_OBJECT) return KIND_OBJECT;
    return a <= KIND_DOUBLE && b <= KIND_DOUBLE ? KIND_DOUBLE : KIND_TEXT;
}

static void learn(fields *f, field *at, const cnk_json_value *v, int depth) {
    if (v->type == CNK_JSON_ARRAY) { /* a field has the kind of its elements */
        for (const cnk_json_value *e = v->first; e && depth < DEPTH_MAX; e = e->next) learn(f, at, e, depth + 1);
        return;
    }
    at->kind = both(at->kind, kind_of(v));
    for (const cnk_json_value *m = v->type == CNK_JSON_OBJECT ? v->first : NULL; m && depth < DEPTH_MAX; m = m->next) {
        field *member = find(f, at, m->name);
        if (member) learn(f, member, m, depth + 1);
    }
}

static void learn_value(fields *f, field *value, const cnk_record *r) {
    const cnk_json_value *tree;
    cnk_arena arena;
    if (!r->value) return;
    cnk_arena_init(&arena, 4096, TREE_MEMORY_MAX);
    if (cnk_json_tree(r->value, (size_t)r->value_len, &arena, NULL, &tree) == 0)
        learn(f, value, tree, 0);
    else
        value->kind = both(value->kind, KIND_TEXT);
    cnk_arena_free(&arena);
}

static void learn_headers(fields *f, field *headers, const cnk_record *r) {
    cnk_record_header h;
    cnk_reader reader = cnk_record_headers(r);
    while (cnk_record_header_next(&reader, &h)) {
        field *header = find(f, headers, (cnk_text){(const char *)h.key, (size_t)h.key_len});
        if (header) header->kind = KIND_TEXT;
    }
}

/* ---- the answer ------------------------------------------------------------------------------------------------------- */

static void put_fields(cnk_writer *w, const field *first) {
    for (const field *f = first; f; f = f->next) {
        static const char *const texts[] = {[KIND_NONE] = "{\"type\":\"keyword\"}", /* null everywhere */
                                            [KIND_LONG] = "{\"type\":\"long\"}",
                                            [KIND_DOUBLE] = "{\"type\":\"double\"}",
                                            [KIND_BOOLEAN] = "{\"type\":\"boolean\"}",
                                            [KIND_TEXT] =
                                                "{\"type\":\"text\",\"fields\":{\"keyword\":{\"type\":\"keyword\"}}}"};
        if (f != first) cnk_put(w, ",");
        cnk_json_write(w, f->name.p, f->name.len);
        cnk_put(w, ":");
        if (f->kind != KIND_OBJECT) {
            cnk_put(w, texts[f->kind]);
            continue;
        }
        cnk_put(w, "{\"properties\":{");
        put_fields(w, f->first);
        cnk_put(w, "}}");
    }
}

static void put_topic(query_search *s, cnk_writer *w, const search_target *first) {
    const cnk_text topic = first->topic;
    fields f = {.search = s};
    field value = {.name = {"value", 5}}, headers = {.name = {"headers", 7}, .kind = KIND_OBJECT};
    for (size_t i = 0; i < s->page.count; i++) {
        if (!cnk_text_equal(s->page.hits[i]->target->topic, topic)) continue;
        learn_value(&f, &value, &s->page.hits[i]->record);
        learn_headers(&f, &headers, &s->page.hits[i]->record);
    }
    if (value.kind == KIND_NONE) value.kind = KIND_TEXT;
    headers.next = &value;
    cnk_json_write(w, topic.p, topic.len);
    cnk_put(w, ":{\"mappings\":{");
    if (first->mappings) {
        cnk_put(w, "\"_meta\":{\"made_with\":");
        cnk_put(w, first->mappings);
        cnk_put(w, "},");
    }
    cnk_put(w, "\"properties\":{\"@timestamp\":{\"type\":\"date\"},\"timestamp\":{\"type\":\"date\"},"
               "\"topic\":{\"type\":\"keyword\"},\"partition\":{\"type\":\"integer\"},\"offset\":{\"type\":\"long\"},"
               "\"key\":{\"type\":\"keyword\"},");
    put_fields(w, &headers);
    cnk_put(w, "}}}");
}

void cnk_query_fields_put(query_search *s, cnk_writer *w) {
    cnk_put(w, "{");
    for (size_t i = 0; i < s->target_count; i++) {
        if (i > 0 && s->targets[i].topic.p == s->targets[i - 1].topic.p) continue; /* another partition of it */
        if (i > 0) cnk_put(w, ",\n");
        put_topic(s, w, &s->targets[i]);
    }
    cnk_put(w, "}\n");
}

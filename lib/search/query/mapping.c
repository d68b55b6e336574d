/* Which fields the records of a topic have (_mapping, _field_caps): those of the newest ones, with their kinds. There is no schema: other records may have others.
 *
 * Owner: the job of the search. */
#include "search/query/mapping.h"

#include <string.h>

#include "platform/base/json_writer.h"
#include "replication/meta/index_topic.h"
#include "search/match/date.h"
#include "search/query/document.h"
#include "search/query/hit_decoded.h"
#include "search/query/query.h"

enum { FIELDS_MAX = 1000, DEPTH_MAX = 20, TREE_MEMORY_MAX = 16 << 20 };

typedef enum kind { KIND_NONE, KIND_LONG, KIND_DOUBLE, KIND_BOOLEAN, KIND_DATE, KIND_TEXT, KIND_OBJECT } kind;
static const char *const types[] = {
    "keyword" /* null everywhere */, "long", "double", "boolean", "date", "text", "object"};

static const struct {
    const char *name, *type;
} parts[] = {{"@timestamp", "date"},   {"timestamp", "date"}, {"topic", "keyword"},
             {"partition", "integer"}, {"offset", "long"},    {"key", "keyword"}};

typedef struct field {
    cnk_text name;
    kind kind;
    struct field *first, *next;
} field;

typedef struct fields {
    query_search *search;
    size_t count;
    field value, headers;
} fields;

/* ---- what there is ---------------------------------------------------------------------------------------------------- */

/* NULL: there are enough. */
static field *find(fields *f, field *in, cnk_text name) {
    field **last = &in->first;
    while (*last && !cnk_text_equal((*last)->name, name)) last = &(*last)->next;
    if (*last || f->count == FIELDS_MAX) return *last;
    field *made = cnk_arena_alloc(&f->search->arena, sizeof *made + name.len);
    if (!made) f->search->answer.error = CHRONIK_ENOMEM;
    if (!made) return NULL;
    char *copy = (char *)(made + 1);
    if (name.len) memcpy(copy, name.p, name.len);
    *made = (field){.name = {copy, name.len}};
    f->count++;
    return *last = made;
}

/* The mapping of records calls every string a text. */
static bool is_date(const query_search *s, cnk_text text) {
    int64_t ms;
    return (s->form.documents || s->kind == SEARCH_FIELD_CAPS) && cnk_date_is_meant(text) &&
           cnk_date_of_value(text, &ms);
}

static kind kind_of(const fields *f, const cnk_json_value *v) {
    switch (v->type) {
    case CNK_JSON_OBJECT: return KIND_OBJECT;
    case CNK_JSON_NUMBER: return strpbrk(v->text.p, ".eE") ? KIND_DOUBLE : KIND_LONG;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: return KIND_BOOLEAN;
    case CNK_JSON_STRING: return is_date(f->search, v->text) ? KIND_DATE : KIND_TEXT;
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
    at->kind = both(at->kind, kind_of(f, v));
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
    const cnk_text json = cnk_search_json_of(r);
    if (cnk_json_tree(json.p, json.len, &arena, NULL, &tree) == 0)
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

/* `only` NULL: of all topics together. */
static fields fields_of(query_search *s, const cnk_text *only) {
    fields f = {.search = s, .value = {.name = {"value", 5}}, .headers = {.name = {"headers", 7}, .kind = KIND_OBJECT}};
    for (size_t i = 0; i < s->page.count; i++) {
        if (only && !cnk_text_equal(s->page.hits[i]->target->topic, *only)) continue;
        const cnk_record decoded = cnk_query_decoded_record(s->page.hits[i]);
        learn_value(&f, &f.value, &decoded);
        learn_headers(&f, &f.headers, &s->page.hits[i]->record);
    }
    if (f.value.kind == KIND_NONE) f.value.kind = KIND_TEXT;
    return f;
}

/* ---- _mapping --------------------------------------------------------------------------------------------------------- */

static void put_fields(cnk_writer *w, const field *first) {
    for (const field *f = first; f; f = f->next) {
        cnk_json_key_text(w, f->name);
        cnk_json_object(w, NULL);
        if (f->kind == KIND_OBJECT) {
            cnk_json_object(w, "properties");
            put_fields(w, f->first);
            cnk_json_object_end(w);
        } else {
            cnk_json_string(w, "type", types[f->kind]);
        }
        if (f->kind == KIND_TEXT) cnk_json_raw(w, "fields", "{\"keyword\":{\"type\":\"keyword\"}}");
        cnk_json_object_end(w);
    }
}

/* A document's fields stand beside `value`, unless a query would take their names for parts of the record. */
static void lift_fields(field *value) {
    field **last = &value->next;
    for (field **at = &value->first, *f; (f = *at);) {
        if (cnk_query_is_reserved(f->name)) {
            at = &f->next;
            continue;
        }
        *at = f->next;
        *last = f;
        last = &f->next;
    }
    *last = NULL;
}

static void put_topic(query_search *s, cnk_writer *w, const search_target *first) {
    fields f = fields_of(s, &first->topic);
    f.headers.next = &f.value;
    if (s->form.documents) lift_fields(&f.value);
    cnk_json_key_text(w, first->topic);
    cnk_json_object(w, NULL);
    cnk_json_object(w, "mappings");
    if (first->mappings) {
        const char *members;
        (void)cnk_meta_mapped_shards(first->mappings, &members);
        cnk_json_object(w, "_meta");
        cnk_json_raw(w, "made_with", "{");
        cnk_write_bytes(w, members, strlen(members));
        cnk_json_object_end(w);
    }
    cnk_json_object(w, "properties");
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        cnk_json_object(w, parts[i].name);
        cnk_json_string(w, "type", parts[i].type);
        cnk_json_object_end(w);
    }
    put_fields(w, &f.headers);
    cnk_json_object_end(w);
    cnk_json_object_end(w);
    cnk_json_object_end(w);
}

void cnk_query_fields_put(query_search *s, cnk_writer *w) {
    cnk_json_object(w, NULL);
    for (size_t i = 0; i < s->target_count; i++) {
        if (i > 0 && s->targets[i].topic.p == s->targets[i - 1].topic.p) continue; /* another partition of it */
        if (i > 0) cnk_json_line(w);
        put_topic(s, w, &s->targets[i]);
    }
    cnk_json_finish(w);
}

/* ---- _field_caps ------------------------------------------------------------------------------------------------------ */

static void put_caps(const query_search *s, cnk_writer *w, search_origin origin, cnk_text path, const char *type) {
    search_names names = {
        .patterns = s->form.fields, .origin = origin, .path = path, .has_keyword = strcmp(type, "text") == 0};
    const bool usable = strcmp(type, "object") != 0;
    while (cnk_query_names_next(&names) && (names.has_keyword || !names.keyword)) {
        const char *shown = names.keyword ? "keyword" : type;
        cnk_json_key_text(w, names.name);
        cnk_json_object(w, NULL);
        cnk_json_object(w, shown);
        cnk_json_string(w, "type", shown);
        cnk_json_bool(w, "metadata_field", false);
        cnk_json_bool(w, "searchable", usable);
        cnk_json_bool(w, "aggregatable", usable);
        cnk_json_object_end(w);
        cnk_json_object_end(w);
    }
}

static void put_caps_in(const query_search *s, cnk_writer *w, search_origin origin, const field *object,
                        char path[SEARCH_PATH_MAX], size_t len) {
    const size_t begin = len + (len > 0);
    for (const field *f = object->first; f; f = f->next) {
        if (begin + f->name.len >= SEARCH_PATH_MAX) continue;
        path[len] = '.';
        memcpy(path + begin, f->name.p, f->name.len);
        put_caps(s, w, origin, (cnk_text){path, begin + f->name.len}, types[f->kind]);
        put_caps_in(s, w, origin, f, path, begin + f->name.len);
    }
}

void cnk_query_field_caps_put(query_search *s, cnk_writer *w) {
    const fields f = fields_of(s, NULL);
    char path[SEARCH_PATH_MAX];
    cnk_json_array(w, "indices");
    for (size_t i = 0; i < s->target_count; i++) {
        if (i > 0 && cnk_text_equal(s->targets[i].topic, s->targets[i - 1].topic)) continue;
        cnk_json_text(w, NULL, s->targets[i].topic);
    }
    cnk_json_array_end(w);
    cnk_json_object(w, "fields");
    for (size_t i = 0; s->target_count > 0 && i < sizeof parts / sizeof parts[0]; i++)
        put_caps(s, w, ORIGIN_PLACE, cnk_text_of(parts[i].name), parts[i].type);
    if (s->target_count > 0) put_caps(s, w, ORIGIN_VALUE, cnk_text_of(""), types[f.value.kind]);
    put_caps_in(s, w, ORIGIN_HEADER, &f.headers, path, 0);
    put_caps_in(s, w, ORIGIN_VALUE, &f.value, path, 0);
    cnk_json_object_end(w);
}

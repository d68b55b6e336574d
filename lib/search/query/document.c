/* JSON from a record is written anew and never pasted, since it may have bytes that a strict parser refuses. One such record must not spoil a response. */
#include "search/query/document.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/json_writer.h"
#include "search/match/text.h"
#include "search/query/hit_decoded.h"

typedef struct reader {
    cnk_json json;
    uint8_t *plain; /* room for any text without its escapes; NULL: none has had any */
    size_t size;
    char path[SEARCH_PATH_MAX];
    size_t path_len; /* SEARCH_PATH_MAX: too long */
    int error;
} reader;

static cnk_json_type reader_open(reader *r, const cnk_record *record) {
    const cnk_text json = cnk_search_json_of(record);
    r->plain = NULL;
    r->size = json.len;
    r->path_len = 0;
    r->error = 0;
    cnk_json_open(&r->json, json.p, json.len);
    return cnk_json_next(&r->json);
}

/* Of the token at hand. It lives until the next call. */
static cnk_text text_of(reader *r, cnk_json_type type) {
    if (type == CNK_JSON_NULL) return cnk_text_of("null");
    if (type == CNK_JSON_TRUE || type == CNK_JSON_FALSE) return cnk_text_of(type == CNK_JSON_TRUE ? "true" : "false");
    if (type == CNK_JSON_NUMBER || !r->json.escaped) return r->json.text;
    if (!r->plain) r->plain = cnk_malloc(r->size);
    if (r->plain) return (cnk_text){(const char *)r->plain, cnk_json_unescape(r->json.text, r->plain)};
    r->error = CHRONIK_ENOMEM;
    return r->json.text;
}

/* The type of the next element or member of the container whose path has `outer` bytes. END: there is none. */
static cnk_json_type next_in(reader *r, size_t outer, cnk_text *ret_name) {
    cnk_json_type type = cnk_json_next(&r->json);
    *ret_name = (cnk_text){NULL, 0};
    r->path_len = outer;
    if (type == CNK_JSON_NAME) {
        const size_t begin = outer + (outer > 0);
        *ret_name = text_of(r, type);
        r->path_len = begin + ret_name->len < SEARCH_PATH_MAX ? begin + ret_name->len : SEARCH_PATH_MAX;
        if (r->path_len < SEARCH_PATH_MAX) {
            r->path[outer] = '.';
            memcpy(r->path + begin, ret_name->p, ret_name->len);
        }
        type = cnk_json_next(&r->json);
    }
    if (!r->error && (type == CNK_JSON_ERROR || r->json.depth > SEARCH_DOCUMENT_DEPTH_MAX)) r->error = CHRONIK_EINVAL;
    return r->error || type == CNK_JSON_OBJECT_END || type == CNK_JSON_ARRAY_END ? CNK_JSON_END : type;
}

/* 0: all of the value was JSON. EINVAL, ENOMEM. */
static int reader_close(reader *r) {
    cnk_free(r->plain);
    return r->error ? r->error : cnk_json_next(&r->json) == CNK_JSON_END ? 0 : CHRONIK_EINVAL;
}

static bool is_container(cnk_json_type type) { return type == CNK_JSON_OBJECT || type == CNK_JSON_ARRAY; }

/* ---- copies ----------------------------------------------------------------------------------------------------------- */

/* Go refuses a number that no double can hold, so that becomes a string. */
void cnk_query_scalar_put(cnk_writer *w, cnk_json_type type, cnk_text text) {
    double number;
    if (type == CNK_JSON_STRING || (type == CNK_JSON_NUMBER && !cnk_number_read(text, &number)))
        cnk_json_text(w, NULL, text);
    else
        cnk_json_splice(w, text.p, text.len);
}

static bool is_named(const search_pattern *p, const reader *r) {
    const cnk_text path = {r->path, r->path_len};
    const size_t full = strlen("value.");
    for (; p && path.len < SEARCH_PATH_MAX; p = p->next)
        if (cnk_query_name_matches(p->text, path) ||
            (strncmp(p->text.p, "value.", full) == 0 &&
             cnk_query_name_matches((cnk_text){p->text.p + full, p->text.len - full}, path)))
            return true;
    return false;
}

/* An object that no pattern names stays if it has a member that one names. */
static void copy_contents(reader *r, cnk_writer *w, const search_form *form, bool all, const char *const *taken) {
    const size_t outer = r->path_len;
    cnk_text name;
    for (cnk_json_type type; (type = next_in(r, outer, &name)) != CNK_JSON_END;) {
        const size_t before = w->len;
        bool included = all || (name.p && is_named(form->includes, r)),
             excluded = name.p && is_named(form->excludes, r);
        for (size_t i = 0; name.p && taken && taken[i]; i++) excluded |= cnk_text_is(name, taken[i]);
        if (name.p) cnk_json_key_text(w, name);
        if (is_container(type)) {
            (type == CNK_JSON_OBJECT ? cnk_json_object : cnk_json_array)(w, NULL);
            const size_t begin = w->len;
            copy_contents(r, w, form, included, NULL);
            included |= w->len > begin;
            (type == CNK_JSON_OBJECT ? cnk_json_object_end : cnk_json_array_end)(w);
        } else if (included) {
            cnk_query_scalar_put(w, type, text_of(r, type));
        }
        if (excluded || !included) w->len = before;
    }
}

bool cnk_query_document_put(cnk_writer *w, const cnk_record *record, const search_form *form,
                            const char *const *taken) {
    const size_t before = w->len;
    reader r;
    if (reader_open(&r, record) != CNK_JSON_OBJECT) return false;
    copy_contents(&r, w, form, !form->includes, taken);
    const int rc = reader_close(&r);
    if (rc == CHRONIK_ENOMEM) w->error = rc;
    if (rc) w->len = before;
    return rc == 0;
}

/* ---- values ----------------------------------------------------------------------------------------------------------- */

static void add(search_values *v, search_origin origin, cnk_json_type type, cnk_text path, cnk_text text) {
    const size_t bytes = path.len + text.len + 1;
    if (!v->error && v->arena.total + v->count * sizeof *v->at + bytes > SEARCH_VALUES_BYTES_MAX)
        v->error = CHRONIK_ETOOLARGE;
    if (v->error || path.len >= SEARCH_PATH_MAX) return;
    char *copy = cnk_arena_alloc(&v->arena, bytes);
    if (!copy || cnk_array_reserve((void **)&v->at, &v->capacity, v->count + 1, sizeof *v->at)) {
        v->error = CHRONIK_ENOMEM;
        return;
    }
    if (path.len) memcpy(copy, path.p, path.len);
    memcpy(copy + path.len, text.p, text.len);
    copy[bytes - 1] = '\0';
    v->at[v->count] = (search_value){origin, type, {copy, path.len}, {copy + path.len, text.len}, v->count};
    v->count++;
}

static void add_bytes(search_values *v, search_origin origin, cnk_text path, const uint8_t *p, int32_t len) {
    if (p && cnk_query_is_utf8(p, (size_t)len))
        add(v, origin, CNK_JSON_STRING, path, (cnk_text){(const char *)p, (size_t)len});
}

static void add_number(search_values *v, search_origin origin, const char *name, int64_t number) {
    char room[CNK_DIGITS_MAX];
    add(v, origin, CNK_JSON_NUMBER, cnk_text_of(name), cnk_digits(number, room));
}

static void add_json(search_values *v, reader *r, cnk_json_type type) {
    const size_t outer = r->path_len;
    cnk_text name;
    if (is_container(type))
        while ((type = next_in(r, outer, &name)) != CNK_JSON_END) add_json(v, r, type);
    else if (type != CNK_JSON_NULL && type != CNK_JSON_ERROR)
        add(v, ORIGIN_VALUE, type, (cnk_text){r->path, outer}, text_of(r, type));
}

static int compare_fields(const search_value *a, const search_value *b) {
    if (a->origin != b->origin) return a->origin < b->origin ? -1 : 1;
    if (a->path.len != b->path.len) return a->path.len < b->path.len ? -1 : 1;
    return memcmp(a->path.p, b->path.p, a->path.len);
}

static int compare_values(const void *x, const void *y) {
    const search_value *a = x, *b = y;
    const int order = compare_fields(a, b);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

void cnk_query_values_read(search_values *v, const search_hit *hit) {
    const cnk_record decoded = cnk_query_decoded_record(hit), *record = &decoded;
    cnk_reader headers = cnk_record_headers(record);
    reader r;
    *v = (search_values){0};
    cnk_arena_init(&v->arena, 4096, 0);
    add_json(v, &r, reader_open(&r, record));
    const int rc = reader_close(&r);
    if (rc == CHRONIK_ENOMEM) v->error = rc;
    if (rc) v->count = 0;
    if (rc) add_bytes(v, ORIGIN_VALUE, cnk_text_of(""), record->value, record->value_len);
    add_bytes(v, ORIGIN_KEY, cnk_text_of("key"), record->key, record->key_len);
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        add_bytes(v, ORIGIN_HEADER, (cnk_text){(const char *)h.key, (size_t)h.key_len}, h.value, h.value_len);
    add(v, ORIGIN_PLACE, CNK_JSON_STRING, cnk_text_of("topic"), hit->target->topic);
    add_number(v, ORIGIN_PLACE, "partition", hit->target->partition);
    add_number(v, ORIGIN_PLACE, "offset", record->offset);
    add_number(v, ORIGIN_TIME, "timestamp", record->timestamp);
    add_number(v, ORIGIN_TIME, "@timestamp", record->timestamp);
    if (!v->error) qsort(v->at, v->count, sizeof *v->at, compare_values);
}

size_t cnk_query_values_of_field(const search_values *v, size_t first) {
    size_t end = first + 1;
    while (end < v->count && compare_fields(&v->at[first], &v->at[end]) == 0) end++;
    return end - first;
}

static int compare_with_field(const void *x, const void *y) { return compare_fields(x, y); }

bool cnk_query_values_have(const search_values *v, cnk_text path) {
    const search_value wanted = {.origin = ORIGIN_VALUE, .path = path};
    return v->count > 0 && bsearch(&wanted, v->at, v->count, sizeof *v->at, compare_with_field);
}

void cnk_query_values_free(search_values *v) {
    cnk_free(v->at);
    cnk_arena_free(&v->arena);
}

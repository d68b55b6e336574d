/* Goes through the values of a record. A value that begins like an object, a list or a string is JSON if all of it is; else it is text. */
#include "search/match/values.h"

#include <string.h>

#include "schemas/decode/hidden.h"

enum { SCHEMA_BYTES = 5 }; /* 0 and the number of a schema, before the value */

bool cnk_search_reserve(struct cnk_matcher_text *text, size_t size) {
    if (text->size >= size) return true;
    uint8_t *p = cnk_realloc(text->p, size + size / 2 + 64);
    if (!p) return false;
    text->p = p;
    text->size = size + size / 2 + 64;
    return true;
}

/* Bytes that are no text may have texts in them. Mostly they stand between bytes that separate; but the length before one, or what comes
 * behind it, may look like a letter. So each text that stands behind its length is also looked at alone, as Protobuf writes it, and behind twice
 * its length, as Avro does. */
static void go_into(search_walk *w, search_part part, cnk_text path, cnk_text value) {
    size_t known = 0; /* from the byte behind the length up to here all is printable ASCII */
    for (size_t i = 1; i < value.len; i++) {
        const size_t n = (uint8_t)value.p[i - 1], lens[] = {n, n % 2 ? 0 : n / 2};
        if (n == 0 || n > 127) continue;
        if (known < i) known = i;
        while (known < value.len && value.p[known] >= ' ' && value.p[known] <= '~') known++;
        for (const size_t *len = lens; len < lens + 2; len++) {
            if (*len == 0 || *len > value.len - i) continue;
            if (i + *len <= known || cnk_text_is_plain((cnk_text){value.p + known, i + *len - known}))
                w->value(w, part, path, (cnk_text){value.p + i, *len}, true);
        }
    }
}

static void walk_text(search_walk *w, search_part part, cnk_text path, const uint8_t *p, size_t len) {
    const cnk_text value = {(const char *)p, len};
    w->value(w, part, path, value, false);
    if (w->goes_into && w->goes_into(w, part, path, value) && !cnk_text_is_plain(value)) go_into(w, part, path, value);
}

/* Takes the last name from the path, and puts this one there; too long a path is none that a query can have. */
static void path_put(cnk_matcher *m, size_t outer, const cnk_json *json) {
    const size_t room = sizeof m->path, begin = outer + (outer > 0);
    m->path_len = begin + json->text.len;
    if (m->path_len >= room) {
        m->path_len = room;
        return;
    }
    if (outer > 0) m->path[outer] = '.';
    if (json->escaped)
        m->path_len = begin + cnk_json_unescape(json->text, (uint8_t *)m->path + begin);
    else if (json->text.len)
        memcpy(m->path + begin, json->text.p, json->text.len);
}

static void give_empty(search_walk *w, search_part part, cnk_text path, const char *term) {
    if (w->empty) w->empty(w, part, path, cnk_text_of(term));
}

/* False: it is not JSON. */
static bool walk_json(search_walk *w, search_part part, cnk_text bytes) {
    cnk_matcher *m = w->m;
    uint16_t outer[CNK_JSON_DEPTH_MAX + 1]; /* of each depth: how long the path around it is */
    cnk_json json;
    cnk_json_open(&json, bytes.p, bytes.len);
    m->path_len = 0;
    outer[0] = 0;
    for (cnk_json_type type, before = CNK_JSON_END;; before = type) {
        type = cnk_json_next(&json);
        const cnk_text path = {m->path, m->path_len < sizeof m->path ? m->path_len : 0};
        cnk_text text = json.text;
        switch (type) {
        case CNK_JSON_ERROR: return false;
        case CNK_JSON_END: return true;
        case CNK_JSON_NAME: path_put(m, outer[json.depth], &json); continue;
        case CNK_JSON_OBJECT:
        case CNK_JSON_ARRAY: outer[json.depth] = (uint16_t)m->path_len; continue;
        case CNK_JSON_OBJECT_END:
        case CNK_JSON_ARRAY_END:
            if (before == CNK_JSON_OBJECT) give_empty(w, part, path, "#{}");
            if (before == CNK_JSON_ARRAY) give_empty(w, part, path, "#[]");
            m->path_len = outer[json.depth + 1];
            continue;
        case CNK_JSON_NULL: give_empty(w, part, path, "#null"); continue;
        case CNK_JSON_TRUE: text = (cnk_text){"true", 4}; break;
        case CNK_JSON_FALSE: text = (cnk_text){"false", 5}; break;
        case CNK_JSON_NUMBER: break;
        case CNK_JSON_STRING:
            if (!json.escaped) break;
            if (!cnk_search_reserve(&m->plain, text.len)) {
                w->error = CHRONIK_ENOMEM;
                return true;
            }
            text = (cnk_text){(char *)m->plain.p, cnk_json_unescape(text, m->plain.p)};
            break;
        }
        w->at_number = type == CNK_JSON_NUMBER;
        w->value(w, part, path, text, false);
        w->at_number = false;
    }
}

/* The bytes behind a schema's number and blanks, if they begin like JSON; else none. */
static cnk_text json_in(const uint8_t *p, size_t len) {
    size_t at = len > SCHEMA_BYTES && p[0] == 0 ? SCHEMA_BYTES : 0;
    while (at < len && cnk_is_blank(p[at])) at++;
    const bool begins = at < len && (p[at] == '{' || p[at] == '[' || p[at] == '"');
    return (cnk_text){(const char *)p + at, begins ? len - at : 0};
}

/* A log line such as "{main} started" does not. */
static bool begins_as_object(cnk_text text) {
    size_t at = 1;
    if (text.len == 0 || text.p[0] != '{') return false;

    while (at < text.len && cnk_is_blank(text.p[at])) at++;
    return at < text.len && text.p[at] == '"';
}

cnk_text cnk_search_json_of(const cnk_record *r) {
    if (!r->value) return cnk_text_of("");
    const cnk_text json = json_in(r->value, (size_t)r->value_len);
    return json.len > 0 ? json : (cnk_text){(const char *)r->value, (size_t)r->value_len};
}

static bool is_json(cnk_text text) {
    cnk_json json;
    cnk_json_type type;
    cnk_json_open(&json, text.p, text.len);
    do type = cnk_json_next(&json);
    while (type != CNK_JSON_END && type != CNK_JSON_ERROR);
    return type == CNK_JSON_END;
}

cnk_text cnk_search_key_text(cnk_text key, char room[CNK_DIGITS_MAX]) {
    const uint8_t *p = (const uint8_t *)key.p;
    if ((key.len != 4 && key.len != 8) || cnk_text_is_plain(key)) return key;
    return cnk_digits(key.len == 4 ? (int32_t)cnk_load_be32(p) : (int64_t)cnk_load_be64(p), room);
}

/* The bytes may also be a short text behind its length. */
static void walk_numeric_key(search_walk *w, cnk_text key, cnk_text number) {
    const cnk_text none = {"", 0};
    w->value(w, PART_KEY, none, number, false);
    for (size_t len = 2; w->goes_into && len < key.len; len++) {
        const cnk_text tail = {key.p + key.len - len, len};
        const size_t n = (uint8_t)tail.p[-1];
        if ((n == len || n == 2 * len) && cnk_text_is_plain(tail)) w->value(w, PART_KEY, none, tail, true);
    }
}

static void walk_hidden(search_walk *w, search_part part, const cnk_record *r) {
    if (r->header_count == 0) return;
    cnk_reader reader = cnk_record_headers(r);
    for (cnk_record_header h; cnk_record_header_next(&reader, &h) == 1 && cnk_search_hidden_kind(&h);)
        if (cnk_search_hidden_kind(&h) == (part == PART_KEY ? 'k' : 'v'))
            walk_text(w, part, cnk_text_of(CNK_SEARCH_HIDDEN_PATH), h.value, (size_t)h.value_len);
}

void cnk_search_walk_key(search_walk *w, const cnk_record *r) {
    char room[CNK_DIGITS_MAX];
    if (!r->key) return;
    walk_hidden(w, PART_KEY, r);
    const cnk_text key = {(const char *)r->key, (size_t)r->key_len}, text = cnk_search_key_text(key, room);
    if (text.p != key.p) {
        walk_numeric_key(w, key, text);
        return;
    }
    walk_text(w, PART_KEY, (cnk_text){"", 0}, r->key, key.len);
    const cnk_text json = json_in(r->key, key.len);
    if (json.len > 0 && json.p[0] == '{' && is_json(json)) (void)walk_json(w, PART_KEY, json);
}

void cnk_search_walk_headers(search_walk *w, const cnk_record *r) {
    cnk_reader reader = cnk_record_headers(r);
    for (cnk_record_header h; cnk_record_header_next(&reader, &h) == 1;)
        if (cnk_search_hidden_kind(&h))
            continue;
        else if (h.value)
            walk_text(w, PART_HEADER, (cnk_text){(const char *)h.key, (size_t)h.key_len}, h.value, (size_t)h.value_len);
        else
            give_empty(w, PART_HEADER, (cnk_text){(const char *)h.key, (size_t)h.key_len}, "#null");
}

void cnk_search_walk_value(search_walk *w, const cnk_record *r) {
    const uint8_t *p = r->value;
    const size_t len = (size_t)r->value_len;
    if (!p) return;
    walk_hidden(w, PART_VALUE, r);
    const cnk_text json = json_in(p, len);
    if (json.len > 0) {
        if (w->json) w->json(w, true);
        if (walk_json(w, PART_VALUE, json)) return;
        if (w->json) w->json(w, false);
        w->m->met_broken |= begins_as_object(json);
    }
    walk_text(w, PART_VALUE, (cnk_text){"", 0}, p, len);
}

static bool has_control(const uint8_t *p, size_t len) {
    const uint64_t ones = UINT64_C(0x0101010101010101);
    size_t i = 0;
    while (i + 8 <= len && !((cnk_load_le64(p + i) - ones * ' ') & ~cnk_load_le64(p + i) & ones * 0x80)) i += 8;
    for (; i < len; i++)
        if (p[i] < ' ' && !cnk_text_is_plain((cnk_text){(const char *)p + i, 1})) return true;
    return false;
}

bool cnk_search_is_unreadable(const cnk_record *r) {
    enum { HEAD_BYTES = 128 };
    const uint8_t *p = r->value;
    const size_t len = r->value_len < HEAD_BYTES ? (size_t)r->value_len : HEAD_BYTES;
    if (!p || len == 0 || (len > 1 && p[0] == '{' && p[1] == '"')) return false;
    const cnk_text json = json_in(p, len);
    return json.len > 0 && json.p[0] != '"' ? has_control((const uint8_t *)json.p, json.len) : has_control(p, len);
}

bool cnk_search_is_cut(const cnk_record *r) {
    size_t len = r->value ? (size_t)r->value_len : 0;
    while (len > 0 && r->value[len - 1] != '}' && cnk_is_blank(r->value[len - 1])) len--;

    return len > 0 && r->value[len - 1] != '}' && begins_as_object(json_in(r->value, len));
}

void cnk_search_walk_known(search_walk *w, const cnk_values *known) {
    for (size_t i = 0; known && i < known->count; i++)
        w->value(w, (search_part)known->at[i].part, known->at[i].path, known->at[i].text, false);
}

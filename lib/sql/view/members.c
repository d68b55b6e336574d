/* As in a query, the first column with a name keeps it, and the next is "name:1". A column of USING comes once. */
#include "sql/view/members.h"

#include <stdio.h>

#include "platform/base/json_writer.h"

enum { SCHEMA_PREFIX_BYTES = 5, NUMBER_BYTES = 24 };

void cnk_view_members_begin(view_members *m, const cnk_sql_view *view, cnk_writer *to) {
    *m = (view_members){.view = view, .to = to};
    cnk_arena_init(&m->names, 1024, 0);
}

void cnk_view_members_end(view_members *m) {
    cnk_map_free(&m->columns);
    cnk_arena_free(&m->names);
}

static bool is_merged(const view_members *m, cnk_text name) {
    for (const char *const *merged = m->view->merged; *merged; merged++)
        if (cnk_text_is(name, *merged)) return true;
    return false;
}

static bool is_taken(const view_members *m, size_t column, cnk_text name) {
    const uintptr_t holder = (uintptr_t)cnk_map_get_bytes(&m->columns, name.p, name.len);
    return holder != 0 && holder != column + 1;
}

/* Returns the name under which the column may write a member. Without memory the writer fails. */
static cnk_text claim(view_members *m, size_t column, cnk_text name) {
    const size_t len = name.len;
    char *numbered = NULL;
    for (size_t n = 1; is_taken(m, column, name); n++) {
        if (!numbered && (numbered = cnk_arena_alloc(&m->names, len + NUMBER_BYTES))) memcpy(numbered, name.p, len);
        if (!numbered) m->to->error = CHRONIK_ENOMEM;
        if (!numbered) return name;
        name = (cnk_text){numbered, len + (size_t)snprintf(numbered + len, NUMBER_BYTES, ":%zu", n)};
    }
    if (column + 1 < m->view->shown_count &&
        cnk_map_put_bytes(&m->columns, name.p, name.len, (void *)(uintptr_t)(column + 1)) != 0)
        m->to->error = CHRONIK_ENOMEM;
    return name;
}

static bool is_object(cnk_text text) {
    cnk_json json;
    cnk_json_open(&json, text.p, text.len);
    cnk_json_type type = cnk_json_next(&json);
    if (type != CNK_JSON_OBJECT) return false;
    while (type > CNK_JSON_END) type = cnk_json_next(&json);
    return type == CNK_JSON_END;
}

static bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }

/* Moves from a member's name to the end of its value, and returns that value as it is written. */
static cnk_text take_value(cnk_json *json) {
    const char *begin = json->text.p + json->text.len + 1;
    while (cnk_json_next(json) > CNK_JSON_END && json->depth > 1) continue;
    const char *end = (const char *)json->p;
    while (is_blank(*begin) || *begin == ':') begin++;
    while (is_blank(end[-1])) end--;
    return (cnk_text){begin, (size_t)(end - begin)};
}

static void put_fields(view_members *m, size_t column, cnk_text object) {
    cnk_writer *w = m->to;
    cnk_json json;
    cnk_json_open(&json, object.p, object.len);
    (void)cnk_json_next(&json);
    while (cnk_json_next(&json) == CNK_JSON_NAME) {
        const cnk_text own = json.text, value = take_value(&json);
        if (is_taken(m, column, own) && is_merged(m, own)) continue;
        const cnk_text name = claim(m, column, own);
        cnk_json_key(w, NULL);
        cnk_write_u8(w, '"');
        cnk_write_bytes(w, name.p, name.len);
        cnk_write_bytes(w, "\":", 2);
        cnk_write_bytes(w, value.p, value.len);
    }
}

void cnk_view_members_put(view_members *m, size_t column, const char *name, const cnk_sql_value *value) {
    if (m->view->has_fields[column]) {
        if (value->type == CNK_SQL_NULL) return;
        const size_t skipped = value->text.len > SCHEMA_PREFIX_BYTES && value->text.p[0] == 0 ? SCHEMA_PREFIX_BYTES : 0;
        const cnk_text text = {value->text.p + skipped, value->text.len - skipped};
        if (is_object(text)) {
            put_fields(m, column, text);
            return;
        }
        name = "_value";
    }
    cnk_json_key_text(m->to, claim(m, column, cnk_text_of(name)));
    cnk_sql_value_put(value, m->to);
}

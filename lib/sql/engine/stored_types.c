/* See stored_types.h. A name that would need an escape gets no entry, and so no type. */
#include "sql/engine/stored_types.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/put.h"
#include "platform/sql_syntax/lexer.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/declared.h"
#include "sql/engine/guess.h"

enum { HEAD_BYTES = sizeof "01234567: " };

static sql_type type_named(cnk_text name) {
    if (cnk_text_is(name, "uuid")) return SQL_TYPE_TEXT;
    if (cnk_text_is(name, "int4")) return SQL_TYPE_INTEGER;

    for (sql_type type = SQL_TYPE_ANY; type < SQL_TYPE_COUNT; type++)
        if (cnk_text_is(name, cnk_sql_type_name(type))) return type;
    return SQL_TYPE_ANY;
}

static uint32_t oid_named(cnk_text name) {
    return cnk_text_is(name, "uuid") ? SQL_OID_UUID : cnk_text_is(name, "int4") ? SQL_OID_INT4 : 0;
}

static const char *name_of(const sql_table *t, const sql_declared_field *field, sql_type type) {
    if (field->is_uuid) return "uuid";
    return type == SQL_TYPE_INTEGER && field->is_narrow && t->is_checked ? "int4" : cnk_sql_type_name(type);
}

void cnk_sql_stored_types_read(sql_budget *b, sql_table *t, const char *list) {
    sql_lexer l = cnk_sql_lex(cnk_text_of(list));
    cnk_text path, name;

    while (cnk_sql_lex_name(&l, &path)) {
        const bool is_declared = cnk_sql_lex_take(&l, "declared"), is_guess = cnk_sql_lex_take(&l, "guessed");
        if (path.len == 0 || !cnk_sql_lex_name(&l, &name) || !cnk_sql_lex_take(&l, ",")) return;

        sql_declared_field *field = cnk_sql_declared_add(b, t, path);
        if (!field) return;

        if (cnk_text_is(name, "array")) {
            field->is_array = true;
        } else if (is_declared) {
            field->type = type_named(name);
            field->is_uuid = oid_named(name) == SQL_OID_UUID;
            field->is_narrow = oid_named(name) == SQL_OID_INT4;
        } else if (is_guess) {
            field->kinds |= 1u << type_named(name);
        } else {
            cnk_sql_declared_state(field, type_named(name), oid_named(name));
        }
    }
}

static void put_entry(const char *name, const char *source, const char *type, cnk_writer *to) {
    char entry[SQL_NAME_BYTES_MAX + 40];
    if (!name[0] || strlen(name) > SQL_NAME_BYTES_MAX || strchr(name, '"')) return;

    snprintf(entry, sizeof entry, "\"%s\" %s%s, ", name, source, type);
    if (to->len == 0 || !memmem(to->data, to->len, entry, strlen(entry))) cnk_put(to, entry);
}

void cnk_sql_stored_types_put_fields(const cnk_sql_table *table, cnk_writer *to) {
    const sql_table *t = (const sql_table *)table;

    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++) {
        const char *path = t->columns[i].path;
        const sql_type declared = cnk_sql_declared_type(t, i);
        const sql_type suggested = cnk_sql_is_base64(t, i) ? SQL_TYPE_BYTES : cnk_sql_suggested_type(t, i);

        const sql_declared_field *field = cnk_sql_declared_field(t, path);
        if (declared || cnk_sql_is_declared_uuid(t, i)) put_entry(path, "declared ", name_of(t, field, declared), to);

        const sql_type known = t->is_checked ? cnk_sql_known_type(field) : suggested;
        if (known == SQL_TYPE_INTEGER && !declared)
            put_entry(path, "", name_of(t, field, known), to);
        else if (suggested)
            put_entry(path, known ? "" : "guessed ", cnk_sql_type_name(suggested), to);

        const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(path));
        if (fact && (fact->traits & (SQL_SEEN_LIST | SQL_SEEN_NO_LIST)) == SQL_SEEN_LIST)
            put_entry(path, "", "array", to);
    }
}

/* `*` copies a record's fields, so they keep the types of their schema or of sql.columns. */
static void put_starred(const sql_table *t, cnk_writer *to) {
    if (!t->is_starred || !t->is_checked || !t->declared) return;

    for (const sql_declared_field *it = t->declared->fields; it; it = it->next) {
        const sql_type known = cnk_sql_known_type(it);
        if (known) put_entry(it->path, "", name_of(t, it, known), to);
    }
}

void cnk_sql_stored_types_put_results(const cnk_sql *sql, cnk_writer *to) {
    const cnk_sql_view *view = cnk_sql_view_of(sql);
    const cnk_sql_table *table;
    for (size_t n = 0; view->has_fields && (table = cnk_sql_table_at(sql, n)) != NULL; n++)
        put_starred((const sql_table *)table, to);

    for (size_t i = 0; i < view->shown_count; i++) {
        const sql_type type = cnk_sql_result_type(sql, i);
        const bool is_open = type < SQL_TYPE_ANY || type == SQL_TYPE_NUMBER || type == SQL_TYPE_JSON;
        if (view->has_fields && view->has_fields[i]) continue;

        const char *name = cnk_sql_result_exact_type(sql, i);
        put_entry(cnk_sql_column_name(sql, i), "", name ? name : cnk_sql_type_name(is_open ? SQL_TYPE_ANY : type), to);
    }
}

static const char *head_of(const char *query, char room[HEAD_BYTES]) {
    snprintf(room, HEAD_BYTES, "%08" PRIx32 ": ", cnk_crc32c(0, query, strlen(query)));
    return room;
}

void cnk_sql_stored_types_begin(const char *query, cnk_writer *to) {
    char room[HEAD_BYTES];
    cnk_put(to, head_of(query, room));
}

const char *cnk_sql_stored_types_of_view(const char *query, const char *option) {
    char room[HEAD_BYTES];
    if (!query || !option || strncmp(option, head_of(query, room), HEAD_BYTES - 1) != 0) return NULL;
    return option + HEAD_BYTES - 1;
}

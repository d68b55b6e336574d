/* The numbers are those of PostgreSQL's catalog, which drivers have built in. */
#include "platform/sql_syntax/pg_types.h"

#include <string.h>

/* Results leave under the first row of their type. */
static const sql_pg_type types[] = {
    {"text", "text", NULL, SQL_OID_TEXT, 1009, -1, SQL_TYPE_TEXT},
    {"bool", "boolean", NULL, 16, 1000, 1, SQL_TYPE_BOOLEAN},
    {"int8", "bigint", NULL, 20, 1016, 8, SQL_TYPE_INTEGER},
    {"numeric", "numeric", "decimal", 1700, 1231, -1, SQL_TYPE_DECIMAL},
    {"float8", "double precision", "float", 701, 1022, 8, SQL_TYPE_FLOAT},
    {"bytea", "bytea", NULL, 17, 1001, -1, SQL_TYPE_BYTES},
    {"json", "json", NULL, 114, 199, -1, SQL_TYPE_JSON},
    {"date", "date", NULL, 1082, 1182, 4, SQL_TYPE_DATE},
    {"timestamptz", "timestamp with time zone", NULL, 1184, 1185, 8, SQL_TYPE_TIMESTAMPTZ},
    {"timestamp", "timestamp without time zone", NULL, 1114, 1115, 8, SQL_TYPE_TIMESTAMP},
    {"time", "time without time zone", NULL, 1083, 1183, 8, SQL_TYPE_TIME},
    {"interval", "interval", NULL, 1186, 1187, 16, SQL_TYPE_INTERVAL},
    {"int4", "integer", "int", SQL_OID_INT4, 1007, 4, SQL_TYPE_INTEGER},
    {"int2", "smallint", NULL, SQL_OID_INT2, 1005, 2, SQL_TYPE_INTEGER},
    {"oid", "oid", NULL, SQL_OID_OID, 1028, 4, SQL_TYPE_INTEGER},
    {"float4", "real", NULL, 700, 1021, 4, SQL_TYPE_FLOAT},
    {"varchar", "character varying", NULL, 1043, 1015, -1, SQL_TYPE_TEXT},
    {"bpchar", "character", NULL, 1042, 1014, -1, SQL_TYPE_TEXT},
    {"name", "name", NULL, 19, 1003, SQL_NAME_BYTES_MAX + 1, SQL_TYPE_TEXT},
    {"unknown", "unknown", NULL, 705, 0, -2, SQL_TYPE_TEXT},
    {"uuid", "uuid", NULL, SQL_OID_UUID, 2951, 16, SQL_TYPE_TEXT},
    {"jsonb", "jsonb", NULL, SQL_OID_JSONB, 3807, -1, SQL_TYPE_JSON},
    {"char", "\"char\"", NULL, SQL_OID_CHAR, 1002, 1, SQL_TYPE_TEXT},
};
enum { COUNT = sizeof types / sizeof *types };

const sql_pg_type *cnk_sql_pg_type_at(size_t n) { return n < COUNT ? &types[n] : NULL; }

bool cnk_sql_oid_is_narrow(uint32_t oid) { return oid == SQL_OID_INT4 || oid == SQL_OID_INT2; }

const sql_pg_type *cnk_sql_pg_type_of_oid(uint32_t oid) {
    for (size_t i = 0; oid && i < COUNT; i++)
        if (types[i].oid == oid || types[i].array_oid == oid) return &types[i];
    return NULL;
}

const sql_pg_type *cnk_sql_pg_type_for(sql_type type) {
    for (size_t i = 0; i < COUNT; i++)
        if (types[i].type == type) return &types[i];
    return &types[0];
}

const sql_pg_type *cnk_sql_pg_type_take(sql_lexer *l) {
    for (const sql_pg_type *it = types; it < types + COUNT; it++)
        if (it->oid != SQL_OID_CHAR && (cnk_sql_lex_take(l, it->title) || cnk_sql_lex_take(l, it->name) ||
                                        (it->alias && cnk_sql_lex_take(l, it->alias))))
            return it;
    return NULL;
}

bool cnk_sql_declaration_take(sql_lexer *l, cnk_text *ret_name, const sql_pg_type **ret_type) {
    sql_lexer at = *l;
    if (at.kind == SQL_STRING || !cnk_sql_lex_topic(&at, ret_name)) return false;
    const sql_pg_type *type = cnk_sql_pg_type_take(&at);
    if (!type || (at.kind != SQL_END && !cnk_sql_lex_take(&at, ","))) return false;
    if (ret_name->len == 0 || ret_name->len > SQL_NAME_BYTES_MAX || memchr(ret_name->p, '"', ret_name->len))
        return false;
    *ret_type = type;
    *l = at;
    return true;
}

const char *cnk_sql_declarations_check(cnk_text option) {
    sql_lexer l = cnk_sql_lex(option);
    cnk_text names[SQL_STAR_FIELDS_MAX + 1];
    const sql_pg_type *type;
    for (size_t count = 0; cnk_sql_declaration_take(&l, &names[count], &type); count++) {
        if (count == SQL_STAR_FIELDS_MAX) return "Name at most 500 columns";
        for (size_t i = 0; i < count; i++)
            if (cnk_text_equal(names[i], names[count])) return "Name each column once";
    }
    return l.kind == SQL_END ? NULL
                             : "Write names and types without parentheses, as in: at timestamptz, total numeric, id "
                               "bigint, note text";
}

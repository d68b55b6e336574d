/* Finds the expressions whose results may differ from PostgreSQL's, and puts the functions of differences.c around them. */
#include "sql/engine/type_differences.h"

#include "sql/engine/datum.h"
#include "sql/engine/elements.h"
#include "sql/engine/runtime.h"

/* ---- texts -------------------------------------------------------------------------------------------------------------- */

/* A record's own JSON keeps its text, as PostgreSQL's json does. json() asks for the compact spelling. */
sql_expr *cnk_sql_watch_spelling(const sql_typing *in, sql_expr *value) {
    if (value->type == SQL_TYPE_BYTES) cnk_sql_refuse_difference(in->tree, value->at, SQL_DIFFERS_BYTES_TEXT);
    if (value->type != SQL_TYPE_JSON) return value;
    if (value->sense == SQL_SENSE_ARRAY) return cnk_sql_call(in, value->at, " array_text", value, NULL);

    const bool is_own = value->kind == EXPR_VALUE || value->kind == EXPR_CALL || (value->from && value->from->table);
    if (is_own || (value->function && strcmp(value->function->name, "json") == 0)) return value;
    return cnk_sql_call(in, value->at, " json_text", value, NULL);
}

/* ---- calls -------------------------------------------------------------------------------------------------------------- */

sql_expr *cnk_sql_watch_elements(const sql_typing *in, const sql_from *f, sql_expr *value) {
    sql_elements which = f->is_unnest && !cnk_sql_is_document(value) ? SQL_OF_ARRAY : SQL_OF_MEMBERS;
    if (f->args.count > 1 || strcmp(f->name, "json_tree") == 0) which = SQL_OF_DESCENDANTS;

    return cnk_sql_typed(in->tree, SQL_TYPE_JSON, EXPR_CALL, SQL_ELEMENTS_FUNCTION,
                         cnk_sql_read_as(in, value, SQL_TYPE_JSON),
                         cnk_sql_constant(in->tree, value->at, SQL_TYPE_INTEGER, cnk_sql_integer(which)));
}

/* To PostgreSQL, a || b -> 'k' is (a || b) -> 'k'. It refuses that unless a is JSON. */
static void check_binding(sql_tree *t, const sql_expr *bound, const sql_expr *left) {
    if (!bound->args.at[1]->is_bare_arrow) return;
    if (left->type == SQL_TYPE_JSON || cnk_sql_has_shown(t, left, SQL_SEEN_LIST | SQL_SEEN_OBJECT))
        cnk_sql_refuse_difference(t, bound->at, SQL_DIFFERS_ARROW_BINDING);
}

void cnk_sql_watch_arguments(const sql_typing *in, const sql_expr *bound, const sql_exprs *args) {
    const cnk_text name = cnk_text_of(bound->name);
    if (!cnk_sql_ok(in->tree->budget)) return;

    if (cnk_sql_expr_is(bound, EXPR_INFIX, "||")) check_binding(in->tree, bound, args->at[0]);
    for (size_t i = 0; i < args->count && cnk_sql_is_among(name, "concat concat_ws"); i++)
        args->at[i] = cnk_sql_watch_spelling(in, args->at[i]);
}

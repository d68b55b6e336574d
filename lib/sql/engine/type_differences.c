/* Finds the expressions whose results may differ from PostgreSQL's, and puts the functions of differences.c around them. */
#include "sql/engine/type_differences.h"

#include "sql/engine/datum.h"
#include "sql/engine/digits.h"
#include "sql/engine/elements.h"
#include "sql/engine/reading.h"
#include "sql/engine/runtime.h"

/* ---- values of ->> ------------------------------------------------------------------------------------------------------ */

enum { LINKS_MAX = 16 }; /* so a long list behind IN is watched only in its first literals */

static bool is_extracted(const sql_expr *e) { return e->sense == SQL_SENSE_EXTRACTED; }

static sql_expr *watched(const sql_typing *in, const char *name, sql_expr *extracted, sql_expr *other) {
    sql_expr *call = cnk_sql_call(in, extracted->at, name, extracted, other);
    call->sense = SQL_SENSE_EXTRACTED;
    return call;
}

/* A literal that can only be a text is compared as one. */
static bool may_differ_from_text(const sql_expr *extracted, const sql_expr *other, bool is_order) {
    sql_comparison how;
    if (!is_extracted(extracted) || extracted->args.count > LINKS_MAX) return false;
    if (other->type != SQL_TYPE_LITERAL) return is_order && is_extracted(other);

    return cnk_sql_comparison_find(cnk_sql_operand(extracted), cnk_sql_operand(other), SQL_USE_EQUAL, &how) &&
           how.left.to != SQL_TYPE_LITERAL;
}

static bool is_plain_integer(cnk_text text) {
    return cnk_sql_integer_read(text, &(int64_t){0}) && (text.len == 1 || text.p[0] != '0');
}

void cnk_sql_prepare_operands(const sql_typing *in, const char *op, sql_expr **left, sql_expr **right) {
    const bool is_order = cnk_sql_is_among(cnk_text_of(op), "< <= > >=");
    const bool tests_less = cnk_sql_is_among(cnk_text_of(op), "< >=");
    sql_expr **sides[] = {left, right};

    for (size_t i = 0; i < 2 && cnk_sql_ok(in->tree->budget); i++) {
        *sides[!i] = cnk_sql_beside_array(in, *sides[!i], *sides[i], true);
        if (!may_differ_from_text(*sides[i], *sides[!i], is_order)) continue;
        if (!is_order && is_plain_integer((*sides[!i])->value.text) && cnk_sql_digits_doubt_wholes(in->tree, sides[i]))
            return;

        const char *order = tests_less == (i == 0) ? " extracted_less" : " extracted_greater";
        *sides[i] = watched(in, is_order ? order : " extracted_equal", *sides[i], *sides[!i]);
        return;
    }
}

void cnk_sql_watch_extracted(const sql_typing *in, const sql_exprs *values) {
    sql_tree *t = in->tree;
    sql_expr *number = NULL;

    for (size_t i = 0; i < values->count; i++) {
        if (!is_extracted(values->at[i])) continue;

        if (!number)
            number = cnk_sql_constant(t, values->at[i]->at, SQL_TYPE_INTEGER, cnk_sql_integer(t->extracted_sorts++));
        values->at[i] = watched(in, " extracted_order", values->at[i], number);
    }
}

/* Watches an argument that becomes a timestamptz without a cast. */
static void watch_instant(const sql_typing *in, sql_expr *e) {
    const sql_reading implied = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TIMESTAMPTZ};
    if (!cnk_sql_expr_is(e, EXPR_CALL, SQL_READ_FUNCTION) || !is_extracted(e->args.at[0])) return;

    if (e->args.at[1]->value.integer == cnk_sql_reading_code(implied))
        e->args.at[0] = cnk_sql_call(in, e->at, " extracted_time", e->args.at[0], NULL);
}

/* ---- texts -------------------------------------------------------------------------------------------------------------- */

/* A record's own JSON keeps its text, as PostgreSQL's json does. json() asks for the compact spelling. */
sql_expr *cnk_sql_watch_spelling(const sql_typing *in, sql_expr *value) {
    if (value->type == SQL_TYPE_BYTES)
        return cnk_sql_with_warning(in, value, cnk_sql_difference_text(SQL_DIFFERS_BYTES_TEXT));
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
        cnk_sql_catalog_note(t->catalog, SQL_DIFFERS_ARROW_BINDING);
}

void cnk_sql_watch_arguments(const sql_typing *in, const sql_expr *bound, const sql_exprs *args) {
    const cnk_text name = cnk_text_of(bound->name);
    if (!cnk_sql_ok(in->tree->budget)) return;

    if (cnk_sql_is_among(name, "min max least greatest percentile_disc mode")) cnk_sql_watch_extracted(in, args);
    if (cnk_sql_expr_is(bound, EXPR_INFIX, "||")) check_binding(in->tree, bound, args->at[0]);
    for (size_t i = 0; i < args->count && cnk_sql_is_among(name, "concat concat_ws"); i++)
        args->at[i] = cnk_sql_watch_spelling(in, args->at[i]);
}

static bool is_whole(sql_tree *t, const sql_expr *e) {
    if (e->type == SQL_TYPE_DECIMAL || e->type == SQL_TYPE_FLOAT || e->was_decimal) return false;
    return !cnk_sql_has_shown(t, e, CNK_SQL_HAS_FRACTIONS);
}

bool cnk_sql_are_whole_sums(sql_tree *t, const sql_exprs *values) {
    bool has_sum = false;
    for (size_t i = 0; i < values->count; i++) has_sum |= values->at[i]->sense == SQL_SENSE_WHOLE_SUM;

    for (size_t i = 0; has_sum && i < values->count; i++)
        if (values->at[i]->sense != SQL_SENSE_WHOLE_SUM && !is_whole(t, values->at[i])) return false;
    return has_sum;
}

static bool is_whole_sum(sql_tree *t, const char *name, const sql_expr *call) {
    if (strcmp(name, "sum") != 0 || t->dialect != CNK_SQL_POSTGRES) return false;

    const sql_expr *term = call->args.at[0];
    const bool takes_bits = term->function && cnk_sql_is_among(cnk_text_of(term->function->name), "& | ~ << >>");
    return (call->type == SQL_TYPE_DECIMAL || call->type == SQL_TYPE_AMOUNT) && (!call->is_bigint || takes_bits) &&
           is_whole(t, term);
}

sql_expr *cnk_sql_watch_result(const sql_typing *in, const char *name, sql_expr *call, bool takes_whole_sums) {
    const cnk_text word = cnk_text_of(name);
    if (!cnk_sql_ok(in->tree->budget)) return call;

    for (size_t i = 0; i < call->args.count; i++) watch_instant(in, call->args.at[i]);
    if (cnk_sql_is_among(word, "->> #>>")) call->sense = SQL_SENSE_EXTRACTED;
    if (is_whole_sum(in->tree, name, call)) call->sense = SQL_SENSE_WHOLE_SUM;
    if (!takes_whole_sums || call->type > SQL_TYPE_DECIMAL) return call;

    if (cnk_sql_is_among(word, "+ - * / % mod abs min max coalesce nullif least greatest"))
        call->sense = SQL_SENSE_WHOLE_SUM;
    return cnk_text_is(word, "/") ? cnk_sql_call(in, call->at, " whole_quotient", call, NULL) : call;
}

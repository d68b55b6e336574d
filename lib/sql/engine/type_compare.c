/* Comparisons, BETWEEN and IN. Both sides become keys of one type, which SQLite's own operators compare. */
#include <math.h>

#include "sql/engine/decimal.h"
#include "sql/engine/declared.h"
#include "sql/engine/equalities.h"
#include "sql/engine/nested.h"
#include "sql/engine/origins.h"
#include "sql/engine/reading.h"
#include "sql/engine/times.h"
#include "sql/engine/typer.h"

static sql_expr *infix(sql_tree *t, const char *op, sql_expr *left, sql_expr *right) {
    return cnk_sql_typed(t, SQL_TYPE_BOOLEAN, EXPR_INFIX, op, left, right);
}

static sql_use use_of(const char *op) {
    return op[0] == '=' || op[0] == 'I' || strcmp(op, "<>") == 0 ? SQL_USE_EQUAL : SQL_USE_ORDER;
}

/* Only beside such a number does a long fraction have a key that SQLite orders rightly (keys.c). */
static bool is_short_constant(const sql_expr *e) {
    return e->kind == EXPR_VALUE && cnk_sql_is_number(&e->value) && fabs(cnk_sql_real_of(&e->value)) < 1e15;
}

static bool find(sql_tree *t, const sql_expr *left, const sql_expr *right, sql_use use, sql_comparison *ret) {
    if (!cnk_sql_tree_goes_on(t)) return false;
    if (right->type == SQL_TYPE_LITERAL && cnk_sql_is_among(right->value.text, "infinity -infinity") &&
        cnk_sql_has_times(t, left))
        return cnk_sql_refuse(t, right->at, "no time is infinite" SQL_PLACE ". Write '9999-12-31' or '0001-01-01'");
    if (!cnk_sql_comparison_find(cnk_sql_operand(left), cnk_sql_operand(right), use, ret))
        return cnk_sql_refuse(t, left->at, "the types %s and %s cannot be compared" SQL_PLACE ". Write %s",
                              cnk_sql_type_name(left->type), cnk_sql_type_name(right->type),
                              left->type == SQL_TYPE_INTERVAL || right->type == SQL_TYPE_INTERVAL
                                  ? "extract(epoch FROM x) for an interval's seconds, or INTERVAL '1 hour' beside it"
                                  : "a CAST on one side");

    cnk_sql_equality_of_keys(t, left, right);
    if (use == SQL_USE_ORDER && t->budget->is_checked && cnk_sql_is_exact_type(ret->left.to) &&
        !is_short_constant(left) && !is_short_constant(right)) {
        ret->function = " compare";
        ret->left.use = ret->right.use = SQL_USE_VALUE;
    }
    return true;
}

/* Returns whether neither side gives the other a type, so that 1 differs from "1". */
static bool is_untyped_equality(const sql_comparison *how) {
    return how->left.use == SQL_USE_EQUAL && how->left.to == SQL_TYPE_ANY && how->right.to == SQL_TYPE_ANY &&
           how->left.from > SQL_TYPE_LITERAL && how->right.from > SQL_TYPE_LITERAL;
}

/* Dates, and numerals that are ordered, may need a warning. */
static bool is_plain_text(sql_tree *t, const sql_expr *e, sql_use use) {
    const unsigned doubtful = SQL_SEEN_DATE | (use == SQL_USE_ORDER ? SQL_SEEN_NUMERAL : 0);
    if (e->type != SQL_TYPE_LITERAL) return cnk_sql_assume_without(t, e, SQL_NOT_PLAIN_TEXT | doubtful);
    return cnk_sql_reads_as_number(e->value.text); /* so no search can skip a record that refutes the guess */
}

/* Where only the values can tell how they compare, the records may have shown that all are plain texts, or all numbers. */
static bool compare_plainly(sql_tree *t, const sql_expr *a, const sql_expr *b, sql_use use) {
    if (a->type != SQL_TYPE_LITERAL && b->type != SQL_TYPE_LITERAL && cnk_sql_assume_without(t, a, SQL_NOT_NUMBER))
        return cnk_sql_assume_without(t, b, SQL_NOT_NUMBER);
    return is_plain_text(t, a, use) && is_plain_text(t, b, use);
}

static void note_parameters(sql_tree *t, const sql_expr *a, const sql_expr *b) {
    if (b->type != SQL_TYPE_NULL) cnk_sql_parameter_use(t, a, SQL_TYPE_ANY, b);
    if (a->type != SQL_TYPE_NULL) cnk_sql_parameter_use(t, b, SQL_TYPE_ANY, a);
}

static size_t width_of(const sql_expr *e) { return e->kind == EXPR_ROW ? e->args.count : 1; }
static sql_expr *element_of(sql_expr *e, size_t i) { return e->kind == EXPR_ROW ? e->args.at[i] : e; }

static sql_expr *refuse_widths(sql_tree *t, const sql_expr *left, size_t other) {
    return cnk_sql_refuse_typed(
        t, left->at,
        cnk_sql_tree_print(t, "%zu values are compared with %zu. Name the same number on both sides", width_of(left),
                           other));
}

/* (a, b) < (c, d) is a < c OR (a = c AND b < d). */
static sql_expr *compare_rows(const sql_typing *in, const char *op, sql_expr *left, sql_expr *right) {
    sql_tree *t = in->tree;
    const bool tests_null = op[0] == 'I' && right->kind == EXPR_VALUE && right->type == SQL_TYPE_NULL;
    sql_exprs parts = {0};
    if (width_of(left) != width_of(right) && !tests_null) return refuse_widths(t, left, width_of(right));
    for (size_t i = 0; use_of(op) == SQL_USE_EQUAL && i < left->args.count; i++)
        cnk_sql_exprs_add(t, &parts, cnk_sql_type_comparison(in, op, left->args.at[i], element_of(right, i)));
    if (use_of(op) == SQL_USE_EQUAL)
        return cnk_sql_join_conditions(t, tests_null || strcmp(op, "=") == 0 || strcmp(op, "IS") == 0 ? "AND" : "OR",
                                       parts);
    size_t i = left->args.count - 1;
    sql_expr *rest = cnk_sql_type_comparison(in, op, left->args.at[i], right->args.at[i]);
    while (i-- > 0)
        rest =
            infix(t, "OR", cnk_sql_type_comparison(in, op[0] == '<' ? "<" : ">", left->args.at[i], right->args.at[i]),
                  infix(t, "AND", cnk_sql_type_comparison(in, "=", left->args.at[i], right->args.at[i]), rest));
    return rest;
}

/* Returns the number that a value reads as, or NULL. */
static sql_expr *tried_as_number(const sql_typing *in, sql_expr *e) {
    return cnk_sql_read_by(in, e, (sql_reading){.from = (uint8_t)e->type, .to = SQL_TYPE_FLOAT, .use = SQL_USE_TRY});
}

/* A field equals '42' if it is that text or that number. Either way it reads as 42, and that can be pushed down or looked up.
 * Returns this weaker condition, or NULL. */
static sql_expr *equals_a_number(const sql_typing *in, sql_expr *field, const sql_exprs *literals) {
    if (field->kind != EXPR_COLUMN || in->stage != SQL_STAGE_FILTER) return NULL;
    sql_exprs numbers = {0};
    for (size_t i = 0; i < literals->count; i++) {
        sql_expr *number = literals->at[i]->type == SQL_TYPE_LITERAL ? tried_as_number(in, literals->at[i]) : NULL;
        if (number && cnk_sql_time_read_leniently(literals->at[i]->value.text, NULL, &(sql_spelled_time){0}))
            return NULL;
        if (!number || number->kind != EXPR_VALUE || number->value.type == CNK_SQL_NULL) return NULL;
        cnk_sql_exprs_add(in->tree, &numbers, number);
    }
    sql_expr *among = cnk_sql_typed(in->tree, SQL_TYPE_BOOLEAN, EXPR_IN, "", tried_as_number(in, field), NULL);
    for (size_t i = 0; i < numbers.count; i++) cnk_sql_expr_add(in->tree, among, numbers.at[i]);
    return among;
}

static bool is_declared_number(sql_tree *t, const sql_expr *e) {
    sql_exprs origins = {0};
    if (e->type != SQL_TYPE_MILLIS && cnk_sql_counts(e->type)) cnk_sql_origins_add(t, e, &origins);

    for (size_t i = 0; i < origins.count; i++)
        if (cnk_sql_origin_field(origins.at[i])) return true;
    return false;
}

/* Beside a uuid, a field or a text is read as one. Beside milliseconds, a field loses its type, so that its unit is checked. */
static sql_expr *beside(const sql_typing *in, sql_expr *e, const sql_expr *other, sql_use use) {
    if (other->type == SQL_TYPE_MILLIS && in->tree->budget->is_checked && is_declared_number(in->tree, e))
        return cnk_sql_retyped(in->tree, e, SQL_TYPE_ANY);

    const bool may_be_uuid = e->type == SQL_TYPE_LITERAL || e->type == SQL_TYPE_ANY || e->type == SQL_TYPE_TEXT;
    if (other->sense != SQL_SENSE_UUID || e->sense == SQL_SENSE_UUID || !may_be_uuid) return e;
    return cnk_sql_read_uuid(in, e, e->type == SQL_TYPE_LITERAL ? SQL_USE_CAST : use);
}

/* Returns whether a document is ordered against a value that it can only be compared with as one. */
static bool ranks_with(const sql_expr *document, const sql_expr *other) {
    return cnk_sql_is_document(document) &&
           (other->type == SQL_TYPE_JSON ||
            (other->type == SQL_TYPE_LITERAL && cnk_sql_json_is_container(other->value.text)));
}

static sql_expr *compare_values(const sql_typing *in, const char *op, sql_expr *left, sql_expr *right,
                                bool *ret_is_call) {
    sql_tree *t = in->tree;
    sql_comparison how;
    if (left->kind == EXPR_ROW || right->kind == EXPR_ROW) return compare_rows(in, op, left, right);
    note_parameters(t, left, right);
    if (left->type == SQL_TYPE_NULL || right->type == SQL_TYPE_NULL) return infix(t, op, left, right);
    if (use_of(op) == SQL_USE_ORDER && (ranks_with(left, right) || ranks_with(right, left)))
        return infix(t, op, cnk_sql_call(in, left->at, " rank", left, NULL),
                     cnk_sql_call(in, right->at, " rank", right, NULL));
    left = beside(in, left, right, use_of(op));
    right = beside(in, right, left, use_of(op));
    if (!find(t, left, right, use_of(op), &how)) return left;
    if (how.function && compare_plainly(t, left, right, use_of(op))) return infix(t, op, left, right);
    left = cnk_sql_read_by(in, left, how.left);
    right = cnk_sql_read_by(in, right, how.right);
    if (is_untyped_equality(&how)) cnk_sql_equality_between(t, left, &(sql_exprs){&right, 1});
    if (!how.function) return infix(t, op, left, right);
    *ret_is_call = true;
    return infix(t, op, cnk_sql_call(in, left->at, how.function, left, right),
                 cnk_sql_constant(t, left->at, SQL_TYPE_INTEGER, cnk_sql_integer(0)));
}

sql_expr *cnk_sql_type_comparison(const sql_typing *in, const char *op, sql_expr *left, sql_expr *right) {
    bool is_call = false;
    if (!cnk_sql_tree_goes_on(in->tree)) return left;
    sql_expr *exact = compare_values(in, op, left, right, &is_call);
    sql_expr *weaker = is_call && op[0] == '=' ? equals_a_number(in, left, &(sql_exprs){&right, 1}) : NULL;
    return weaker ? infix(in->tree, "AND", weaker, exact) : exact;
}

bool cnk_sql_comparison_keys(const sql_typing *in, sql_use use, sql_expr *left, const sql_exprs *others,
                             sql_exprs *to) {
    sql_tree *t = in->tree;
    sql_comparison how;
    bool is_chosen = false;
    sql_exprs alike = {0};
    for (size_t i = 0; i < others->count; i++) left = beside(in, left, others->at[i], use);
    for (size_t i = 0; i < others->count && left->sense; i++)
        cnk_sql_exprs_add(t, &alike, beside(in, others->at[i], left, use));
    if (left->sense) others = &alike;
    sql_reading of_left = {.from = (uint8_t)left->type, .to = (uint8_t)left->type};
    for (size_t i = 0; i < others->count; i++) {
        const sql_expr *other = others->at[i];
        if (left->kind == EXPR_ROW || other->kind == EXPR_ROW) return false;
        note_parameters(t, left, other);
        if (other->type == SQL_TYPE_NULL) continue;
        if (!find(t, left, other, use, &how) || (how.function && !compare_plainly(t, left, other, use))) return false;
        const bool are_numbers = (how.left.to == SQL_TYPE_NUMBER || how.left.to == SQL_TYPE_DECIMAL) &&
                                 (of_left.to == SQL_TYPE_NUMBER || of_left.to == SQL_TYPE_DECIMAL);
        if (is_chosen && how.left.to != of_left.to && !are_numbers) return false;
        how.left.doubts_times |= of_left.doubts_times;
        of_left = how.left;
        is_chosen = true;
    }
    sql_expr *key = cnk_sql_read_by(in, left, of_left);
    sql_exprs untyped = {0};
    cnk_sql_exprs_add(t, to, key);
    for (size_t i = 0; i < others->count; i++) {
        sql_expr *other = others->at[i];
        const bool is_read = other->type != SQL_TYPE_NULL && find(t, left, other, use, &how);
        if (is_read) other = cnk_sql_read_by(in, other, how.right);
        if (is_read && is_untyped_equality(&how)) cnk_sql_exprs_add(t, &untyped, other);
        cnk_sql_exprs_add(t, to, other);
    }
    if (untyped.count) cnk_sql_equality_between(t, key, &untyped);
    return true;
}

static sql_expr *with_args(sql_tree *t, sql_expr_kind kind, const char *at, const sql_exprs *args) {
    sql_expr *e = cnk_sql_expr(t, kind, at, "");
    for (size_t i = 0; i < args->count; i++) cnk_sql_expr_add(t, e, args->at[i]);
    e->type = SQL_TYPE_BOOLEAN;
    return e;
}

sql_expr *cnk_sql_type_between(const sql_typing *in, sql_expr *value, const sql_exprs *bounds) {
    sql_exprs keys = {0};
    if (!cnk_sql_ok(in->tree->budget)) return value;
    if (cnk_sql_comparison_keys(in, SQL_USE_ORDER, value, bounds, &keys))
        return with_args(in->tree, EXPR_BETWEEN, value->at, &keys);
    sql_expr *low = cnk_sql_type_comparison(in, ">=", value, bounds->at[0]);
    return infix(in->tree, "AND", low, cnk_sql_type_comparison(in, "<=", value, bounds->at[1]));
}

sql_expr *cnk_sql_type_in_query(const sql_typing *in, sql_expr *left, sql_query *q) {
    sql_tree *t = in->tree;
    if (!cnk_sql_ok(t->budget)) return left;
    const size_t width = cnk_sql_select_width(q->first);
    if (width != width_of(left)) return refuse_widths(t, left, width);
    sql_query *keys = cnk_sql_type_over(t, q);
    const sql_typing inside = {.tree = t, .select = keys->first, .stage = SQL_STAGE_ROWS};
    sql_expr *row = cnk_sql_expr(t, EXPR_ROW, left->at, "");
    bool changes = false;
    for (size_t i = 0; i < width && cnk_sql_ok(t->budget); i++) {
        sql_expr *value = element_of(left, i), **result = &keys->first->results.at[i]->args.at[0];
        sql_comparison how;
        changes |= value->sense == SQL_SENSE_UUID;
        *result = beside(&inside, *result, value, SQL_USE_EQUAL);
        value = beside(in, value, *result, SQL_USE_EQUAL);
        if (value->type == SQL_TYPE_LITERAL && (*result)->type <= SQL_TYPE_AMOUNT)
            value = cnk_sql_read_as(in, value, SQL_TYPE_TEXT);
        note_parameters(t, value, *result);
        if (!find(t, value, *result, SQL_USE_EQUAL, &how)) break;
        changes |= cnk_sql_reading_changes(how.right);
        *result = cnk_sql_read_by(&inside, *result, how.right);
        value = cnk_sql_read_by(in, value, how.left);
        if (is_untyped_equality(&how)) cnk_sql_equality_between(t, value, &(sql_exprs){result, 1});
        cnk_sql_expr_add(t, row, value);
    }
    if (!cnk_sql_ok(t->budget)) return left;
    sql_expr *typed = cnk_sql_typed(t, SQL_TYPE_BOOLEAN, EXPR_IN, "", width == 1 ? row->args.at[0] : row, NULL);
    typed->query = changes || width < q->first->results.count ? keys : q;
    return typed;
}

sql_expr *cnk_sql_type_in_list(const sql_typing *in, sql_expr *left, const sql_exprs *list) {
    sql_tree *t = in->tree;
    sql_exprs parts = {0};
    bool is_call = false;

    /* Even an empty list keeps its operand, whose aggregate makes a query return one row. */
    if (list->count == 0 && in->is_grouped && t->budget->is_checked && left->kind != EXPR_ROW)
        return cnk_sql_typed(t, SQL_TYPE_BOOLEAN, EXPR_TEMPLATE, "(typeof($1) = '')", left, NULL);
    if (list->count == 0) return cnk_sql_constant(t, left->at, SQL_TYPE_BOOLEAN, cnk_sql_integer(0));
    if (cnk_sql_comparison_keys(in, SQL_USE_EQUAL, left, list, &parts)) return with_args(t, EXPR_IN, left->at, &parts);
    for (size_t i = 0; i < list->count && cnk_sql_tree_goes_on(t); i++)
        cnk_sql_exprs_add(t, &parts, compare_values(in, "=", left, list->at[i], &is_call));
    sql_expr *exact = cnk_sql_join_conditions(t, "OR", parts),
             *weaker = is_call ? equals_a_number(in, left, list) : NULL;
    return weaker ? infix(t, "AND", weaker, exact) : exact;
}

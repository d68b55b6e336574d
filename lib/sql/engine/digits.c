/* The reader gives the digits in a way, which travels beside the number: a subquery gets a hidden result, and CASE a copy.
 * Each function here returns its expression itself if it has nothing to add. */
#include "sql/engine/digits.h"

#include "sql/engine/datum.h"
#include "sql/engine/guess.h"
#include "sql/engine/origins.h"
#include "sql/engine/runtime.h"
#include "sql/engine/ways.h"

enum { STEPS_MAX = 2000 }; /* as in origins.c */

typedef struct route {
    sql_tree *tree;
    size_t *steps;
    bool is_costly;    /* groups or windows keep the further column, or a subquery computes it */
    bool becomes_text; /* so lost zeros matter too */
    bool is_held;      /* a sort, a join or a subquery may keep the further column */
} route;

static sql_expr *with_digits(route r, sql_expr *e);

static sql_expr *without_digits(route r, sql_expr *e) {
    if (!r.becomes_text || !r.tree->budget->is_checked || e->kind == EXPR_VALUE) return e;
    return cnk_sql_call(&(sql_typing){.tree = r.tree}, e->at, " scaled", e, NULL);
}

static bool may_be_copied(sql_tree *t, const sql_expr *e) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (!may_be_copied(t, child)) return false;
    return !e->query && !(e->function && e->function->flags & SQL_VOLATILE);
}

static sql_expr *other_column(sql_tree *t, const sql_expr *e, size_t number) {
    sql_expr *copy = cnk_sql_retyped(t, e, e->type);
    copy->number = number;
    return copy;
}

/* ---- columns -------------------------------------------------------------------------------------------------------- */

/* The more the further column costs, the more need the sample must show. */
static bool is_worth_a_way(route r, const sql_table *table, const sql_column *column) {
    const sql_fact *fact = cnk_sql_fact_of(table, cnk_text_of(column->path));
    const bool is_strict = r.tree->request->is_strict;
    if (is_strict && (r.becomes_text || r.tree->request->for_view)) return true;
    if (r.is_costly) return fact && (fact->has_long_numbers || ((r.becomes_text || is_strict) && fact->loses_digits));
    if (!fact || fact->traits <= 1 << CNK_SQL_NULL || (column->source && fact->traits & SQL_SEEN_NUMERAL)) return true;
    return r.is_held ? fact->loses_digits : (fact->traits & CNK_SQL_HAS_NUMBERS) != 0;
}

static sql_expr *field_with_digits(route r, sql_expr *e) {
    sql_table *table = e->from->table;
    const sql_column *column = &table->columns[e->number];
    sql_reading how = column->source ? column->how : (sql_reading){.from = SQL_TYPE_ANY, .to = SQL_TYPE_ANY};
    if (!column->path || (column->source && how.to != SQL_TYPE_DECIMAL) || how.has_scale) return e;
    if (!is_worth_a_way(r, table, column)) return without_digits(r, e);

    how.keeps_digits = true;
    const int way =
        cnk_sql_way_add(r.tree->budget, table, column->source ? column->source : e->number, how, column->defers);
    return way < 0 ? without_digits(r, e) : other_column(r.tree, e, (size_t)way);
}

static bool has_groups_or_windows(sql_tree *t, const sql_select *s) {
    for (size_t i = 0; i < s->results.count; i++)
        if (cnk_sql_has_window(t, s->results.at[i])) return true;
    return s->is_grouped;
}

/* DISTINCT and UNION would compare the digits. */
static bool passes_values(const sql_query *q) {
    for (const sql_select *s = q->first; s; s = s->next)
        if (s->is_distinct || (s->combiner && strcmp(s->combiner, "UNION ALL") != 0)) return false;
    return q->is_typed && !q->is_recursive;
}

static sql_expr *result_with_digits(route r, sql_expr *e) {
    sql_tree *t = r.tree;
    const sql_query *q = e->from->query;
    sql_exprs values = {0};
    bool has_digits = false;
    if (!passes_values(q) || q->first->results.count >= SQL_RESULTS_MAX / 2) return without_digits(r, e);

    for (const sql_select *s = q->first; s && cnk_sql_ok(t->budget); s = s->next) {
        sql_expr *value = cnk_sql_expr_value(s->results.at[e->number]);
        route inner = r;
        inner.is_held = true;
        inner.is_costly |= has_groups_or_windows(t, s) || value->kind != EXPR_COLUMN;
        if (!may_be_copied(t, value)) return without_digits(r, e);

        sql_expr *digits = with_digits(inner, value);
        has_digits |= digits != value;
        cnk_sql_exprs_add(t, &values, digits);
    }
    if (!has_digits) return e;

    size_t n = 0;
    for (sql_select *s = q->first; s && cnk_sql_ok(t->budget); s = s->next) {
        sql_expr *result = cnk_sql_expr_result(t, values.at[n++], "");
        result->is_hidden = true;
        cnk_sql_exprs_add(t, &s->results, result);
    }
    return other_column(t, e, q->first->results.count - 1);
}

/* ---- calls ---------------------------------------------------------------------------------------------------------- */

static bool gives_part_of_json(const sql_function *f) {
    return f && !f->text && strncmp(f->types, "json,", strlen("json,")) == 0 && strstr(f->types, "-> any");
}

static sql_expr *part_as(sql_tree *t, const sql_expr *e, sql_type type) {
    const unsigned code = cnk_sql_function_code(e->function, type);
    const char *last_link = e->links ? strrchr(e->links, ',') : NULL;
    sql_expr *copy = cnk_sql_retyped(t, e, e->type);
    copy->links = NULL;
    if (last_link)
        copy->name = cnk_sql_tree_print(t, "f('%.*s,%u', $1+)", (int)(last_link - e->links), e->links, code);
    else
        copy->name = cnk_sql_tree_print(t, "f(%u,$1+)", code);
    return copy;
}

static sql_expr *part_with_digits(route r, sql_expr *e) {
    if (r.is_costly && !r.becomes_text && !r.tree->request->is_strict) return e;
    return part_as(r.tree, e, SQL_TYPE_DECIMAL);
}

/* The functions that SQLite computes for any type, such as coalesce() and lag(), choose a value without looking at it. */
static bool passes_argument(const sql_tree *t, const sql_expr *e, size_t i) {
    const sql_reading as_decimal = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_DECIMAL, .is_exact = t->budget->is_checked};
    if (e->kind == EXPR_CASE) return cnk_sql_is_branch(e, i);
    if (e->function) return !e->function->run && strstr(e->function->types, "-> same");
    if (cnk_sql_expr_is(e, EXPR_CALL, SQL_READ_FUNCTION))
        return e->args.at[1]->value.integer == cnk_sql_reading_code(as_decimal);
    return cnk_sql_expr_is(e, EXPR_CALL, SQL_CHECK_FUNCTION);
}

static sql_expr *call_with_digits(route r, sql_expr *e) {
    sql_exprs args = {0};
    bool has_digits = false;
    if (e->args.count == 0 || !passes_argument(r.tree, e, e->args.count - 1)) return without_digits(r, e);

    for (size_t i = 0; i < e->args.count; i++) {
        sql_expr *arg = passes_argument(r.tree, e, i) ? with_digits(r, e->args.at[i]) : e->args.at[i];
        has_digits |= arg != e->args.at[i];
        cnk_sql_exprs_add(r.tree, &args, arg);
    }
    if (!has_digits) return e;

    sql_expr *copy = cnk_sql_retyped(r.tree, e, e->type);
    if (cnk_sql_ok(r.tree->budget)) copy->args = args;
    return copy;
}

/* round(x, 2) keeps its two places, also where coalesce() or a subquery passes it on. */
static sql_expr *with_scale(route r, sql_expr *e) {
    if (!r.tree->budget->is_checked || e->scale <= 0) return e;

    sql_expr *scale = cnk_sql_constant(r.tree, e->at, SQL_TYPE_INTEGER, cnk_sql_integer(e->scale));
    sql_expr *number = cnk_sql_retyped(r.tree, e, SQL_TYPE_DECIMAL);
    return cnk_sql_retyped(r.tree, cnk_sql_call(&(sql_typing){.tree = r.tree}, e->at, " padded", number, scale),
                           e->type);
}

static sql_expr *with_digits(route r, sql_expr *e) {
    if ((e->type == SQL_TYPE_ANY || e->type == SQL_TYPE_DECIMAL) && e->has_scale) return with_scale(r, e);
    if ((e->type == SQL_TYPE_NUMBER || e->type == SQL_TYPE_AMOUNT) && !e->has_scale) return without_digits(r, e);
    if ((e->type != SQL_TYPE_ANY && e->type != SQL_TYPE_DECIMAL) || !cnk_sql_tree_goes_on(r.tree)) return e;
    if (!cnk_sql_keeps_digits(r.tree) || ++*r.steps > STEPS_MAX) return without_digits(r, e);

    if (e->kind == EXPR_COLUMN && e->from->table) return field_with_digits(r, e);
    if (e->kind == EXPR_COLUMN && e->from->query) return result_with_digits(r, e);
    return gives_part_of_json(e->function) ? part_with_digits(r, e) : call_with_digits(r, e);
}

/* ---- uses ----------------------------------------------------------------------------------------------------------- */

sql_expr *cnk_sql_digits_for_text(const sql_typing *in, sql_expr *e) {
    return with_digits((route){in->tree, &(size_t){0}, in->is_grouped, true, false}, e);
}

void cnk_sql_digits_for_call(const sql_typing *in, sql_expr *call) {
    if (!call->function || !cnk_sql_ok(in->tree->budget)) return;

    const char *types = call->function->types;
    const bool joins = strcmp(types, "nested, nested -> any") == 0;
    const bool builds = strncmp(types, "any", strlen("any")) == 0 && strstr(types, "-> json");
    if (!joins && !builds) return;

    /* In a chain, only the last argument is this function's. */
    const size_t first = call->links && call->args.count > 2 ? call->args.count - 1 : 0;
    for (size_t i = first; i < call->args.count; i++)
        call->args.at[i] = with_digits((route){in->tree, &(size_t){0}, in->is_grouped, joins, false}, call->args.at[i]);
}

/* A term of ORDER BY keeps the old result, and so sorts by the number. A view reads its _timestamp as one. */
void cnk_sql_digits_for_results(sql_tree *t) {
    const sql_query *q = t->query;
    if (!cnk_sql_ok(t->budget) || !passes_values(q)) return;

    for (const sql_select *s = q->first; s; s = s->next) {
        const bool is_costly = has_groups_or_windows(t, s);
        const bool is_held = q->order.count || (s->from && s->from->next);
        for (size_t i = 0; i < t->view.shown_count && cnk_sql_ok(t->budget); i++) {
            sql_expr *value = cnk_sql_expr_value(s->results.at[i]);
            if (q->order.count && !may_be_copied(t, value)) continue;
            if (t->request->for_view && strcmp(cnk_sql_query_label(q, i), "_timestamp") == 0) continue;

            sql_expr *digits = t->request->session || q->first->next ? value : cnk_sql_unguessed(t, value);
            if (t->request->shows_digits)
                digits = with_digits((route){t, &(size_t){0}, is_costly, false, is_held}, digits);
            if (digits != value) s->results.at[i] = cnk_sql_typed_result(t, s->results.at[i], digits);
        }
    }
}

/* Goes through the clauses of each query, the tables of FROM first. */
#include "sql/engine/binder.h"
#include "sql/engine/declared.h"
#include "sql/engine/digits.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"

/* ---- FROM ------------------------------------------------------------------------------------------------------------- */

static void type_values(const sql_typing *outside, sql_from *f) {
    sql_tree *t = outside->tree;
    sql_exprs **rows = cnk_sql_pool_take(t->budget, &t->pool, f->args.count * sizeof(sql_exprs *));
    for (size_t i = 0; rows && i < f->args.count && cnk_sql_tree_goes_on(t); i++) {
        f->args.at[i] = cnk_sql_type_row(outside, f->args.at[i]);
        rows[i] = &f->args.at[i]->args;
    }
    if (!rows || !cnk_sql_ok(t->budget)) return;
    cnk_sql_type_columns(t, rows, f->args.count);
    for (size_t i = 0; i < f->column_names.count; i++) {
        f->column_names.at[i]->type = rows[0]->at[i]->type;
        f->column_names.at[i]->sense = rows[0]->at[i]->sense;
    }
}

static void type_leaf(const sql_typing *outside, sql_from *f) {
    static const sql_type of_each[] = {SQL_TYPE_ANY,     SQL_TYPE_ANY,  SQL_TYPE_TEXT, SQL_TYPE_ANY,  SQL_TYPE_INTEGER,
                                       SQL_TYPE_INTEGER, SQL_TYPE_TEXT, SQL_TYPE_TEXT, SQL_TYPE_TEXT, SQL_TYPE_TEXT};
    if (f->query) cnk_sql_type_query(outside->tree, outside, f->query);
    if (f->kind == FROM_VALUES) type_values(outside, f);
    for (size_t i = 0; f->kind == FROM_FUNCTION && i < f->column_names.count; i++)
        f->column_names.at[i]->type = of_each[i];
}

static void type_joins(const sql_typing *in, sql_from *first) {
    sql_typing of_arguments = *in;
    of_arguments.stage = SQL_STAGE_ROWS;
    of_arguments.is_guarded = true;
    for (sql_from *f = first; f && cnk_sql_tree_goes_on(in->tree); f = f->next) {
        type_joins(in, f->first);
        f->on = cnk_sql_type_condition(in, f->on);
        for (size_t i = 0; f->kind == FROM_FUNCTION && i < f->args.count; i++) {
            sql_expr *arg = cnk_sql_type_expr(&of_arguments, f->args.at[i]);
            f->args.at[i] =
                i ? cnk_sql_read_as(&of_arguments, arg, SQL_TYPE_TEXT) : cnk_sql_watch_elements(&of_arguments, f, arg);
        }
    }
}

/* ---- groups ----------------------------------------------------------------------------------------------------------- */

typedef struct aggregates {
    bool exist;
    const sql_expr *extreme;
    bool has_several_extremes;
} aggregates;

static void find_aggregates(sql_tree *t, const sql_expr *e, aggregates *found) {
    const sql_expr *child;
    if (!e || !cnk_sql_tree_goes_on(t)) return;
    if (cnk_sql_is_aggregate(t, e)) {
        found->exist = true;
        found->has_several_extremes |= cnk_sql_is_among(cnk_text_of(e->name), "bool_and bool_or every");
        if (!cnk_sql_is_among(cnk_text_of(e->name), "min max")) return;
        found->has_several_extremes |= found->extreme && !cnk_sql_expr_equals(t, found->extreme, e);
        found->extreme = e;
        return;
    }
    for (size_t n = 0; (child = cnk_sql_expr_child(e, n)) != NULL; n++) find_aggregates(t, child, found);
}

static void begin_groups(sql_typing *in, sql_select *s, const sql_exprs *order) {
    aggregates found = {0};
    for (size_t i = 0; i < s->results.count; i++) find_aggregates(in->tree, s->results.at[i], &found);
    for (size_t i = 0; i < order->count; i++) find_aggregates(in->tree, order->at[i], &found);
    find_aggregates(in->tree, s->having, &found);
    in->is_grouped = s->is_grouped = found.exist || s->groups.count || s->having;
    in->extreme = found.has_several_extremes ? NULL : found.extreme;
}

static bool groups_by(const sql_select *s, const sql_from *leaf) {
    for (size_t i = 0; i < s->groups.count; i++)
        if (cnk_sql_expr_value(s->groups.at[i])->from == leaf) return true;
    return false;
}

/* unnest() among the results has become a join. PostgreSQL expands it behind aggregates and windows, unless it groups by it. */
static void check_unnest(sql_tree *t, const sql_select *s, const sql_exprs *order) {
    const sql_from *leaf = s->leaves;
    while (leaf && !(leaf->alias && strcmp(leaf->alias, SQL_UNNEST_ALIAS) == 0)) leaf = leaf->next_leaf;
    if (!leaf || !t->budget->is_checked || groups_by(s, leaf)) return;

    bool spans_rows = s->is_grouped;
    for (size_t i = 0; i < s->results.count; i++) spans_rows |= cnk_sql_has_window(t, s->results.at[i]);
    for (size_t i = 0; i < order->count; i++) spans_rows |= cnk_sql_has_window(t, order->at[i]);
    if (spans_rows)
        (void)cnk_sql_refuse_typed(t, leaf->at,
                                   "a list is expanded beside an aggregate or a window. Compute those in a subquery, "
                                   "and expand the list in the SELECT around it");
}

/* Types a whole result, term or condition. SQLite computes an aggregate only if it is used, so each check becomes a condition. */
static sql_expr *type_whole(const sql_typing *outside, const sql_expr *e,
                            sql_expr *(*type)(const sql_typing *in, const sql_expr *e)) {
    sql_typing in = *outside;
    sql_exprs checks = {0};
    in.checks = &checks;
    sql_expr *typed = type(&in, e);
    const sql_sense sense = typed->sense;
    for (size_t i = 0; i < checks.count; i++)
        typed = cnk_sql_typed(in.tree, typed->type, EXPR_TEMPLATE, "CASE WHEN typeof($2) <> '' THEN $1 END", typed,
                              checks.at[i]);
    if (checks.count) typed->sense = sense;
    return typed;
}

/* ---- SELECT ----------------------------------------------------------------------------------------------------------- */

static void type_term(const sql_typing *in, sql_expr **term, const sql_select *typed) {
    sql_expr *e = (*term)->args.at[0];
    const bool is_result = e->kind == EXPR_ALIAS;
    sql_expr *value =
        is_result ? cnk_sql_expr_value(typed->results.at[e->number]) : type_whole(in, e, cnk_sql_type_expr);
    sql_expr *key = cnk_sql_key(in, value, SQL_USE_ORDER);
    *term = cnk_sql_order_by(in, *term,
                             is_result && key == value ? cnk_sql_alias_of(in->tree, e->at, typed, e->number) : key);
}

/* The clauses stay bound until all are typed, since aliases and the terms of GROUP BY are compared with them. */
static void type_select(const sql_typing *outside, sql_query *q, sql_select *s) {
    sql_tree *t = outside->tree;
    const sql_exprs order = q->first->next ? (sql_exprs){0} : q->order;
    sql_typing in = {.tree = t, .outer = outside, .select = s, .stage = SQL_STAGE_FILTER};
    sql_select typed = {0};
    for (sql_from *leaf = s->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf) type_leaf(outside, leaf);
    type_joins(&in, s->from);
    s->where = cnk_sql_type_condition(&in, s->where);
    in.stage = SQL_STAGE_ROWS;
    for (size_t i = 0; i < s->groups.count; i++)
        cnk_sql_exprs_add(t, &typed.groups, cnk_sql_key(&in, cnk_sql_type_expr(&in, s->groups.at[i]), SQL_USE_EQUAL));
    begin_groups(&in, s, &order);
    check_unnest(t, s, &order);
    in.stage = SQL_STAGE_GROUPS;
    if (s->having) s->having = type_whole(&in, s->having, cnk_sql_type_condition);
    in.stage = SQL_STAGE_RESULTS;
    for (size_t i = 0; i < s->results.count; i++) {
        sql_expr *value = type_whole(&in, s->results.at[i], cnk_sql_type_expr);
        if (value->type == SQL_TYPE_LITERAL && !q->first->next) value = cnk_sql_read_as(&in, value, SQL_TYPE_TEXT);
        cnk_sql_exprs_add(t, &typed.results, cnk_sql_typed_result(t, s->results.at[i], value));
    }
    in.sorts_by_least = t->dialect == CNK_SQL_RELEASED;
    for (size_t i = 0; i < order.count && cnk_sql_ok(t->budget); i++) type_term(&in, &order.at[i], &typed);
    s->results = typed.results;
    s->groups = typed.groups;
}

/* The later SELECTs of a recursive query read the first one's columns, so these cannot wait for a common type. */
static void widen_for_recursion(const sql_typing *in, const sql_select *s) {
    for (size_t i = 0; i < s->results.count; i++) {
        sql_expr *value = s->results.at[i]->args.at[0];
        if (value->function && cnk_sql_is_among(cnk_text_of(value->function->name + 1), "term step"))
            continue; /* of a series, which keeps its type */
        const sql_type type = value->type == SQL_TYPE_INTEGER   ? SQL_TYPE_NUMBER
                              : value->type == SQL_TYPE_NULL    ? SQL_TYPE_ANY
                              : value->type == SQL_TYPE_LITERAL ? SQL_TYPE_TEXT
                                                                : value->type;
        s->results.at[i] = cnk_sql_typed_result(in->tree, s->results.at[i], cnk_sql_read_as(in, value, type));
        s->results.at[i]->has_scale = false;
    }
}

static sql_expr *type_limit(const sql_typing *in, const sql_expr *e) {
    sql_expr *typed = e ? cnk_sql_type_expr(in, e) : NULL;
    if (typed) cnk_sql_parameter_use(in->tree, typed, SQL_TYPE_INTEGER, NULL);
    if (!typed || typed->type == SQL_TYPE_NULL) return NULL;
    typed = cnk_sql_read_as(in, typed, SQL_TYPE_INTEGER);
    if (in->tree->request->session && typed->kind == EXPR_VALUE && typed->value.type == CNK_SQL_INTEGER &&
        typed->value.integer < 0)
        return cnk_sql_refuse_typed(in->tree, e->at,
                                    "LIMIT and OFFSET cannot be negative. For all rows, write LIMIT ALL");
    return typed;
}

void cnk_sql_type_query(sql_tree *t, const sql_typing *outer, sql_query *q) {
    const sql_typing in = {.tree = t, .outer = outer, .stage = SQL_STAGE_ROWS};
    if (q->is_being_typed || q->is_typed) return;
    q->is_being_typed = true;
    for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        type_select(&in, q, s);
        if (s == q->first && q->is_recursive && cnk_sql_ok(t->budget)) widen_for_recursion(&in, s);
    }
    q->limit = type_limit(&in, q->limit);
    q->offset = type_limit(&in, q->offset);
    if (cnk_sql_ok(t->budget)) cnk_sql_type_combination(t, q);
    q->is_typed = true;
}

bool cnk_sql_type_tree(sql_tree *t) {
    cnk_sql_type_query(t, NULL, t->query);
    cnk_sql_digits_for_results(t);
    return cnk_sql_ok(t->budget);
}

/* DISTINCT, UNION, EXCEPT and INTERSECT compare whole rows. SQLite does that by itself if each value is its own key.
 * Otherwise the rows are grouped by their keys, so that they keep their values. */
#include "sql/engine/binder.h"
#include "sql/engine/equalities.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/typer.h"

static sql_typing plainly(sql_tree *t) { return (sql_typing){.tree = t, .stage = SQL_STAGE_ROWS, .is_grouped = true}; }

void cnk_sql_type_columns(sql_tree *t, sql_exprs *const *rows, size_t count) {
    const sql_typing in = plainly(t);
    for (size_t column = 0; column < rows[0]->count && cnk_sql_tree_goes_on(t); column++) {
        sql_exprs values = {0};
        for (size_t i = 0; i < count; i++) cnk_sql_exprs_add(t, &values, cnk_sql_expr_value(rows[i]->at[column]));
        cnk_sql_among_arrays(&in, &values);
        const sql_type type = cnk_sql_common_type(&values);
        const sql_sense sense = cnk_sql_sense_among(&values, type);
        const bool is_bigint = cnk_sql_has_bigint(&values);
        for (size_t i = 0; i < values.count; i++) {
            sql_expr **slot = &rows[i]->at[column], *value = cnk_sql_read_as(&in, values.at[i], type);
            *slot = (*slot)->kind == EXPR_RESULT ? cnk_sql_typed_result(t, *slot, value) : value;
            if ((*slot)->kind == EXPR_RESULT) (*slot)->has_scale = false;
            (*slot)->is_bigint = is_bigint;
            (*slot)->sense = sense;
        }
    }
}

static sql_select *select_over(sql_tree *t, sql_query *q) {
    sql_select *s = cnk_sql_select(t, q->first->at);
    sql_from *leaf = cnk_sql_from(t, FROM_QUERY, s->at);
    leaf->query = q;
    leaf->number = ++t->numbered;
    s->from = s->leaves = leaf;
    for (size_t i = 0; cnk_sql_ok(t->budget) && i < cnk_sql_select_width(q->first); i++)
        cnk_sql_exprs_add(t, &s->results,
                          cnk_sql_typed_result(t, q->first->results.at[i], cnk_sql_typed_column(t, s->at, leaf, i)));
    return s;
}

static sql_query *typed_query_of(sql_tree *t, sql_select *first) {
    sql_query *q = cnk_sql_query_of(t, first);
    q->is_bound = q->is_typed = true;
    return q;
}

sql_query *cnk_sql_type_over(sql_tree *t, sql_query *q) { return typed_query_of(t, select_over(t, q)); }

/* A strict statement groups all rows that may have fractions, so that these keep their digits. */
static bool needs_keys(sql_tree *t, const sql_select *s) {
    const sql_typing in = plainly(t);
    for (size_t i = 0; i < s->results.count; i++) {
        sql_expr *value = cnk_sql_expr_value(s->results.at[i]);
        if (t->request->is_strict && (value->type == SQL_TYPE_ANY || value->type == SQL_TYPE_DECIMAL)) return true;
        if (cnk_sql_key(&in, value, SQL_USE_EQUAL) != value) return true;
    }
    return false;
}

static void group_by_results(sql_tree *t, sql_select *s) {
    const sql_typing in = plainly(t);
    for (size_t i = 0; i < s->results.count && cnk_sql_ok(t->budget); i++)
        cnk_sql_exprs_add(t, &s->groups, cnk_sql_key(&in, cnk_sql_expr_value(s->results.at[i]), SQL_USE_EQUAL));
    s->is_grouped = true;
    s->is_distinct = false;
}

/* Returns a SELECT that marks the rows of the SELECTs from `first` on with their side. */
static sql_select *side_of(sql_tree *t, sql_select *first, int side) {
    sql_select *s = first->next || first->is_distinct ? select_over(t, typed_query_of(t, first)) : first;
    cnk_sql_exprs_add(t, &s->results,
                      cnk_sql_expr_result(t, cnk_sql_constant(t, s->at, SQL_TYPE_INTEGER, cnk_sql_integer(side)), ""));
    return s;
}

/* A EXCEPT B becomes SELECT … FROM (SELECT …, 0 FROM A UNION ALL SELECT …, 1 FROM B) GROUP BY keys HAVING max(side) = 0. */
static sql_select *combine_by_keys(sql_tree *t, sql_select *left, sql_select *right, const char *combiner) {
    left = side_of(t, left, 0);
    left->next = side_of(t, right, 1);
    left->next->combiner = "UNION ALL";
    sql_select *s = select_over(t, typed_query_of(t, left));
    if (!cnk_sql_ok(t->budget)) return s;
    sql_expr *side = cnk_sql_expr_value(s->results.at[--s->results.count]);
    group_by_results(t, s);
    if (combiner[0] != 'U')
        s->having = cnk_sql_typed(t, SQL_TYPE_BOOLEAN, EXPR_TEMPLATE,
                                  combiner[0] == 'E' ? "(max($1) = 0)" : "(min($1) < max($1))", side, NULL);
    return s;
}

/* SQLite compares the values of each column across the SELECTs. */
static void add_equalities(sql_tree *t, sql_query *q) {
    const sql_select *over = select_over(t, q);
    for (size_t i = 0; i < over->results.count && cnk_sql_ok(t->budget); i++)
        cnk_sql_equality_among(t, cnk_sql_expr_value(over->results.at[i]));
}

static void combine(sql_tree *t, sql_query *q) {
    bool compares = false, has_keys = false;
    for (const sql_select *s = q->first->next; s; s = s->next) compares |= strcmp(s->combiner, "UNION ALL") != 0;
    if (!compares) return;

    for (const sql_select *s = q->first->next; s; s = s->next)
        for (size_t i = 0; s->combiner[0] != 'U' && i < cnk_sql_select_width(s); i++)
            cnk_sql_equality_of_keys(t, cnk_sql_expr_value(q->first->results.at[i]),
                                     cnk_sql_expr_value(s->results.at[i]));

    for (const sql_select *s = q->first; s && !q->is_recursive && !has_keys; s = s->next) has_keys = needs_keys(t, s);
    if (!has_keys) add_equalities(t, q);

    for (sql_select *last = q->first; has_keys && last->next && cnk_sql_tree_goes_on(t);) {
        sql_select *right = last->next, *rest = right->next;
        const char *combiner = right->combiner;
        if (strcmp(combiner, "UNION ALL") == 0) {
            last = right;
            continue;
        }
        last->next = right->next = NULL;
        right->combiner = NULL;
        last = q->first = combine_by_keys(t, q->first, right, combiner);
        last->next = rest;
    }
}

static void order_combination(sql_tree *t, sql_query *q) {
    const sql_typing in = plainly(t);
    if (!q->is_recursive) q->first = select_over(t, typed_query_of(t, q->first));
    for (size_t i = 0; i < q->order.count && cnk_sql_ok(t->budget); i++) {
        const sql_expr *term = q->order.at[i], *e = term->args.at[0], *alias = e;
        while (alias->kind == EXPR_COLLATE) alias = alias->args.at[0];
        sql_expr *result = cnk_sql_alias_of(t, e->at, q->first, alias->number), *key = result;
        if (e != alias)
            key = cnk_sql_expr_of(t, EXPR_COLLATE, e->name, result, NULL);
        else if (!q->is_recursive && cnk_sql_ok(t->budget))
            key = cnk_sql_key(&in, cnk_sql_expr_value(result), SQL_USE_ORDER);
        q->order.at[i] = cnk_sql_order_by(&in, term, key);
    }
}

static void unify(sql_tree *t, const sql_query *q) {
    const sql_typing in = plainly(t);
    size_t count = 0;
    for (const sql_select *s = q->first; s; s = s->next) count++;
    sql_exprs **rows = cnk_sql_pool_take(t->budget, &t->pool, count * sizeof(sql_exprs *));
    count = 0;
    for (sql_select *s = q->first; s && rows; s = s->next) {
        rows[count++] = &s->results;
        for (size_t i = 0; q->is_recursive && i < s->results.count && cnk_sql_ok(t->budget); i++) {
            sql_expr *value = cnk_sql_read_as(&in, cnk_sql_expr_value(s->results.at[i]), q->first->results.at[i]->type);
            if (s != q->first) s->results.at[i] = cnk_sql_typed_result(t, s->results.at[i], value);
        }
    }
    if (rows && !q->is_recursive) cnk_sql_type_columns(t, rows, count);
}

void cnk_sql_type_combination(sql_tree *t, sql_query *q) {
    const bool is_combined = q->first->next != NULL;
    if (is_combined) unify(t, q);
    for (sql_select *s = q->first; s && !q->is_recursive && cnk_sql_tree_goes_on(t); s = s->next) {
        if (!s->is_distinct || !needs_keys(t, s)) continue;
        cnk_sql_select_sink(t, q, s);
        group_by_results(t, s);
    }
    if (is_combined && cnk_sql_ok(t->budget)) combine(t, q);
    if (is_combined && q->order.count && cnk_sql_ok(t->budget)) order_combination(t, q);
}

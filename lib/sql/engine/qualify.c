/* SELECT a FROM t QUALIFY c ORDER BY b   becomes   SELECT a FROM (SELECT a, b, c FROM t) WHERE c ORDER BY b.
 * DISTINCT ON (k) is QUALIFY row_number() OVER (PARTITION BY k ORDER BY …) = 1.
 * A subquery that sorts by a column of the outer query is divided in the same way. */
#include "sql/engine/binder.h"
#include "sql/engine/rewrite.h"

sql_expr *cnk_sql_select_lift(sql_tree *t, sql_select *s, sql_expr *value) {
    if (!cnk_sql_ok(t->budget)) return value;
    sql_exprs *results = &s->from->query->first->results;
    cnk_sql_exprs_add(t, results, cnk_sql_expr_result(t, value, ""));
    return cnk_sql_expr_column(t, value->at, s->from, results->count - 1);
}

static void lift_term(sql_tree *t, sql_select *s, sql_expr **slot) {
    while ((*slot)->kind == EXPR_ORDER || (*slot)->kind == EXPR_COLLATE) slot = &(*slot)->args.at[0];
    const sql_expr *e = *slot;
    *slot = e->kind == EXPR_ALIAS ? cnk_sql_alias_of(t, e->at, s, e->number) : cnk_sql_select_lift(t, s, *slot);
}

void cnk_sql_select_sink(sql_tree *t, sql_query *q, sql_select *s) {
    sql_select *inner = cnk_sql_select(t, s->at);
    sql_from *leaf = cnk_sql_from(t, FROM_QUERY, s->at);
    leaf->number = ++t->numbered;
    leaf->query = cnk_sql_query_of(t, inner);
    if (!cnk_sql_ok(t->budget)) return;
    leaf->query->is_bound = true;
    leaf->query->is_typed = q->is_being_typed;
    *inner = *s;
    *s = (sql_select){.at = s->at,
                      .combiner = s->combiner,
                      .is_distinct = s->is_distinct,
                      .next = s->next,
                      .from = leaf,
                      .leaves = leaf};
    inner->combiner = NULL;
    inner->next = NULL;
    inner->is_distinct = false;
    for (size_t i = 0; i < inner->results.count; i++) {
        const sql_expr *old = inner->results.at[i];
        sql_expr *column = cnk_sql_expr_column(t, old->at, leaf, i);
        column->type = old->type;
        column->sense = t->request->is_strict ? old->sense : SQL_SENSE_PLAIN; /* as pinned views have it */
        column->name = old->name;
        sql_expr *result = cnk_sql_expr_result(t, column, old->name);
        result->label = old->label;
        result->is_hidden = old->is_hidden;
        cnk_sql_exprs_add(t, &s->results, result);
    }
    for (size_t i = 0; !q->first->next && i < q->order.count && cnk_sql_ok(t->budget); i++)
        lift_term(t, s, &q->order.at[i]);
}

static sql_expr *copy_term(sql_tree *t, const sql_expr *term) {
    sql_expr *value = term->args.at[0];
    if (value->kind == EXPR_COLLATE) value = cnk_sql_expr_of(t, EXPR_COLLATE, value->name, value->args.at[0], NULL);
    sql_expr *copy = cnk_sql_expr_of(t, EXPR_ORDER, "", value, NULL);
    copy->is_descending = term->is_descending;
    copy->nulls = term->nulls;
    return copy;
}

static sql_expr *is_first_of_its_key(sql_tree *t, const sql_query *q, sql_select *s) {
    sql_expr *number = cnk_sql_expr(t, EXPR_CALL, s->at, "row_number"),
             *window = cnk_sql_expr(t, EXPR_WINDOW, s->at, NULL);
    window->args = s->distinct_on;
    for (size_t i = 0; !q->first->next && i < q->order.count; i++)
        cnk_sql_exprs_add(t, &window->order, copy_term(t, q->order.at[i]));
    number->over = window;
    s->distinct_on = (sql_exprs){0};
    return cnk_sql_expr_of(t, EXPR_INFIX, "=", number, cnk_sql_expr(t, EXPR_NUMBER, s->at, "1"));
}

/* Returns a column of an outer query that the expression reads, or NULL. With `or_query`, a subquery counts as one. */
static const sql_expr *outer_column(sql_tree *t, const sql_select *s, const sql_expr *e, bool or_query) {
    const sql_expr *child, *found = NULL;
    const sql_from *leaf = s->leaves;
    while (leaf && leaf != e->from) leaf = leaf->next_leaf;
    if ((e->kind == EXPR_COLUMN && !leaf) || (e->query && or_query)) return e;
    for (size_t n = 0; !found && cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        found = outer_column(t, s, child, or_query);
    return found;
}

static void refuse_outer_column(sql_tree *t, const sql_select *s, const sql_expr *e, const char *clause) {
    const sql_expr *column = e ? outer_column(t, s, e, false) : NULL;
    if (column)
        cnk_sql_refuse(t, column->at, "%s of a subquery names a column of the outer query" SQL_PLACE ". Join the two",
                       clause);
}

/* Older versions of SQLite show the columns of an outer query only to results and conditions. */
static bool sorts_by_outer_column(sql_tree *t, const sql_query *q, const sql_select *s) {
    if (q == t->query || t->dialect == CNK_SQL_UNTYPED) return false;
    for (size_t i = 0; i < s->groups.count; i++) refuse_outer_column(t, s, s->groups.at[i], "GROUP BY");
    refuse_outer_column(t, s, q->limit, "LIMIT");
    refuse_outer_column(t, s, q->offset, "OFFSET");
    for (size_t i = 0; !q->first->next && i < q->order.count; i++)
        if (outer_column(t, s, q->order.at[i], true)) return true;
    return false;
}

static void rewrite_select(sql_tree *t, sql_query *q, sql_select *s) {
    if (s->qualify && s->distinct_on.count)
        cnk_sql_refuse(t, s->at,
                       "a SELECT has both DISTINCT ON and QUALIFY" SQL_PLACE ". Write one of them in a subquery");
    sql_expr *condition = s->distinct_on.count ? is_first_of_its_key(t, q, s) : s->qualify;
    if (!sorts_by_outer_column(t, q, s) && !condition) return;
    s->qualify = NULL;
    cnk_sql_select_sink(t, q, s);
    if (condition) s->where = cnk_sql_select_lift(t, s, condition);
}

bool cnk_sql_rewrite_qualify(sql_tree *t) {
    for (sql_query *q = t->queries; q; q = q->next)
        for (sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next)
            rewrite_select(t, q, s);
    return cnk_sql_ok(t->budget);
}

/* If (a, b) IN (SELECT …) finds no match, SQLite reads all rows of the subquery to tell false from NULL. Only a row with a NULL
 * can change that result, so such rows get a list of their own. In a plain condition of WHERE, SQLite needs no help. */
#include "sql/engine/rewrite.h"
#include "sql/engine/walk.h"

static sql_expr *has_null(sql_tree *t, const sql_exprs *values) {
    sql_expr *any = NULL;
    for (size_t i = 0; i < values->count && cnk_sql_ok(t->budget); i++) {
        sql_expr *test = cnk_sql_expr_of(t, EXPR_TEMPLATE, "($1 IS NULL)", values->at[i], NULL);
        any = any ? cnk_sql_expr_of(t, EXPR_INFIX, "|", any, test) : test;
    }
    return any ? any : cnk_sql_expr(t, EXPR_NULL, NULL, "");
}

static sql_expr *is_among(sql_tree *t, sql_expr *row, sql_with *rows) {
    sql_expr *in = cnk_sql_expr_of(t, EXPR_IN, "", row, NULL);
    in->query = cnk_sql_with_read(t, rows);
    in->is_planned = true;
    return in;
}

static bool divide(sql_walk *w, sql_expr **slot) {
    sql_tree *t = w->tree;
    sql_expr *e = *slot;
    if (e->kind != EXPR_IN || !e->query || e->is_planned || e->args.at[0]->kind != EXPR_ROW ||
        cnk_sql_query_is_correlated(t, e->query))
        return true;

    sql_with *rows = cnk_sql_with_add(t, w->arg, e->query);
    if (!rows) return false;
    sql_expr *row = e->args.at[0], *in_all = is_among(t, row, rows), *in_nulls = is_among(t, row, rows);
    in_nulls->query->first->where = has_null(t, &in_nulls->query->first->results);

    sql_expr *cases =
        cnk_sql_expr_of(t, EXPR_TEMPLATE, "CASE WHEN $1 THEN 1 WHEN $3 THEN $1 ELSE $2 END", in_all, in_nulls);
    cnk_sql_expr_add(t, cases, has_null(t, &row->args));
    cases->type = e->type;
    if (cnk_sql_ok(t->budget)) *e = *cases;
    return false;
}

bool cnk_sql_rewrite_row_in(sql_tree *t) {
    const unsigned before = t->numbered;
    for (sql_query *q = t->queries; q; q = q->next)
        for (sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            sql_exprs plain = {0};
            cnk_sql_conjuncts_add(t, s->where, &plain);
            for (const sql_from *f = s->from; f; f = f->next) cnk_sql_conjuncts_add(t, f->on, &plain);
            for (size_t i = 0; i < plain.count; i++) plain.at[i]->is_planned = true;

            cnk_sql_walk_select(&(sql_walk){t, divide, .arg = q}, q, s);
        }
    return t->numbered > before;
}

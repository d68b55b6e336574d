/* generate_series() is a recursive query. The functions " term" and " step" give its three arguments their types. */
#include "sql/engine/binder.h"
#include "sql/engine/pg_forms.h"

#define SERIES                                                                                                         \
    "WITH RECURSIVE \" \" (n, last, step) AS (SELECT \" term\"(%s, %s, %s), \" term\"(%s, %s, %s), "                   \
    "\" step\"(%s, %s, %s) FROM (SELECT $1 a, $2 b, $3 c) UNION ALL SELECT n + step, last, step FROM \" \" WHERE "     \
    "CASE WHEN step > step * 0 THEN n < last WHEN step < step * 0 THEN n > last END) "                                 \
    "SELECT n generate_series FROM \" \" WHERE "                                                                       \
    "CASE WHEN step > step * 0 THEN n <= last WHEN step < step * 0 THEN n >= last END"

/* In a subquery, a literal would become a text. So it stands where it is used. */
static bool is_literal(const sql_expr *e) { return e->kind == EXPR_STRING || e->kind == EXPR_PARAMETER; }

void cnk_sql_bind_series(sql_tree *t, const sql_scope *scope, sql_from *f) {
    if (f->args.count == 2) cnk_sql_exprs_add(t, &f->args, cnk_sql_expr(t, EXPR_NUMBER, f->at, "1"));
    if (f->args.count != 3) {
        cnk_sql_refuse(t, f->at, "generate_series() takes a start, an end and perhaps a step" SQL_PLACE);
        return;
    }
    const char *a = is_literal(f->args.at[0]) ? "$1" : "a", *b = is_literal(f->args.at[1]) ? "$2" : "b";
    const char *c = is_literal(f->args.at[2]) ? "$3" : "c";
    f->kind = FROM_QUERY;
    f->query = cnk_sql_pg_query(t, cnk_sql_tree_print(t, SERIES, a, b, c, b, a, c, a, b, c), &f->args);
    f->query->column_names = f->column_names;
    if (!f->column_names.count) /* the alias of a function names its column, too */
        cnk_sql_exprs_add(t, &f->query->column_names, cnk_sql_expr(t, EXPR_NAME, f->at, f->alias));
    f->column_names = f->args = (sql_exprs){0};

    const bool was_binding = t->binds_series;
    t->binds_series = true;
    cnk_sql_bind_query(t, scope, f->query);
    t->binds_series = was_binding;
}

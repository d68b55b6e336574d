/* Changes a bound tree so that SQLite can run it, and runs it fast. */
#ifndef CNK_SQL_REWRITE_H
#define CNK_SQL_REWRITE_H

#include "sql/engine/tree.h"

/* Turns QUALIFY, DISTINCT ON and an ORDER BY of outer columns into subqueries. */
bool cnk_sql_rewrite_qualify(sql_tree *t);
/* Gives keys to the tables that are joined on an expression. */
bool cnk_sql_rewrite_joins(sql_tree *t);

/* Moves a SELECT of a query, but for its DISTINCT, into a subquery. The SELECT then only passes on the results of its one leaf. */
void cnk_sql_select_sink(sql_tree *t, sql_query *q, sql_select *s);
/* Lets the subquery of a sunk SELECT compute one more value, and returns its column. */
sql_expr *cnk_sql_select_lift(sql_tree *t, sql_select *s, sql_expr *value);

#endif

/* Changes a bound tree so that SQLite can run it, and runs it fast. */
#ifndef CNK_SQL_REWRITE_H
#define CNK_SQL_REWRITE_H

#include "sql/engine/tree.h"

/* Turns QUALIFY, DISTINCT ON and an ORDER BY of outer columns into subqueries. */
bool cnk_sql_rewrite_qualify(sql_tree *t);
/* Gives keys to the tables that are joined on an expression. */
bool cnk_sql_rewrite_joins(sql_tree *t);
/* Turns ROLLUP and GROUPING into a subquery with a plain GROUP BY. */
bool cnk_sql_rewrite_rollups(sql_tree *t);
/* Spares each (a, b) IN of a typed tree a scan for each row. Returns whether the tree has changed. */
bool cnk_sql_rewrite_row_in(sql_tree *t);

/* Returns whether a bound or typed expression is a call whose result changes each time. */
bool cnk_sql_is_volatile_call(const sql_expr *e);
/* Returns whether an item of FROM has such a call. */
bool cnk_sql_item_is_volatile(sql_tree *t, sql_from *item);
/* Finds the volatile calls and subqueries of a bound tree that stand for one value. */
bool cnk_sql_volatile_share(sql_tree *t);
/* Makes SQLite compute each of them once for a row. The tree is typed. */
bool cnk_sql_volatile_draw_once(sql_tree *t);

/* Moves a SELECT of a query, but for its DISTINCT, into a subquery. The SELECT then only passes on the results of its one leaf. */
void cnk_sql_select_sink(sql_tree *t, sql_query *q, sql_select *s);
/* Lets the subquery of a sunk SELECT compute one more value, and returns its column. */
sql_expr *cnk_sql_select_lift(sql_tree *t, sql_select *s, sql_expr *value);

#endif

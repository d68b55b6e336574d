/* Finds the subqueries in FROM that SQLite's plan runs again and again, and stores their rows. */
#ifndef CNK_SQL_RERUNS_H
#define CNK_SQL_RERUNS_H

#include "sql/engine/plan.h"

/* Returns whether the tree has an item that these checks concern. */
bool cnk_sql_reruns_are_possible(sql_tree *t);
/* Asks SQLite to store each subquery that the plan would rerun. Returns whether the tree has changed. */
bool cnk_sql_reruns_avoid(sql_tree *t, const sql_plan_line *plan);
/* Stores each volatile item in a table of ours, unless the plan shows that it runs once. Returns whether the tree has changed. */
bool cnk_sql_reruns_forbid(sql_tree *t, const sql_plan_line *plan);

#endif

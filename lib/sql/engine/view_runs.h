/* Finds the parts of a view's SELECT whose rows depend on how the records are divided into runs. */
#ifndef CNK_SQL_VIEW_RUNS_H
#define CNK_SQL_VIEW_RUNS_H

#include "sql/engine/tree.h"

/* Takes a bound tree. It refuses a view that would invent rows, and sets `view.warning` if the rows may differ from the query's. */
void cnk_sql_view_check_runs(sql_tree *t);

#endif

/* The aggregate percentile(x, p), with p from 0 to 100. It is exact, and interpolates between neighbours. */
#ifndef CNK_SQL_PERCENTILE_H
#define CNK_SQL_PERCENTILE_H

#include <sqlite3.h>

#include "sql/engine/budget.h"

int cnk_sql_percentile_add(sqlite3 *db, sql_budget *b); /* returns SQLite's code */

#endif

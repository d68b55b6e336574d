/* Turns conditions into bounds, filters and a search. These only skip records that SQLite would drop. */
#ifndef CNK_SQL_PUSHDOWN_H
#define CNK_SQL_PUSHDOWN_H

#include "sql/engine/table.h"

/* Can a condition on this column skip records? Not if other rows depend on them. */
bool cnk_sql_may_push(const sql_table *t, size_t column);
/* Borrows the texts of the conditions. */
bool cnk_sql_push(sql_budget *b, sql_scan *scan, const sql_condition *conditions, size_t count);

#endif

/* The optional arguments of tumble() and hop(), which move their windows. */
#ifndef CNK_SQL_ALIGN_H
#define CNK_SQL_ALIGN_H

#include "sql/engine/budget.h"

/* Reads an offset such as '-30m', or a time zone, into a table that has its size and step. The zone lives in the pool. */
bool cnk_sql_windows_align(sql_budget *b, sql_pool *pool, cnk_sql_table *about, cnk_text argument);

#endif

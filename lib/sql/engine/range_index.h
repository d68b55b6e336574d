/* Finds the rows of a join's copy that may lie within bounds, and gives them in their own order.
 *
 *     cnk_sql_range_index_new → _add for each row → _sort → _seek → _next … → _seek … */
#ifndef CNK_SQL_RANGE_INDEX_H
#define CNK_SQL_RANGE_INDEX_H

#include "sql/engine/table.h"

enum { SQL_RANGE_WIDTH_MAX = 4 };

typedef struct sql_range_index sql_range_index;

/* Each row has `width` values. Bounds on the first ones find their rows fastest. */
sql_range_index *cnk_sql_range_index_new(sql_budget *b, size_t width, uint32_t row_count);
/* Returns the memory that an index takes, without that of its texts. */
uint64_t cnk_sql_range_index_bytes(size_t width, uint64_t row_count);
bool cnk_sql_range_index_add(sql_range_index *x, const cnk_sql_value *row);
bool cnk_sql_range_index_sort(sql_range_index *x);
/* Begins a lookup, and borrows the bounds until the next one. The `column` of a bound is a place in the row. */
void cnk_sql_range_index_seek(sql_range_index *x, const sql_condition *bounds, size_t count);
/* Gives the number of a row, from 0. False: the end, or an error. */
bool cnk_sql_range_index_next(sql_range_index *x, uint32_t *ret_row);
void cnk_sql_range_index_free(sql_range_index *x); /* NULL-safe */

#endif

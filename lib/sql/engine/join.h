/* A copy of the rows of a scan that is repeated, with a hash on the joined columns and an index on the bounded ones. */
#ifndef CNK_SQL_JOIN_H
#define CNK_SQL_JOIN_H

#include "sql/engine/source.h"

typedef struct sql_join sql_join;

/* Reads the source to its end, through `row`. Borrows `columns`, and copies `keys`, which may be none. */
sql_join *cnk_sql_join_new(sql_budget *b, sql_source *source, cnk_sql_value *row, sql_columns columns, sql_columns keys,
                           bool has_affinity);
/* Begins with the rows whose keys may equal those in `row`, and that may lie within the bounds. It copies the bounds, which
 * differ only in their values from one lookup to the next, and overwrites `row`. False: an error. */
bool cnk_sql_join_seek(sql_join *j, cnk_sql_value *row, const sql_condition *bounds, size_t bound_count);
/* Returns whether the lookup that has just begun is sure to give at most one row. */
bool cnk_sql_join_is_single(const sql_join *j);
bool cnk_sql_join_next(sql_join *j, cnk_sql_value *row); /* false: the end, or an error */
void cnk_sql_join_free(sql_join *j);                     /* NULL-safe */

#endif

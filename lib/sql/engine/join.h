/* A copy of the rows of a scan that is repeated, with a hash on the joined columns. */
#ifndef CNK_SQL_JOIN_H
#define CNK_SQL_JOIN_H

#include "sql/engine/source.h"

typedef struct sql_join sql_join;

/* Reads the source to its end, through `row`. Borrows `columns`, and copies `keys`, which may be none. */
sql_join *cnk_sql_join_new(sql_budget *b, sql_source *source, cnk_sql_value *row, sql_columns columns, sql_columns keys,
                           bool has_affinity);
/* Begins with the rows whose keys may equal those in `row`. */
void cnk_sql_join_seek(sql_join *j, const cnk_sql_value *row);
bool cnk_sql_join_next(sql_join *j, cnk_sql_value *row); /* false: the end, or an error */
void cnk_sql_join_free(sql_join *j);                     /* NULL-safe */

#endif

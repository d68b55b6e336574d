/* The rows of a table: those of its topic, the latest of each key, or each with its windows. */
#ifndef CNK_SQL_SOURCE_H
#define CNK_SQL_SOURCE_H

#include "sql/engine/table.h"

typedef struct sql_source sql_source;

/* Borrows the texts of the conditions. Rows that fail them may come all the same. */
sql_source *cnk_sql_source_open(sql_budget *b, sql_table *t, sql_columns columns, const sql_condition *conditions,
                                size_t count);
/* Always takes the same row. Texts live until the next call. False: the end, or an error. */
bool cnk_sql_source_next(sql_source *s, cnk_sql_value *row);
void cnk_sql_source_close(sql_source *s); /* NULL-safe */

#endif

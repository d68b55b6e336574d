/* A way is a column that has another one's value, read as a type. Readers fill it, so filters, hashed groups and joins work on it
 * as on any column. In place of an unreadable value it has a mark, which is an error only once the statement uses it. */
#ifndef CNK_SQL_WAYS_H
#define CNK_SQL_WAYS_H

#include "sql/engine/catalog.h"

/* This function of SQLite returns its argument, but fails at a mark. */
#define SQL_CHECK_FUNCTION "checked"

/* Returns the column of a way, and adds it if need be. With `defers`, only SQL_CHECK_FUNCTION fails at its marks.
 * Returns -1 if the reader cannot give it, and after an error. */
int cnk_sql_way_add(sql_budget *b, sql_table *t, size_t source, sql_reading how, bool defers);
/* Fills a way from its source in the row. The value may lie in `room`. Returns what the answer should warn of, as a bit for each
 * sql_outcome, or ENOMEM. `fraction` is the text of a source that is a real. Any thread may call it. */
int cnk_sql_way_fill(const sql_table *t, uint16_t column, cnk_sql_value *row, cnk_text fraction, sql_buffer *room);

bool cnk_sql_is_mark(const cnk_sql_value *v); /* of a way */
/* Fails with the field, the record and the remedy. */
void cnk_sql_mark_fail(const sql_catalog *c, const cnk_sql_value *mark);

#endif

/* Finds the tables and columns that a statement names. */
#ifndef CNK_SQL_RESOLVE_H
#define CNK_SQL_RESOLVE_H

#include "sql/catalog.h"

/* Makes tables of the calls of topic(), latest(), tumble(), hop() and session(), and overwrites each call with its table's name.
 * `text` is the catalog's. All other bytes keep their places. */
bool cnk_sql_resolve_calls(sql_catalog *c, char *text);
/* Adds the table or the column that SQLite's message misses. False: there is none to add. */
bool cnk_sql_resolve_missing(sql_catalog *c, const char *message);

#endif

/* The table once(x) has one row, whose column c0 is x. SQLite computes x each time that it begins the table's loop.
 * The aggregate once(n) gives a random integer, also for no rows. SQLite computes it once for all calls with the same n. */
#ifndef CNK_SQL_ONCE_H
#define CNK_SQL_ONCE_H

#include "sql/engine/catalog.h"

#define SQL_ONCE_TABLE "once"

struct sqlite3;

/* Adds both to a database. Returns SQLite's code. */
int cnk_sql_once_declare(sql_catalog *c, struct sqlite3 *db);

#endif

/* A database in which a statement can only read its tables. README.md describes the guards; system.c has the third. */
#ifndef CNK_SQL_SANDBOX_H
#define CNK_SQL_SANDBOX_H

#include <sqlite3.h>

#include "sql/engine/catalog.h"

/* Opens a database for this text alone. `off` has the guards that a test turns off.
 * The caller closes *ret_db, also after a failure. Returns SQLite's code. */
int cnk_sql_sandbox_open(sql_catalog *c, const char *text, unsigned off, sqlite3 **ret_db);
/* Closes a database whose statements are finalized, or keeps it for a later text. One with a destructor of ours may not be kept. */
void cnk_sql_sandbox_close(sql_catalog *c, unsigned off, bool may_keep, sqlite3 *db);
bool cnk_sql_sandbox_admits_text(sql_budget *b, cnk_text text);
bool cnk_sql_sandbox_admits(sql_budget *b, sqlite3_stmt *statement, const char *rest);
/* Tells the budget how long a row may take. `program` is the statement's EXPLAIN. Returns SQLite's code. */
int cnk_sql_sandbox_weigh(sql_budget *b, struct sqlite3_stmt *program, size_t text_bytes);

#endif

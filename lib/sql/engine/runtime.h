/* Gives the functions of calls.h and the readings of reading.h to one statement's SQLite, and keeps their warnings. */
#ifndef CNK_SQL_RUNTIME_H
#define CNK_SQL_RUNTIME_H

#include "sql/engine/types.h"

/* The writer reads an expression with SQL_READ_FUNCTION(expression, code), or with a third argument: a text that names the
 * expression in messages. With SQL_USE_ORDER and `from` equal to `to`, values of mixed types are an error. A fourth
 * argument is a side of equalities.h. */
#define SQL_READ_FUNCTION "r"
int64_t cnk_sql_reading_code(sql_reading how);

typedef struct sql_runtime sql_runtime;
struct sql_catalog;
struct sqlite3;

/* In the released dialect, LIKE, substr() and random() keep SQLite's meaning. Returns NULL without memory. */
sql_runtime *cnk_sql_runtime_new(sql_budget *b, bool is_released);
/* Adds the functions to the database, but only the aggregates that the text calls. Returns SQLite's code. */
int cnk_sql_runtime_attach(sql_runtime *r, struct sqlite3 *db, const char *text);
/* Lets the readings note their values in the equalities of the catalog, which is borrowed. */
void cnk_sql_runtime_watch(sql_runtime *r, struct sql_catalog *c);
/* Call it after the database is closed. NULL-safe. */
void cnk_sql_runtime_free(sql_runtime *r);

/* Returns the nth warning so far, or NULL behind the last. It lives as long as the runtime, which may be NULL. */
const char *cnk_sql_runtime_warning(const sql_runtime *r, size_t n);

/* Returns whether cnk_sql_runtime_attach adds a function of this name. */
bool cnk_sql_runtime_has(const char *name);

#endif

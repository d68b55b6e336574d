/* The functions that a statement may call. */
#ifndef CNK_SQL_FUNCTIONS_H
#define CNK_SQL_FUNCTIONS_H

#include "sql/engine/catalog.h"

struct sqlite3;
/* Adds our functions whose names occur in the text. Returns SQLite's code. */
int cnk_sql_functions_add(struct sqlite3 *db, sql_catalog *c, const char *text);
const char *cnk_sql_function_at(size_t n); /* NULL: no more */
bool cnk_sql_function_is_offered(const char *name);

#endif

/* Shows the catalog's tables to SQLite, as virtual tables. */
#ifndef CNK_SQL_VTAB_H
#define CNK_SQL_VTAB_H

#include <sqlite3.h>

#include "sql/engine/writer.h"

typedef struct sql_vtabs {
    sql_catalog *catalog;
    bool pushes, groups, joins, sorts_rows, needs_primary_key;
    sql_buffer loops; /* pointers to all that the planner has considered; SQLite's idxNum is the place */
} sql_vtabs;

void cnk_sql_vtabs_init(sql_vtabs *v, sql_catalog *c, const sql_written *written, unsigned off);
int cnk_sql_vtabs_declare(sql_vtabs *v, sqlite3 *db);                             /* returns SQLite's code */
void cnk_sql_vtabs_explain(const sql_vtabs *v, const char *line, cnk_writer *to); /* a line of EXPLAIN QUERY PLAN */
void cnk_sql_vtabs_free(sql_vtabs *v);                                            /* after the database */

#endif

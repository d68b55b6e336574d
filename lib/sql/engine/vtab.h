/* Shows the catalog's tables to SQLite, as virtual tables. */
#ifndef CNK_SQL_VTAB_H
#define CNK_SQL_VTAB_H

#include <sqlite3.h>

#include "sql/engine/writer.h"

typedef struct sql_vtabs {
    sql_catalog *catalog;
    bool pushes, groups, joins, sorts_rows, needs_primary_key, has_hints;
    sql_buffer loops; /* pointers to all that the planner has considered; SQLite's idxNum is the place */
} sql_vtabs;

void cnk_sql_vtabs_init(sql_vtabs *v, sql_catalog *c, const sql_written *written, unsigned off);
int cnk_sql_vtabs_declare(sql_vtabs *v, sqlite3 *db);                             /* returns SQLite's code */
void cnk_sql_vtabs_explain(const sql_vtabs *v, const char *line, cnk_writer *to); /* a line of EXPLAIN QUERY PLAN */
void cnk_sql_vtabs_free(sql_vtabs *v);                                            /* after the database */
/* Returns a line of EXPLAIN QUERY PLAN as the `lookup` of plan.h. The text lives in the tree. */
const char *cnk_sql_vtabs_lookup(const sql_vtabs *v, sql_tree *t, const char *line);

/* ---- for all our modules. These return SQLite's code ------------------------------------------------------------------ */

/* Declares a table, and allocates its zeroed structure of `size` bytes. A NULL declaration means that memory ran out. */
int cnk_sql_vtab_connect(sql_catalog *c, sqlite3 *db, const char *declaration, size_t size, sqlite3_vtab **ret);
/* Frees that structure. */
int cnk_sql_vtab_disconnect(sqlite3_vtab *v);
/* Makes the value of a hidden column the first argument of xFilter. Rejects a plan that lacks it. */
int cnk_sql_vtab_take_argument(sqlite3_index_info *info, int column);

#endif

/* Notices where a dialect's order of NULL changes a sort: two rows tie on all earlier keys, and only one of them has NULL.
 * Ties cost time, so only the first rows that a statement sorts are compared. Beyond them, any NULL counts.
 *
 *     o()             whether this row is to be compared
 *     o(code, keys)   compares it, and gives the last key. The low SQL_SORT_KEYS_MAX bits of the code tell which keys put
 *                     NULL elsewhere than PostgreSQL, and the others identify the sort
 *     o(always)       reports a NULL, and gives NULL. With 0 it counts only beyond the compared rows */
#ifndef CNK_SQL_NULL_ORDER_H
#define CNK_SQL_NULL_ORDER_H

#include "sql/engine/call.h"
#include "sql/engine/catalog.h"

#define SQL_SORT_FUNCTION "o"
enum { SQL_SORT_KEYS_MAX = 30 };

/* A hash set of the ties so far. It starts as zeros, with `shared` and `catalog`. */
typedef struct sql_ties {
    sql_shared *shared;
    sql_catalog *catalog;
    uint64_t *slots;
    size_t size, count, rows;
    bool has_null;
} sql_ties;

struct sqlite3;

/* Adds SQL_SORT_FUNCTION to the database, and returns SQLite's code. */
int cnk_sql_ties_attach(sql_ties *ties, struct sqlite3 *db);
/* Frees the set. Call it after the database is closed. */
void cnk_sql_ties_free(sql_ties *ties);

#endif

/* A hash join for any item of FROM. The item is written as a virtual table, whose argument fills it at the first use:
 *
 *     h7(coalesce(h7(), (SELECT 0 * count(h7(keys, columns)) FROM item WHERE filter))) AS t7
 *
 * The function h7 appends values to the table h7. Without arguments it gives NULL at first, and then 0.
 * The table's columns are `filled`, which is 0; the keys k0, k1, …; and the item's columns c0, c1, …
 *
 * An item that reads an outer query has a second function, which empties the table and gives 0. The OFFSET of a query calls it. */
#ifndef CNK_SQL_HASHED_H
#define CNK_SQL_HASHED_H

#include "sql/engine/tree.h"

enum { SQL_HASH_KEYS_MAX = 12 };

typedef struct sql_hashed {
    unsigned number;  /* among the items of FROM */
    unsigned emptier; /* the number of its second function, or 0 */
    sql_exprs keys;
    sql_expr *filter;
    bool may_fail_late;      /* a lookup may fail for a row that another condition would have spared */
    struct sql_hashed *next; /* of all in the tree */
    /* from the writer */
    sql_exprs columns; /* those that the statement reads */
    bool is_filling;   /* the writer is inside the argument */
} sql_hashed;

struct sqlite3;

/* Gives an item a hash join, as yet without keys. Returns NULL after an error. */
sql_hashed *cnk_sql_hashed_add(sql_tree *t, sql_from *item);
/* Stores all rows of an item at its first use. If it reads an outer query, each run of `owner` stores them anew. */
void cnk_sql_hashed_store(sql_tree *t, sql_from *item, sql_query *owner);
/* Adds the tables and functions of a written tree to a database, which frees them. Returns SQLite's code. */
int cnk_sql_hashed_declare(sql_tree *t, struct sqlite3 *db);
/* Returns whether such a table or function may have this name. */
bool cnk_sql_hashed_is_name(const char *name);

#endif

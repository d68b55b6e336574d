/* Writes a tree as SQLite's SQL. All names in it are generated:
 *
 *     x0   a table of the catalog     t1   an item of FROM     w2   a table of WITH     c3   a column     k4   a key of a join
 *     h5   the table of a hash join */
#ifndef CNK_SQL_WRITER_H
#define CNK_SQL_WRITER_H

#include "sql/engine/tree.h"

typedef struct sql_written {
    sql_buffer text;   /* ends with a NUL */
    sql_buffer places; /* of the calls, in both texts */
    sql_buffer values; /* the cnk_sql_value of each parameter in the text */
    bool sorts_rows;   /* and not only groups */
    bool may_shortcut; /* given: it may have memos (memo.h) and hints (plan.h) */
    bool has_hints;    /* given: see plan.h */
    size_t memo_count;
    bool may_fail_late; /* it computes values that may fail, and that SQLite's plan might spare */
    bool is_stale;      /* a list of columns has grown since it was written */
    bool has_patterns, has_or, has_right_join, has_row_in;
} sql_written;

bool cnk_sql_write(sql_tree *t, sql_written *to); /* `to` is zeroed, and must be freed in any case */
/* Returns the place in the statement of a call that begins at this byte of the written text, or NULL. */
const char *cnk_sql_written_place(const sql_written *written, int offset);
void cnk_sql_written_free(sql_budget *b, sql_written *written);

#endif

/* Turns a view's rows into records (V2), and these into one batch with its checkpoint (V5). No I/O. */
#ifndef CNK_VIEW_ROWS_H
#define CNK_VIEW_ROWS_H

#include "sql/engine/sql.h"

enum { VIEW_ROWS_BYTES_MAX = 32 << 20 }; /* of one run */

typedef struct view_rows {
    cnk_writer bytes;
    int64_t count;
} view_rows;

/* Adds the statement's present row. A time in the column `_timestamp` or `window_end` is stronger than `timestamp`. ENOMEM. */
int cnk_view_rows_add(view_rows *rows, const cnk_sql *sql, int64_t timestamp);
int cnk_view_rows_add_tombstone(view_rows *rows, const cnk_sql_value *key, int64_t timestamp);   /* ENOMEM */
int cnk_view_rows_build(const view_rows *rows, const cnk_writer *checkpoint, cnk_writer *batch); /* ENOMEM */

const cnk_sql_value *cnk_view_row_find(const cnk_sql *sql, const char *name); /* NULL: there is no such column */
/* Returns what is doubtful about the timestamp of the statement's present row, or NULL. */
const char *cnk_view_row_warning(const cnk_sql *sql);

#endif

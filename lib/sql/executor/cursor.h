/* One scan: turns batches into pieces of rows. The query thread. These are members of cnk_sql_host; `run` is an executor_run. */
#ifndef CNK_EXECUTOR_CURSOR_H
#define CNK_EXECUTOR_CURSOR_H

#include "sql/engine/sql.h"

int cnk_executor_cursor_open(void *run, const cnk_sql_scan *scan, chronik_error *err, void **ret_cursor);
int cnk_executor_cursor_next(void *run, void *cursor, chronik_error *err, cnk_sql_piece **ret_piece);
void cnk_executor_cursor_close(void *run, void *cursor);

#endif

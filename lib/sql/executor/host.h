/* Gives a statement its topics, records, memory and scratch files. The query thread, inside `work`. */
#ifndef CNK_EXECUTOR_HOST_H
#define CNK_EXECUTOR_HOST_H

#include "sql/executor/executor.h"

/* Calls cnk_sql_prepare, with `host`, `arg` and its memory filled in, and `now_ms` if it is 0. Free the statement
 * before `work` returns. */
int cnk_executor_prepare(cnk_execution *x, cnk_sql_request request, chronik_error *err, cnk_sql **ret_sql);
/* Returns the nth warning about records that have expired, are hidden or stay bytes. NULL: there are no more. */
const char *cnk_executor_warning(const cnk_execution *x, size_t n);
/* Returns the first of these that says that a schema id may belong to another registry, or NULL. It quotes no record. */
const char *cnk_executor_schema_warning(const cnk_execution *x);

#endif

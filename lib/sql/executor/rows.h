/* Steps a statement, and gives its rows to a door's sink. The query thread, inside `work`. */
#ifndef CNK_EXECUTOR_ROWS_H
#define CNK_EXECUTOR_ROWS_H

#include "sql/executor/executor.h"

/* The form in which a door writes rows. The door embeds it. */
typedef struct cnk_executor_sink cnk_executor_sink;
struct cnk_executor_sink {
    /* Runs when the columns are known, also if there is no row. Returns 0 or an error. It runs again if a request with
     * `may_restart` begins again, and must then drop the rows that it has got. */
    int (*begin)(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err);
    /* Takes the statement's current row. Returns 1, 0 if it wants no more, or an error. */
    int (*row)(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err);
    /* Takes each warning, after the last row. */
    void (*warning)(cnk_executor_sink *sink, const char *text);
    size_t held_bytes; /* of a response that is sent only when it is whole; `row` keeps it up to date */
};

/* Runs a statement of cnk_executor_prepare to its end. Returns 0, or an error of the statement or the sink. */
int cnk_executor_rows(cnk_execution *x, cnk_sql *sql, cnk_executor_sink *sink, chronik_error *err);

#endif

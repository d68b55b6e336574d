/* The one loop that steps a client's statement, whatever its door. */
#include "sql/executor/rows.h"

#include "sql/executor/host.h"
#include "sql/executor/run.h"

/* Returns 0, CNK_SQL_AGAIN or an error. The columns are known only after the first step. */
static int give_rows(executor_run *run, cnk_sql *sql, cnk_executor_sink *sink, chronik_error *err) {
    int rc = cnk_sql_step(sql, err);
    const int error = rc < 0 ? rc : sink->begin(sink, sql, err);
    if (error) return error;
    while (rc == 1 && (rc = sink->row(sink, sql, err)) == 1) {
        rc = cnk_executor_run_reserve_response(run, sink->held_bytes, err);
        if (!rc) rc = cnk_sql_step(sql, err);
    }
    return rc;
}

int cnk_executor_rows(cnk_execution *x, cnk_sql *sql, cnk_executor_sink *sink, chronik_error *err) {
    const char *warning;
    int rc;
    do rc = give_rows(x->run, sql, sink, err);
    while (rc == CNK_SQL_AGAIN);
    if (rc < 0) return rc;
    for (size_t i = 0; (warning = cnk_executor_warning(x, i)); i++) sink->warning(sink, warning);
    for (size_t i = 0; (warning = cnk_sql_warning(sql, i)); i++) sink->warning(sink, warning);
    return 0;
}

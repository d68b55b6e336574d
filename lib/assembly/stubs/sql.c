/* Stands in for SQL, views and PostgreSQL's port, after `configure --without-sql`. A view's topic stays as it is. */
#include <chronik/sql.h>

#include "assembly/stubs/refuse.h"
#include "platform/base/error.h"
#include "sql/executor/executor.h"
#include "sql/executor/scratch.h"
#include "sql/pgwire/pgwire.h"
#include "sql/routes/routes.h"
#include "sql/view/views.h"

/* ---- chronik/sql.h -------------------------------------------------------------------------------------------------- */

static int refuse(chronik_error *err) {
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s", cnk_part_refusal(CNK_PART_SQL));
}

int chronik_sql(chronik_node *node, const char *statement, const chronik_sql_param *params, size_t param_count,
                int timeout_ms, chronik_queue *queue, void *opaque) {
    (void)statement, (void)params, (void)param_count, (void)timeout_ms;
    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_ROWS, NULL, -1, queue, opaque, &call);
    return rc ? rc : cnk_call_refuse(call, CHRONIK_EUNSUPPORTED, cnk_part_refusal(CNK_PART_SQL));
}

int chronik_sql_sync(chronik_node *node, const char *statement, const chronik_sql_param *params, size_t param_count,
                     int timeout_ms, chronik_error *err, chronik_event **ret_event) {
    (void)node, (void)statement, (void)params, (void)param_count, (void)timeout_ms, (void)ret_event;
    return refuse(err);
}

int chronik_sql_cursor_new(chronik_node *node, const char *statement, const chronik_sql_param *params,
                           size_t param_count, int timeout_ms, chronik_error *err, chronik_sql_cursor **ret_cursor) {
    (void)node, (void)statement, (void)params, (void)param_count, (void)timeout_ms, (void)ret_cursor;
    return refuse(err);
}

int chronik_sql_cursor_next(chronik_sql_cursor *cursor, chronik_queue *queue, void *opaque) {
    return (void)cursor, (void)queue, (void)opaque, CHRONIK_EUNSUPPORTED;
}

int chronik_sql_cursor_next_sync(chronik_sql_cursor *cursor, chronik_error *err, chronik_event **ret_event) {
    return (void)cursor, (void)ret_event, refuse(err);
}

void chronik_sql_cursor_free(chronik_sql_cursor *cursor) { (void)cursor; }

/* ---- the node ------------------------------------------------------------------------------------------------------- */

const cnk_api_table cnk_sql_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_sql", SQL)}, {CNK_ABSENT_ROUTE("/_sql/*", SQL)});

bool cnk_sql_is_built(void) { return false; }

void cnk_executor_init(cnk_executor *executor, cnk_runtime *rt, const struct cnk_query_service *searches) {
    (void)executor, (void)rt, (void)searches;
}
void cnk_executor_stop(cnk_executor *executor) { (void)executor; }
void cnk_executor_scratch_clear(cnk_executor *executor) { (void)executor; }
void cnk_executor_metrics_put(const cnk_executor *executor, cnk_writer *w) { (void)executor, (void)w; }

void cnk_views_init(cnk_views *views, cnk_runtime *rt, cnk_executor *executor) {
    (void)views, (void)rt, (void)executor;
}
void cnk_views_changed(cnk_views *views) { (void)views; }
void cnk_views_stop(cnk_views *views) { (void)views; }
void cnk_views_close(cnk_views *views) { (void)views; }
void cnk_views_metrics_put(const cnk_views *views, cnk_writer *to) { (void)views, (void)to; }

void cnk_pgwire_init(cnk_pgwire *port, cnk_api *rest) { (void)port, (void)rest; }
void cnk_pgwire_each_client(const cnk_pgwire *port, cnk_net_client_visit *visit, void *arg) {
    (void)port, (void)visit, (void)arg;
}
void cnk_pgwire_stop(cnk_pgwire *port) { (void)port; }

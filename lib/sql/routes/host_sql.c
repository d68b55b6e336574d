/* chronik/sql.h. A call belongs to the host's thread, then to shard 0's, and then to the thread that has its event. */
#include "sql/routes/host_sql.h"

#include "node/client/call_sync.h"
#include "node/client/event_rows.h"
#include "node/client/proxy.h"
#include "platform/base/error.h"
#include "platform/base/put.h"

_Static_assert(CHRONIK_SQL_INTEGER == (int)CNK_SQL_INTEGER && CHRONIK_SQL_REAL == (int)CNK_SQL_REAL &&
                   CHRONIK_SQL_TEXT == (int)CNK_SQL_TEXT && CHRONIK_SQL_BLOB == (int)CNK_SQL_BLOB,
               "the types have the same numbers");

/* ---- shard 0's thread ----------------------------------------------------------------------------------------------- */

const rest_sql_request *cnk_rest_host_sql_of(const cnk_http_conn *waiter) {
    const api_host_request *q = cnk_api_host_of(waiter);
    return q && q->sql ? &q->sql->request : NULL;
}

void cnk_rest_host_sql_count(const cnk_http_conn *waiter, const cnk_executor_answer *answer) {
    const api_host_request *q = cnk_api_host_of(waiter);
    if (!q || !q->sql) return;
    q->sql->column_count = answer->column_count;
    q->sql->warning_count = answer->warning_count;
    q->sql->warnings_at = answer->body.len - answer->warnings.len;
    q->sql->rows_left = answer->row_count;
}

int cnk_rest_host_sql_read(api_host_request *q) {
    const api_host_sql *s = q->sql;
    const char *response = (const char *)q->response.data;
    const client_table table = {.cells = {response, s->warnings_at},
                                .warnings = {response + s->warnings_at, q->response.len - s->warnings_at},
                                .column_count = s->column_count,
                                .warning_count = s->warning_count,
                                .rows_left = s->rows_left};

    q->call->event.a = (int64_t)s->rows_left;
    q->call->event.b = s->truncated;
    return cnk_call_table_set(q->call, &table);
}

static void answer_rows(api_host_request *q, int status) {
    if (status == 200)
        cnk_call_answer(q->call, cnk_rest_host_sql_read(q), NULL);
    else
        q->sql->answer_by_status(q, status);
}

/* ---- calls ---------------------------------------------------------------------------------------------------------- */

static const char *mistake_in(const chronik_sql_param *params, size_t count) {
    size_t room = CNK_SQL_VALUE_MAX;
    if (count > REST_SQL_PARAMS_MAX || (count > 0 && !params)) return "give an array of up to 10000 parameters";
    for (size_t i = 0; i < count; i++) {
        const chronik_sql_param *p = &params[i];
        if (p->type < CHRONIK_SQL_NULL || p->type > CHRONIK_SQL_BLOB) return "a parameter's type is no CHRONIK_SQL_*";
        if (p->type < CHRONIK_SQL_TEXT) continue;
        if (!p->data && p->len > 0) return "a parameter has a length, but no data";
        if (p->len > room) return "the parameters have more than 16 MiB";
        room -= p->len;
    }
    return NULL;
}

static cnk_sql_value value_of(const chronik_sql_param *p) {
    if (p->type == CHRONIK_SQL_INTEGER) return (cnk_sql_value){.type = CNK_SQL_INTEGER, .integer = p->integer};
    if (p->type == CHRONIK_SQL_REAL) return (cnk_sql_value){.type = CNK_SQL_REAL, .real = p->real};
    return (cnk_sql_value){.type = (cnk_sql_type)p->type, .text = {p->data, p->len}};
}

int cnk_rest_host_sql_copy(const char *statement, const chronik_sql_param *params, size_t param_count, int timeout_ms,
                           cnk_arena *arena, chronik_error *err, rest_sql_request *ret) {
    const char *why = mistake_in(params, param_count);
    if (timeout_ms < 0 || timeout_ms > REST_SQL_TIMEOUT_MS_MAX) why = "the timeout must be from 0 to 600000 ms";
    if (!statement) why = "the statement is NULL";
    if (why) return cnk_error(err, CHRONIK_EINVAL, 0, "%s", why);
    cnk_sql_param *list = cnk_arena_alloc(arena, (param_count + 1) * sizeof *list);
    for (size_t i = 0; list && i < param_count; i++) list[i] = (cnk_sql_param){NULL, value_of(&params[i])};
    *ret = (rest_sql_request){.text = cnk_text_of(statement),
                              .params = list,
                              .param_count = param_count,
                              .limit = UINT64_MAX,
                              .timeout_ms = timeout_ms ? timeout_ms : REST_SQL_TIMEOUT_MS};
    return list && !cnk_rest_sql_request_keep(ret, arena) ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

int chronik_sql(chronik_node *node, const char *statement, const chronik_sql_param *params, size_t param_count,
                int timeout_ms, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(node, SQL, {statement}, {params}, {.n = (int64_t)param_count}, {.n = timeout_ms});
    chronik_error why = CHRONIK_ERROR_INIT;
    api_host_request *q;
    int rc = cnk_api_host_new(node, CHRONIK_EVENT_ROWS, CHRONIK_ROOM_ANSWERS, "POST", queue, opaque, &q);
    if (rc) return rc;
    cnk_arena *arena = &q->call->arena;
    q->sql = cnk_arena_alloc(arena, sizeof *q->sql);
    if (!q->sql) return cnk_call_refuse(q->call, CHRONIK_ENOMEM, NULL);
    *q->sql = (api_host_sql){.answer_by_status = q->answer};
    rc = cnk_rest_host_sql_copy(statement, params, param_count, timeout_ms, arena, &why, &q->sql->request);
    if (rc) return cnk_call_refuse(q->call, rc, why.text);
    q->answer = answer_rows;
    cnk_put(&q->target, "/_sql");
    return cnk_api_host_send(q);
}

int chronik_sql_sync(chronik_node *node, const char *statement, const chronik_sql_param *params, size_t param_count,
                     int timeout_ms, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    return cnk_client_await(queue, chronik_sql(node, statement, params, param_count, timeout_ms, queue, NULL), err,
                            ret_event);
}

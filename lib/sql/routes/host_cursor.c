/* A cursor reads a stream of the executor, and each block becomes an event. Owner: shard 0's thread, except for the public
 * functions. The host, each open call and the stream hold the cursor, and the cursor holds the node's memory. */
#include "sql/routes/host_cursor.h"

#include "node/client/call_sync.h"
#include "node/client/event_rows.h"
#include "node/client/proxy.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/process.h"
#include "platform/base/put.h"
#include "sql/executor/host.h"
#include "sql/routes/host_sql.h"

typedef enum cursor_state { CURSOR_NEW, CURSOR_RUNNING, CURSOR_ENDED } cursor_state;

struct chronik_sql_cursor {
    cnk_runtime *rt; /* first, for cnk_proxy_of_handle */
    chronik_node *node;
    atomic_size_t holders;
    chronik_post free_post;
    cnk_arena arena;
    rest_sql_request request;
    cnk_executor *executor;
    cnk_runtime_caller caller;
    cnk_executor_stream stream;
    cnk_executor_answer answer; /* the query thread's while the statement runs */
    cursor_state state;
    api_host_request *waiting; /* the call that the next block answers */
    cnk_writer names;          /* the columns' names, with which the first block begins */
    chronik_error failure;     /* every later call gets it */
};

static void release(chronik_sql_cursor *c) {
    cnk_runtime *rt = c->rt;
    if (atomic_fetch_sub(&c->holders, 1) > 1) return;
    cnk_executor_answer_free(&c->answer);
    cnk_writer_free(&c->names);
    cnk_arena_free(&c->arena);
    cnk_free(c);
    cnk_runtime_release(rt, 1);
}

static int work(cnk_execution *x, chronik_error *err) {
    chronik_sql_cursor *c = CNK_CONTAINER(x, chronik_sql_cursor, stream.x);
    cnk_sql *sql = NULL;
    int rc = cnk_executor_prepare(x, cnk_rest_sql_request_of(&c->request, true), err, &sql);
    if (!rc) rc = cnk_executor_rows(x, sql, &c->answer.sink, err);
    cnk_sql_free(sql);
    return rc;
}

/* ---- events --------------------------------------------------------------------------------------------------------- */

/* Moves the reader behind a value for each column. */
static void skip_row(const chronik_sql_cursor *c, cnk_reader *from) {
    for (size_t i = 0; i < c->answer.column_count; i++) (void)cnk_client_value_read(from);
}

/* Answers the waiting call with the block's rows. The last event has the warnings, too. Returns 0 or ENOMEM. */
static int answer_rows(chronik_sql_cursor *c, cnk_text block) {
    const bool is_last = c->state == CURSOR_ENDED;
    api_host_request *q = c->waiting;
    cnk_reader rows = cnk_reader_of(block.p, block.len);
    cnk_writer_growing(&q->response, 0);
    if (c->names.len == 0) {
        skip_row(c, &rows);
        cnk_write_bytes(&c->names, block.p, block.len - cnk_reader_left(&rows));
    } else {
        cnk_write_bytes(&q->response, c->names.data, c->names.len);
    }
    if (block.len > 0) cnk_write_bytes(&q->response, block.p, block.len);
    q->sql->column_count = c->answer.column_count;
    q->sql->warnings_at = q->response.len;
    q->sql->warning_count = is_last ? c->answer.warning_count : 0;
    q->sql->truncated = !is_last;
    for (; cnk_reader_left(&rows) > 0 && !rows.error; q->sql->rows_left++) skip_row(c, &rows);
    if (q->sql->warning_count > 0) cnk_write_bytes(&q->response, c->answer.warnings.data, c->answer.warnings.len);
    if (q->response.error || c->names.error || (is_last && c->answer.warnings.error)) return CHRONIK_ENOMEM;
    const int rc = cnk_rest_host_sql_read(q);
    if (rc) return rc;
    c->waiting = NULL;
    cnk_call_charge(q->call, q->response.capacity);
    cnk_call_answer(q->call, 0, NULL);
    return 0;
}

/* Answers the waiting call of a cursor that has ended. */
static void answer_end(chronik_sql_cursor *c) {
    const cnk_text rest = {c->answer.body.len > 0 ? (const char *)c->answer.body.data : "", c->answer.body.len};
    if (!c->failure.code && answer_rows(c, rest)) cnk_error(&c->failure, CHRONIK_ENOMEM, 0, "out of memory");
    c->answer.body.len = c->answer.warning_count = 0;
    if (!c->failure.code) return;
    client_call *call = c->waiting->call;
    c->waiting = NULL;
    cnk_call_answer(call, c->failure.code, c->failure.text);
}

static void on_block(cnk_executor_stream *stream, cnk_text block) {
    chronik_sql_cursor *c = CNK_CONTAINER(stream, chronik_sql_cursor, stream);
    if (answer_rows(c, block) == 0) return;
    cnk_error(&c->failure, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_executor_stream_cancel(stream);
}

static void on_done(cnk_executor_stream *stream) {
    chronik_sql_cursor *c = CNK_CONTAINER(stream, chronik_sql_cursor, stream);
    const bool lacks_memory = c->answer.body.error || c->answer.names.error;
    int error = stream->x.error == CHRONIK_EBUSY ? CHRONIK_EAGAIN : stream->x.error;
    if (!error && lacks_memory) error = CHRONIK_ENOMEM;
    c->state = CURSOR_ENDED;
    if (error && !c->failure.code)
        cnk_error(&c->failure, c->executor->stopping ? CHRONIK_ESHUTDOWN : error, 0, "%s", stream->x.err.text);
    if (c->waiting) answer_end(c);
    release(c);
}

/* ---- calls, on shard 0's thread ------------------------------------------------------------------------------------- */

bool cnk_rest_host_cursor_claim(const cnk_http_request *r) {
    const api_host_request *q = cnk_api_host_of(r->waiter);
    if (!q || !q->sql || !q->sql->cursor) return false;
    if (q->sql->cursor->state == CURSOR_NEW) q->sql->cursor->executor = cnk_api_of(r)->executor;
    return true;
}

/* A refusal leaves the cursor new, so the host may try again. */
static void begin(chronik_sql_cursor *c, api_host_request *q) {
    cnk_runtime_caller_init(&c->caller, c->rt, NULL, NULL);
    c->stream = (cnk_executor_stream){
        .x = {.caller = &c->caller, .timeout_ms = c->request.timeout_ms, .work = work, .err = CHRONIK_ERROR_INIT},
        .take = on_block,
        .done = on_done};
    const int rc = cnk_executor_stream_begin(c->executor, &c->stream);
    if (rc) {
        const int error = c->executor->stopping ? CHRONIK_ESHUTDOWN : rc == CHRONIK_EBUSY ? CHRONIK_EAGAIN : rc;
        cnk_call_answer(q->call, error, c->stream.x.err.text);
        return;
    }
    atomic_fetch_add(&c->holders, 1);
    c->state = CURSOR_RUNNING;
    c->waiting = q;
}

static void on_admitted(api_host_request *q, int status) {
    chronik_sql_cursor *c = q->sql->cursor;
    if (status != 204) {
        q->sql->answer_by_status(q, status);
        return;
    }
    cnk_writer_free(&q->response);
    atomic_fetch_add(&c->holders, 1); /* the answer releases the call's hold */
    if (c->waiting) {
        cnk_call_answer(q->call, CHRONIK_EBUSY, "the cursor's last call has no event yet");
    } else if (c->state == CURSOR_NEW) {
        begin(c, q);
    } else {
        c->waiting = q;
        if (c->state == CURSOR_RUNNING) cnk_executor_stream_more(&c->stream, 0);
        if (c->state == CURSOR_ENDED) answer_end(c);
    }
    release(c);
}

static void on_outcome(client_call *call, int error) {
    (void)error;
    release(((api_host_request *)call->u.request.owner)->sql->cursor);
}

static void on_free(chronik_post *post) {
    chronik_sql_cursor *c = CNK_CONTAINER(post, chronik_sql_cursor, free_post);
    cnk_runtime *rt = c->rt;
    cnk_error(&c->failure, CHRONIK_ECANCELED, 0, "the cursor was freed");
    if (c->state == CURSOR_NEW) c->state = CURSOR_ENDED;
    cnk_executor_stream_cancel(&c->stream);
    release(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* ---- the host's threads --------------------------------------------------------------------------------------------- */

int chronik_sql_cursor_new(chronik_node *node, const char *statement, const chronik_sql_param *params,
                           size_t param_count, int timeout_ms, chronik_error *err, chronik_sql_cursor **ret_cursor) {
    if (!node || !ret_cursor) return cnk_error(err, CHRONIK_EINVAL, 0, "the node or ret_cursor is NULL");
    CNK_PROXY_ASK(node, SQL_CURSOR_NEW, ret_cursor, {statement}, {params}, {.n = (int64_t)param_count},
                  {.n = timeout_ms});
    cnk_runtime *rt = cnk_runtime_of(node);
    if (cnk_forked(rt->process)) return cnk_error(err, CHRONIK_EFORKED, 0, "%s", chronik_strerror(CHRONIK_EFORKED));
    chronik_sql_cursor *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    c->node = node;
    c->rt = rt;
    c->failure = (chronik_error)CHRONIK_ERROR_INIT;
    atomic_init(&c->holders, 1);
    atomic_fetch_add(&rt->holders, 1);
    cnk_arena_init(&c->arena, 1024, 0);
    cnk_writer_growing(&c->names, 0);
    cnk_executor_answer_init(&c->answer, CNK_EXECUTOR_VALUES, UINT64_MAX);
    c->answer.stream = &c->stream;
    const int rc = cnk_rest_host_sql_copy(
        statement, params, param_count, timeout_ms ? timeout_ms : REST_SQL_TIMEOUT_MS_MAX, &c->arena, err, &c->request);
    if (rc) {
        release(c);
        return rc;
    }
    *ret_cursor = c;
    return 0;
}

int chronik_sql_cursor_next(chronik_sql_cursor *cursor, chronik_queue *queue, void *opaque) {
    api_host_request *q;
    if (!cursor) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(cursor, SQL_CURSOR_NEXT, {0});
    int rc = cnk_api_host_new(cursor->node, CHRONIK_EVENT_ROWS, CHRONIK_ROOM_ANSWERS, "POST", queue, opaque, &q);
    if (rc) return rc;
    q->sql = cnk_arena_alloc(&q->call->arena, sizeof *q->sql);
    if (!q->sql) return cnk_call_refuse(q->call, CHRONIK_ENOMEM, NULL);
    *q->sql = (api_host_sql){.cursor = cursor, .answer_by_status = q->answer};
    q->answer = on_admitted;
    q->call->outcome = on_outcome;
    cnk_put(&q->target, "/_sql");
    atomic_fetch_add(&cursor->holders, 1);
    rc = cnk_api_host_send(q);
    if (rc) atomic_fetch_sub(&cursor->holders, 1);
    return rc;
}

int chronik_sql_cursor_next_sync(chronik_sql_cursor *cursor, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_sql_cursor_next(cursor, queue, NULL), err, ret_event);
}

/* A node that is not ready has begun no stream, or its stop cancels the stream. The count works as in cnk_call_send. */
void chronik_sql_cursor_free(chronik_sql_cursor *cursor) {
    if (!cursor || cnk_forked(cursor->rt->process) || cnk_proxy_frees(cursor)) return;
    cnk_runtime *rt = cursor->rt;
    atomic_fetch_add(&rt->calls_open, 1);
    if (atomic_load(&rt->state) == CNK_RUNTIME_READY) {
        cursor->free_post.run = on_free;
        rt->shards[0].loop->ops->post(rt->shards[0].loop->self, &cursor->free_post);
        return;
    }
    atomic_fetch_sub(&rt->calls_open, 1);
    release(cursor);
}

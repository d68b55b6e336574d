/* SQL over HTTP. chronik_sql comes through here, too.
 *
 *     POST /_sql                   rows as JSON, or a stream of CSV or NDJSON
 *     GET  /_sql?query=            the same, for a SELECT
 *     POST /_sql/explain           the plan
 *     GET  /_sql/tables            the topics
 *     GET  /_sql/describe/{table}  a topic's columns
 *
 * Owner: shard 0's thread. During an execution the query thread reads `request` and `table`, and owns `answer` and `body`.
 * A call outlives its client, so it borrows nothing from it. */
#include "node/dispatch/share.h"
#include "sql/routes/routes.h"

#include <stdio.h>

#include "node/dispatch/access.h"
#include "node/dispatch/quota.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/accept.h"
#include "platform/http/text.h"
#include "sql/executor/answer.h"
#include "sql/executor/host.h"
#include "sql/routes/host_cursor.h"
#include "sql/routes/host_sql.h"
#include "sql/view/views.h"

typedef struct sql_call sql_call;
typedef int sql_output(sql_call *c, cnk_sql *sql, chronik_error *err);

struct sql_call {
    cnk_api *rest;
    cnk_http_conn *waiter; /* NULL: the client has gone */
    cnk_runtime_caller caller;
    const cnk_http_request *keyed_change; /* by the admin key or the host; valid while there is a waiter */
    uint64_t begun_ns;
    cnk_arena arena;
    rest_sql_request request;
    char table[256]; /* to describe */
    sql_output *output;
    cnk_executor_stream stream; /* a whole answer uses only its execution */
    bool is_streaming;          /* the response's head has left */
    bool has_trailers;          /* it has left before the warnings were known */
    uint64_t pause_ns;          /* before the next block, for the user's quota */
    cnk_executor_command command;
    chronik_post post;
    cnk_executor_answer answer; /* of rows */
    cnk_writer body;            /* of any other response */
};

/* ---- the query thread ----------------------------------------------------------------------------------------------- */

static int put_rows(sql_call *c, cnk_sql *sql, chronik_error *err) {
    if (c->request.has_default_limit && cnk_sql_has_limit(sql)) c->answer.limit = UINT64_MAX;
    return cnk_executor_rows(&c->stream.x, sql, &c->answer.sink, err);
}

static int put_plan(sql_call *c, cnk_sql *sql, chronik_error *err) {
    cnk_writer plan;
    cnk_writer_growing(&plan, 0);
    int rc = cnk_sql_explain(sql, &plan, err);
    if (!rc) rc = plan.error;
    cnk_json_object(&c->body, NULL);
    cnk_json_text(&c->body, "logical_plan", (cnk_text){(const char *)plan.data, plan.len});
    cnk_json_finish(&c->body);
    cnk_writer_free(&plan);
    return rc;
}

static bool is_nullable(const char *column) {
    static const char *const never[] = {"_topic", "_partition", "_offset", "_timestamp"};
    for (size_t i = 0; i < sizeof never / sizeof never[0]; i++)
        if (strcmp(column, never[i]) == 0) return false;
    return true;
}

static int put_columns(sql_call *c, cnk_sql *sql, chronik_error *err) {
    (void)err;
    cnk_json_object(&c->body, NULL);
    cnk_json_string(&c->body, "table", c->table);
    cnk_json_array(&c->body, "columns");
    for (size_t i = 0; i < cnk_sql_column_count(sql); i++) {
        const char *name = cnk_sql_column_name(sql, i);
        if (strcmp(name, "_value:1") == 0) continue; /* `*` has it already */
        cnk_json_object(&c->body, NULL);
        cnk_json_string(&c->body, "name", name);
        cnk_json_string(&c->body, "data_type", cnk_sql_column_type(sql, i));
        cnk_json_bool(&c->body, "nullable", is_nullable(name));
        cnk_json_object_end(&c->body);
    }
    cnk_json_array_end(&c->body);
    cnk_json_finish(&c->body);
    return 0;
}

static int work(cnk_execution *x, chronik_error *err) {
    sql_call *c = CNK_CONTAINER(x, sql_call, stream.x);
    cnk_sql *sql = NULL;
    int rc = cnk_executor_prepare(x, cnk_rest_sql_request_of(&c->request, c->answer.stream != NULL), err, &sql);
    if (!rc) rc = c->output(c, sql, err);
    cnk_sql_free(sql);
    return rc;
}

/* ---- responses ------------------------------------------------------------------------------------------------------ */

static int refuse(cnk_writer *to, int status, const char *type, const char *why) {
    cnk_json_object(to, NULL);
    cnk_json_string(to, "error", why);
    cnk_json_string(to, "error_type", type);
    cnk_json_finish(to);
    return status;
}

/* Returns the status. */
static int put_error(const sql_call *c, int error, cnk_writer *to) {
    const char *why =
        c->stream.x.err.text[0] && error != CHRONIK_ENOMEM ? c->stream.x.err.text : chronik_strerror(error);
    cnk_api_host_cause(c->waiter, error == CHRONIK_EBUSY ? CHRONIK_EAGAIN : error);
    if (error == CHRONIK_EUNKNOWNTOPIC && c->output == put_columns) return refuse(to, 404, "TableNotFound", why);
    switch (error) {
    case CHRONIK_EINVAL:
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EINVALIDTOPIC:
    case CHRONIK_EINVALIDCONFIG:
    case CHRONIK_EPOLICY:
    case CHRONIK_ETOPICEXISTS: return refuse(to, 400, "QueryError", why);
    case CHRONIK_ECLUSTERAUTH:
    case CHRONIK_ETOPICAUTH: return refuse(to, 403, "AccessDenied", why);
    case CHRONIK_ETIMEDOUT: return refuse(to, 408, "Timeout", why);
    case CHRONIK_EBUSY: return refuse(to, 429, "TooManyRequests", why);
    case CHRONIK_EUNSUPPORTED: return refuse(to, 501, "NotSupported", why);
    case CHRONIK_ETOOLARGE:
    case CHRONIK_ENOSPC: return refuse(to, 507, "LimitExceeded", why);
    default: return refuse(to, 503, "ServiceUnavailable", why);
    }
}

static const chronik_loop *loop_of(const sql_call *c) { return c->rest->rt->shards[0].loop; }
static uint64_t now_ns(const sql_call *c) { return loop_of(c)->ops->now_ns(loop_of(c)->self); }

static const char *media_type_of(const sql_call *c) {
    if (c->output != put_rows || !cnk_executor_format_is_lines(c->answer.format)) return "application/json";
    return c->answer.format == CNK_EXECUTOR_NDJSON ? "application/x-ndjson" : "text/csv; charset=utf-8";
}

static int put_headers(const cnk_executor_answer *a, cnk_writer *to) {
    if (a->truncated) cnk_put(to, "Chronik-Truncated: true\r\n");
    if (cnk_executor_format_is_lines(a->format) && a->warnings.len > 0)
        cnk_write_bytes(to, a->warnings.data, a->warnings.len);
    cnk_write_u8(to, 0);
    return to->error;
}

/* Only a request's limit of rows, or its default, allows a part of the rows. */
static int end_rows(sql_call *c) {
    const cnk_executor_answer *a = &c->answer;
    if (c->request.format != REST_SQL_JSON && a->truncated && a->row_count < a->limit)
        return cnk_error(&c->stream.x.err, CHRONIK_ETOOLARGE, 0,
                         "rows beyond 15 MiB need a client that reads chunks: use HTTP/1.1, also in a proxy, and send "
                         "a User-Agent");
    if (a->truncated && a->limit == UINT64_MAX)
        return cnk_error(&c->stream.x.err, CHRONIK_ETOOLARGE, 0, "the rows exceed 15 MiB. Select fewer, or %s",
                         a->format == CNK_EXECUTOR_VALUES ? "read them in parts, with a cursor"
                                                          : "stream them with format=csv or format=ndjson");

    const int rc = cnk_executor_answer_end(&c->answer, (now_ns(c) - c->begun_ns) / 1000000);
    if (rc || !c->request.has_summary || !cnk_executor_format_is_lines(a->format)) return rc;
    return cnk_executor_answer_summarize(&c->answer);
}

static void respond_with_error(sql_call *c, int error, cnk_writer *body) {
    cnk_writer_free(body);
    cnk_writer_growing(body, 0);
    const int status = put_error(c, error, body);
    if (!c->is_streaming) {
        cnk_http_answer_with(c->waiter, status, "application/json", body);
        return;
    }
    if (!body->error) (void)cnk_http_stream_write(c->waiter, body->data, body->len);
    cnk_http_stream_end(c->waiter, false);
}

static void respond(sql_call *c, int error) {
    const bool rows = c->output == put_rows;
    cnk_writer *body = rows ? &c->answer.body : &c->body;
    cnk_writer headers;
    cnk_writer_growing(&headers, 0);
    if (!error) error = rows ? end_rows(c) : body->error;
    if (!error) error = put_headers(&c->answer, &headers);
    if (!error) (void)cnk_runtime_caller_charge(&c->caller, CNK_QUOTA_FETCH, body->len);
    if (error) {
        respond_with_error(c, error, body);
    } else if (c->is_streaming) {
        (void)cnk_http_stream_write(c->waiter, body->data, body->len);
        cnk_http_stream_end_with(c->waiter, c->has_trailers ? (const char *)headers.data : "");
    } else {
        cnk_rest_host_sql_count(c->waiter, &c->answer);
        cnk_http_answer_headed(c->waiter, 200, media_type_of(c), (const char *)headers.data, body);
    }
    cnk_writer_free(&headers);
}

static void call_free(sql_call *c) {
    cnk_executor_answer_free(&c->answer);
    cnk_writer_free(&c->body);
    cnk_arena_free(&c->arena);
    cnk_free(c);
}

static void finish(sql_call *c, int error) {
    cnk_runtime *rt = c->rest->rt;
    if (c->waiter) respond(c, error);
    call_free(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

static void executed(cnk_execution *x) { finish(CNK_CONTAINER(x, sql_call, stream.x), x->error); }

static void on_cancel(void *arg) {
    sql_call *c = arg;
    c->waiter = NULL;
    cnk_executor_stream_cancel(&c->stream);
    cnk_executor_cancel(&c->stream.x);
}

/* ---- streams -------------------------------------------------------------------------------------------------------- */

static void on_drained(void *arg) {
    sql_call *c = arg;
    cnk_executor_stream_more(&c->stream, c->pause_ns);
}

#define TRAILERS "Trailer: Chronik-Warning, Chronik-Truncated\r\n"

/* Q61 */
static void send_head(sql_call *c) {
    static const char unknown[] = TRAILERS "Chronik-Warning: \"The statement still runs, so its warnings follow as "
                                           "trailers. With summary=true they are in the last line.\"\r\n";
    const char *headers = c->stream.holds_back ? unknown : TRAILERS;

    cnk_writer known;
    cnk_writer_growing(&known, 0);
    c->has_trailers = !c->stream.is_executed || put_headers(&c->answer, &known) != 0;
    if (!c->has_trailers) headers = (const char *)known.data;

    cnk_http_stream_begin(c->waiter, 200, media_type_of(c), headers, on_drained, c);
    c->is_streaming = true;
    cnk_writer_free(&known);
}

/* The head leaves with the first block, so a statement that fails before it has a status. */
static void on_block(cnk_executor_stream *stream, cnk_text block) {
    sql_call *c = CNK_CONTAINER(stream, sql_call, stream);
    if (!c->is_streaming) send_head(c);
    c->pause_ns = cnk_runtime_caller_charge(&c->caller, CNK_QUOTA_FETCH, block.len);
    if (cnk_http_stream_write(c->waiter, block.p, block.len)) on_drained(c);
}

static void streamed(cnk_executor_stream *stream) { executed(&stream->x); }

/* RFC 9110, 10.1.4 */
static bool reads_trailers(const cnk_http_request *r) {
    cnk_text codings = {NULL, 0};
    codings.len = cnk_http_header(r->head, "TE", &codings.p);
    return codings.len != SIZE_MAX && cnk_http_text_has(codings, cnk_text_of("trailers"));
}

static int execute(sql_call *c, const cnk_http_request *r) {
    if (c->output != put_rows || c->request.format == REST_SQL_JSON || !cnk_http_takes_chunks(c->waiter))
        return cnk_executor_begin(c->rest->executor, &c->stream.x);

    c->answer.stream = &c->stream;
    c->stream.holds_back = !c->request.has_summary && !reads_trailers(r);
    return cnk_executor_stream_begin(c->rest->executor, &c->stream);
}

/* ---- statements about views ----------------------------------------------------------------------------------------- */

static void command_done(cnk_executor_command *command, int error) {
    sql_call *c = CNK_CONTAINER(command, sql_call, command);
    c->rest->admin_count--;
    if (!error && c->waiter && c->keyed_change) cnk_api_audit_request(c->keyed_change, "changed");
    finish(c, error);
}

/* Deferred, since a response may not come from inside its handler. */
static void run_command(chronik_post *post) {
    sql_call *c = CNK_CONTAINER(post, sql_call, post);
    c->rest->admin_count++;
    cnk_views_command(c->rest->views, &c->command);
}

/* Returns the status. A client that may only read must not change a view. */
static int admit_command(sql_call *c, const cnk_http_request *r) {
    const char *why;
    if (cnk_api_are_too_many(r, c->rest->admin_count)) return refuse(r->body, 429, "TooManyRequests", CNK_API_TOO_MANY);
    if (c->command.command.verb == CNK_SQL_SHOW_VIEWS) return 200;
    const int status = cnk_api_admit(r, API_AREA_ADMIN_CHANGE, &why);
    if (status != 200) cnk_api_audit_request(r, "refused");
    if (!r->principal) {
        c->caller.context.principal = cnk_text_of(cnk_api_author(r));
        c->keyed_change = r;
    }
    return status == 200 ? 200 : refuse(r->body, status, "AccessDenied", why);
}

/* ---- requests ------------------------------------------------------------------------------------------------------- */

static int read_table(sql_call *c, cnk_text name) {
    char text[sizeof c->table + 64];
    snprintf(c->table, sizeof c->table, "%s", name.p);
    const size_t len = name.len;
    if (len == 0 || len != strspn(c->table, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"))
        return cnk_error(&c->stream.x.err, CHRONIK_EUNKNOWNTOPIC, 0, "there is no topic '%s'", c->table);
    const cnk_view view = cnk_shard_view_of(c->rest->rt->shards[0].broker, &c->caller.context);
    const bool exact = cnk_shard_view_topic(&view, cnk_text_of(c->table), NULL) != NULL;
    snprintf(text, sizeof text, "SELECT _topic, *, _value, _headers FROM %s%s%s", exact ? "topic('" : "\"", c->table,
             exact ? "')" : "\"");
    return cnk_rest_sql_request_read(cnk_text_of(text), &(cnk_http_arguments){0}, &c->arena, &c->stream.x.err,
                                     &c->request);
}

static cnk_executor_format format_of(const rest_sql_request *q, const cnk_http_request *r) {
    cnk_text accept = {NULL, 0};
    if (q->format == REST_SQL_NDJSON) return CNK_EXECUTOR_NDJSON;
    accept.len = cnk_http_header(r->head, "Accept", &accept.p);
    const bool accepts_csv = accept.len != SIZE_MAX && cnk_http_accepts(accept, "text/csv");
    if (q->format == REST_SQL_JSON && !accepts_csv) return CNK_EXECUTOR_JSON;
    return q->exact ? CNK_EXECUTOR_CSV_EXACT : q->format == REST_SQL_CSV ? CNK_EXECUTOR_CSV_SAFE : CNK_EXECUTOR_CSV;
}

static int read_request(sql_call *c, const cnk_http_request *r) {
    const rest_sql_request *typed = cnk_rest_host_sql_of(r->waiter);
    chronik_error *err = &c->stream.x.err;
    if (c->output == put_columns) return read_table(c, r->arguments->names[0]);
    if (typed) c->request = *typed;
    int rc = typed ? cnk_rest_sql_request_keep(&c->request, &c->arena)
                   : cnk_rest_sql_request_read(r->content, r->arguments, &c->arena, err, &c->request);
    if (rc || c->output != put_rows) return rc;
    cnk_executor_answer_init(&c->answer, typed ? CNK_EXECUTOR_VALUES : format_of(&c->request, r), c->request.limit);
    rc = cnk_sql_command_read(c->request.text, err, &c->command.command);
    if (rc || c->command.command.verb == CNK_SQL_SELECT || r->variant == SQL_ROUTE_RUN) return rc;
    return cnk_error(err, CHRONIK_EINVAL, 0, "GET runs only a SELECT: send this statement by POST");
}

static int begin(cnk_http_request *r, sql_output *output) {
    sql_call *c = cnk_malloc(sizeof *c);
    if (!c) return refuse(r->body, 503, "ServiceUnavailable", "out of memory");
    *c = (sql_call){
        .rest = cnk_api_of(r),
        .waiter = r->waiter,
        .output = output,
        .stream = {.x = {.caller = &c->caller, .work = work, .done = executed, .err = CHRONIK_ERROR_INIT},
                   .take = on_block,
                   .done = streamed},
        .command = {.caller = &c->caller, .answer = &c->answer, .err = &c->stream.x.err, .done = command_done},
        .post = {.run = run_command}};
    c->begun_ns = now_ns(c);
    cnk_api_caller_init(&c->caller, r);
    cnk_arena_init(&c->arena, 4096, 0);
    cnk_writer_growing(&c->body, 0);
    int rc = read_request(c, r);
    const bool selects = c->command.command.verb == CNK_SQL_SELECT;
    r->only_reads = selects;
    c->stream.x.timeout_ms = c->request.timeout_ms;
    if (!rc && selects) rc = execute(c, r);
    const int status = rc ? put_error(c, rc, r->body) : selects ? 200 : admit_command(c, r);
    if (status != 200) {
        call_free(c);
        return status;
    }
    if (!selects) loop_of(c)->ops->defer(loop_of(c)->self, &c->post);
    atomic_fetch_add(&c->rest->rt->calls_open, 1);
    cnk_http_on_cancel(r->waiter, on_cancel, c);
    cnk_http_wait(r->waiter, c->request.timeout_ms);
    return CNK_HTTP_LATER;
}

static int put_tables(const cnk_http_request *r) {
    cnk_runtime_caller caller;
    size_t it = 0;
    cnk_api_caller_init(&caller, r);
    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &caller.context);
    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "tables");
    for (const cnk_meta_topic *t; (t = cnk_shard_view_next(&view, &it));) {
        if (t->internal) continue;
        cnk_json_object(r->body, NULL);
        cnk_json_string(r->body, "name", t->name);
        cnk_json_string(r->body, "table_type", t->settings.view ? "VIEW" : "BASE TABLE");
        cnk_json_object_end(r->body);
    }
    cnk_json_array_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

void cnk_sql_route_error_put(cnk_writer *to, int status, const char *why) {
    const char *type = status >= 500 ? "ServiceUnavailable" : "QueryError";
    if (status == 401 || status == 403) type = "AccessDenied";
    if (status == 429) type = "TooManyRequests";
    (void)refuse(to, status, type, why);
}

int cnk_sql_route_serve(cnk_http_request *r) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (r->variant == SQL_ROUTE_SELECT && cnk_http_arg_text(r->arguments, "query").len == 0) {
        r->headers = "Allow: POST\r\n";
        return cnk_http_refuse(r, 405,
                               "POST runs and explains statements; GET takes /_sql?query=SELECT..., and shows tables");
    }

    if (cnk_executor_check(cnk_api_of(r)->executor, &err)) {
        cnk_api_host_cause(r->waiter, CHRONIK_EUNSUPPORTED);
        return refuse(r->body, 501, "NotSupported", err.text);
    }
    if (cnk_rest_host_cursor_claim(r)) return 204;

    switch (r->variant) {
    case SQL_ROUTE_TABLES: return put_tables(r);
    case SQL_ROUTE_DESCRIBE: return begin(r, put_columns);
    case SQL_ROUTE_EXPLAIN: return begin(r, put_plan);
    default: return begin(r, put_rows);
    }
}

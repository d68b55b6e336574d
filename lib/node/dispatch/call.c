/* See call.h. */
#include "node/dispatch/call.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "node/dispatch/dispatch.h"
#include "node/dispatch/host_request.h"
#include "node/dispatch/quota.h"
#include "node/dispatch/types.h"
#include "platform/base/ascii.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/http/text.h"

enum { ARENA_CHUNK_BYTES = 4096, WHY_BYTES = 1024, RESERVE_WAIT_MS = 20000, PATIENCE_MS = 30000 };
enum { LARGE_BODY_BYTES = 16 << 10, VALUE_BYTES = 128 /* for each value or line of a parsed body */ };
#define NO_MEMORY "the node is out of memory; try again"

static void on_cancel(void *arg) {
    cnk_api_call *call = arg;
    call->waiter = NULL;
    cnk_reservation_cancel(&call->reservation);
    if (call->has_begun && call->handler->cancel) call->handler->cancel(call);
}

cnk_api_call *cnk_api_call_new(cnk_http_request *r, const cnk_api_match *match) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_api_call *call = cnk_calloc(1, match->route->handler->size);
    if (!call || cnk_service_task_open(&call->task, rt->shards[r->shard].broker, &rt->calls_open) != 0) {
        cnk_free(call);
        return NULL;
    }

    call->rt = rt;
    call->rest = cnk_api_of(r);
    call->match = match;
    call->handler = match->route->handler;
    call->request = r;
    call->waiter = r->waiter;
    call->name = r->name;
    call->content = r->content.p ? r->content : cnk_text_of("");
    call->own_body = r->body;
    call->reservation.pool = &rt->budget.requests;

    cnk_api_caller_init(&call->caller, r);
    call->caller.peer = *r->peer; /* the audit log also names the host of the admin key */
    call->reservation.holder = cnk_holder_of(&call->caller.context);
    call->author = r->principal ? call->caller.principal : cnk_api_author(r);
    if (match->route->effect < CNK_API_APPENDS) cnk_api_sign(call);

    cnk_arena_init(&call->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    cnk_writer_growing(&call->body, call->handler->run ? 0 : CNK_HTTP_ANSWER_MAX);
    if (match->flags & CNK_API_COUNTED) call->rest->admin_count++;
    cnk_http_hold(r->waiter);
    cnk_http_on_cancel(r->waiter, on_cancel, call);
    return call;
}

/* Returns true, or has ended the call with a refusal. */
static bool read_body(cnk_api_call *call) {
    const char *type = call->match->route->body_type;
    if (!type || (call->content.len == 0 && call->match->flags & CNK_API_OPTIONAL_BODY)) return true;

    chronik_error err = CHRONIK_ERROR_INIT;
    const int rc = cnk_api_type_read(type, call->content, &call->arena, &err, &call->asked);
    if (rc) cnk_api_refuse(call, cnk_api_admin_status_of(rc), "%s", err.code ? err.text : chronik_strerror(rc));
    return rc == 0;
}

static void begin(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    if (!read_body(call)) return;

    call->has_begun = true;
    if (call->handler->begin) {
        call->handler->begin(call, call->request);
        return;
    }

    cnk_api_missing_init(&call->missing, cnk_api_takes_partial(call->request));
    cnk_http_wait(call->waiter, PATIENCE_MS);
    const int status = call->handler->run(call, call->request);
    if (status != CNK_HTTP_LATER) cnk_api_answer(call, status);
}

/* Returns the memory that a body needs once it is parsed, or 0 if it need not be reserved. This is only an estimate, so a body that
 * seems too large for the pool runs alone and is not refused. */
static uint64_t body_need(const cnk_api_call *call) {
    const cnk_text body = call->content;
    const uint64_t limit = cnk_reservation_max(&call->reservation);
    if (body.len < LARGE_BODY_BYTES || call->handler->reserves || !call->reservation.pool->is_strict) return 0;

    uint64_t values = 0;
    for (size_t i = 0; i < body.len; i++) values += body.p[i] == ',' || body.p[i] == '\n' || body.p[i] == '[';

    const uint64_t need = 2 * (uint64_t)body.len + values * VALUE_BYTES;
    return need < limit ? need : limit;
}

int cnk_api_call_start(cnk_api_call *call) {
    enum { GOES_ON = -1 };
    const uint64_t need = body_need(call);
    int status = GOES_ON;

    call->status = &status;
    call->request->body = &call->body;
    if (need > 0)
        cnk_api_reserve(call, need, begin);
    else
        begin(&call->task);
    if (status != GOES_ON) return status;

    call->status = NULL;
    return CNK_HTTP_LATER;
}

/* ---- for handlers --------------------------------------------------------------------------------------------------- */

static void on_reserved(cnk_reservation *reservation, int error) {
    cnk_api_call *call = CNK_CONTAINER(reservation, cnk_api_call, reservation);
    if (!call->waiter)
        cnk_api_close(call);
    else if (error == CHRONIK_ENOMEM)
        cnk_api_refuse(call, 503, NO_MEMORY);
    else if (error)
        cnk_api_refuse(call, 429, "%s", cnk_budget_why_busy(reservation));
    else
        call->reserved(&call->task);
}

void cnk_api_reserve(cnk_api_call *call, uint64_t bytes, cnk_service_step *next) {
    cnk_reservation *r = &call->reservation;
    call->reserved = next;
    cnk_http_wait(call->waiter, RESERVE_WAIT_MS);

    const int rc = cnk_reservation_begin(r, bytes, cnk_shard_loop(call->task.shard), RESERVE_WAIT_MS, on_reserved);
    if (rc == CHRONIK_ETOOLARGE)
        cnk_api_refuse(call, 413,
                       "the request needs %" PRIu64 " MiB of memory, and the node has %" PRIu64
                       " MiB for requests; send fewer records at once, or " CNK_BUDGET_REMEDY,
                       (bytes >> 20) + 1, cnk_reservation_max(r) >> 20);
    else if (rc != CHRONIK_EAGAIN)
        on_reserved(r, rc);
}

void *cnk_api_array(cnk_api_call *call, size_t count, size_t size) {
    return cnk_copier_array(&(cnk_copier){&call->arena, 0}, count, size);
}

const cnk_context *cnk_api_context(cnk_api_call *call, int64_t ms) {
    const chronik_loop *loop = cnk_shard_loop(call->task.shard);
    call->caller.context.deadline_ns = loop->ops->now_ns(loop->self) + (uint64_t)ms * 1000000;
    return &call->caller.context;
}

const cnk_meta_topic *cnk_api_topic(const cnk_api_call *call, const char *name) {
    const cnk_view view = cnk_shard_view_of(call->task.shard, &call->caller.context);
    return cnk_shard_view_topic(&view, cnk_text_of(name), NULL);
}

int cnk_api_status_of(int error) {
    switch (error) {
    case CHRONIK_ECLUSTERAUTH:
    case CHRONIK_ETOPICAUTH:
    case CHRONIK_EGROUPAUTH: return 403;
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EUNKNOWNTOPICID:
    case CHRONIK_EGROUPNOTFOUND: return 404;
    case CHRONIK_ECONFLICT:
    case CHRONIK_ETOPICEXISTS: return 409;
    case CHRONIK_EMESSAGETOOLARGE: return 413;
    case CHRONIK_EPROTO: return 422;
    case CHRONIK_EUNSUPPORTED: return 501;
    case CHRONIK_ENOMEM:
    case CHRONIK_ENOSPC:
    case CHRONIK_EAGAIN:
    case CHRONIK_EBUSY:
    case CHRONIK_ECANCELED:
    case CHRONIK_EFENCED:
    case CHRONIK_ESTORAGE:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_ESHUTDOWN:
    case CHRONIK_ENOTLEADER:
    case CHRONIK_ENOTENOUGHREPLICAS:
    case CHRONIK_EOFFSETUNAVAILABLE:
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING: return 503;
    default: return 400;
    }
}

/* A change of topics gives EBUSY if its user is over controller_mutation_rate. */
int cnk_api_admin_status_of(int error) {
    switch (error) {
    case CHRONIK_ECLUSTERAUTH:
    case CHRONIK_ECONFLICT:
    case CHRONIK_EPROTO:
    case CHRONIK_EUNSUPPORTED: return 400;
    case CHRONIK_EBUSY: return 429;
    default: return cnk_api_status_of(error);
    }
}

const char *cnk_api_why(const cnk_api_call *call, int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]) {
    const bool elsewhere = node >= 0 && cnk_api_status_of(error) == 503 && cnk_broker_cluster(call->rt->broker);
    return elsewhere ? cnk_broker_forward_why(error, node, ret_why) : chronik_strerror(error);
}

void cnk_api_sign(cnk_api_call *call) {
    call->caller.context.principal = cnk_text_of(call->author);
    call->caller.context.peer = &call->caller.peer;
}

static void audit(const cnk_api_call *call, cnk_audit entry) {
    entry.principal = cnk_text_of(call->author);
    entry.host = cnk_text_of(call->caller.peer.host);
    entry.client_id = call->caller.context.client_id;
    cnk_shard_audit(call->task.shard, NULL, entry);
}

void cnk_api_audit_change(const cnk_api_call *call, const char *action, const char *resource, const char *name) {
    audit(call, (cnk_audit){.event = "changed", .action = action, .resource = resource, .name = cnk_text_of(name)});
}

/* Free parameters and most bodies may hold passwords or records. A body that changes nodes, discards data or moves a
 * group has only names and numbers. */
static void put_arguments(const cnk_api_call *call, bool was_refused, cnk_writer *w) {
    const cnk_api_route *route = call->match->route;
    const bool are_free = route->parameters && route->parameters->name && route->parameters->name[0] == '*';

    for (size_t i = 0; i < call->arguments.count && !are_free; i++)
        cnk_putf(w, "%s%s=%.80s", i ? ", " : "", call->arguments.at[i].name, call->arguments.at[i].text.p);

    if (was_refused || !route->body || (route->effect >= CNK_API_CHANGES && route->resource != CNK_RESOURCE_GROUP))
        return;
    if (w->len > 0) cnk_put(w, ", ");
    cnk_write_bytes(w, call->content.p, call->content.len);
}

/* A missing permission has its line "refused" already. */
void cnk_api_audit_call(const cnk_api_call *call, int status) {
    const cnk_api_match *m = call->match;
    if (!call->rt->audit || status == 403) return;

    cnk_audit entry = {.event = "changed",
                       .action = call->request->method,
                       .resource = "path",
                       .name = m->table->audits_inner_path ? m->path : cnk_text_of(call->request->path)};
    if (status / 100 != 2) {
        entry.event = status / 100 == 4 ? "failed" : "unknown";
        entry.error = status ? cnk_http_reason(status) : "the request has ended without a response";
    }

    cnk_writer change;
    cnk_writer_growing(&change, 0);
    put_arguments(call, status / 100 == 4, &change);
    entry.change = (cnk_text){(const char *)change.data, change.len};
    audit(call, entry);
    cnk_writer_free(&change);
}

void cnk_api_audit_skip(cnk_api_call *call) {
    ((cnk_api_dispatch *)cnk_http_state(call->request->waiter))->match.flags |= CNK_API_AUDITS_ITSELF;
}

static void audit_once(cnk_api_call *call, int status) {
    if (!call->has_begun || !cnk_api_is_audited(call->match)) return;

    cnk_api_audit_call(call, status);
    cnk_api_audit_skip(call);
}

cnk_text cnk_api_header(const cnk_http_request *r, const char *name) {
    const char *value = NULL;
    const size_t len = cnk_http_header(r->head, name, &value);
    return (cnk_text){value, value ? len : 0};
}

bool cnk_api_has_type(const cnk_http_request *r, const char *type) {
    const cnk_text value = cnk_api_header(r, "Content-Type");
    const size_t len = strlen(type);
    return value.p && value.len >= len && strncasecmp(value.p, type, len) == 0 &&
           (value.len == len || value.p[len] == ';' || value.p[len] == ' ');
}

uint64_t cnk_api_charge(cnk_api_call *call, cnk_quota_kind kind, size_t bytes) {
    return cnk_runtime_caller_charge(&call->caller, kind, bytes);
}

bool cnk_api_require_quota(cnk_api_call *call, cnk_quota_kind kind) {
    char why[CNK_RUNTIME_WHY_BYTES];
    const uint64_t seconds = cnk_api_quota_wait_s(&call->caller, kind, why);
    if (seconds == 0) return true;
    call->retry_s = seconds < UINT32_MAX ? (uint32_t)seconds : UINT32_MAX;
    cnk_api_refuse(call, 429, "%s", why);
    return false;
}

/* ---- the end -------------------------------------------------------------------------------------------------------- */

static void replace_body(cnk_api_call *call, int status, const char *why) {
    cnk_writer_free(&call->body);
    cnk_writer_growing(&call->body, 0);
    call->request->text = false;
    cnk_http_error_put(&call->request->style, &call->body, status, why);
}

void cnk_api_answer(cnk_api_call *call, int status) {
    cnk_http_request *r = call->request;
    audit_once(call, status);
    if (call->body.error) {
        status = 503;
        replace_body(call, status, NO_MEMORY);
    }

    if (status >= 400) r->text = false;
    if (!r->headers && (call->retry_s || status == 429 || status == 503)) {
        snprintf(r->allow, sizeof r->allow, "Retry-After: %" PRIu32 "\r\n", call->retry_s ? call->retry_s : 1);
        r->headers = r->allow;
    }

    if (call->status) {
        cnk_writer_free(call->own_body);
        *call->own_body = call->body;
        cnk_writer_growing(&call->body, 0);
        *call->status = status;
        call->status = NULL;
    } else if (call->waiter) {
        const char *json = r->style.type ? r->style.type : "application/json";
        cnk_http_answer_headed(call->waiter, status, r->text ? "text/plain; charset=utf-8" : json, r->headers,
                               &call->body);
    }
    cnk_api_close(call);
}

void cnk_api_refuse(cnk_api_call *call, int status, const char *format, ...) {
    char why[WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    replace_body(call, status, why);
    cnk_api_answer(call, status);
}

void cnk_api_fail(cnk_api_call *call, int error, const char *why) {
    cnk_api_host_cause(call->waiter, error);
    cnk_api_refuse(call, cnk_api_admin_status_of(error), "%s", why);
}

void cnk_api_end(cnk_api_call *call, int error, int32_t node) {
    char why[CNK_FORWARD_WHY_BYTES];
    if (error) {
        cnk_api_fail(call, error, cnk_api_why(call, error, node, why));
        return;
    }

    cnk_put(&call->body, "{}\n");
    cnk_api_answer(call, 200);
}

void cnk_api_refuse_for_memory(cnk_api_call *call) {
    if (call->arena.total > CNK_API_ARENA_BYTES_MAX / 2)
        cnk_api_refuse(call, 413, "the request needs more than %d MiB of memory; send fewer records at once",
                       CNK_API_ARENA_BYTES_MAX >> 20);
    else
        cnk_api_refuse(call, 503, NO_MEMORY);
}

static void call_free(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    if (call->has_begun && call->handler->free) call->handler->free(call);
    if (call->event) chronik_event_free(call->event);
    if (call->match->flags & CNK_API_COUNTED) call->rest->admin_count--;

    cnk_api_share_end(&call->share, call->request);
    cnk_api_missing_free(&call->missing);
    cnk_writer_free(&call->body);
    cnk_arena_free(&call->arena);
    cnk_http_keep_reserved(call->request->waiter, &call->reservation);
    cnk_reservation_end(&call->reservation);

    call->request->arguments = NULL;
    cnk_http_release(call->request->waiter);
    cnk_service_task_close(&call->task);
    cnk_free(call);
}

void cnk_api_close(cnk_api_call *call) {
    CNK_ASSERT(!call->has_ended);
    audit_once(call, 0);
    call->has_ended = true;
    call->request->body = call->own_body;
    if (call->status) *call->status = CNK_HTTP_LATER;
    if (call->waiter) cnk_http_on_cancel(call->waiter, NULL, NULL);

    if (call->handler->begin) {
        call_free(&call->task);
        return;
    }

    cnk_service_task_begin(&call->task, NULL, call_free);
    cnk_service_task_end(&call->task, 0, NULL);
}

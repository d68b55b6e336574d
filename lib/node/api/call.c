/* See call.h. */
#include "node/api/call.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/broker.h"
#include "http/gateway/gateway.h"
#include "node/api/events.h"
#include "node/api/quota.h"
#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "schemas/registry/image.h"

enum { ARENA_CHUNK_BYTES = 4096, WHY_BYTES = 1024, RETRY_BYTES = 40, RESERVE_WAIT_MS = 20000 };
#define NO_MEMORY "the node is out of memory; try again"

static void on_cancel(void *arg) {
    cnk_api_call *call = arg;
    call->waiter = NULL;
    cnk_reservation_cancel(&call->reservation);
    if (call->handler->cancel) call->handler->cancel(call);
}

static void begin(cnk_api_call *call, const cnk_http_request *r) {
    chronik_error err = CHRONIK_ERROR_INIT;
    call->content = r->content.p ? r->content : cnk_text_of("");
    const int rc = cnk_http_arguments_read(call->handler->parameters, r->query, &call->arena, &err, &call->arguments);
    if (rc == CHRONIK_EINVAL)
        cnk_api_refuse(call, 400, "%s", err.text);
    else if (rc)
        cnk_api_refuse(call, 503, NO_MEMORY);
    else
        call->handler->begin(call, r);
}

int cnk_api_call_run(cnk_http_request *r, const cnk_api_handler *h, const char *second) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    cnk_api_call *call = cnk_calloc(1, h->size);
    int status = CNK_HTTP_ELSEWHERE; /* the call has not ended */
    if (!call || cnk_service_task_open(&call->task, rt->shards[r->shard].broker, &rt->calls_open) != 0) {
        cnk_free(call);
        return cnk_http_refuse(r, 503, NO_MEMORY);
    }
    call->rt = rt;
    call->rest = cnk_api_of(r);
    call->handler = h;
    call->reservation.pool = &rt->budget.requests;
    call->style = &r->style;
    call->waiter = r->waiter;
    call->starting = r;
    call->status = &status;
    cnk_api_caller_init(&call->caller, r);
    call->caller.peer = *r->peer; /* the audit log also names the host of the admin key */
    call->author = r->principal ? call->caller.principal : cnk_api_author(r);
    memcpy(call->name, r->name, sizeof call->name);
    snprintf(call->second, sizeof call->second, "%s", second);
    cnk_arena_init(&call->arena, ARENA_CHUNK_BYTES, CNK_API_ARENA_BYTES_MAX);
    cnk_writer_growing(&call->body, CNK_HTTP_ANSWER_MAX);
    call->held = r->waiter;
    cnk_http_hold(call->held);
    cnk_http_on_cancel(r->waiter, on_cancel, call);
    begin(call, r);
    if (status != CNK_HTTP_ELSEWHERE) return status;
    call->starting = NULL;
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
    r->holder = cnk_holder_of(&call->caller.context);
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
    case CHRONIK_ECLUSTERAUTH: return 403;
    case CHRONIK_ECONFLICT: return 409;
    case CHRONIK_EPROTO: return 422;
    case CHRONIK_EUNSUPPORTED: return 501;
    case CHRONIK_ECANCELED:
    case CHRONIK_ENOTENOUGHREPLICAS: return 503;
    default: return cnk_rest_status_of(error);
    }
}

void cnk_api_audit_change(const cnk_api_call *call, const char *action, const char *resource, const char *name) {
    const cnk_authorizer *a = &call->rt->authorizer;
    const cnk_audit entry = {.event = "changed",
                             .action = action,
                             .resource = resource,
                             .name = cnk_text_of(name),
                             .principal = cnk_text_of(call->author),
                             .host = cnk_text_of(call->caller.peer.host),
                             .client_id = call->caller.context.client_id};
    if (a->audit) a->audit(a->audit_arg, &entry);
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
    return cnk_api_quota_charge(&call->caller, kind, bytes);
}

bool cnk_api_require_right(cnk_api_call *call, cnk_right right, cnk_resource resource, const char *name) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (cnk_runtime_caller_may(&call->caller, right, resource, name, why)) return true;
    cnk_api_refuse(call, 403, "%s", why);
    return false;
}

bool cnk_api_require_quota(cnk_api_call *call, cnk_quota_kind kind) {
    char why[CNK_RUNTIME_WHY_BYTES];
    const uint64_t seconds = cnk_api_quota_wait_s(&call->caller, kind, why);
    if (seconds == 0) return true;
    call->retry_s = seconds < UINT32_MAX ? (uint32_t)seconds : UINT32_MAX;
    cnk_api_refuse(call, 429, "%s", why);
    return false;
}

/* A record in this topic changes a schema, so it needs what a change below /registry needs. */
static bool require_login_for_schemas(cnk_api_call *call) {
    const cnk_http_request *r = call->starting;
    if (strcmp(call->name, CNK_REGISTRY_TOPIC) != 0 || r->principal || cnk_api_shows_key(r)) return true;
    cnk_api_audit_request(r, "refused");
    cnk_api_refuse(call, 401, "this topic holds the registry's schemas, so log in, or send the admin key as X-API-Key");
    return false;
}

bool cnk_api_require_producer(cnk_api_call *call) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (!require_login_for_schemas(call)) return false;
    if (!cnk_api_require_right(call, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, call->name)) return false;
    cnk_http_wait(call->waiter, CNK_API_JOB_WAIT_MS);
    if (cnk_topic_name_check(call->name, strlen(call->name), &err) == 0)
        return cnk_api_require_quota(call, CNK_QUOTA_PRODUCE);
    cnk_api_refuse(call, 400, "%s", err.text);
    return false;
}

/* ---- the end -------------------------------------------------------------------------------------------------------- */

static void replace_body(cnk_api_call *call, int status, const char *why) {
    cnk_writer_free(&call->body);
    cnk_writer_growing(&call->body, 0);
    cnk_http_error_put(call->style, &call->body, status, why);
}

void cnk_api_answer(cnk_api_call *call, int status) {
    cnk_http_request *r = call->starting;
    char retry[RETRY_BYTES] = "";
    if (call->body.error) {
        status = 503;
        replace_body(call, status, NO_MEMORY);
    }
    if (call->retry_s || status == 429 || status == 503)
        snprintf(retry, sizeof retry, "Retry-After: %" PRIu32 "\r\n", call->retry_s ? call->retry_s : 1);
    if (r) {
        snprintf(r->allow, sizeof r->allow, "%s", retry);
        r->headers = r->allow;
        cnk_write_bytes(r->body, call->body.data, call->body.len);
        *call->status = status;
        call->status = NULL;
    } else if (call->waiter) {
        const char *type = call->style->type ? call->style->type : "application/json";
        cnk_http_answer_headed(call->waiter, status, type, retry, &call->body);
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

void cnk_api_refuse_for_memory(cnk_api_call *call) {
    if (call->arena.total > CNK_API_ARENA_BYTES_MAX / 2)
        cnk_api_refuse(call, 413, "the request needs more than %d MiB of memory; send fewer records at once",
                       CNK_API_ARENA_BYTES_MAX >> 20);
    else
        cnk_api_refuse(call, 503, NO_MEMORY);
}

void cnk_api_close(cnk_api_call *call) {
    if (call->status) *call->status = CNK_HTTP_LATER;
    if (call->handler->free) call->handler->free(call);
    cnk_writer_free(&call->body);
    cnk_arena_free(&call->arena);
    cnk_http_keep_reserved(call->held, &call->reservation);
    cnk_reservation_end(&call->reservation);
    if (call->waiter) cnk_http_on_cancel(call->waiter, NULL, NULL);
    cnk_http_release(call->held);
    cnk_service_task_close(&call->task);
    cnk_free(call);
}

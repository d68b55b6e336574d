/* See host_request.h. */
#include "node/dispatch/host_request.h"

#include <chronik/admin.h>

#include "node/transport/transport.h"
#include "platform/base/json.h"

static void on_done(cnk_http_local *local, int status, cnk_writer *body);

/* The node also runs requests of its own, to repeat a preview. */
api_host_request *cnk_api_host_of(const cnk_http_conn *waiter) {
    cnk_http_local *local = waiter ? cnk_http_local_of(waiter) : NULL;
    return local && local->done == on_done ? CNK_CONTAINER(local, api_host_request, http) : NULL;
}

void cnk_api_host_cause(const cnk_http_conn *waiter, int error) {
    api_host_request *q = cnk_api_host_of(waiter);
    if (q) q->cause = error;
}

/* The content may have a password. */
static void content_free(api_host_request *q) {
    if (q->content.data) cnk_wipe(q->content.data, q->content.len);
    cnk_writer_free(&q->content);
}

static void request_free(client_call *call) {
    api_host_request *q = call->u.request.owner;
    content_free(q);
    cnk_writer_free(&q->target);
    cnk_writer_free(&q->response);
    cnk_log_batch_reader_free(&call->u.request.reader);
}

/* The sentence in {"error":"…"} or {"error":{"reason":"…"}}; NULL: there is none. */
static const char *reason_of(api_host_request *q) {
    const cnk_json_value *tree;
    if (cnk_json_tree(q->response.data, q->response.len - 1, &q->call->arena, NULL, &tree)) return NULL;
    const cnk_json_value *error = cnk_json_member(tree, "error");
    if (error && error->type == CNK_JSON_OBJECT) error = cnk_json_member(error, "reason");
    return error && error->type == CNK_JSON_STRING ? error->text.p : NULL;
}

/* The routes behind the typed calls name the cause of each 503, except for a lack of memory. */
static int error_of(const api_host_request *q, int status) {
    if (q->cause) return q->cause;
    if (status == 404) return q->call->event.type == CHRONIK_EVENT_FOUND ? CHRONIK_EUNKNOWNTOPIC : CHRONIK_ENOTFOUND;
    if (status == 429) return CHRONIK_EAGAIN;
    return status < 500 ? CHRONIK_EINVAL : CHRONIK_ENOMEM;
}

static void answer_by_status(api_host_request *q, int status) {
    if (status >= 300) {
        cnk_call_answer(q->call, error_of(q, status), reason_of(q));
        return;
    }
    if (q->has_report) q->call->event.text = (const char *)q->response.data;
    cnk_call_answer(q->call, 0, NULL);
}

static void on_done(cnk_http_local *local, int status, cnk_writer *body) {
    api_host_request *q = CNK_CONTAINER(local, api_host_request, http);
    content_free(q);
    if (status < 0) {
        cnk_call_answer(q->call, status, NULL);
        return;
    }
    q->response = *body;
    cnk_writer_growing(body, 0);
    cnk_write_u8(&q->response, 0);
    cnk_call_charge(q->call, q->response.capacity);
    if (q->response.error)
        cnk_call_answer(q->call, q->response.error, NULL);
    else
        q->answer(q, status);
}

int cnk_api_host_new(chronik_node *node, int type, int room, const char *method, chronik_queue *queue, void *opaque,
                     api_host_request **ret_request) {
    client_call *call;
    int rc = cnk_call_new(node, type, NULL, -1, queue, opaque, &call);
    if (!rc && room != CHRONIK_ROOM_CALLS) rc = cnk_call_admit(call, room);
    if (rc) return rc;
    api_host_request *q = cnk_arena_alloc(&call->arena, sizeof *q);
    if (!q) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }
    *q = (api_host_request){.http = {.method = method, .done = on_done}, .call = call, .answer = answer_by_status};
    cnk_writer_growing(&q->target, CNK_HTTP_TARGET_MAX);
    cnk_writer_growing(&q->content, CNK_HTTP_CONTENT_MAX);
    call->u.request.owner = q;
    call->free = request_free;
    call->shard = &call->rt->shards[0];
    *ret_request = q;
    return 0;
}

/* A stop ends the server's requests only once, so none may begin during it. */
static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    api_host_request *q = call->u.request.owner;
    cnk_http_server *server = call->rt->transport->http;
    if (!cnk_call_begin(call)) return;
    if (atomic_load(&call->rt->state) > CNK_RUNTIME_READY)
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
    else if (server->local_count == CHRONIK_REQUESTS_MAX)
        cnk_call_answer(call, CHRONIK_EAGAIN, "too many requests are under way; wait for one of them");
    else
        cnk_http_run(server, &q->http);
}

int cnk_api_host_send(api_host_request *q) {
    cnk_write_u8(&q->target, 0);
    if (q->target.error == CHRONIK_ETOOLARGE)
        return cnk_call_refuse(q->call, CHRONIK_ETOOLARGE, "the path or the list of topics has more than 2047 bytes");
    if (q->content.error == CHRONIK_ETOOLARGE)
        return cnk_call_refuse(q->call, CHRONIK_ETOOLARGE, "the body or the query has more than 1 MiB");
    if (q->target.error || q->content.error) return cnk_call_refuse(q->call, CHRONIK_ENOMEM, NULL);
    q->call->u.request.arena_bytes = q->call->arena.total;
    cnk_call_charge(q->call, q->call->arena.total + q->target.capacity + q->content.capacity);
    q->http.target = (const char *)q->target.data;
    q->http.content = (cnk_text){(const char *)q->content.data, q->content.len};
    return cnk_call_send(q->call, run);
}

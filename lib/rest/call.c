#include "rest/call.h"

#include "base/mem.h"

enum { PATIENCE_MS = 30000 };

struct node_http_calls {
    chronik_queue *queue;
    chronik_watch *watch;
    const chronik_loop *loop;
    cnk_list open;
};

int cnk_http_status_of(int error) {
    switch (error) {
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EUNKNOWNTOPICID:
    case CHRONIK_EGROUPNOTFOUND: return 404;
    case CHRONIK_ETOPICEXISTS: return 409;
    case CHRONIK_EMESSAGETOOLARGE: return 413;
    case CHRONIK_ENOMEM:
    case CHRONIK_ENOSPC:
    case CHRONIK_EAGAIN:
    case CHRONIK_EBUSY:
    case CHRONIK_EFENCED:
    case CHRONIK_ESTORAGE:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_ESHUTDOWN:
    case CHRONIK_ENOTLEADER:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING: return 503;
    default: return 400;
    }
}

void cnk_http_call_free(http_call *call) {
    cnk_list_remove(&call->link);
    cnk_free(call);
}

static void answer(http_call *call, chronik_event *event) {
    const int error = chronik_event_error(event);
    const char *text = chronik_event_text(event), *why = text[0] ? text : chronik_strerror(error);
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    const int status = call->put(call, event, error, error ? why : NULL, &body);
    if (call->waiter) cnk_node_http_answer_with(call->waiter, status, "application/json", &body);
    cnk_writer_free(&body);
    cnk_http_call_free(call);
}

static void on_events(void *arg, unsigned events) {
    const struct node_http_calls *all = arg;
    chronik_event *event = NULL;
    (void)events;
    while (chronik_queue_poll(all->queue, 0, &event) == 1 && event) {
        answer(chronik_event_opaque(event), event);
        chronik_event_free(event);
    }
}

static struct node_http_calls *calls_of(chronik_node *node) {
    if (node->http_calls) return node->http_calls;
    struct node_http_calls *all = cnk_calloc(1, sizeof *all);
    if (!all) return NULL;
    all->loop = node->shards[0].loop;
    cnk_list_init(&all->open);
    int rc = chronik_queue_new(NULL, &all->queue);
    if (!rc) rc = all->loop->ops->watch_new(all->loop->self, chronik_queue_fd(all->queue), on_events, all, &all->watch);
    if (rc) {
        chronik_queue_free(all->queue);
        cnk_free(all);
        return NULL;
    }
    all->loop->ops->watch_set(all->loop->self, all->watch, CHRONIK_WATCH_READ);
    return node->http_calls = all;
}

void *cnk_http_call_new(const node_http_request *r, size_t size, http_call_put *put) {
    struct node_http_calls *all = calls_of(r->node);
    http_call *call = all ? cnk_calloc(1, size) : NULL;
    if (!call) return NULL;
    *call = (http_call){.waiter = r->waiter, .queue = all->queue, .put = put};
    cnk_node_caller_init(&call->caller, r);
    cnk_list_push_back(&all->open, &call->link);
    return call;
}

int cnk_http_call_begun(const node_http_request *r, http_call *call, int rc) {
    if (rc == 0) {
        cnk_node_http_wait(r->waiter, PATIENCE_MS);
        return NODE_HTTP_LATER;
    }
    const int status = call->put(call, NULL, rc, chronik_strerror(rc), r->body);
    cnk_http_call_free(call);
    return status;
}

void cnk_node_http_calls_gone(const chronik_node *node, const struct http_conn *waiter) {
    if (!node->http_calls) return;
    CNK_LIST_EACH (l, &node->http_calls->open) {
        http_call *call = CNK_CONTAINER(l, http_call, link);
        if (call->waiter == waiter) call->waiter = NULL;
    }
}

void cnk_node_http_calls_free(chronik_node *node) {
    struct node_http_calls *all = node->http_calls;
    if (!all) return;
    all->loop->ops->watch_free(all->loop->self, all->watch);
    while (!cnk_list_empty(&all->open)) cnk_free(CNK_CONTAINER(cnk_list_pop_front(&all->open), http_call, link));
    chronik_queue_free(all->queue);
    cnk_free(all);
    node->http_calls = NULL;
}

#include "node/api/events.h"

#include "node/api/access.h"
#include "node/api/api.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"

enum { PATIENCE_MS = 30000 };

struct api_calls {
    chronik_queue *queue;
    chronik_watch *watch;
    const chronik_loop *loop;
    cnk_list open;
};

int cnk_rest_status_of(int error) {
    switch (error) {
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_EUNKNOWNTOPICID:
    case CHRONIK_EGROUPNOTFOUND: return 404;
    case CHRONIK_ETOPICAUTH:
    case CHRONIK_EGROUPAUTH: return 403;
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
    case CHRONIK_EOFFSETUNAVAILABLE:
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING: return 503;
    default: return 400;
    }
}

void cnk_rest_call_free(rest_call *call) {
    call->rest->admin_count--;
    cnk_list_remove(&call->link);
    cnk_free(call);
}

static void answer(rest_call *call, chronik_event *event) {
    const int error = chronik_event_error(event);
    const char *text = chronik_event_text(event), *why = text[0] ? text : chronik_strerror(error);
    cnk_writer body;
    cnk_writer_growing(&body, 0);
    const int status = call->put(call, event, error, error ? why : NULL, &body);
    if (status == CNK_HTTP_LATER) return;
    if (call->waiter) cnk_http_answer_with(call->waiter, status, "application/json", &body);
    cnk_writer_free(&body);
    cnk_rest_call_free(call);
}

static void on_events(void *arg, unsigned events) {
    const struct api_calls *all = arg;
    chronik_event *event = NULL;
    (void)events;
    while (chronik_queue_poll(all->queue, 0, &event) == 1 && event) {
        answer(chronik_event_opaque(event), event);
        chronik_event_free(event);
    }
}

static struct api_calls *calls_of(cnk_api *rest) {
    if (rest->http_calls) return rest->http_calls;
    struct api_calls *all = cnk_calloc(1, sizeof *all);
    if (!all) return NULL;
    all->loop = rest->rt->shards[0].loop;
    cnk_list_init(&all->open);
    int rc = chronik_queue_new(NULL, &all->queue);
    if (!rc) rc = all->loop->ops->watch_new(all->loop->self, chronik_queue_fd(all->queue), on_events, all, &all->watch);
    if (rc) {
        chronik_queue_free(all->queue);
        cnk_free(all);
        return NULL;
    }
    all->loop->ops->watch_set(all->loop->self, all->watch, CHRONIK_WATCH_READ);
    return rest->http_calls = all;
}

void *cnk_rest_call_new(const cnk_http_request *r, size_t size, rest_call_put *put) {
    struct api_calls *all = calls_of(cnk_api_of(r));
    rest_call *call = all ? cnk_calloc(1, size) : NULL;
    if (!call) return NULL;
    *call = (rest_call){.rest = cnk_api_of(r), .queue = all->queue, .put = put};
    call->rest->admin_count++;
    cnk_http_keep(r->waiter, &call->waiter);
    cnk_api_caller_init(&call->caller, r);
    cnk_list_push_back(&all->open, &call->link);
    return call;
}

int cnk_rest_call_begun(const cnk_http_request *r, rest_call *call, int rc) {
    if (rc == 0) {
        cnk_http_wait(r->waiter, PATIENCE_MS);
        return CNK_HTTP_LATER;
    }
    const int status = call->put(call, NULL, rc, chronik_strerror(rc), r->body);
    cnk_rest_call_free(call);
    return status;
}

void cnk_rest_calls_free(cnk_api *rest) {
    struct api_calls *all = rest->http_calls;
    if (!all) return;
    all->loop->ops->watch_free(all->loop->self, all->watch);
    while (!cnk_list_empty(&all->open)) cnk_free(CNK_CONTAINER(cnk_list_pop_front(&all->open), rest_call, link));
    chronik_queue_free(all->queue);
    cnk_free(all);
    rest->http_calls = NULL;
}

bool cnk_rest_has_body(const cnk_http_request *r) {
    char text[sizeof "null"];
    size_t len = 0;
    for (size_t i = 0; i < r->content.len && len < sizeof text; i++)
        if ((unsigned char)r->content.p[i] > ' ') text[len++] = r->content.p[i];
    return len > 0 && !cnk_text_is((cnk_text){text, len}, "{}") && !cnk_text_is((cnk_text){text, len}, "null");
}

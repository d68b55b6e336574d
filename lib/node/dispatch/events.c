/* See events.h. */
#include "node/dispatch/events.h"
#include "platform/base/assert.h"

enum { REWATCH_NS = 100000000 };

struct api_events {
    chronik_queue *queue;
    chronik_watch *watch;
    chronik_timer *rewatch; /* after the loop has failed to watch the queue */
    const chronik_loop *loop;
};

static void watch_queue(void *arg) {
    const struct api_events *all = arg;
    all->loop->ops->watch_set(all->loop->self, all->watch, CHRONIK_WATCH_READ);
}

static void on_events(void *arg, unsigned events) {
    const struct api_events *all = arg;
    const chronik_loop *loop = all->loop;
    if (events & CHRONIK_WATCH_FAILED)
        loop->ops->timer_set(loop->self, all->rewatch, loop->ops->now_ns(loop->self) + REWATCH_NS);

    for (chronik_event *event = NULL; chronik_queue_poll(all->queue, 0, &event) == 1 && event;) {
        cnk_api_call *call = chronik_event_opaque(event);
        const int error = chronik_event_error(event);
        const char *text = chronik_event_text(event);

        CNK_ASSERT(!call->event);
        call->event = event;
        cnk_service_task_end(&call->task, error, text[0] ? text : chronik_strerror(error));
    }
}

chronik_queue *cnk_api_events_queue(cnk_api_call *call) {
    if (call->rest->events) return call->rest->events->queue;

    struct api_events *all = cnk_calloc(1, sizeof *all);
    if (!all) return NULL;

    all->loop = call->rt->shards[0].loop;
    int rc = chronik_queue_new(NULL, &all->queue);
    if (!rc) rc = all->loop->ops->timer_new(all->loop->self, watch_queue, all, &all->rewatch);
    if (!rc) rc = all->loop->ops->watch_new(all->loop->self, chronik_queue_fd(all->queue), on_events, all, &all->watch);
    if (rc) {
        all->loop->ops->timer_free(all->loop->self, all->rewatch);
        chronik_queue_free(all->queue);
        cnk_free(all);
        return NULL;
    }

    watch_queue(all);
    call->rest->events = all;
    return all->queue;
}

int cnk_api_events_await(cnk_api_call *call, int rc, cnk_service_step *next) {
    cnk_service_task_begin(&call->task, NULL, next);
    if (rc) cnk_service_task_end(&call->task, rc, chronik_strerror(rc));
    return CNK_HTTP_LATER;
}

void cnk_api_events_free(cnk_api *api) {
    struct api_events *all = api->events;
    if (!all) return;

    all->loop->ops->timer_free(all->loop->self, all->rewatch);
    all->loop->ops->watch_free(all->loop->self, all->watch);
    chronik_queue_free(all->queue);
    cnk_free(all);
    api->events = NULL;
}

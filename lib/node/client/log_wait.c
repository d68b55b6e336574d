/* chronik_wal_flush, chronik_wal_room and chronik_log_wait: waits on the WAL's thread that end with an event. The event needs neither WAL nor log. */
#include <chronik/log.h>

#include "node/client/call.h"
#include "node/runtime/queue.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/public.h"
#include "storage/wal/public.h"

typedef struct wait_event {
    chronik_event event;
    client_row row; /* empty: it marks an event without a call */
    cnk_wal_wait wait;
    chronik_queue *queue; /* held until the event is pushed */
    bool has_end;         /* it waits for a log */
    chronik_error why;
} wait_event;

static void release(chronik_event *event) { cnk_free(CNK_CONTAINER(event, wait_event, event)); }

static void on_done(cnk_wal_wait *wait, int code, const char *text, uint64_t reached) {
    wait_event *e = CNK_CONTAINER(wait, wait_event, wait);
    chronik_queue *queue = e->queue;
    e->event.error = cnk_error(&e->why, code, 0, "%s", text);
    e->event.a = e->has_end ? (int64_t)reached : -1;
    cnk_queue_push(queue, &e->event);
    cnk_queue_let_go(queue);
}

static int event_new(chronik_queue *queue, void *opaque, wait_event **ret_event) {
    if (cnk_queue_forked(queue)) return CHRONIK_EFORKED;
    wait_event *e = cnk_calloc(1, sizeof *e);
    if (!e) return CHRONIK_ENOMEM;
    e->event = (chronik_event){
        .type = CHRONIK_EVENT_DONE, .b = -1, .row = &e->row, .opaque = opaque, .text = e->why.text, .release = release};
    e->row = CLIENT_ROW(NULL, -1);
    e->wait.done = on_done;
    e->queue = queue;
    cnk_queue_hold(queue);
    *ret_event = e;
    return 0;
}

static int free_if_refused(wait_event *e, int rc) {
    if (rc == 0) return 0;
    cnk_queue_let_go(e->queue);
    cnk_free(e);
    return rc;
}

int chronik_wal_flush(chronik_wal *wal, chronik_queue *queue, void *opaque) {
    wait_event *e = NULL;
    const int rc = wal ? event_new(queue, opaque, &e) : CHRONIK_EINVAL;
    return rc ? rc : free_if_refused(e, cnk_wal_flush_start(wal, &e->wait));
}

int chronik_wal_room(chronik_wal *wal, size_t len, chronik_queue *queue, void *opaque) {
    wait_event *e = NULL;
    const int rc = wal && queue ? event_new(queue, opaque, &e) : CHRONIK_EINVAL;
    if (rc) return rc;
    e->event.type = CHRONIK_EVENT_ROOM;
    return free_if_refused(e, cnk_wal_room_start(wal, len, &e->wait));
}

int chronik_log_wait(chronik_log *log, int64_t offset, int timeout_ms, chronik_queue *queue, void *opaque) {
    wait_event *e = NULL;
    const int rc = log && queue ? event_new(queue, opaque, &e) : CHRONIK_EINVAL;
    if (rc) return rc;
    e->has_end = true;
    return free_if_refused(e, cnk_log_wait_start(log, offset, timeout_ms, &e->wait));
}

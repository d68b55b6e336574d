/* See room.h. */
#include "node/client/room.h"

#include <errno.h>

#include "node/client/call.h"
#include "node/client/proxy.h"
#include "platform/base/cancel.h"
#include "platform/io/system.h"

#define ANSWER_BYTES_WITHOUT_MEMORY (UINT64_C(4) << 30) /* the default, where the size of the memory is not known */

/* A ROOM event that has not come yet, or a thread that waits. */
typedef struct room_waiter {
    chronik_event event;  /* its link is in room->waiters until the wait ends */
    chronik_queue *queue; /* held; NULL: a thread waits */
} room_waiter;

void cnk_room_init(cnk_room *room) {
    for (int which = 0; which < CNK_ROOMS; which++) {
        cnk_list_init(&room->waiters[which]);
        room->max[which] = which == CHRONIK_ROOM_CALLS ? CHRONIK_NODE_CALLS_MAX : UINT64_MAX;
    }
}

void cnk_room_configure(cnk_room *room, const cnk_runtime *rt) {
    const cnk_conf *conf = rt->conf;
    uint64_t answers = (uint64_t)cnk_conf_int(conf, CNK_CONF_CALLS_ANSWERS);
    if (answers == 0) {
        answers = cnk_memory() / 2;
        if (rt->budget.bytes > 0 && rt->budget.bytes < answers) answers = rt->budget.bytes;
    }

    room->max[CHRONIK_ROOM_RECORDS] = (uint64_t)cnk_budget_option(&rt->budget, conf, CNK_CONF_CALLS_RECORDS);
    room->max[CHRONIK_ROOM_ANSWERS] = answers ? answers : ANSWER_BYTES_WITHOUT_MEMORY;
}

/* ---- under the runtime's mutex -------------------------------------------------------------------------------------- */

static int state_error(const cnk_runtime *rt) {
    const int state = atomic_load(&rt->state);
    return state == CNK_RUNTIME_READY ? 0 : state < CNK_RUNTIME_READY ? CHRONIK_EBUSY : CHRONIK_ESHUTDOWN;
}

static void end_wait(cnk_runtime *rt, room_waiter *waiter, int error) {
    chronik_queue *queue = waiter->queue;
    cnk_list_remove(&waiter->event.link);
    atomic_fetch_sub(&rt->client->room.waiter_count, 1);
    waiter->event.error = error;
    if (error) waiter->event.text = chronik_strerror(error);
    if (!queue) {
        pthread_cond_broadcast(&rt->changed);
        return;
    }
    cnk_queue_push(queue, &waiter->event);
    cnk_queue_let_go(queue);
}

/* A thread that waits for bytes has its place among the calls already. */
static void announce(cnk_runtime *rt) {
    cnk_room *room = &rt->client->room;
    const int error = state_error(rt);
    const bool has_calls = !cnk_room_is_spent(room, CHRONIK_ROOM_CALLS);
    for (int which = 0; which < CNK_ROOMS; which++) {
        if (!error && cnk_room_is_spent(room, which)) continue;
        CNK_LIST_EACH (link, &room->waiters[which]) {
            room_waiter *waiter = CNK_CONTAINER(link, room_waiter, event.link);
            if (error || has_calls || !waiter->queue) end_wait(rt, waiter, error);
        }
    }
}

static void begin_wait(cnk_runtime *rt, int which, room_waiter *waiter) {
    cnk_list_push_back(&rt->client->room.waiters[which], &waiter->event.link);
    atomic_fetch_add(&rt->client->room.waiter_count, 1);
    announce(rt);
}

/* Records leave by themselves. The other bounds may need this very thread to free an event, so their waits have an end. */
static int block(cnk_runtime *rt, int which) {
    CNK_DEFER_CANCEL();
    room_waiter waiter = {0};
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += CALL_TIMEOUT_MS / 1000;
    begin_wait(rt, which, &waiter);
    while (cnk_list_linked(&waiter.event.link)) {
        if (which == CHRONIK_ROOM_RECORDS)
            pthread_cond_wait(&rt->changed, &rt->mutex);
        else if (cnk_condition_wait(&rt->changed, &rt->mutex, &until) == ETIMEDOUT &&
                 cnk_list_linked(&waiter.event.link))
            end_wait(rt, &waiter, CHRONIK_EAGAIN);
    }
    return waiter.event.error;
}

/* ---- any thread ----------------------------------------------------------------------------------------------------- */

int cnk_room_wait(cnk_runtime *rt, int which, const chronik_queue *queue) {
    const cnk_queue_kind kind = cnk_queue_kind_of(queue);
    if (kind == CNK_QUEUE_NO_WAIT || (kind == CNK_QUEUE_PLAIN && which != CHRONIK_ROOM_RECORDS)) return CHRONIK_EAGAIN;
    const bool has_host_loops = !rt->by_range;
    if (kind == CNK_QUEUE_PLAIN && has_host_loops) return 0; /* this thread may have to run them */
    pthread_mutex_lock(&rt->mutex);
    const int rc = block(rt, which);
    pthread_mutex_unlock(&rt->mutex);
    return rc;
}

void cnk_room_announce(cnk_runtime *rt) {
    if (atomic_load(&rt->client->room.waiter_count) == 0) return;
    pthread_mutex_lock(&rt->mutex);
    announce(rt);
    pthread_mutex_unlock(&rt->mutex);
}

static void release(chronik_event *event) { cnk_free(CNK_CONTAINER(event, room_waiter, event)); }

int chronik_node_room(chronik_node *node, int room, chronik_queue *queue, void *opaque) {
    cnk_runtime *rt = cnk_runtime_of(cnk_proxy_here(node));
    if (!node || !queue || room < 0 || room >= CNK_ROOMS) return CHRONIK_EINVAL;
    if (cnk_forked(rt->process) || cnk_queue_forked(queue)) return CHRONIK_EFORKED;
    room_waiter *waiter = cnk_malloc(sizeof *waiter);
    if (!waiter) return CHRONIK_ENOMEM;
    *waiter =
        (room_waiter){{.type = CHRONIK_EVENT_ROOM, .a = -1, .b = -1, .opaque = opaque, .release = release}, queue};
    pthread_mutex_lock(&rt->mutex);
    int rc = state_error(rt);
    if (!rc && atomic_load(&rt->client->room.waiter_count) >= CHRONIK_NODE_CALLS_MAX) rc = CHRONIK_ETOOLARGE;
    if (!rc) {
        cnk_queue_hold(queue);
        begin_wait(rt, room, waiter);
    }
    pthread_mutex_unlock(&rt->mutex);
    if (rc) cnk_free(waiter);
    return rc;
}

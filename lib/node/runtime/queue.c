/* The host's queue of events: a list under a mutex, and a descriptor that is readable while the list holds anything. Any
 * thread may push and poll. Events are allocated by those who push them (with the call they answer, mostly), so that
 * pushing cannot fail; the number of calls is bounded, and so is that of log lines. */
#include "node/runtime/queue.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <chronik/machine.h>

#include "platform/base/assert.h"
#include <chronik/admin.h>
#include <chronik/sql.h>

#include "node/runtime/queue_notify.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/io/bell.h"
#include "platform/io/system.h"

struct chronik_queue {
    uint32_t process;
    pthread_mutex_t mutex;
    _Atomic uint32_t holders; /* its owner, and who will push */
    bool closed;              /* freed by its owner */
    cnk_list events;
    size_t logs; /* log lines that wait */
    uint64_t logs_lost;
    cnk_wakeup wake;
    cnk_bell answered; /* a waiter's, which has no descriptors */
    bool waiter;
    bool is_interrupted; /* until a poll has ended for it; the descriptor is readable meanwhile */
    atomic_bool no_wait;
    void (*notify)(void *arg); /* in place of `wake`; may be NULL */
    void *notify_arg;
};

typedef struct log_event {
    chronik_event event;
    const char *next_value; /* behind the text: names and values with their NULs, until an empty name */
    char text[];
} log_event;

int chronik_queue_new(chronik_error *err, chronik_queue **ret_queue) {
    if (!ret_queue) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_queue must not be NULL");
    chronik_queue *q = cnk_calloc(1, sizeof *q);
    if (!q) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    q->process = cnk_process();
    q->wake = (cnk_wakeup)CNK_WAKEUP_INIT;
    if (cnk_wakeup_open(&q->wake) != 0 || pthread_mutex_init(&q->mutex, NULL)) {
        int e = errno;
        cnk_wakeup_close(&q->wake);
        cnk_free(q);
        return cnk_error(err, CHRONIK_EIO, e, "cannot make a queue");
    }
    cnk_list_init(&q->events);
    atomic_init(&q->holders, 1);
    *ret_queue = q;
    return 0;
}

int cnk_queue_new_waiter(chronik_error *err, chronik_queue **ret_queue) {
    chronik_queue *q = cnk_calloc(1, sizeof *q);
    if (!q) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    q->process = cnk_process();
    q->wake = (cnk_wakeup)CNK_WAKEUP_INIT;
    q->waiter = true;
    const int rc = pthread_mutex_init(&q->mutex, NULL);
    if (rc || cnk_bell_init(&q->answered)) {
        if (!rc) pthread_mutex_destroy(&q->mutex);
        cnk_free(q);
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    cnk_list_init(&q->events);
    atomic_init(&q->holders, 1);
    *ret_queue = q;
    return 0;
}

bool cnk_queue_forked(const chronik_queue *q) { return q && cnk_forked(q->process); }

void chronik_queue_no_wait(chronik_queue *q) {
    if (q) atomic_store(&q->no_wait, true);
}

cnk_queue_kind cnk_queue_kind_of(const chronik_queue *q) {
    return atomic_load(&q->no_wait) ? CNK_QUEUE_NO_WAIT : q->waiter ? CNK_QUEUE_WAITER : CNK_QUEUE_PLAIN;
}

void cnk_queue_hold(chronik_queue *q) {
    if (q) atomic_fetch_add(&q->holders, 1);
}

void cnk_queue_let_go(chronik_queue *q) {
    if (!q || atomic_fetch_sub(&q->holders, 1) != 1) return;
    if (q->waiter) cnk_bell_free(&q->answered);
    pthread_mutex_destroy(&q->mutex);
    cnk_free(q);
}

/* An event's end may be the node's, which holds its queue: so they end without the mutex. */
void chronik_queue_free(chronik_queue *q) {
    if (!q) return;
    if (cnk_queue_forked(q)) {
        cnk_wakeup_close(&q->wake);
        return;
    }
    pthread_mutex_lock(&q->mutex);
    q->closed = true; /* nothing is pushed any more */
    pthread_mutex_unlock(&q->mutex);
    for (cnk_list *l; (l = cnk_list_pop_front(&q->events));) chronik_event_free(CNK_CONTAINER(l, chronik_event, link));
    cnk_wakeup_close(&q->wake);
    cnk_queue_let_go(q);
}

int chronik_queue_fd(const chronik_queue *q) { return q && !cnk_queue_forked(q) ? q->wake.read : -1; }

void cnk_queue_notify_set(chronik_queue *q, void (*notify)(void *arg), void *arg) {
    pthread_mutex_lock(&q->mutex);
    q->notify = notify;
    q->notify_arg = arg;
    pthread_mutex_unlock(&q->mutex);
}

/* With the mutex held, and the queue open. */
static void push(chronik_queue *q, chronik_event *event) {
    event->process = q->process;
    if (!q->waiter && !q->is_interrupted && cnk_list_empty(&q->events)) {
        if (q->notify)
            q->notify(q->notify_arg);
        else
            cnk_wakeup_send(&q->wake);
    }
    cnk_list_push_back(&q->events, &event->link);
}

void cnk_queue_push(chronik_queue *q, chronik_event *event) {
    bool open = false;
    if (q) {
        pthread_mutex_lock(&q->mutex);
        open = !q->closed;
        if (open) push(q, event);
        if (q->waiter)
            cnk_bell_ring_and_unlock(&q->answered, &q->mutex);
        else
            pthread_mutex_unlock(&q->mutex);
    }
    if (!open) event->release(event);
}

static void release_log(chronik_event *event) { cnk_free(CNK_CONTAINER(event, log_event, event)); }

static log_event *log_event_new(int level, int64_t time_ms, const char *text, const char *const *values) {
    size_t len = strlen(text) + 1;
    for (size_t i = 0; values && values[i]; i++) len += strlen(values[i]) + 1;
    log_event *l = cnk_calloc(1, sizeof *l + len + 1);
    if (!l) return NULL;

    char *at = stpcpy(l->text, text) + 1;
    l->next_value = at;
    for (size_t i = 0; values && values[i]; i++) at = stpcpy(at, values[i]) + 1;

    l->event.type = CHRONIK_EVENT_LOG;
    l->event.level = level;
    l->event.time_ms = time_ms;
    l->event.text = l->text;
    l->event.release = release_log;
    return l;
}

void cnk_queue_log(chronik_queue *q, int level, int64_t time_ms, const char *text) {
    cnk_queue_log_values(q, level, time_ms, text, NULL);
}

int cnk_queue_log_next_value(chronik_event *event, const char **ret_name, const char **ret_value) {
    if (!event || event->release != release_log) return 0;

    log_event *l = CNK_CONTAINER(event, log_event, event);
    const char *name = l->next_value;
    if (!name[0]) return 0;

    const char *value = name + strlen(name) + 1;
    l->next_value = value + strlen(value) + 1;
    if (ret_name) *ret_name = name;
    if (ret_value) *ret_value = value;
    return 1;
}

void cnk_queue_log_values(chronik_queue *q, int level, int64_t time_ms, const char *text, const char *const *values) {
    log_event *l = q ? log_event_new(level, time_ms, text, values) : NULL;
    if (!q) return;
    pthread_mutex_lock(&q->mutex);
    if (l && q->logs < CHRONIK_QUEUE_LOGS_MAX && !q->closed) {
        if (q->logs_lost) {
            char lost[64];
            snprintf(lost, sizeof lost, "%llu log lines were lost here", (unsigned long long)q->logs_lost);
            log_event *gap = log_event_new(CHRONIK_LOG_WARN, time_ms, lost, NULL);
            if (gap) {
                push(q, &gap->event);
                q->logs++;
                q->logs_lost = 0;
            }
        }
        push(q, &l->event);
        q->logs++;
        l = NULL;
    } else {
        q->logs_lost++;
    }
    pthread_mutex_unlock(&q->mutex);
    if (l) release_log(&l->event);
}

static chronik_event *pop(chronik_queue *q, bool *ret_is_interrupted) {
    pthread_mutex_lock(&q->mutex);
    cnk_list *l = cnk_list_pop_front(&q->events);
    *ret_is_interrupted = !l && q->is_interrupted;
    if (*ret_is_interrupted) q->is_interrupted = false;

    chronik_event *event = l ? CNK_CONTAINER(l, chronik_event, link) : NULL;
    if (event && event->type == CHRONIK_EVENT_LOG) q->logs--;
    if ((l || *ret_is_interrupted) && !q->notify && !q->is_interrupted && cnk_list_empty(&q->events))
        cnk_wakeup_take(&q->wake);
    pthread_mutex_unlock(&q->mutex);
    return event;
}

chronik_event *cnk_queue_wait(chronik_queue *q) {
    pthread_mutex_lock(&q->mutex);
    while (cnk_list_empty(&q->events)) cnk_bell_wait(&q->answered, &q->mutex, UINT64_MAX);
    chronik_event *event = CNK_CONTAINER(cnk_list_pop_front(&q->events), chronik_event, link);
    pthread_mutex_unlock(&q->mutex);
    return event;
}

static int64_t now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

int chronik_queue_poll(chronik_queue *q, int timeout_ms, chronik_event **ret_event) {
    if (!q || !ret_event) return CHRONIK_EINVAL;
    if (cnk_queue_forked(q)) return CHRONIK_EFORKED;
    int64_t until = timeout_ms < 0 ? INT64_MAX : now_ms() + timeout_ms;
    for (;;) {
        bool is_interrupted;
        chronik_event *event = pop(q, &is_interrupted);
        if (event) {
            *ret_event = event;
            return 1;
        }
        int64_t left = timeout_ms < 0 ? -1 : until - now_ms();
        if (is_interrupted || (timeout_ms >= 0 && left <= 0)) return 0;
        struct pollfd p = {q->wake.read, POLLIN, 0};
        (void)poll(&p, 1, (int)left); /* woken early or in vain: looks again */
    }
}

void chronik_queue_interrupt(chronik_queue *q) {
    if (!q || cnk_queue_forked(q)) return;

    pthread_mutex_lock(&q->mutex);
    if (!q->is_interrupted && cnk_list_empty(&q->events)) cnk_wakeup_send(&q->wake);
    q->is_interrupted = true;
    pthread_mutex_unlock(&q->mutex);
}

/* In a forked child the memory stays: giving it back is the business of the parent's threads. */
void chronik_event_free(chronik_event *event) {
    if (event && !(event->process && cnk_forked(event->process))) event->release(event);
}

int chronik_event_type(const chronik_event *event) { return event ? event->type : 0; }
int chronik_event_error(const chronik_event *event) { return event ? event->error : CHRONIK_EINVAL; }
const char *chronik_event_text(const chronik_event *event) { return event && event->text ? event->text : ""; }
int chronik_event_level(const chronik_event *event) { return event ? event->level : 0; }
void *chronik_event_opaque(const chronik_event *event) { return event ? event->opaque : NULL; }
int64_t chronik_event_a(const chronik_event *event) { return event ? event->a : -1; }
int64_t chronik_event_b(const chronik_event *event) { return event ? event->b : -1; }

const char *chronik_event_name(const chronik_event *event) {
    switch (event ? event->type : 0) {
    case CHRONIK_EVENT_READY: return "ready";
    case CHRONIK_EVENT_PROGRESS: return "progress";
    case CHRONIK_EVENT_FAILED: return "failed";
    case CHRONIK_EVENT_FENCED: return "fenced";
    case CHRONIK_EVENT_STOPPED: return "stopped";
    case CHRONIK_EVENT_LOG: return "log";
    case CHRONIK_EVENT_ROOM: return "room";
    case CHRONIK_EVENT_APPLY: return "apply";
    case CHRONIK_EVENT_RESTORE: return "restore";
    case CHRONIK_EVENT_LEADER: return "leader";
    case CHRONIK_EVENT_TOPIC: return "topic";
    case CHRONIK_EVENT_PRODUCED: return "produced";
    case CHRONIK_EVENT_FETCHED: return "fetched";
    case CHRONIK_EVENT_OFFSET: return "offset";
    case CHRONIK_EVENT_GROUP: return "group";
    case CHRONIK_EVENT_FOUND: return "found";
    case CHRONIK_EVENT_ROWS: return "rows";
    case CHRONIK_EVENT_STATS: return "stats";
    case CHRONIK_EVENT_ASSIGNED: return "assigned";
    case CHRONIK_EVENT_REVOKED: return "revoked";
    case CHRONIK_EVENT_COMMITTED: return "committed";
    case CHRONIK_EVENT_DONE: return "done";
    default: return event ? "?" : "";
    }
}

/* Pushes events to the host's queue, from any thread. The sender allocates each event, so a push cannot fail. */
#ifndef CNK_RUNTIME_QUEUE_H
#define CNK_RUNTIME_QUEUE_H

#include <stdbool.h>

#include <chronik/node.h>

#include "platform/base/list.h"

struct chronik_event {
    cnk_list link;
    int type, error, level;
    int64_t a, b, time_ms;
    void *opaque;
    uint32_t process;                             /* the process that got the event; 0: not known */
    const char *text;                             /* what it points to is release's business */
    void (*release)(struct chronik_event *event); /* gives back the event's memory */
    struct cnk_log_batch_reader *fetched;         /* of a FETCHED: its data */
    const struct client_row *row;                 /* of one without a call: its offsets; else NULL */
};

/* Gives the event to the queue, and never fails. The caller must hold the queue. If that is NULL, or its owner has
 * freed it, the event is freed at once. Any thread. */
void cnk_queue_push(chronik_queue *queue, chronik_event *event);
/* Keeps the queue's memory alive until cnk_queue_let_go, also if its owner frees it. NULL-safe. */
void cnk_queue_hold(chronik_queue *queue);
/* Returns whether the queue belongs to the parent of this forked process. NULL-safe. */
bool cnk_queue_forked(const chronik_queue *queue);
/* Ends a hold; the last one frees the queue. NULL-safe. */
void cnk_queue_let_go(chronik_queue *queue);
/* Makes a queue for the one event of a call that waits: it has no descriptor. */
int cnk_queue_new_waiter(chronik_error *err, chronik_queue **ret_queue);
/* Blocks until such a queue has its event, and returns it. The caller owns the event. */
chronik_event *cnk_queue_wait(chronik_queue *waiter);
/* Says whether the queue's calls may wait for room. */
typedef enum cnk_queue_kind { CNK_QUEUE_PLAIN, CNK_QUEUE_WAITER, CNK_QUEUE_NO_WAIT } cnk_queue_kind;
/* Returns the kind of a queue, which must not be NULL. */
cnk_queue_kind cnk_queue_kind_of(const chronik_queue *queue);
/* Pushes a copy of a log line. Beyond CHRONIK_QUEUE_LOGS_MAX, or without memory, it only counts the line as lost.
 * NULL-safe; any thread. */
void cnk_queue_log(chronik_queue *queue, int level, int64_t time_ms, const char *text);
/* Pushes a line like cnk_queue_log, with copies of names and values, which alternate until a NULL. */
void cnk_queue_log_values(chronik_queue *queue, int level, int64_t time_ms, const char *text,
                          const char *const *values);
/* Gives the next of them, like chronik_event_next_value. Returns 0 for other events. */
int cnk_queue_log_next_value(chronik_event *event, const char **ret_name, const char **ret_value);

#endif

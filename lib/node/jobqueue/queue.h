/* An open job queue. Only its atomics change after the open, so threads and forked children share it without a lock. */
#ifndef CNK_JOBQUEUE_QUEUE_H
#define CNK_JOBQUEUE_QUEUE_H

#include <stdbool.h>

#include <chronik/jobqueue.h>

#include "platform/base/mem.h"

enum { QUEUE_SETTINGS_MAX = 48 };

#define CNK_JOBQUEUE_OLD_SERVER "the directory's server runs Chronik 0.1.6, which lacks this call. Upgrade it"

typedef struct queue_settings {
    const char *at[2 * QUEUE_SETTINGS_MAX + 1]; /* names and values, then NULL */
    size_t count;                               /* of pairs */
} queue_settings;

struct chronik_jobqueue {
    chronik_node *node;    /* its memory is held */
    _Atomic uint32_t refs; /* the program's, and one for each worker */
    cnk_arena arena;       /* of the texts */
    const char *name, *letters, *scheduled;
    queue_settings given;
    _Atomic bool has_warned; /* of letters that the counts leave out */
};

/* Returns the dead-letter topic: the given one, else the one in the topic's description, else that of the open. */
const char *cnk_jobqueue_letters(const chronik_jobqueue *q, const chronik_event *topic);

/* Returns the given max.poll.records, or 1. */
long cnk_jobqueue_poll_jobs(const chronik_jobqueue *q);

/* Writes why due jobs stay in the scheduling topic, or leaves `trouble` as it is. */
void cnk_jobqueue_schedule_trouble(const chronik_jobqueue *q, char *trouble, size_t size);

/* Creates and subscribes a worker's consumer, and finds a job's number of attempts. `err` must not be NULL. */
int cnk_jobqueue_consumer_new(const chronik_jobqueue *q, chronik_error *err, chronik_consumer **ret_consumer,
                              long *ret_attempts);

#endif

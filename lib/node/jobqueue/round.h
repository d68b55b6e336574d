/* A round: one thread acknowledges the jobs of several threads, and polls for their next jobs. One fsync covers both.
 *
 * Through a shared directory's socket, the calls travel in two batches:
 *
 *     acknowledgements, poll, commit ─► responses ─► one take for each job ─► responses
 *
 * The leading thread owns the round and its requests, and holds no lock. */
#ifndef CNK_JOBQUEUE_ROUND_H
#define CNK_JOBQUEUE_ROUND_H

#include <stdbool.h>

#include <chronik/jobqueue.h>

#include "platform/base/list.h"

typedef struct queue_attempt {
    chronik_attempt shown;
    chronik_record record;
    cnk_list link; /* in its worker's attempts */
    const chronik_worker *worker;
    struct polled_event *polled;
    bool is_late;             /* one of the job's last two attempts */
    chronik_header headers[]; /* the record's bytes follow */
} queue_attempt;

typedef struct round_call {
    chronik_queue *waiter;
    int rc; /* of its start */
} round_call;

/* One thread's part in a round. */
typedef struct round_request {
    queue_attempt *finished; /* may be NULL; the round frees it */
    int how;
    queue_attempt *next;
    chronik_error error; /* a request with an error gets no job */
    round_call call;
} round_request;

typedef struct queue_round {
    chronik_consumer *consumer;
    round_request **requests;
    size_t count;
    bool polls;
    int timeout_ms;
    chronik_queue *waiter;        /* for the poll, or NULL; the round frees it. Any event in it ends the wait */
    long attempts;                /* of a job */
    long poll_jobs;               /* max.poll.records; 1 means one for each request */
    struct polled_event *untaken; /* the rest of a larger poll, or NULL. A round takes from it instead of polling */
    bool has_found_jobs;          /* a result, as is the next */
    chronik_error error;          /* of the poll */
} queue_round;

/* Runs the round. At most one of the jobs that it hands out is late. */
void cnk_jobqueue_round_run(queue_round *round);
/* Frees an attempt, and with the last one its poll's event. NULL-safe; any thread. */
void cnk_jobqueue_attempt_free(queue_attempt *attempt);
/* Gives the rest of a larger poll back to the queue. NULL-safe. */
void cnk_jobqueue_untaken_free(struct polled_event *untaken);

#endif

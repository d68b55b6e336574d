/* A lease: the jobs of one fetch, and their acknowledgements. It has room for all of them, so that acknowledging and
 * freeing an event cannot fail.
 *
 *   UNTAKEN ──the program reads it──► OPEN ◄──► PASSING
 *      │                               ├───────────│──its event is freed──► LEFT
 *      └───────────────────────────────┴───────────┴─────────────────────────┴──► CLOSED: acknowledged, or its lock is lost
 *
 * A job pays only for its own time. So a lease renews the locks of UNTAKEN jobs in rounds, and each job's lock once more
 * after the program has taken it, and then for lock.renew.ms. If the program takes none for a lock's time, the UNTAKEN
 * jobs go back to the queue.
 *
 * A LEFT job keeps its lock until the program shows why it gave no answer. The next poll releases the job, as does the end
 * of a quarter of the lock's time. If the worker is closed first, the attempt is excused. */
#ifndef CNK_CLIENT_WORKER_LEASE_H
#define CNK_CLIENT_WORKER_LEASE_H

#include "node/client/worker.h"
#include "platform/io/run_clock.h"

enum { JOB_UNTAKEN, JOB_OPEN, JOB_PASSING, JOB_LEFT, JOB_CLOSED };

typedef struct worker_job {
    int64_t offset;
    uint64_t ticket;
    uint64_t taken_ns;   /* by the program, on the lease's clock */
    uint64_t expires_ns; /* the leader keeps the lock until then at least */
    char *reason;        /* for its dead letter, or NULL. It changes only while the job is OPEN */
    int32_t delay_ms;    /* -1: the group's */
    int16_t deliveries;
    uint8_t state, ack;
    bool due, sent;   /* an acknowledgement waits; one is under way */
    bool asked;       /* by the program, which hears of a failure */
    bool begun;       /* its acknowledgement has this flag of cnk_share_ack */
    bool superseded;  /* a later lease has the job */
    bool newly_taken; /* since the last round of renewals */
    bool is_claim;    /* its lock is from another server or leader, and not confirmed yet */
} worker_job;

typedef struct worker_lease {
    cnk_list node; /* in source->leases */
    worker_source *source;
    const cnk_run_clock *clock; /* of its jobs' `expires_ns`; may be NULL */
    bool held;                  /* by a poll or its event */
    bool abandoned;             /* the program can acknowledge no more */
    uint64_t event_id;          /* in a shared directory's client; 0: none */
    uint64_t round_ns;          /* of the next renewals */
    int idle_rounds;            /* since the program took a job */
    struct {
        bool any;
        uint64_t ticket;   /* of the first poll or commit after the event was freed */
        uint64_t until_ns; /* 0: the shard has not seen them yet */
    } left;                /* its LEFT jobs */
    /* the holder's */
    /* chronik_event_record; it takes the mutex. With a direct call, a program that only reads a log would link half the broker. */
    int (*record)(struct worker_lease *lease, cnk_log_batch_reader *reader, chronik_record *ret_record);
    struct iovec data; /* a copy: jobs may take long, and must not pin the log's memory */
    size_t next;       /* the job to read */
    bool unreadable;   /* the last read has failed, so a missing record proves no gap */
    int deliveries;    /* of the job that was read last */
    size_t count;
    worker_job jobs[]; /* by offset */
} worker_lease;

/* NULL: the event has no jobs. */
static inline worker_lease *cnk_client_lease_of(const chronik_event *event) {
    const client_call *call = event && event->type == CHRONIK_EVENT_FETCHED ? cnk_call_of(event) : NULL;
    return call ? call->jobs.lease : NULL;
}

/* ---- with the worker's mutex ---- */

worker_job *cnk_client_lease_find(worker_lease *lease, int64_t offset); /* NULL: it has no such job */
void cnk_client_lease_ack(const worker_lease *lease, worker_job *job, cnk_share_ack_type ack, int32_t delay_ms);
void cnk_client_lease_pass(const worker_lease *lease, worker_job *job);
/* Gives back all unanswered jobs of a worker that is closed. */
void cnk_client_lease_close(worker_lease *lease);
/* Gives back a job that the program has taken, and whose worker it has freed. */
void cnk_client_lease_excuse(const worker_lease *lease, worker_job *job);
/* Closes an OPEN job whose lock has expired, and makes the next commit fail. Returns whether it has. */
bool cnk_client_lease_close_late(const worker_lease *lease, worker_job *job, uint64_t now_ns);
/* Frees the finished leases. Returns the lowest ticket of an unsettled acknowledgement; UINT64_MAX: there is none. */
uint64_t cnk_client_leases_sweep(client_worker *w);

/* ---- these take the mutex ---- */

/* For the holder: the end of its hold. */
void cnk_client_lease_drop(worker_lease *lease);

/* The rest is for the shard. Fills a lease from the source's answer; the caller holds it even after ENOMEM. */
int cnk_client_lease_fill(worker_lease *lease, worker_source *source);
/* Completes the leases of a source that has only claims. Unlike its neighbours, it needs the mutex held. */
void cnk_client_leases_adopt(worker_source *source);
/* Makes the renewals and releases that are due. Returns the time of the next ones, or UINT64_MAX. */
uint64_t cnk_client_leases_renew(worker_source *source, uint64_t now_ns);
/* Puts due acknowledgements into the source's call. Returns 0 or ENOMEM. */
int cnk_client_leases_send(worker_source *source);
void cnk_client_leases_resend(worker_source *source);  /* none of them was applied */
void cnk_client_leases_reclaim(worker_source *source); /* resends them; these and the next ones claim their locks */
void cnk_client_leases_settle(worker_source *source);  /* with the call's ack_error */

#endif

/* The state of a scheduling topic, as a pure function of its committed log (Y3). No I/O and no clock; one thread. */
#ifndef CNK_SCHEDULE_STATE_H
#define CNK_SCHEDULE_STATE_H

#include "broker/schedule/format.h"
#include "broker/schedule/jobs.h"

enum { CNK_SCHEDULE_REPLAY = 1 };

typedef struct cnk_schedule_loss { /* a LOST command */
    int64_t offset;
    cnk_schedule_command command;
} cnk_schedule_loss;

typedef struct cnk_schedule_state { /* zeroed, but for the secret */
    uint64_t secret[2];             /* of the keys' hashes */
    int64_t applied;                /* the offset of the next item */
    cnk_schedule_jobs jobs;

    bool has_claim; /* one is open */
    int64_t claim_offset, claim_ms;
    cnk_schedule_command claim; /* only with the jobs that it has made CLAIMED */

    cnk_uuid copied_to;
    int64_t *copied_ends; /* by partition of that topic: the end of the newest copy; 0: none */
    size_t copied_count;

    int64_t passed;                       /* the log may begin here */
    uint64_t dead_bytes;                  /* that a pass would free */
    int64_t dead_since_ms;                /* the time of the first command since the last pass; 0: none */
    int64_t dead_end;                     /* clients' records from here on are all jobs that wait */
    int64_t outdated_first, outdated_end; /* here are MOVED records of replaced jobs, and the jobs that replace them */

    int64_t hole_first, hole_end; /* missing offsets that nobody has reported; hole_end 0: none */
    cnk_schedule_loss *losses;    /* they outlast a rewind */
    size_t loss_count, loss_capacity;
} cnk_schedule_state;

/* Applies the next item. A malformed command counts as a hole. Returns 0; or else ENOMEM or CNK_SCHEDULE_REPLAY, and then
 * the caller rewinds the state, and applies the log again from its start. */
int cnk_schedule_state_apply(cnk_schedule_state *state, const cnk_schedule_item *item);
/* Returns the job with this key, or NULL. */
cnk_schedule_job *cnk_schedule_state_find(const cnk_schedule_state *state, const void *key, size_t len);
/* Returns the highest offset, up to `wanted`, at which the log may begin once the jobs before it have moved (Y17). */
int64_t cnk_schedule_state_safe_start(const cnk_schedule_state *state, int64_t wanted);
/* Passes over markers and aborted records, up to this offset. */
void cnk_schedule_state_skip(cnk_schedule_state *state, int64_t offset);
/* Goes back to offset 0. */
void cnk_schedule_state_rewind(cnk_schedule_state *state);
/* Frees the state's memory. */
void cnk_schedule_state_free(cnk_schedule_state *state);
/* Asserts the invariants. It visits every job. */
void cnk_schedule_state_check(const cnk_schedule_state *state);

#endif

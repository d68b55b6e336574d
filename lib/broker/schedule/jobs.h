/* The waiting records of a scheduling topic, called jobs: by number, by key, and by due time. No I/O; one thread.
 *
 *     UNREAD ◄──► READY ──► CLAIMED ──► REFUSED ──► UNREAD            UNCONFIRMED ──► UNREAD
 *                   ▲──────────┘
 *
 * The log decides only whether a job waits, is CLAIMED or is UNCONFIRMED. The first three stages are the scheduler's way to sort
 * the waiting ones: without a body in memory, with one, and refused by the target. A job takes about 70 bytes. */
#ifndef CNK_SCHEDULE_JOBS_H
#define CNK_SCHEDULE_JOBS_H

#include "platform/base/map.h"
#include "storage/record/record.h"

typedef enum cnk_schedule_stage {
    CNK_JOB_UNREAD,
    CNK_JOB_READY,
    CNK_JOB_REFUSED,
    CNK_JOB_CLAIMED, /* the stages before this one have a heap each */
    CNK_JOB_UNCONFIRMED,
    CNK_JOB_FREE
} cnk_schedule_stage;
enum { CNK_JOB_HEAPS = CNK_JOB_CLAIMED };

typedef struct cnk_schedule_id { /* 96 bits of a secret hash stand for the key */
    uint32_t word[3];
} cnk_schedule_id;

typedef struct cnk_schedule_job {
    int64_t number;   /* its first offset */
    int64_t position; /* its newest offset */
    int64_t due_ms;
    cnk_schedule_id id;
    uint32_t bytes;
    uint32_t heap_at, next_by_number, next_by_id; /* jobs.c's */
    uint8_t stage;
    bool has_id;
    bool has_ended;  /* it was cancelled or replaced while it was CLAIMED */
    bool is_refused; /* likewise, by the target */
} cnk_schedule_job;

typedef struct cnk_schedule_rank { /* the order of jobs */
    int64_t due_ms, number;
} cnk_schedule_rank;

typedef struct
    cnk_schedule_window { /* sorted ranks for lists: those of all heaps' jobs in [from, to), and of some that have left */
    cnk_schedule_rank from, to, *at;
    size_t count;
} cnk_schedule_window;

typedef struct cnk_schedule_jobs { /* zeroed: empty. A pointer to a job is valid until one is added */
    cnk_schedule_job *at;          /* from 1 to `used`; some are FREE */
    uint32_t used, capacity, first_free;
    uint32_t *by_number, *by_id, *heaps[CNK_JOB_HEAPS]; /* each has `capacity` slots */
    uint32_t counts[CNK_JOB_FREE];
    cnk_map bodies; /* number → cnk_record */
    uint64_t bytes, body_bytes;
    cnk_schedule_window window;
} cnk_schedule_jobs;

/* Frees all jobs, and leaves the set empty. */
void cnk_schedule_jobs_free(cnk_schedule_jobs *jobs);
/* Returns the number of jobs that are not UNCONFIRMED. */
uint32_t cnk_schedule_jobs_count(const cnk_schedule_jobs *jobs);
/* Asserts that the indexes, the heaps and the counts agree. It visits every job. */
void cnk_schedule_jobs_check(const cnk_schedule_jobs *jobs);

/* Adds a job that is UNREAD or UNCONFIRMED. Its number and its id must be new. Returns 0 or ENOMEM. */
int cnk_schedule_job_add(cnk_schedule_jobs *jobs, const cnk_schedule_job *job);
/* Removes a job with its body. */
void cnk_schedule_job_remove(cnk_schedule_jobs *jobs, cnk_schedule_job *job);
/* Frees the job's id for another job. */
void cnk_schedule_job_drop_id(cnk_schedule_jobs *jobs, cnk_schedule_job *job);
/* Moves a job to another stage. Only READY and CLAIMED keep a body. */
void cnk_schedule_job_move(cnk_schedule_jobs *jobs, cnk_schedule_job *job, cnk_schedule_stage stage);

/* Returns the job, or NULL. */
cnk_schedule_job *cnk_schedule_job_by_number(const cnk_schedule_jobs *jobs, int64_t number);
/* Returns the job, or NULL. */
cnk_schedule_job *cnk_schedule_job_by_id(const cnk_schedule_jobs *jobs, const cnk_schedule_id *id);
/* Returns the job that is due first in a stage with a heap, or NULL. */
cnk_schedule_job *cnk_schedule_job_first(const cnk_schedule_jobs *jobs, cnk_schedule_stage stage);
/* Lists the first jobs of such a stage that are due by `until_ms`, in order. Returns their count, at most `max`. */
size_t cnk_schedule_jobs_list(cnk_schedule_jobs *jobs, cnk_schedule_stage stage, int64_t until_ms,
                              cnk_schedule_job **ret_jobs, size_t max);
/* Finds the first job of all heaps from this rank on, or NULL. Calls that go on in order take about a constant time each.
 * Returns 0 or ENOMEM. */
int cnk_schedule_job_from(cnk_schedule_jobs *jobs, cnk_schedule_rank from, const cnk_schedule_job **ret_job);

/* Copies the record as the body of a job that has none. An UNREAD job becomes READY. Returns 0 or ENOMEM. */
int cnk_schedule_body_keep(cnk_schedule_jobs *jobs, cnk_schedule_job *job, const cnk_record *record);
/* Returns the job's body, or NULL. */
const cnk_record *cnk_schedule_body_of(const cnk_schedule_jobs *jobs, const cnk_schedule_job *job);

#endif

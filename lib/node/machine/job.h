/* A job is the work for one call of the host, or for several commands or reads that came together.
 *
 *     inbox ─► early ─► running ─► waiting ─► each call gets its DONE */
#ifndef CNK_MACHINE_JOB_H
#define CNK_MACHINE_JOB_H

#include "node/machine/state.h"

struct machine_job {
    cnk_list link;
    machine_op op;
    machine_then *start;
    cnk_list events; /* each call's DONE */
    /* commands */
    cnk_batch_builder builder;
    cnk_writer batch; /* also a snapshot's piece */
    size_t command_bytes;
    int64_t expected, time_ms;
    /* a snapshot */
    const uint8_t *state; /* NULL in other jobs; read it under the mutex, and only until the machine is freed */
    size_t state_len;
    int64_t next;
    /* members */
    cnk_meta_list nodes;
    /* the answer */
    int error;
    int64_t offset, stride; /* the first call's `a`, and its growth from call to call */
    int64_t end;            /* the DONE waits until all commands before it are applied */
};

static inline machine_job *cnk_machine_job_of(machine_op *op) { return CNK_CONTAINER(op, machine_job, op); }

/* Any thread. Both return NULL without memory. The event is one without data: DONE or LEADER. */
chronik_event *cnk_machine_event_new(int type, void *opaque);
machine_job *cnk_machine_job_new(chronik_machine *m, machine_then *start);
void cnk_machine_job_free(machine_job *job); /* one without calls; NULL-safe */

/* With the mutex: sends each DONE, and frees the job. text: NULL or empty for the error's own. */
void cnk_machine_job_answer(machine_job *job, int error, const char *text);
/* With the mutex: answers the waiting jobs whose commands are applied. */
void cnk_machine_jobs_settle(chronik_machine *m);

/* For the shard, without the mutex. */
void cnk_machine_job_finish(machine_job *job, int error, const char *text);
void cnk_machine_job_await(machine_job *job, int64_t end);
void cnk_machine_jobs_expire(chronik_machine *m);
/* With the mutex. Sends the ROOM events, if the largest command would be taken. A machine that ends answers all its calls, and so these. */
void cnk_machine_room_announce(chronik_machine *m);

#endif

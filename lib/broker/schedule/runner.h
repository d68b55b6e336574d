/* A scheduler at work: what the files of this module share. For the partition's shard.
 *
 * A scheduler is one task. Each turn follows the log to its stable end, and then starts one operation, or sleeps. A function that
 * returns `bool` returns true if it has started one; its last step takes the next turn. Only a turn changes the state, so the state
 * stands still during an operation. */
#ifndef CNK_SCHEDULE_RUNNER_H
#define CNK_SCHEDULE_RUNNER_H

#include "broker/request/forward.h"
#include "broker/schedule/op_schedule.h"
#include "broker/schedule/opened.h"
#include "broker/schedule/state.h"

enum {
    CNK_SCHEDULE_CALL_MS = 5000,         /* for each operation on the target; also the lease (Y7) */
    CNK_SCHEDULE_READ_BYTES = 256 << 10, /* of one read */
    CNK_SCHEDULE_BATCH_BYTES = 1 << 20,  /* of a claim's copies, and of a MOVED batch, unless one record is larger */
    CNK_SCHEDULE_CLAIM_JOBS_MAX = 8192
};

struct cnk_schedule_shard {
    cnk_list schedulers;
    bool lacks_one; /* for want of memory */
    struct {
        cnk_counter scheduled, scheduled_copies;
        cnk_latency schedule_lateness;
    } stats;
};

typedef struct cnk_schedule_delivery { /* of the open claim to one of its places */
    int64_t searched;                  /* no copy is before this offset */
    int64_t end;                       /* of the stored copies; 0: not known; -1: there are none, for good */
    size_t jobs;
    cnk_batch_builder builder;
    cnk_writer batch;
} cnk_schedule_delivery;

typedef struct cnk_schedule_partition { /* of the target */
    struct cnk_scheduler *scheduler;
    int64_t end; /* a lower bound */
    cnk_route route;
    cnk_forward_pause new_leader;
} cnk_schedule_partition;

typedef struct cnk_schedule_retry_time {
    int64_t at_ms, pause_ms;
} cnk_schedule_retry_time;

/* All times but `now_ms` and the jobs' are those of the loop's clock. */
typedef struct cnk_scheduler {
    cnk_service_task task;
    _Atomic uint64_t tasks;
    cnk_list node;
    cnk_partition *p; /* NULL: it has ended, and its next step frees it */
    int32_t epoch;
    cnk_uuid topic_id;
    char name[CNK_TOPIC_NAME_MAX + 1], target[CNK_TOPIC_NAME_MAX + 1];

    cnk_schedule_state state;
    int64_t goal;      /* the turn follows the log up to here */
    int64_t awaited;   /* nothing is appended until the state has reached this offset (Y3) */
    uint64_t admitted; /* clients' records since the state last had the whole log */
    uint32_t counted;  /* its part of the shard's gauge */
    cnk_list questions;
    cnk_schedule_call *withdrawal; /* whose CANCEL is being appended */

    int64_t now_ms;     /* the time of schedules at the turn's start (Y16) */
    int64_t doubted_ms; /* the clock has jumped ahead of that by so much */
    int64_t wake_ms;    /* of the next sleep; INT64_MAX: never */
    cnk_schedule_retry_time log_retry, target_retry;
    int64_t behind_since_ms; /* jobs have been due ever since; 0: none is */
    int64_t refused_retry_ms;
    char blocked[CNK_SCHEDULE_WHY_BYTES], refusal[CNK_SCHEDULE_WHY_BYTES];

    /* the operation under way */
    cnk_context context;
    cnk_schedule_opened read;
    cnk_writer batch;
    cnk_produce produce;
    cnk_produce_part part;
    cnk_list_offsets offsets;
    cnk_list_offsets_part offset_part;
    cnk_delete_records trim;
    cnk_delete_records_part trim_part;
    cnk_service_step *appended;

    struct { /* held.c */
        bool is_held;
        int64_t offset, since_ms, producer; /* of the oldest open transaction */
        cnk_schedule_state later;           /* of the records behind it that are in no transaction */
        cnk_map ended;                      /* by number: the jobs of `state` that those records end */
    } held;
    struct { /* target.c */
        cnk_uuid id;
        int32_t count;
        cnk_schedule_partition *at;
        int64_t stale_ms;
        bool has_new_leader, is_audited;
        size_t audited; /* partitions so far */
        cnk_schedule_command lost;
    } to;
    struct { /* claims.c */
        int64_t next_ms;
        size_t jobs_max;
        uint32_t turn; /* of keyless jobs */
        int64_t own_offset;
        int64_t read_until_ms;
    } claims;
    struct { /* copies.c */
        int64_t claim_offset;
        cnk_schedule_delivery *at; /* one for each of the claim's places; NULL: no claim is taken up */
        size_t count;
        int64_t lease_ms, asked_ms;
        int64_t doubt_ms; /* an earlier try may be stored, and may arrive until then; 0: there is none */
        bool is_refused, is_target_gone;
        size_t searching;   /* the place; `count`: the search is over */
        int64_t search_end; /* -1: not known yet */
    } copy;
    struct { /* pass.c */
        int64_t start, next, moved_to;
        int64_t wanted; /* a start that a question waits for */
        int64_t dead_since_ms;
        int64_t end_of_step; /* the start that the next PASSED names; 0: the step goes on */
        bool is_running;
        bool pays;       /* it frees far more than it moves, so it may use a full disk's headroom */
        unsigned claims; /* since its last step */
    } pass;
} cnk_scheduler;

static inline cnk_scheduler *cnk_scheduler_of(cnk_service_task *t) { return CNK_CONTAINER(t, cnk_scheduler, task); }

/* ---- runner.c ---- */

/* Takes the next turn. */
void cnk_schedule_turn(cnk_service_task *task);
/* Frees a scheduler that has no operation under way. */
void cnk_schedule_free(cnk_scheduler *s);
/* Returns the loop's clock. */
int64_t cnk_schedule_loop_ms(const cnk_scheduler *s);
/* Ends the next sleep at this time of the loop's clock, or earlier. */
void cnk_schedule_wake_at(cnk_scheduler *s, int64_t at_ms);
/* Returns whether the topic is a mirror, or the node is read-only. */
bool cnk_schedule_is_read_only(const cnk_scheduler *s);
/* Returns whether the topic is read-only, or a tool has opened the broker. The scheduler writes nothing unasked then. */
bool cnk_schedule_is_passive(const cnk_scheduler *s);
/* Returns how long the oldest due job has been due, or -1. Refused jobs do not count. */
int64_t cnk_schedule_late_ms(const cnk_scheduler *s);
/* Writes why due jobs are not copied, or "". */
void cnk_schedule_explain(const cnk_scheduler *s, char ret_why[CNK_SCHEDULE_WHY_BYTES]);
/* Notes that the scheduler's own log or memory has failed, and pauses everything. */
void cnk_schedule_fail(cnk_scheduler *s, int error, const char *action);
/* Reads the scheduler's own log into s->read. */
void cnk_schedule_read_own(cnk_scheduler *s, int64_t offset, bool whole, cnk_service_step *next);
/* Appends s->batch, unless `rc` is an error. `appended` may be NULL. It sees the outcome before the next turn. */
void cnk_schedule_append(cnk_scheduler *s, int rc, cnk_service_step *appended);
/* Appends a command in the same way. */
void cnk_schedule_append_command(cnk_scheduler *s, cnk_schedule_kind kind, const cnk_schedule_command *command,
                                 cnk_service_step *appended);

/* ---- held.c ---- */

/* Notes whether an open transaction keeps the state from the log's end. Each turn begins with this. */
void cnk_schedule_held_watch(cnk_scheduler *s);
/* Returns whether it has done so for long. */
bool cnk_schedule_is_stalled(const cnk_scheduler *s);
/* Reads on behind such a transaction. */
bool cnk_schedule_held_read(cnk_scheduler *s);
/* Forgets the transaction, and the records behind it. */
void cnk_schedule_held_free(cnk_scheduler *s);
/* Returns the number of waiting jobs, before and behind it. */
uint32_t cnk_schedule_waiting(const cnk_scheduler *s);

/* ---- room.c ---- */

/* Returns 0 if a batch of this size needs no headroom. Otherwise ENOSPC, or EAGAIN until the WAL is writable again. */
int cnk_schedule_room(const cnk_partition *p, size_t bytes);
/* Returns whether a batch of tombstones may use the headroom. Its second half stays for the pass. */
bool cnk_schedule_has_room_to_cancel(const cnk_partition *p);

/* ---- target.c ---- */

/* Returns the target if it takes records now. Otherwise it notes why not, and returns NULL. */
const cnk_meta_topic *cnk_schedule_target(cnk_scheduler *s);
/* Notes that the target has failed, and pauses the work on it. `text` may be NULL. */
void cnk_schedule_target_failed(cnk_scheduler *s, int error, const char *text);
/* Sets and returns s->context, for an operation on the target. */
const cnk_context *cnk_schedule_target_context(cnk_scheduler *s);
/* Learns the target's ends, unless they are recent. */
bool cnk_schedule_learn_ends(cnk_scheduler *s, const cnk_meta_topic *target);
/* Forgets the target's partitions. */
void cnk_schedule_target_free(cnk_scheduler *s);
/* Notes an end of one of the target's partitions. */
void cnk_schedule_note_end(cnk_scheduler *s, int32_t partition, int64_t end);
/* Looks for copies that the target has lost, if it may have lost any since the last look (Y11). */
bool cnk_schedule_audit(cnk_scheduler *s, const cnk_meta_topic *target);
/* Reports a hole in the scheduler's own log, once. */
bool cnk_schedule_report_hole(cnk_scheduler *s);

/* ---- claims.c, copies.c, pass.c, listing.c, call.c ---- */

/* Reads the bodies of jobs that are due soon, or appends a claim. */
bool cnk_schedule_claim(cnk_scheduler *s, const cnk_meta_topic *target);
/* Reads the job's body, and those of its neighbours that are due soon. */
void cnk_schedule_read_body(cnk_scheduler *s, const cnk_schedule_job *job);
/* Takes the open claim one step towards its DONE. `target` is that of cnk_schedule_target. */
bool cnk_schedule_copy(cnk_scheduler *s, const cnk_meta_topic *target);
/* Forgets the deliveries of a claim. */
void cnk_schedule_copy_free(cnk_scheduler *s);
/* Trims the log to the start that the last PASSED names, unless it begins there. */
bool cnk_schedule_trim(cnk_scheduler *s);
/* Takes a step of a pass, if one is due. No claim may be open. */
bool cnk_schedule_pass(cnk_scheduler *s);
/* Fills in the answer to a LIST. Returns 0 or ENOMEM. */
int cnk_schedule_list(cnk_scheduler *s, cnk_schedule_call *op);
/* Answers the questions that the state can answer, and appends a CANCEL. */
bool cnk_schedule_serve(cnk_scheduler *s);
/* Ends the waiting questions with an error. */
void cnk_schedule_refuse_questions(cnk_scheduler *s, int error);

#endif

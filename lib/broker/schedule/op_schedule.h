/* Asks the scheduler of a topic. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_SCHEDULE_OP_SCHEDULE_H
#define CNK_SCHEDULE_OP_SCHEDULE_H

#include "broker/request/forward_call.h"
#include "broker/service/task.h"
#include "broker/shard/rights.h"

enum { CNK_SCHEDULE_LIST_MAX = 100, CNK_SCHEDULE_WHY_BYTES = 480 };
#define CNK_SCHEDULE_RESTORABLE_WHY                                                                                    \
    "nothing is cancelled: the record may wait in a deleted scheduling topic of this name, which can be restored. "    \
    "Restore it and cancel again, or purge it"

/* Nodes tell each other these numbers. */
typedef enum cnk_schedule_question {
    CNK_SCHEDULE_LIST,     /* needs DESCRIBE, and READ with a limit */
    CNK_SCHEDULE_WITHDRAW, /* cancels a record; WRITE. ENOTFOUND: none waits. ECONFLICT: it is being copied */
    CNK_SCHEDULE_TRIM,     /* deletes the records that no longer wait; DELETE */
    CNK_SCHEDULE_QUESTIONS
} cnk_schedule_question;

typedef struct cnk_schedule_key {
    cnk_text bytes;
} cnk_schedule_key;

typedef struct cnk_schedule_cursor { /* a place in the order of a list; zeroed: its start */
    int64_t due_ms, number;
} cnk_schedule_cursor;

typedef struct cnk_schedule_entry {
    int64_t number;   /* the offset that its producer was told */
    int64_t position; /* an offset at which it can be read */
    int64_t due_ms;
    uint32_t bytes;
    bool is_claimed, is_refused;
} cnk_schedule_entry;

typedef struct cnk_schedule_call {
    /* asked; the rest is zeroed */
    const cnk_context *context;
    cnk_route route;
    uint8_t kind;                 /* a cnk_schedule_question */
    uint32_t limit;               /* LIST: of the entries; at most CNK_SCHEDULE_LIST_MAX */
    int64_t number;               /* WITHDRAW, without keys */
    const cnk_schedule_key *keys; /* only the records with these keys are listed, or cancelled */
    size_t key_count;
    cnk_schedule_cursor from; /* LIST: no entry is before it */
    void (*done)(struct cnk_schedule_call *op);
    void *arg;
    /* answered */
    int error;
    int64_t waiting, refused;                          /* LIST has all that follows. `waiting` includes `refused` */
    int64_t late_ms;                                   /* of the oldest due record that is not refused */
    char blocked[CNK_SCHEDULE_WHY_BYTES];              /* why nothing is copied; or "" */
    cnk_schedule_entry entries[CNK_SCHEDULE_LIST_MAX]; /* by due time */
    size_t entry_count;
    bool has_more; /* than the limit */
    /* the broker's */
    cnk_shard *home;
    chronik_post post;
    cnk_list node;
    int64_t log_end, asked_ms; /* when it reached the scheduler */
    uint32_t doubt;            /* whether this node still leads */
    cnk_forward forward;
    struct {
        cnk_text blocked;
        cnk_schedule_entry *entries;
    } sent;
} cnk_schedule_call;

/* Starts the call, which sees every write that was acknowledged before it (Y14). Returns CNK_PENDING, ENOMEM or ESHUTDOWN.
 * Besides the errors of its question and of forwarding, `error` may be
 *  - EINVALIDTOPIC: an ordinary topic. EPOLICY: a read-only one;
 *  - EBUSY: an open transaction hides the answer. EAGAIN: a trim waits for the disk or a claim;
 *  - EUNSUPPORTED: the leader runs 0.1.6, which knows no keys and no cursor;
 *  - ETIMEDOUT: a record may have been cancelled. */
int cnk_broker_schedule(cnk_shard *shard, cnk_schedule_call *op);
/* Cancels a call that is forwarded; `done` still follows. */
void cnk_broker_schedule_cancel(cnk_schedule_call *op);
/* Runs the call as an operation of the task, and sets `done` and `arg`. */
void cnk_schedule_ask(cnk_service_task *task, cnk_schedule_call *op, cnk_service_step *next);
/* Describes an error of the call. Returns NULL if it has its usual meaning. */
const char *cnk_schedule_why(const cnk_schedule_call *op, int error);
/* Returns the right that the call needs to its topic. */
cnk_right cnk_schedule_right_for(const cnk_schedule_call *op);

#endif

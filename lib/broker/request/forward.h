/* Forwarding: runs an operation on one partition at that partition's leader. README.md has the rules (E1 …).
 *
 *   cnk_request_forward ─► a try ── link `calls` ──► row->serve … cnk_request_forward_answer
 *                            ▲  └─ (this node leads) ─┘                       │
 *                            └── a pause ◄── retriable ──┬────────────────────┘
 *                                                        └─► done … cnk_request_forward_end
 *
 * A new operation needs a kind here, a row in a file of its own, and a line in forward_rows.c.
 *
 * Every function is for the shard's thread, and only for a cluster. A call stays on the shard that started it. */
#ifndef CNK_REQUEST_FORWARD_H
#define CNK_REQUEST_FORWARD_H

#include "broker/request/forward_call.h"
#include "broker/request/forward_codec.h"
#include "broker/shard/shard.h"

#define CNK_FORWARD_TIMEOUT_MS 30000u /* of a call whose caller names no deadline */
#define CNK_FORWARD_PAUSE_MIN_MS 5u   /* between tries; it doubles */
#define CNK_FORWARD_PAUSE_MAX_MS 200u
#define CNK_FORWARD_NEVER UINT64_MAX /* as a deadline; tries may still fail for CNK_FORWARD_TIMEOUT_MS at most */

/* A released number keeps its meaning. */
typedef enum cnk_forward_kind {
    CNK_FORWARD_OFFSETS = 1,
    CNK_FORWARD_DESCRIBE,
    CNK_FORWARD_DELETE_RECORDS,
    CNK_FORWARD_GROUP,
    CNK_FORWARD_TXN,
    CNK_FORWARD_PRODUCE,
    CNK_FORWARD_FETCH,
    CNK_FORWARD_WATCH,
    CNK_FORWARD_SHARE_STATE,
    CNK_FORWARD_SHARE, /* its row is in a higher module: cnk_shard_hooks */
    CNK_FORWARD_MEASURE,
    CNK_FORWARD_SCHEDULE, /* likewise */
    CNK_FORWARD_KINDS
} cnk_forward_kind;

typedef struct cnk_forwarded cnk_forwarded;

/* An operation (E2). Both tables describe one struct of the row's choice, its `args`. Each end has such a struct. */
typedef struct cnk_forward_row {
    cnk_forward_kind kind;
    const cnk_field *asked, *answered; /* NULL: none */
    size_t args_size;                  /* to allocate at the leader; it may include the leader's state */
    bool coordinator;                  /* it may use the calls that the link reserves for coordinators (E5) */
    /* True: retriable errors are tried again (E6), and a try is abandoned when another leader is announced.
     * False: a call is one try, and its caller decides about the next. `refusals_ms` is the exception. */
    bool repeats;
    /* Rights, checked at both ends before each try (E8). */
    cnk_right right; /* on the partition's topic; 0: none */
    /* Finds the partition and checks that right. NULL: cnk_shard_route_find does. */
    int (*find)(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                const cnk_meta_topic **ret_topic);
    /* Further rights. Returns 0 or the refusal. May be NULL. */
    int (*may)(const cnk_context *context, const cnk_meta_topic *topic, const void *args);
    /* At the leader, in the order of sending. Starts the operation. cnk_request_forward_answer follows exactly once,
     * perhaps from inside. */
    void (*serve)(cnk_forwarded *call);
    /* Nobody waits any more: the call is cancelled, its link has ended, or this node stops. Called once at most, before
     * the answer, which must follow soon, perhaps from inside. NULL: the operation ends soon in any case. */
    void (*cancel)(cnk_forwarded *call);
    /* The answer is sent or dropped: gives back the operation's memory. Once for each `serve`, never from inside
     * cnk_request_forward_answer. May be NULL. */
    void (*end)(cnk_forwarded *call);
} cnk_forward_row;

/* Checks one right, for a row's `may`. Returns 0, or ETOPICAUTH, EGROUPAUTH or ETXNIDAUTH, which the audit log gets
 * too. */
int cnk_request_forward_needs(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name);

/* Returns whether operations with this context are forwarded (E1). */
static inline bool cnk_request_forwards(const cnk_shard *shard, const cnk_context *context) {
    return shard->broker->nodes && context && context->anywhere != CNK_ANYWHERE_NO;
}

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

/* Starts the call. Returns 0, and `done` follows; or ENOMEM or ESHUTDOWN, and nothing has begun. The first try leaves
 * inside this function, so calls to one partition arrive in order. If this node leads, the row serves the try here,
 * with a copy of both payloads. `error` is the operation's, a refusal of rights, or
 *  - ETIMEDOUT: the deadline has passed, and a try has no answer;
 *  - ELEADERUNAVAILABLE, ECOORDINATORUNAVAILABLE: no leader took the call before the deadline;
 *  - EUNKNOWNTOPIC, EUNKNOWNTOPICID: current metadata has no such partition (E6);
 *  - ESTORAGE: the deadline has passed, and the last try failed with that;
 *  - EAGAIN: the link has too many open calls (E5);
 *  - ECANCELED; ESHUTDOWN: this shard stops.
 * If the row does not repeat, every failure that another try may mend is ELEADERUNAVAILABLE, at once: no leader, a lost
 * link, a retriable answer. `uncertain` and `answered` tell them apart. Such a call waits only to learn whether an
 * unknown topic exists, and for `refusals_ms`. */
int cnk_request_forward(cnk_shard *shard, cnk_forward *call);
/* Ends the call with ECANCELED, and tells the leader. `done` follows at the loop's next turn. Does nothing if the call
 * has ended. */
void cnk_request_forward_cancel(cnk_forward *call);
/* Frees the answer. Once, in or after `done`. The struct may then start another call. */
void cnk_request_forward_end(cnk_forward *call);

/* Moves the answer's texts and arrays out of the call, so that they outlast `_end`. */
cnk_arena cnk_request_forward_take_arena(cnk_forward *call);

/* Returns whether another try may mend this answer of a leader (E6). */
bool cnk_request_forward_retriable(int error);
/* Returns whether a forwarded call may mend this error of an operation that ran on this node. */
bool cnk_request_forward_mends(int error);

/* The wait between two tries (E6), for callers with retries of their own. Zeroed at first. */
typedef struct cnk_forward_pause {
    void (*over)(struct cnk_forward_pause *pause); /* never from inside */
    uint32_t last_ms;                              /* set it to 0 after a success */
    /* forward_pause.c's */
    cnk_shard *shard;
    const cnk_route *route;
    cnk_leader leader;
    cnk_deadline due;
    cnk_list node;
} cnk_forward_pause;

/* Calls `over` when the partition has a leader other than route->leader, when the pause has passed, or when the shard
 * stops. Borrows the route. Returns 0, ENOMEM or ESHUTDOWN. */
int cnk_request_forward_pause(cnk_shard *shard, cnk_forward_pause *pause, const cnk_route *route);
/* Waits like cnk_request_forward_pause, but without a time limit, beside a try that is under way. */
int cnk_request_forward_await_leader(cnk_shard *shard, cnk_forward_pause *pause, const cnk_route *route);
/* Ends the wait without calling `over`. It is harmless for an idle one. */
void cnk_request_forward_pause_clear(cnk_forward_pause *pause);

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

/* A call that is being served. This node leads the partition in the caller's epoch, its metadata is as new as the
 * caller's, and the rights hold. Everything stays valid until row->end has returned. */
struct cnk_forwarded {
    cnk_shard *shard;
    cnk_context context;  /* the asker, its tenant and the deadline; without `anywhere` */
    cnk_route route;      /* by topic id, to copy into the operation's part */
    int32_t leader_epoch; /* the caller's */
    void *args;           /* zeroed, then filled by row->asked */
    struct iovec payload; /* the question's records */
};

/* Sends the error and row->answered of call->args. The slices are sent without a copy; they and their array are
 * borrowed until row->end. */
void cnk_request_forward_answer(cnk_forwarded *call, int error, const struct iovec *slices, size_t slice_count);

#endif

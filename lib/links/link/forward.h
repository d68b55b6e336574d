/* The worker of a forwarded partition (L9 to L14, L18, L19), as its files share it. Owner: the partition's shard.
 *
 *     find the topics ─► begin an epoch ─► check the tail, settle  ─► idle ◄───────────────────────────────┐
 *            ▲                                                         ▼                                   │
 *         a pause ◄── any failure      a round:  add partitions ─► produce ─► all acks ─► LINK ─► EndTxn ──┘
 *
 * A round is a transaction. With at-least-once it has only the produces.
 *
 * Invariants
 *  - state.confirmed ≤ round.end ≤ next. The chunks in `ready` cover the offsets from the round's end, or else from the
 *    confirmed position, to `next`.
 *  - No write is repeated within an epoch. A failure ends the epoch, and the work begins again at the confirmed position.
 *  - A callback only notes its outcome, and wakes the worker. forward.c chooses the next step, in a turn of its own. */
#ifndef CNK_LINK_FORWARD_H
#define CNK_LINK_FORWARD_H

#include "links/link/forward_chunk.h"
#include "links/link/forward_pace.h"
#include "links/link/forward_state.h"
#include "links/link/worker.h"

#define CNK_FORWARD_FOUND_NS                                                                                           \
    UINT64_C(60000000000) /* then the topics are looked up again, and added partitions get records */
#define CNK_FORWARD_NAMESAKE "the target has other records with the same offsets from here"

enum {
    CNK_FORWARD_RETENTION_MS = 604800000, /* Kafka's default */
    CNK_FORWARD_TARGETS_MAX = 10000,      /* partitions of the target topic */
    CNK_FORWARD_REFUSED_MAX = 4096,       /* records that one round leaves out */
    CNK_FORWARD_LANES = 4                 /* connections of a shard to one broker for records; as many for all else */
};

typedef struct cnk_forward_producer {
    bool valid;
    int64_t id;
    int16_t epoch;
    uint64_t connection; /* on which it was given; it ends with that connection (L12, L14) */
} cnk_forward_producer;

/* A partition of the target topic, within one epoch. */
typedef struct cnk_forward_target {
    cnk_forward_producer producer; /* at-least-once: its leader has given it */
    int32_t sequence;
    uint64_t added_in; /* the number of the last round that has added it */
    bool written, acknowledged, failed;
} cnk_forward_target;

typedef struct cnk_forward_round {
    bool open, closing; /* closing: it takes no more chunks */
    uint64_t began_ns;
    int64_t end;
    uint64_t records, plain_bytes;
    cnk_link_receipt receipt;
} cnk_forward_round;

/* The next question about the tail. */
typedef enum cnk_forward_check {
    CNK_FORWARD_CHECK_END,
    CNK_FORWARD_CHECK_RECEIPT,
    CNK_FORWARD_CHECK_UNSTABLE_RECEIPT, /* another edge's open transaction hides it from READ_COMMITTED */
    CNK_FORWARD_CHECKED
} cnk_forward_check;

/* How a record that is found at the target compares with the local one at its origin's offset. */
typedef enum cnk_forward_likeness {
    CNK_FORWARD_UNCOMPARED,
    CNK_FORWARD_SAME,
    CNK_FORWARD_OTHER,
    CNK_FORWARD_UNKNOWN /* the local one is deleted, compacted or damaged, or the origin has no hash */
} cnk_forward_likeness;

/* The search for the last records that the target has. It reads windows of each partition, from the end back. */
typedef struct cnk_forward_search {
    int32_t partition;
    int64_t start, from, next, to;     /* the target's offsets: its log start, and the window */
    int64_t width;                     /* 0: the partition's end is unknown */
    int64_t has_below, all_have_below; /* local offsets: of this partition, and of the earlier ones. 0: none is found */
    bool seeks_doubt, seeks_move, seeks_tail; /* none: it locates a loss */
    bool has_uncompared;                      /* a record that it has found is deleted here */
    int64_t doubt_committed, doubt_written;   /* records of the range in doubt; the second counts aborted ones too */
    cnk_forward_tail found;                   /* the place and the origin of the last record that it seeks */
    cnk_forward_content content;              /* of the record before `has_below` */
    cnk_forward_likeness likeness;            /* of that record; after the end, of the last partition's */
    uint64_t bytes;
    const char *obstacle; /* it has ended without a result */
} cnk_forward_search;

typedef struct cnk_forward {
    cnk_link_worker *worker;
    cnk_link *link;
    chronik_timer *timer;
    uint64_t wake_ns;
    uint64_t rest_until_ns, next_round_ns; /* before these it takes no step, and begins no round */
    cnk_forward_slot slot;
    uint64_t slot_until_ns; /* then it goes back, so that a stuck partition holds up no other */

    /* The settings in force. They change only between rounds. */
    char to[250], edge[CNK_LINK_EDGE_MAX + 1];
    bool exactly_once, by_key, skips, changed;

    cnk_forward_state state;
    uint64_t store_by_ns, stored_index; /* store_by_ns is UINT64_MAX while the log has this state */
    bool unreadable;                    /* the stored state; only a reset helps */

    /* forward_position.c */
    int64_t deleted_from, deleted_end; /* lost offsets that the node's log does not name yet */
    uint64_t deleted_log_ns;           /* their line is due */

    /* forward_read.c */
    struct cnk_forward_reading *reading;
    cnk_list ready;
    int64_t next, goal;   /* the offset to read next; the offset at which the round ends at the latest */
    int64_t repaired_end; /* below this offset, a leap may stand for a part of the backlog */
    unsigned codec;

    /* forward_topics.c */
    uint64_t found_until_ns; /* then the topics are looked up again */
    int32_t target_count, receipt_partitions;
    cnk_forward_target *targets;
    int64_t *acknowledged; /* at-least-once, for each target: it has its records below this offset */

    /* forward_tail.c */
    int64_t *target_ends; /* for each target: the end of its last acknowledged batch */
    cnk_forward_check check;
    uint64_t short_since_ns; /* the tail's partition seems too short; 0: it does not */
    struct {
        int32_t node;
        uint32_t lane;
        uint64_t number;
    } witness;                  /* the connection that has last shown the tail */
    bool tail_is_ahead;         /* of the confirmed position; unknown after a start */
    bool has_sought_lost;       /* in this epoch, that connection has shown that a lost tail is still missing */
    bool lacks_ids, lacks_ends; /* the checks that the target does not allow */
    const char *tail_unchecked; /* why the tail's record was not compared; NULL: it was */
    uint32_t tail_failures;     /* fetches of this tail, in a row */

    /* forward_search.c */
    cnk_forward_search search;
    uint32_t doubt_searches; /* that have begun for this range in doubt */

    /* forward_compare.c */
    struct cnk_forward_comparison *comparison;

    /* forward_warning.c */
    char warning[CNK_LINK_REASON_BYTES];

    /* forward_fit.c */
    struct {
        uint64_t known_until_ns;
        int64_t retention_ms; /* of the target topic; negative: a record's time does not matter there */
        bool assumed, compacts;
        int64_t expired_end; /* it equals `stuck_end` while expired records stop the partition */
        int64_t skips_below; /* expired records before this offset are left out */
    } fit;

    /* forward_move.c */
    bool has_found_move; /* in this epoch */
    bool needs_tail;     /* a command has moved the position since the last search */

    /* forward_txn.c and forward_settle.c */
    cnk_kclient_call call; /* all requests but the produces of a round */
    uint32_t lane;
    int32_t coordinator, receipt_sequence; /* the coordinator is -1 until it is found */
    int32_t last_coordinator;              /* of the last epoch, also after its end */
    cnk_forward_producer producer;
    bool fenced, abandoned; /* another node has the id; a transaction of this node may be open */
    bool may_read, probed;  /* of the receipts */
    bool dates_receipts;    /* the target refuses them without a time */

    /* forward_produce.c */
    cnk_forward_round round;
    uint64_t round_number;
    cnk_list requests;
    size_t sent_count; /* their chunks */
    cnk_forward_pace pace;

    /* forward_failure.c */
    bool failed, line_failed;   /* the epoch ends once all produces are answered */
    uint32_t failures, repeats; /* in a row */
    int64_t *refused;           /* offsets, ascending, from the confirmed position on */
    size_t refused_count;
    char refusal[200];      /* the target's reason for the first of them */
    int64_t stuck_end;      /* a skip goes on here. It counts only while it is above the confirmed position */
    int64_t narrow_from;    /* from this offset on, batches have at most batch_bytes */
    uint32_t batch_bytes;   /* before compression */
    uint32_t earlier_bytes; /* the limit below that offset, which the target has accepted */
} cnk_forward;

static inline uint64_t cnk_forward_now_ns(const cnk_forward *f) { return cnk_shard_now_ns(f->link->shard); }
static inline const cnk_log *cnk_forward_log(const cnk_forward *f) {
    return cnk_link_partition_log(f->worker->partition);
}
/* Returns whether the worker needs its transactional id and the receipts. */
static inline bool cnk_forward_transacts(const cnk_forward *f) { return f->exactly_once || f->state.doubt.end; }

/* Returns the timestamp for a receipt or a probe. */
static inline int64_t cnk_forward_receipt_ms(const cnk_forward *f) {
    return f->dates_receipts ? cnk_shard_wall_ms(f->link->shard) : -1;
}

/* Gives the worker a turn at that time, or earlier. Each turn asks anew for its later ones. */
static inline void cnk_forward_wake_at(cnk_forward *f, uint64_t at_ns) {
    if (at_ns >= f->wake_ns) return;
    f->wake_ns = at_ns;
    f->link->loop->ops->timer_set(f->link->loop->self, f->timer, at_ns);
}
/* Gives the worker a turn as soon as the loop is free. */
static inline void cnk_forward_wake(cnk_forward *f) { cnk_forward_wake_at(f, cnk_forward_now_ns(f)); }

/* Prepares `call` for a node. */
static inline cnk_kclient_call *cnk_forward_call(cnk_forward *f, int32_t node, void (*done)(cnk_kclient_call *call)) {
    f->call = (cnk_kclient_call){.node = node, .lane = node < 0 ? 0 : f->lane, .done = done, .arg = f};
    return &f->call;
}

/* ---- forward_position.c ---- */

/* Proposes the state if that is due. */
void cnk_forward_store(cnk_forward *f);
/* Returns whether the present state is committed. */
bool cnk_forward_is_stored(const cnk_forward *f);
/* Returns the range from the confirmed position to `end`, with the round's records and receipt. */
cnk_forward_range cnk_forward_range_to(const cnk_forward *f, int64_t end);
/* Counts records that the target may get twice. */
void cnk_forward_count_resent(cnk_forward *f, int64_t records);
/* Moves the confirmed position behind a range that the target has. It ends the doubt, and the round. */
void cnk_forward_confirm(cnk_forward *f, cnk_forward_range range);
/* Moves the confirmed position to `end`, and reports the offsets before it as lost. No chunk may be ready or sent. */
void cnk_forward_lose(cnk_forward *f, int64_t end, const char *why);
/* As cnk_forward_lose, for a leap. Nobody knows how many records it stands for, so it counts as one. */
void cnk_forward_pass_leap(cnk_forward *f, int64_t end);
/* Returns the first offset that can be sent again. */
int64_t cnk_forward_first_kept(const cnk_forward *f);
/* As cnk_forward_lose, for deleted records. Adjacent ranges share a line in the log, since each produce may drop one. */
void cnk_forward_pass_deleted(cnk_forward *f, int64_t end);
/* Logs those offsets: at once, or else if the last such line is a minute old. */
void cnk_forward_log_deleted(cnk_forward *f, bool at_once);

/* ---- forward_failure.c ---- */

/* Ends the epoch, and reports why. Only an epoch's first failure counts. */
void cnk_forward_fail(cnk_forward *f, cnk_link_state state, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Fails for lack of memory. */
void cnk_forward_fail_memory(cnk_forward *f);
/* Fails with an error code of the target. `topic` is the one that the request writes to, or NULL. */
void cnk_forward_fail_code(cnk_forward *f, const char *api, const char *topic, int16_t code);
/* Begins each `done`: wakes the worker, and returns the response. Without one from the right cluster it fails,
 * and returns NULL. */
const void *cnk_forward_take_response(cnk_kclient_call *call);
/* Has the same step taken again after a pause, which grows. Returns false once that has gone on for long. */
bool cnk_forward_repeat(cnk_forward *f);
/* Fails with the target's error for a batch. If records are at fault, it notes them, or narrows the search. */
void cnk_forward_fail_batch(cnk_forward *f, const cnk_forward_chunk *chunk, const cnk_forward_batch *batch,
                            const cnk_produce_response_partition_produce_response *answer);

/* ---- forward_read.c ---- */

/* Begins to make chunks from `next` on, up to the goal. Returns false if the node's buffers are in use. */
bool cnk_forward_read(cnk_forward *f);
/* Drops the read under way and the ready chunks, and goes back to the confirmed position. */
void cnk_forward_rewind(cnk_forward *f);
/* Frees a chunk, and gives its buffers back. */
void cnk_forward_release(cnk_forward *f, cnk_forward_chunk *chunk);

/* ---- forward_topics.c ---- */

/* Looks up the target topic and the receipts, and creates a missing one. Only between rounds. */
void cnk_forward_find_topics(cnk_forward *f);
/* Has a worker without records look them up again when that is due, since a topic's deletion ends no connection. */
void cnk_forward_watch_topic(cnk_forward *f);
/* Returns a partition's leader. Without one it fails, and returns -1. */
int32_t cnk_forward_need_leader(cnk_forward *f, const char *topic, int32_t partition);

/* ---- forward_tail.c ---- */

/* Returns the hash of the id that a topic has at the target; 0 without one. */
uint32_t cnk_forward_topic_hash(const cnk_forward *f, const char *name);
/* Makes an acknowledged batch the tail. It diverges if the batch has got offsets of an earlier one. */
void cnk_forward_tail_move(cnk_forward *f, const cnk_kclient_call *call, const cnk_forward_batch *batch,
                           int64_t base_offset);
/* Accepts the target as it is. */
void cnk_forward_tail_forget(cnk_forward *f);
/* Without a tail, takes the record that a search has found, so that its loss is noticed too. */
void cnk_forward_tail_adopt(cnk_forward *f, cnk_forward_tail found);
/* Compares the tail with fresh metadata. */
void cnk_forward_tail_check_topic(cnk_forward *f);
/* Asks whether the tail's partition reaches the tail, and has the same record there. */
void cnk_forward_tail_check_end(cnk_forward *f);
/* Returns whether the connection has ended on which the tail was last seen. */
bool cnk_forward_tail_is_stale(const cnk_forward *f);
/* Returns whether the target's topic has another id than the one that has lost the tail. */
bool cnk_forward_tail_has_lost_topic(const cnk_forward *f);
/* Returns whether a diverged target may have been repaired since its lost tail was last sought. */
bool cnk_forward_tail_may_be_back(const cnk_forward *f);
/* Fetches the lost tail's record, and revokes the loss if the target has it. */
void cnk_forward_tail_seek_lost(cnk_forward *f);
/* Wakes a diverged worker when it is due to look for its lost tail. */
void cnk_forward_tail_watch_lost(cnk_forward *f);

/* ---- forward_diverged.c ---- */

/* Ends the epoch, and stores that the target has lost records. The evidence goes to the log. */
void cnk_forward_diverge(cnk_forward *f, const char *evidence);
/* Takes the next step to disprove or locate the loss, if there is one. */
void cnk_forward_examine_loss(cnk_forward *f);
/* Ends the stop and the epoch, since the target has the lost tail again. */
void cnk_forward_revoke_loss(cnk_forward *f);
/* Reports the stop, with the offset for a reset. */
void cnk_forward_say_diverged(cnk_forward *f);
/* Ends the stop. */
void cnk_forward_converge(cnk_forward *f);

/* ---- forward_search.c ---- */

/* Takes the next step of `search`. Returns true once that has ended, with a result or an obstacle. */
bool cnk_forward_search_step(cnk_forward *f);

/* ---- forward_compare.c ---- */

/* Begins to compare a local record with the target's. It sets the search's `likeness` or fails, and wakes the worker. */
void cnk_forward_compare(cnk_forward *f, int64_t offset, cnk_forward_content content);
/* Drops the comparison under way, if there is one. */
void cnk_forward_compare_cancel(cnk_forward *f);

/* ---- forward_ask.c ---- */

/* Fetches from one partition. A limit of one byte gives the first batch whole, and no other (KIP-74). */
void cnk_forward_fetch(cnk_forward *f, const char *topic, int32_t partition, int64_t offset, int32_t bytes,
                       bool committed, void (*done)(cnk_kclient_call *call));
/* Returns that partition's answer, which may have an error. Otherwise it fails or repeats, and returns NULL. */
const cnk_fetch_response_partition_data *cnk_forward_take_fetched(cnk_kclient_call *call, const char *topic,
                                                                  int32_t partition);
/* Asks for the high watermark of a partition of the target topic. */
void cnk_forward_ask_end(cnk_forward *f, int32_t partition, void (*done)(cnk_kclient_call *call));
/* Returns that offset. Otherwise it fails or repeats, and returns -1. */
int64_t cnk_forward_take_end(cnk_kclient_call *call);

/* ---- forward_warning.c ---- */

/* Returns whether a record with a schema id must stop the partition. */
bool cnk_forward_refuses_schema_ids(const cnk_forward *f);
/* Returns all warnings about the partition, or "". The text is valid until the next call. */
const char *cnk_forward_warnings(cnk_forward *f);

/* ---- forward_fit.c ---- */

/* Returns whether the chunk may be sent. Otherwise it asks the target, fails, closes the round, or drops the ready chunks. */
bool cnk_forward_check_fit(cnk_forward *f, const cnk_forward_chunk *chunk);
/* Returns the time before which the target deletes a record on arrival; 0 if none is known. */
int64_t cnk_forward_expired_before_ms(const cnk_forward *f);
/* Stops at such records, from `next` to `end`, unless they are to be skipped. */
void cnk_forward_refuse_expired(cnk_forward *f, int64_t end);
/* Returns whether the target's topic is named after this edge. */
bool cnk_forward_has_own_topic(const cnk_forward *f);

/* ---- forward_move.c ---- */

/* Accepts the cluster that responds now. */
void cnk_forward_move_begin(cnk_forward *f);
/* Returns true if a round may begin. Otherwise it takes the next step to find the records that the new cluster has. */
bool cnk_forward_move_step(cnk_forward *f);
/* Likewise takes the next step to find a tail, if a command has left an idle partition without one. */
bool cnk_forward_move_find_tail(cnk_forward *f);

/* ---- forward_txn.c ---- */

/* Takes the next step towards an epoch of the transactional id. That ends the id's earlier transaction. */
void cnk_forward_begin_epoch(cnk_forward *f);
/* Returns true if the chunk may be sent. Otherwise it adds partitions, asks for a producer, or leaves it to wait. */
bool cnk_forward_prepare(cnk_forward *f, const cnk_forward_chunk *chunk);
/* Takes the next step towards the commit of a round whose produces are all acknowledged. */
void cnk_forward_commit(cnk_forward *f);
/* Ends the transaction that a stopping worker has abandoned, if its coordinator is connected. The worker may be freed. */
void cnk_forward_abort(const cnk_forward *f);

/* ---- forward_produce.c ---- */

/* Sends the first ready chunk, with one request for each leader. A transaction's first chunk takes the receipt along. */
void cnk_forward_produce(cnk_forward *f, cnk_forward_chunk *chunk);
/* Cancels all produces, and frees their chunks. */
void cnk_forward_produce_cancel(cnk_forward *f);
/* Returns a partition's part of a response, or NULL. */
const cnk_produce_response_partition_produce_response *cnk_forward_produced(const cnk_produce_response *response,
                                                                            const char *topic, int32_t partition);

/* ---- forward_settle.c ---- */

/* Fetches the receipt of the range in doubt, or else its records, and acts on them (L11). Without such a range it only checks that it may. */
void cnk_forward_settle(cnk_forward *f);
/* Fetches the last confirmed receipt, and diverges if the target has lost it (L18). */
void cnk_forward_check_receipt(cnk_forward *f);

#endif

/* The followed partitions of one link on one shard, and the queues in which they wait. The shard's thread.
 *
 * A fetcher serves all partitions that one broker of the source leads. It has one connection, and one request at a time.
 * Each answer that a partition relies on has come over that connection, under the leader epoch that its fetches name.
 *
 *   RESTING ─► LEADER (of any broker) ─► LEADER ─► EPOCH ─► TAIL or OFFSET ─► FETCH ◄─► SESSION ─► HELD
 *      ▲                                                                         ▲───────────────────┘
 *      └── after any error                  HALTED: until a skip, or other settings */
#ifndef CNK_LINK_FOLLOW_QUEUE_H
#define CNK_LINK_FOLLOW_QUEUE_H

#include "links/link/follow_mark.h"
#include "links/link/follow_step.h"

#define FOLLOW_MS UINT64_C(1000000) /* in ns */
#define FOLLOW_DELETE "delete the copy to make it again, which loses the records that only the copy has"
#define FOLLOW_COPY_AGAIN "The copy stays. Promote it with --force, or " FOLLOW_DELETE

typedef enum follow_phase {
    FOLLOW_IN_LEADER,  /* Metadata tells its leader, and whether the topic is still the same */
    FOLLOW_IN_EPOCH,   /* OffsetForLeaderEpoch tells whether the source still has the copy's last record */
    FOLLOW_IN_OFFSET,  /* ListOffsets tells where it begins, or why its position is out of range */
    FOLLOW_IN_TAIL,    /* a Fetch outside the session tells whether the source has the copy's last batch */
    FOLLOW_IN_FETCH,   /* the next Fetch names its position */
    FOLLOW_IN_SESSION, /* the source knows its position (KIP-227) */
    FOLLOW_IN_HELD,    /* fetched bytes wait for room in the log */
    FOLLOW_IN_ASKED,   /* one of the first four requests is under way */
    FOLLOW_QUEUES,
    FOLLOW_RESTING = FOLLOW_QUEUES,
    FOLLOW_HALTED
} follow_phase;

typedef struct follow_source {
    cnk_link *link;
    cnk_map by_name, by_id; /* its followers */
    cnk_map fetchers;       /* by node */
    void (*run)(void *fetcher);
    cnk_list resting;
    chronik_timer *timer;
    uint64_t timer_ns, audit_ns;
    cnk_kclient_call audit;
    unsigned timeouts; /* of fetches, since the last quick response */
    cnk_arena arena;   /* for the request that is being made */
} follow_source;

typedef struct follow_time {
    uint64_t ns;
    int64_t wall_ms;
} follow_time;

typedef struct follow_fetcher {
    follow_source *source;
    int32_t node;
    cnk_list queues[FOLLOW_QUEUES];
    chronik_timer *timer;
    cnk_kclient_call call;
    follow_phase asked;  /* the queue that the call serves */
    uint64_t connection; /* 0: any */
    /* follow_fetch.c's */
    int32_t session_id, session_epoch;
    bool session_outdated; /* a partition has left it */
    bool by_name;          /* the last response had no topic ids */
    bool yields;           /* its last response has closed the throttle */
    uint32_t fetch_bytes, taken_bytes;
    follow_time sent;
    uint64_t answered_ns, swept_ns, next_fetch_ns;
    uint64_t drained_ns;        /* when it last got a response without records, and without a quota's pause */
    cnk_kclient_response *kept; /* while partitions are HELD */
} follow_fetcher;

typedef struct follow_key {
    int32_t partition;
    char topic[CNK_TOPIC_NAME_MAX + 3]; /* a name, or the bytes of an id */
} follow_key;

typedef struct follower {
    cnk_link_worker *worker;
    follow_source *source;
    follow_fetcher *fetcher; /* NULL: it rests, or has halted */
    follow_phase phase;
    cnk_list node;
    follow_key name;
    struct {
        int32_t partition;
        cnk_uuid topic;
    } id;
    uint64_t due_ns;
    unsigned failures, misses; /* in a row; those in which the source did not know the partition */
    /* follow_check.c's */
    int32_t leader_epoch;
    int64_t question; /* the timestamp for ListOffsets */
    bool out_of_range;
    bool has_ids, has_epochs; /* the source allows these checks */
    /* follow_tail.c's */
    struct {
        int64_t end;         /* of the log, when `batch` was its last one */
        cnk_batch batch;     /* only its header; of length 0 if there is none to compare */
        uint64_t connection; /* on which it was last compared */
        unsigned failures;   /* in a row */
        struct follow_reading *reading;
    } tail;
    /* follow_copy.c's */
    follow_state state;      /* as in the newest LINK, but for a later `caught_up_ms` */
    bool begun;              /* the log has a state or records, so `start` is settled */
    bool unreadable;         /* its state is that of a later release */
    bool unstored;           /* `state` has a verdict for which the log had no room yet */
    bool at_old_format;      /* such messages have stopped it */
    bool is_stale, forgives; /* a skip forgives staleness until the copy has caught up */
    unsigned damages;        /* in a row */
    follow_fetched fetched;
    int64_t stored_ms, trim_to;
    int64_t skip_to; /* where a skip would go on; -1: there is nothing to skip */
    int64_t goal;    /* the source's end at `goal_time`, which the high watermark has yet to reach; or -1 */
    follow_time goal_time;
    int64_t source_start;
    int64_t source_stable;   /* the last stable offset in this leader's last response; -1: it tells nothing */
    int64_t goal_stable;     /* as known before `goal_time`, so the markers of earlier transactions lie below `goal` */
    uint64_t empty_since_ns; /* the source has sent nothing since then, though its end is ahead; or 0 */
} follower;

static inline uint64_t cnk_follow_now_ns(const follow_source *s) { return cnk_shard_now_ns(s->link->shard); }
static inline const cnk_log *cnk_follow_log(const follower *f) { return cnk_link_partition_log(f->worker->partition); }

/* Returns the offset that the next fetch asks for. */
static inline int64_t cnk_follow_next_offset(const follower *f) {
    return cnk_follow_position(&f->state, cnk_log_end(cnk_follow_log(f)));
}

/* Returns whether the copy has records from before a comparison that was not possible. */
static inline bool cnk_follow_is_unverified(const follower *f) {
    return f->state.unverified_end > cnk_log_start(cnk_follow_log(f));
}

/* Returns the first follower of a queue, or NULL. */
static inline follower *cnk_follow_first(const follow_fetcher *fetcher, follow_phase phase) {
    const cnk_list *queue = &fetcher->queues[phase];
    return cnk_list_empty(queue) ? NULL : CNK_CONTAINER(queue->next, follower, node);
}

/* Returns the local topic. */
const cnk_meta_topic *cnk_follow_topic(const follower *f);
/* Makes a follower known by its name and id. Returns ENOMEM, or EAGAIN if another one has either. */
int cnk_follow_register(follower *f);
/* Undoes that. */
void cnk_follow_unregister(follower *f);
/* Returns the follower that a response names, if it is in this phase at this fetcher. With an `id`, the name is ignored. */
follower *cnk_follow_find(const follow_fetcher *fetcher, follow_phase phase, cnk_kafka_string name, const cnk_uuid *id,
                          int32_t partition);

/* Moves a follower to the end of another queue of its fetcher. */
void cnk_follow_move(follower *f, follow_phase phase);
/* Gives it to a node's fetcher, as LEADER. Without memory it rests. */
void cnk_follow_assign(follower *f, int32_t node);
/* Takes it out of all queues. */
void cnk_follow_halt(follower *f);
/* Lets it begin again after a pause, which grows with its failures. */
void cnk_follow_rest(follower *f);
/* Lets it rest, and forgets the source's end. If the source has gone back, that end says nothing about the copy. */
void cnk_follow_rest_in_doubt(follower *f);
/* Lets it rest because of one of Kafka's error codes. `right` is the operation that the request needs on the topic. */
void cnk_follow_refused(follower *f, const char *api, int16_t code, const char *right);
/* Lets all followers of a queue rest, in this state and for this reason. */
void cnk_follow_fail(follow_fetcher *fetcher, follow_phase phase, cnk_link_state state, const char *why);
/* Runs the fetcher at this time. */
void cnk_follow_wake(follow_fetcher *fetcher, uint64_t at_ns);
/* Makes the source's timer fire at this time, or before. */
void cnk_follow_remind(follow_source *source, uint64_t at_ns);

#endif

/* Fetches records, and watches partitions for new ones. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_FETCH_H
#define CNK_REQUEST_OP_FETCH_H

#include "broker/shard/context.h"

/* ---- fetch ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_fetch cnk_fetch;

typedef struct cnk_fetch_part {
    /* asked */
    cnk_route route;
    int32_t leader_epoch; /* the client's current leader epoch; negative: none */
    int64_t offset;
    uint32_t bytes_max;
    /* answered */
    int error;
    int64_t high_watermark, last_stable_offset, log_start_offset; /* -1: not known; also told with EOFFSETRANGE */
    int64_t damage_end;         /* with an error of this node's storage: the end of the damaged range. 0: not known */
    const struct iovec *slices; /* whole batches, the first of which may begin before the offset; until `_end` */
    size_t slice_count;
    uint32_t bytes; /* of all slices */
    bool put_off; /* there seem to be batches, but the answer has none: it had no room, or they have moved. Ask again */
    bool redirected; /* the answer has no records: the reader is to ask the node `read_replica` */
    int32_t read_replica;
    size_t aborted_count; /* read_committed: aborted transactions, by first offset */
    const struct cnk_log_aborted *aborted;
    /* the broker's */
    uint32_t sub, slot;
} cnk_fetch_part;

typedef enum cnk_fetch_format { CNK_FETCH_AS_STORED, CNK_FETCH_FORMAT_0, CNK_FETCH_FORMAT_1 } cnk_fetch_format;

/* The form of offsets without records (K16). The three forms for Kafka's consumers differ in a gap at the end. */
typedef enum cnk_fetch_shape {
    CNK_SHAPE_STORED,     /* all batches as they are */
    CNK_SHAPE_END_MARKER, /* a reader in that gap gets a commit marker at the last offset */
    CNK_SHAPE_END_EMPTY,  /* it gets an empty batch there */
    CNK_SHAPE_END_WAIT    /* it waits, as at the end */
} cnk_fetch_shape;

struct cnk_fetch {
    /* asked */
    const cnk_context *context;
    int32_t max_wait_ms;
    uint32_t min_bytes, bytes_max;
    bool read_committed;
    bool lists_keys;  /* `aborted` has the rows of cnk_log_keys_in */
    bool any_replica; /* also where another node leads: what has been committed, as far as this one knows */
    const char *rack; /* the reader's: a follower there may serve it (request/rack_reads.h). NULL: none */
    bool local;       /* never forwarded */
    bool one_try;     /* forwarded: ends with ELEADERUNAVAILABLE instead of waiting for a leader */
    bool
        exact_max; /* versions below 3: the batch that is served to make progress is cut to its partition's bytes_max */
    bool watching; /* waits although it asks for nothing: cnk_broker_fetch_hurry may come */
    bool no_zstd;  /* versions below 4: topics whose compression.type is zstd are refused (EUNSUPPORTEDCODEC) */
    bool portable; /* batches that some consumers cannot decompress are rewritten (K18); not with another `format` */
    cnk_fetch_format format; /* versions below 4: what is answered are message sets (record/message_set.h) */
    cnk_fetch_shape shape;   /* a forwarded fetch gets the stored one */
    size_t first;            /* the part to start with; the next fetch of the same parts starts with `next` */
    cnk_fetch_part *parts;
    size_t part_count;
    void (*done)(cnk_fetch *op);
    void *arg;
    /* answered */
    size_t next;       /* the first part for which there was no room, or the second one */
    uint64_t bytes;    /* of all parts */
    uint64_t ended_ns; /* of the loop's clock, when it was done */
    /* the broker's */
    cnk_shard *shard;
    struct cnk_fetch_state *state;
    struct cnk_forwarded_fetch *forwarded; /* instead of the state */
};

/* Fetches batches as a long poll (K7). It is done with min_bytes, with any part's error, at max_wait_ms, or on
 * cancel. It does not wait if its first read stops short of the log's end (K17).
 *
 * In a cluster, a fetch of one part is forwarded if its context has `anywhere`, unless it sets `any_replica` or `local`
 * (op_forward.h). It waits for a leader until the context's deadline, also beyond max_wait_ms. */
int cnk_broker_fetch(cnk_shard *shard, cnk_fetch *op);
/* Cuts the fetch short, unless it is done. `done` still follows, perhaps from inside. */
void cnk_broker_fetch_cancel(cnk_fetch *op);
/* Ends the wait as if its time were over, so `done` follows soon, perhaps from inside. A read under way goes on. */
void cnk_broker_fetch_hurry(cnk_fetch *op);
/* Gives the data back. Once, after CNK_DONE or `done`; the same thread. */
void cnk_broker_fetch_end(cnk_fetch *op);
/* Returns cnk_tier_compaction_reach for the first part, from the node that has read its batches. Call it before
 * `_end`. */
int64_t cnk_broker_fetch_compaction_reach(const cnk_fetch *op);
/* Returns whether this node has read the batches from files. Call it before `_end`. */
bool cnk_broker_fetch_was_cold(const cnk_fetch *op);
/* Returns whether fetches wait for the buffers of cold reads. The shard's thread. */
bool cnk_shard_reads_wait(const cnk_shard *shard);
/* Returns whether fetches wait for those buffers, or forwarded fetches wait for memory. The shard's thread. */
bool cnk_broker_fetches_lack_memory(const cnk_shard *shard);
/* Keeps the data of a forwarded fetch that is done, until `ret_holder` has been ended too. */
void cnk_broker_fetch_share(const cnk_fetch *op, cnk_fetch *ret_holder);
/* Returns, in a cluster, whether this node is the partition's announced leader. */
bool cnk_broker_is_led_here(const cnk_shard *shard, const cnk_route *route);

/* ---- watching ---------------------------------------------------------------------------------------------------
 * A reader at the end of partitions is told when it is worth asking again (K8), so a fetch of few among many costs
 * what the few cost. A watch is armed with what its holder has been told; it fires once, as soon as that is no longer so,
 * or the partition is gone, or leads elsewhere; rarely for nothing. All on the watcher's shard's thread. */

typedef struct cnk_watcher cnk_watcher;
typedef struct cnk_watch cnk_watch;

struct cnk_watcher {
    cnk_shard *shard;
    void (*news)(cnk_watcher *watcher); /* cnk_watch_next has some; never from inside a function of this section */
    void (*off)(cnk_watch *watch);      /* after cnk_watch_disarm has said false: nobody touches it any more */
    cnk_list fired, node;               /* the broker's */
};

struct cnk_watch { /* zeroed at first */
    cnk_watcher *watcher;
    cnk_list node; /* in the partition's watches, or the watcher's fired */
    cnk_route route;
    int64_t high_watermark, log_start;
    chronik_post post, disarm_post;
    enum { CNK_WATCH_IDLE, CNK_WATCH_ARMED, CNK_WATCH_FIRED, CNK_WATCH_DISARMING } state; /* the watcher's shard's */
};

/* Initializes a watcher without watches. It allocates nothing. */
void cnk_watcher_init(cnk_watcher *watcher, cnk_shard *shard, void (*news)(cnk_watcher *watcher),
                      void (*off)(cnk_watch *watch));
/* Closes a watcher. None of its watches may be armed, fired or being disarmed. */
void cnk_watcher_close(cnk_watcher *watcher);
/* Arms an idle watch on the partition of its route, with the offsets that its holder knows. Returns false if that
 * partition is not found here. */
bool cnk_watch_arm(cnk_watcher *watcher, cnk_watch *watch, int64_t high_watermark, int64_t log_start);
/* Returns a watch that has fired, which is then idle, or NULL if none is left. */
cnk_watch *cnk_watch_next(cnk_watcher *watcher);
/* Disarms a watch. Returns true if it is idle at once; otherwise `off` says when it is. */
bool cnk_watch_disarm(cnk_watch *watch);

/* ---- watching at the leader, in a cluster (E15) ------------------------------------------------------------------ */

typedef struct cnk_leader_watch {                 /* zeroed at first */
    const cnk_context *context;                   /* with `anywhere` */
    void (*done)(struct cnk_leader_watch *watch); /* never from inside */
    /* the broker's */
    cnk_route route;
    uint32_t pause_ms;
    struct cnk_leader_watch_state *state;
} cnk_leader_watch;

/* Calls `done` once, when the fetch that answered `told` is worth repeating: the partition has changed, another node
 * leads, or the link has ended. If that fetch failed or was put off, `done` follows a pause. Borrows the topic's name.
 * Returns 0, ENOMEM or ESHUTDOWN. */
int cnk_broker_watch(cnk_shard *shard, cnk_leader_watch *watch, const cnk_fetch_part *told);
/* Cancels the watch. True: the watch is idle, and `done` is not called. False: `done` follows soon. */
bool cnk_broker_watch_cancel(cnk_leader_watch *watch);

/* Notes, on the shard's thread, that much memory has been freed, here or by somebody else in the process. After five
 * seconds without traffic the allocator gives it back to the system. */
void cnk_shard_memory_freed(cnk_shard *shard);

#endif

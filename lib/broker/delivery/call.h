/* The state of one cnk_broker_share.
 *
 *   BEGIN: apply the acknowledgements ──► TAKE: acquire records ──► SETTLE: wait for the commit ──► done
 *                                           ▲ a wake │                ▲ a wake │
 *                                           └────────┘                └────────┘
 *
 * Each step is a tour: the call visits the shards that own its partitions, one after the other, and comes home. A visit
 * never waits. It leaves waiters in the queues, and their wake starts the next tour.
 *
 * Owner: the shard that the call is at. `home` is always the caller's shard's, and a waiter its queue's shard's. */
#ifndef CNK_DELIVERY_CALL_H
#define CNK_DELIVERY_CALL_H

#include "broker/delivery/queue.h"

#define CNK_DELIVERY_BLOCKS_MAX 4 /* that one part of an answer borrows from */

typedef struct cnk_delivery_call cnk_delivery_call;

typedef struct cnk_delivery_part {
    cnk_delivery_call *call;
    cnk_share_part *asked;
    cnk_shard *owner;       /* NULL: the part has failed at home */
    cnk_share_queue *queue; /* a reference; NULL: none */
    cnk_queue_waiter waiter;
    uint64_t ack_version; /* of the window; the acknowledgements need its commit */
    uint64_t verify;      /* with `fresh`: the queue's call that must find its opener */
    uint32_t doubt;       /* cnk_shard_route_raise_doubt */
    cnk_block *blocks[CNK_DELIVERY_BLOCKS_MAX];
    size_t block_count, acquired_capacity, slice_capacity;
    int64_t lent_end;  /* the offset after the answer's last batch */
    cnk_cut cut;       /* the batches of an ordered queue's answer */
    bool counts_first; /* the answer waits for the commit of its locks */
    struct {           /* keys.c */
        bool is_done;
        int scans, tries;
        size_t read;         /* keys of the list */
        int64_t skipped_end; /* the offset after the job that it skips; 0: it has marked none */
    } keys;
} cnk_delivery_part;

typedef enum cnk_delivery_step { CNK_DELIVERY_BEGIN, CNK_DELIVERY_TAKE, CNK_DELIVERY_SETTLE } cnk_delivery_step;

struct cnk_delivery_call {
    cnk_share_op *op;
    cnk_shard *shard;
    uint64_t tenant;
    uint64_t rights_version; /* of the metadata at its beginning */
    uint64_t owners;         /* a bit for each shard */
    size_t first_owner;
    cnk_delivery_step step;
    int64_t records, bytes; /* acquired */
    bool full;              /* the answer takes no more records */
    bool news;              /* a part has a new error, or a watch has seen records */
    struct cnk_delivery_tour {
        chronik_post post;
        cnk_shard *at;
        size_t visited;
        /* asked */
        bool expired;   /* max_wait_ms has passed */
        bool impatient; /* a blocked part does not hold up the parts behind it */
        int give_up;    /* SETTLE: the error for parts without a commit; 0: they wait */
        /* answered */
        bool blocked;
        uint64_t seen_bytes; /* towards min_bytes */
    } tour;
    chronik_post wake;
    _Atomic bool waking; /* that message is under way */
    struct {
        bool starting, touring, woken, canceled, done;
        uint64_t until_ns, blocked_until_ns; /* the second is 0 while the call is not blocked */
        cnk_deadline deadline;
    } home;
    cnk_delivery_part parts[];
};

/* Returns the right that the operation needs on its group and its topics. */
static inline cnk_right cnk_delivery_right(const cnk_share_op *op) {
    return op->describe || op->keys.action == CNK_KEYS_INDEX ? CNK_RIGHT_DESCRIBE : CNK_RIGHT_READ;
}

#endif

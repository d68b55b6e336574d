/* Reserves blocks of producer ids in the metadata. A block is committed before any of its ids is given out. */
#ifndef CNK_REQUEST_PRODUCER_IDS_H
#define CNK_REQUEST_PRODUCER_IDS_H

#include "broker/shard/shard.h"
#include "replication/cluster/cluster.h"

/* Nodes exchange these numbers. */
typedef enum cnk_block_purpose {
    CNK_BLOCK_PLAIN,
    CNK_BLOCK_FENCES,  /* all earlier ids (meta/producer_floor.h), and numbers a recovery (log/leap.c) */
    CNK_BLOCK_NUMBERS, /* a recovery in a cluster without transactions */
} cnk_block_purpose;

/* Proposes a block; 0: `wait` runs when it is committed. *ret_epoch_floor is 0 for a plain one. */
int cnk_producer_block(cnk_broker *broker, cnk_block_purpose purpose, cnk_wait *wait, int64_t *ret_from,
                       uint32_t *ret_epoch_floor);

typedef struct cnk_producer_fence { /* zeroed at first */
    cnk_cluster_call call;
    cnk_wait wait;
    bool busy;
    uint32_t epoch_floor; /* has the recovery's number; 0: none. Any thread may read it after `done` */
    atomic_bool done;     /* any thread */
} cnk_producer_fence;
/* Fences all transactional producers of a cluster, and gets a number for the recovery. Call it on shard 0 until `done` is set. */
void cnk_producer_fence_try(cnk_broker *broker, cnk_producer_fence *fence);

/* Asks for the next block once the present one is half used. Each round of a cluster calls it. */
void cnk_producer_ids_round(cnk_shard *shard);
/* Ends the operations that wait for an id with ESHUTDOWN. */
void cnk_producers_stop(cnk_shard *shard);
/* Gives up the shard's unused ids, since a promoted topic's producers may have them. */
void cnk_producer_ids_discard(cnk_shard *shard);

#endif

/* Reserves blocks of producer ids in the metadata. A block is committed before any of its ids is given out. */
#ifndef CNK_REQUEST_PRODUCER_IDS_H
#define CNK_REQUEST_PRODUCER_IDS_H

#include "broker/shard/shard.h"
#include "replication/cluster/cluster.h"

/* Proposes a block; 0: `wait` runs when it is committed. With `fences`, all earlier ids are fenced (meta/producer_floor.h). */
int cnk_producer_block(cnk_broker *broker, bool fences, cnk_wait *wait, int64_t *ret_from);

typedef struct cnk_producer_fence { /* zeroed at first */
    cnk_cluster_call call;
    cnk_wait wait;
    bool busy;
    atomic_bool done; /* any thread */
} cnk_producer_fence;
/* Fences all transactional producers of a cluster. Call it on shard 0 until `done` is set. */
void cnk_producer_fence_try(cnk_broker *broker, cnk_producer_fence *fence);

/* Asks for the next block once the present one is half used. Each round of a cluster calls it. */
void cnk_producer_ids_round(cnk_shard *shard);
/* Ends the operations that wait for an id with ESHUTDOWN. */
void cnk_producers_stop(cnk_shard *shard);
/* Gives up the shard's unused ids, since a promoted topic's producers may have them. */
void cnk_producer_ids_discard(cnk_shard *shard);

#endif

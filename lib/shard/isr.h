/* In-sync replicas, and min.insync.replicas for producers with acks=all. Raft commits with a majority;
 * a larger minimum is checked here, before the append and before the answer. For the thread of the partition's shard. */
#ifndef CNK_SHARD_ISR_H
#define CNK_SHARD_ISR_H

#include "shard/peers.h"

/* False: the batch must be refused, since fewer than `minimum` replicas are in sync. */
bool cnk_shard_isr_enough(const cnk_partition *partition, int32_t minimum);

/* Have `minimum` replicas synced the committed entry? 0: they have. Otherwise:
 *  EAGAIN      not yet
 *  ETIMEDOUT   too few are left in sync
 *  ENOTLEADER  this node no longer leads, so it cannot tell */
int cnk_shard_isr_reached(const cnk_partition *partition, int32_t minimum, uint64_t index);

typedef enum cnk_quorum_state {
    CNK_QUORUM_KEPT, /* a majority is in sync. Also if this node has no vote, or the only one */
    CNK_QUORUM_LAGS, /* a majority is well, but has to catch up */
    CNK_QUORUM_LOST
} cnk_quorum_state;

/* The state of the replica's group if this node stopped. A min.insync.replicas above the majority takes its place, unless it needs
 * all voters: no waiting would help then. */
cnk_quorum_state cnk_shard_isr_without_self(const cnk_nodes *nodes, const cnk_replica *replica);

bool cnk_shard_isr_needs_self(cnk_nodes *nodes); /* as cnk_broker_is_needed, for this shard's partitions */

/* The list of replicas that are out of sync. */

/* Once a round at most. `led` is NULL if another node leads. True: a replica lags, so the next round must look again. */
bool cnk_shard_isr_look(cnk_nodes *nodes, const cnk_meta_partition *partition, const cnk_replica *led);
void cnk_shard_isr_round(cnk_nodes *nodes);
void cnk_shard_isr_tell(const cnk_nodes *nodes, int32_t node, uint64_t stream, int32_t epoch); /* as cnk_cluster_lead */
void cnk_shard_isr_heard(cnk_nodes *nodes, const cnk_meta_partition *partition, cnk_meta_list out_of_sync);
void cnk_shard_isr_image(cnk_nodes *nodes); /* the replicas of partitions may have changed */
void cnk_shard_isr_free(cnk_nodes *nodes);

#endif

/* In-sync replicas, and min.insync.replicas for producers with acks=all. Raft commits with a majority;
 * a larger minimum is checked here, before the append and before the answer. For the thread of the partition's shard. */
#ifndef CNK_SHARD_ISR_H
#define CNK_SHARD_ISR_H

#include "broker/shard/peers.h"

/* Returns false if the batch must be refused, since fewer than `minimum` replicas are in sync. */
bool cnk_shard_isr_enough(const cnk_partition *partition, int32_t minimum);

/* Returns 0 if `minimum` replicas have synced the committed entry, and EAGAIN if not yet. Returns ETIMEDOUT if too few
 * are left in sync, and ENOTLEADER if this node has lost the lead and cannot tell. */
int cnk_shard_isr_reached(const cnk_partition *partition, int32_t minimum, uint64_t index);

typedef enum cnk_quorum_state {
    CNK_QUORUM_KEPT, /* a majority is in sync. Also if this node has no vote, or the only one */
    CNK_QUORUM_LAGS, /* a majority is well, but has to catch up */
    CNK_QUORUM_LOST
} cnk_quorum_state;

/* Returns the state of the replica's group if this node stopped. A min.insync.replicas above the majority takes its
 * place, unless it needs all voters: no waiting would help then. */
cnk_quorum_state cnk_shard_isr_without_self(const cnk_nodes *nodes, const cnk_replica *replica);

/* Returns whether cnk_broker_is_needed holds for one of this shard's partitions. */
bool cnk_shard_isr_needs_self(cnk_nodes *nodes);

/* The list of replicas that are out of sync. */

/* Judges which replicas of a partition are in sync, once a round at most. `led` is NULL if another node leads. True: a
 * replica lags, so the next round must look again. */
bool cnk_shard_isr_look(cnk_nodes *nodes, const cnk_meta_partition *partition, const cnk_replica *led);
/* Forgets the lists of partitions that have had no look for some rounds. */
void cnk_shard_isr_round(cnk_nodes *nodes);
/* Announces this node's lead like cnk_cluster_lead, with the lagging replicas and the query replica. */
void cnk_shard_isr_tell(const cnk_nodes *nodes, int32_t node, uint64_t stream, int32_t epoch);
/* Stores the list that a partition's leader has announced. */
void cnk_shard_isr_heard(cnk_nodes *nodes, const cnk_meta_partition *partition, cnk_meta_list out_of_sync);
/* Shows the lists to the other shards again, since a new image may have changed the replicas. */
void cnk_shard_isr_image(cnk_nodes *nodes);
/* Frees all lists of the shard. */
void cnk_shard_isr_free(cnk_nodes *nodes);

#endif

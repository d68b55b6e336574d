/* A query replica is a query node's copy of a searchable partition. It is a learner of the group, and is not among the
 * partition's replicas in the metadata. So nothing that counts voters or replicas counts it. For the shard's thread. */
#ifndef CNK_SHARD_QUERY_REPLICA_H
#define CNK_SHARD_QUERY_REPLICA_H

#include "broker/shard/op_peers.h"
#include "broker/shard/shard.h"

/* Returns the partition's query node, if it is a learner of the group. NULL: it is not, or there is none. */
const cnk_voter *cnk_shard_query_learner(const cnk_partition *partition);

/* Judges on the leader, once a round, whether the query replica is in sync. True: look again in the next round. */
bool cnk_shard_query_look(cnk_partition *partition);

#endif

/* The node's memory for replicas that catch up. For the shard's thread. */
#ifndef CNK_CLUSTER_MEMORY_H
#define CNK_CLUSTER_MEMORY_H

#include "replication/cluster/cluster.h"

#define CNK_CATCH_UP_UNLIMITED UINT64_MAX

/* Sets the limit for the whole node, before the shard has links. 0: none. */
void cnk_cluster_catch_up_limit(cnk_cluster *cluster, uint64_t bytes);
/* Returns that limit, or CNK_CATCH_UP_UNLIMITED. */
uint64_t cnk_cluster_catch_up_bytes(const cnk_cluster *cluster);
/* Returns the part with which this shard serves one other node, or CNK_CATCH_UP_UNLIMITED. One batch may always exceed it. */
uint64_t cnk_cluster_catch_up_peer_bytes(const cnk_cluster *cluster);

#endif

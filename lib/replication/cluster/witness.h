/* A node that is down for this one may still serve clients. A third node that hears it is its witness. For the shard's thread. */
#ifndef CNK_CLUSTER_WITNESS_H
#define CNK_CLUSTER_WITNESS_H

#include "replication/cluster/cluster.h"

/* Returns whether this node can be the witness of another. That ends a second before a silent node counts as down. */
bool cnk_cluster_hears(const cnk_cluster *cluster, int32_t node);
/* Notes the witness of a node that is down here, for a few seconds. With -1 it has none. */
void cnk_cluster_witness_set(cnk_cluster *cluster, int32_t node, int32_t witness);
/* Returns the node's witness, or -1. A node that is up has none. */
int32_t cnk_cluster_witness(const cnk_cluster *cluster, int32_t node);

#endif

/* Keeps out nodes whose release lacks the level that the cluster requires. For shard 0's thread. */
#ifndef CNK_CLUSTER_LEVEL_H
#define CNK_CLUSTER_LEVEL_H

#include "replication/cluster/cluster.h"

#define CNK_CLUSTER_OUTDATED_TEXT                                                                                      \
    "runs a release before 0.1.6, so it counts as down. Upgrade all nodes to 0.1.6 first, or stop them all and "       \
    "upgrade them together"

/* Sets the required level of the feature `cluster`. It begins as CNK_META_BASE_LEVEL. */
void cnk_cluster_level_set(cnk_cluster *cluster, uint16_t level);
/* Returns whether the node is connected, but is ignored because it does not know that level. */
bool cnk_cluster_is_outdated(const cnk_cluster *cluster, int32_t node);

#endif

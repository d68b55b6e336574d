/* Keeps out nodes whose release is older than the cluster's level. For shard 0's thread. */
#ifndef CNK_CLUSTER_LEVEL_H
#define CNK_CLUSTER_LEVEL_H

#include "replication/cluster/cluster.h"

#define CNK_CLUSTER_OUTDATED_TEXT                                                                                      \
    "runs an earlier release than the cluster needs, so it counts as down. Restart it with this release"

/* Sets the committed level of the feature `cluster`. */
void cnk_cluster_level_set(cnk_cluster *cluster, uint16_t level);
/* Returns whether the node is connected, but is ignored because it does not know that level. */
bool cnk_cluster_is_outdated(const cnk_cluster *cluster, int32_t node);
/* Returns whether the node's release knows retention.group, by its last beat. */
bool cnk_cluster_knows_retention_group(const cnk_cluster *cluster, int32_t node);

#endif

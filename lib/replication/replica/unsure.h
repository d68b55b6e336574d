/* Tells the replicas of a log with a torn end (unsure.c) how long the other nodes have been down. The shard's thread. */
#ifndef CNK_REPLICA_UNSURE_H
#define CNK_REPLICA_UNSURE_H

#include "replication/replica/replica.h"

/* Returns how long the node has been down, by the shard's run clock. 0: it is up, or unknown. */
typedef uint64_t cnk_replica_down_ns(const void *arg, int32_t node);

/* Sets the function that the shard's unsure replicas ask. Without one, each waits a whole minute of its own. */
void cnk_replica_shard_watch_nodes(cnk_replica_shard *shard, cnk_replica_down_ns *down_ns, const void *arg);

#endif

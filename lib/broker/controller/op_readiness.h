/* Tells whether this node has started and caught up, and whether it may stop. For shard 0's thread. */
#ifndef CNK_CONTROLLER_OP_READINESS_H
#define CNK_CONTROLLER_OP_READINESS_H

#include "broker/shard/context.h"
#include "platform/base/map.h"

/* Tells the other nodes that this one accepts clients from now on, so it may lead partitions. */
void cnk_broker_accepts_clients(cnk_broker *broker);
/* Returns true from the first moment at which all replicas here were in sync. Always true on a single node. */
bool cnk_broker_caught_up(const cnk_broker *broker);
/* Returns whether the metadata has a leader, or each partition of this node has a majority of its replicas up. */
bool cnk_broker_has_majority(const cnk_broker *broker);
/* Returns whether this node leaves, and has no part in the metadata any more. */
bool cnk_broker_is_removed(const cnk_broker *broker);

/* Returns whether the metadata would lack a majority in sync without this node. That is never so if it has one
 * replica. */
bool cnk_broker_metadata_blocks_stop(const cnk_broker *broker);
/* Asks all shards for the partitions of several replicas that would lack a majority in sync, or their
 * min.insync.replicas, without this node. `done` gets the streams of the blocking partitions as keys, or NULL without
 * memory. It comes later, unless this fails with ENOMEM or ESHUTDOWN. */
int cnk_broker_partitions_block_stop(cnk_broker *broker, void (*done)(void *arg, const cnk_map *blocking), void *arg);

#endif

/* Has this node caught up, and may it stop? For shard 0's thread. */
#ifndef CNK_CONTROLLER_OP_READINESS_H
#define CNK_CONTROLLER_OP_READINESS_H

#include "shard/context.h"

/* True from the first moment at which all replicas here were in sync. Always true on a single node. */
bool cnk_broker_caught_up(const cnk_broker *broker);
bool cnk_broker_is_removed(const cnk_broker *broker); /* this node leaves, and has no part in the metadata any more */

/* Would the metadata, or the partition, lack a majority in sync without this node? Never if it has one replica. */
bool cnk_broker_metadata_blocks_stop(const cnk_broker *broker);
bool cnk_broker_partition_blocks_stop(const cnk_broker *broker, const cnk_meta_partition *partition);

#endif

/* Replaces this node's replica of the metadata by a snapshot of the leader's. For shard 0's thread. */
#ifndef CNK_CONTROLLER_METADATA_REPAIR_H
#define CNK_CONTROLLER_METADATA_REPAIR_H

#include "broker/shard/peers.h"

/* Initializes the state of the repair, and starts nothing. */
void cnk_controller_meta_repair_open(cnk_broker *broker);
/* Sets aside the metadata's stream, which could not be recovered, and reports that the node waits for a snapshot. */
void cnk_controller_meta_repair_begin(cnk_broker *broker, cnk_wal_stream *damaged);
/* Looks for entries of the recovered metadata that fsck has left empty, and begins a repair if there are some. */
void cnk_controller_meta_repair_find_gaps(cnk_broker *broker);

/* Schedules a snapshot from the leader `from`, which lacks the entries behind index `has`. It does nothing if this node
 * has committed more. */
void cnk_controller_meta_repair_asked(cnk_nodes *nodes, int32_t from, uint64_t has);

#endif

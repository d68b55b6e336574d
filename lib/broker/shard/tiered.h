/* The border between a partition's local records and those in the object store. For the shard's thread. */
#ifndef CNK_SHARD_TIERED_H
#define CNK_SHARD_TIERED_H

#include "broker/shard/shard.h"

/* Makes the replica give up the entries that no segment has and no reader wants. Returns as cnk_replica_trim_entries
 * does. */
int cnk_shard_tiered_pass_gap(const cnk_partition *p);
/* Returns the first offset that this node has itself. */
int64_t cnk_shard_tiered_local_start(const cnk_partition *p);
/* Returns the offset behind the last committed segment, or -1 if the object store has none. */
int64_t cnk_shard_tiered_stored_end(const cnk_partition *p);

#endif

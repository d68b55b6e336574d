/* The border between a partition's local records and those in the object store. For the shard's thread. */
#ifndef CNK_SHARD_TIERED_H
#define CNK_SHARD_TIERED_H

#include "shard/shard.h"

/* Its replica gives up entries that no segment has and no reader wants. */
int cnk_shard_tiered_pass_gap(const cnk_partition *p);
int64_t cnk_shard_tiered_local_start(const cnk_partition *p); /* the first offset that this node has itself */
int64_t
cnk_shard_tiered_stored_end(const cnk_partition *p); /* behind all that the object store has; -1: it has nothing */

#endif

/* Early acknowledgements: a leader answers producers once a majority has synced their batches, even if its own disk is late.
 * For the thread of the partition's shard. */
#ifndef CNK_SHARD_EARLY_ACK_H
#define CNK_SHARD_EARLY_ACK_H

#include "shard/shard.h"

/* May the entry be acknowledged, although it is above the commit index? If it then is, call `_given`. */
bool cnk_shard_early_ack_allowed(const cnk_partition *partition, uint64_t index);
void cnk_shard_early_ack_given(cnk_partition *partition, uint64_t index);

/* False: this disk has every acknowledged batch of the shard. */
bool cnk_shard_early_ack_any(cnk_shard *shard);
/* The disk has lacked an acknowledged batch of this partition for long. */
bool cnk_shard_early_ack_overdue(const cnk_partition *partition);

/* For an operation that reads the partition. True: the disk lacks an acknowledged batch, and `post` runs again later.
 * A barrier holds only once. */
bool cnk_shard_early_ack_hold(const cnk_partition *partition, cnk_barrier *barrier, chronik_post *post);
/* After a sync, and when the shard stops. */
void cnk_shard_early_ack_release(cnk_shard *shard);

#endif

/* Early acknowledgements: a leader answers producers once a majority has synced their batches, even if its own disk is late.
 * For the thread of the partition's shard. */
#ifndef CNK_SHARD_EARLY_ACK_H
#define CNK_SHARD_EARLY_ACK_H

#include "broker/shard/shard.h"

/* Returns whether the entry may be acknowledged although it is above the commit index. */
bool cnk_shard_early_ack_allowed(const cnk_partition *partition, uint64_t index);
/* Notes that the entry was acknowledged early, so that reads wait until this disk has it. */
void cnk_shard_early_ack_given(cnk_partition *partition, uint64_t index);

/* Returns whether this disk lacks any batch that the shard has acknowledged. */
bool cnk_shard_early_ack_any(cnk_shard *shard);
/* Returns whether the disk has lacked an acknowledged batch of this partition for long. */
bool cnk_shard_early_ack_overdue(const cnk_partition *partition);

/* Holds back an operation that reads the partition, if the disk lacks an acknowledged batch. It then returns true, and
 * `post` runs again later. A barrier holds only once. */
bool cnk_shard_early_ack_hold(const cnk_partition *partition, cnk_barrier *barrier, chronik_post *post);
/* Resumes the held operations that need not wait any more. Call it after a sync, and when the shard stops. */
void cnk_shard_early_ack_release(cnk_shard *shard);

#endif

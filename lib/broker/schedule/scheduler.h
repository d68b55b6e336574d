/* The events of partitions and shards that start, wake and end schedulers. For the shard's thread. */
#ifndef CNK_SCHEDULE_SCHEDULER_H
#define CNK_SCHEDULE_SCHEDULER_H

#include "broker/request/forward.h"

extern const cnk_forward_row cnk_schedule_row; /* of op_schedule.h */

/* Starts or ends the partition's scheduler, after a change of its role or its life. A scheduler lasts one term. */
void cnk_schedule_update(cnk_partition *p);
/* Wakes the partition's scheduler after a commit. */
void cnk_schedule_moved(cnk_partition *p);
/* Checks a client's batch. Returns 0, EINVALIDRECORD for a forged one, EINVALIDTIMESTAMP, or EPOLICY at the limit. */
int cnk_schedule_admit(cnk_partition *p, const cnk_batch *batch, const char **ret_why);
/* Returns whether this node leads the partition, and its log may have records that no longer wait. */
bool cnk_schedule_has_dead(const cnk_partition *p);

/* Makes shard->schedule, which cnk_free frees. Returns 0 or ENOMEM. */
int cnk_schedule_open(cnk_shard *shard);
/* Fills in the module's figures. Any thread. */
void cnk_schedule_stats(const cnk_shard *shard, cnk_shard_stats *ret_stats);
/* Wakes the shard's schedulers, since their targets or their owners' rights may have changed. */
void cnk_schedule_metadata_changed(cnk_shard *shard);
/* Starts the schedulers for which memory was short. */
void cnk_schedule_retry(cnk_shard *shard);
/* Ends the schedulers of a shard that stops or is fenced. The stop waits for them. */
void cnk_schedule_stop(cnk_shard *shard);
/* Frees the schedulers of a shard whose loop is at rest. */
void cnk_schedule_close(cnk_shard *shard);

#endif

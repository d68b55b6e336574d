/* Makes and drops a shard's partitions. For the shard's thread. */
#ifndef CNK_BROKER_PARTITION_H
#define CNK_BROKER_PARTITION_H

#include "broker/shard/shard.h"

extern const cnk_replica_events cnk_partition_events;
int cnk_partition_new(cnk_shard *shard, const cnk_meta_topic *topic, int32_t number, cnk_partition **ret_partition);
void cnk_partition_free(cnk_partition *p);

/* Makes the replica of a new partition, or has it copied, and starts it. */
void cnk_partition_create(cnk_partition *p);
/* Notes that the partition has got its replica. */
void cnk_partition_made(cnk_partition *p);
/* Has a copy replace the replica. Returns false if the partition waits for something else. */
bool cnk_partition_renew(cnk_partition *p);
/* Takes a CREATING or STARTING partition as far as it gets, and tries the rest later. */
void cnk_partition_begin(cnk_partition *p);
bool cnk_partitions_retry(cnk_shard *shard); /* true: some have to be tried again */

/* This node is no member: frees it. If it is to be one again, all begins anew. */
void cnk_partition_leave(cnk_partition *p);
void cnk_partitions_moved(cnk_shard *shard); /* whoever reads partitions whose end has moved is told */
void cnk_shard_image_apply(cnk_shard *shard, cnk_meta_image *image); /* takes the reference */

/* Asserts what must hold in the partition. Call it through CNK_INVARIANTS. */
void cnk_partition_check(const cnk_partition *p);

/* The others have been asked whether this node still leads it: reads and writes go on. */
void cnk_partition_leadership_answered(cnk_partition *p);

#endif

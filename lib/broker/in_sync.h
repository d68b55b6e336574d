/* min.insync.replicas for producers with acks=all. Raft commits with a majority; a larger minimum is checked here, before the append and
 * before the answer. For the thread of the partition's shard. */
#ifndef CNK_BROKER_IN_SYNC_H
#define CNK_BROKER_IN_SYNC_H

#include "broker/internal.h"

/* False: the batch must be refused, since fewer than `minimum` replicas are in sync. */
bool cnk_in_sync_enough(const cnk_partition *partition, int32_t minimum);

/* Have `minimum` replicas synced the committed entry? 0: they have. Otherwise:
 *  EAGAIN      not yet
 *  ETIMEDOUT   too few are left in sync
 *  ENOTLEADER  this node no longer leads, so it cannot tell */
int cnk_in_sync_reached(const cnk_partition *partition, int32_t minimum, uint64_t index);

#endif

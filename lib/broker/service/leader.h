/* Hands a partition over without waiting for the next round of controller/preferred_leader.c. The partition's shard. */
#ifndef CNK_SERVICE_LEADER_H
#define CNK_SERVICE_LEADER_H

#include "broker/shard/context.h"

/* Begins a hand-over to the partition's preferred leader, if this node leads and that replica keeps up. Otherwise it does nothing. */
void cnk_service_leader_prefer(cnk_shard *shard, const cnk_meta_partition *partition);

#endif

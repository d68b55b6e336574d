/* Proposes batches to a topic that was deleted and restored. The shard's thread. */
#ifndef CNK_REPLICA_RESTORED_H
#define CNK_REPLICA_RESTORED_H

#include "replication/replica/replica.h"
#include "storage/log/restored.h"

/* Proposes like cnk_replica_propose_batch, for a batch that has just got 0 from cnk_log_producer_resume. */
int cnk_replica_propose_resumed(cnk_replica *replica, const cnk_batch *batch, int64_t append_time_ms, bool claimed,
                                cnk_replica_place *ret_place);

#endif

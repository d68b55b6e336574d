/* Starts a compaction on request, and tells when it has ended. */
#ifndef CNK_HOUSEKEEPING_OP_COMPACTION_H
#define CNK_HOUSEKEEPING_OP_COMPACTION_H

#include "broker/shard/context.h"

/* Compacts all that there is, as soon as can be, also what has not left the write-ahead log. Any thread, while the broker runs. */
void cnk_housekeeping_compaction_now(cnk_shard *shard);
/* Returns whether all requested compactions of the shard have ended. Any thread. */
bool cnk_housekeeping_compaction_is_done(const cnk_shard *shard);
/* Requests a compaction on all shards if `start`. Returns true while a requested compaction runs. */
bool cnk_housekeeping_compaction_of_node(cnk_broker *broker, bool start);

#endif

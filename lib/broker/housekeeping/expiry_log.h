/* Counts and logs the data that expires, and the data that waits for a grace period. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_EXPIRY_LOG_H
#define CNK_HOUSEKEEPING_EXPIRY_LOG_H

#include "broker/shard/shard.h"
#include "replication/meta/limit.h"

/* Notes that so many items of a topic or group expire. With an empty subject they are only counted. */
void cnk_housekeeping_expiry_log_gone(cnk_shard *shard, cnk_limit which, cnk_text subject, uint64_t count);
/* Notes that so many items would expire but for the verdict. `topic` is NULL for a limit that belongs to no topic. */
void cnk_housekeeping_expiry_log_held(cnk_shard *shard, cnk_limit which, const cnk_meta_topic *topic, uint64_t count,
                                      const cnk_limit_verdict *verdict);
/* Keeps the shard's waiting deletions in the list of problems, until none is left. */
void cnk_housekeeping_expiry_log_watch(cnk_shard *shard);
/* Logs all that is noted, without the usual delay. */
void cnk_housekeeping_expiry_log_flush(cnk_shard *shard);

#endif

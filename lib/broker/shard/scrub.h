/* Reads all replicas periodically, so that damage is found while other nodes or backups still have the records. */
#ifndef CNK_SHARD_SCRUB_H
#define CNK_SHARD_SCRUB_H

#include "broker/shard/context.h"

/* Reads the scrub's file, and schedules each shard's first pass. Call it before the shards run. ENOMEM. */
int cnk_shard_scrub_open(cnk_broker *broker);
/* Frees the state, after the shards have closed. */
void cnk_shard_scrub_free(cnk_broker *broker);
/* Records damage that no other node repairs, so that the next start reads that place first. Any shard's thread. */
void cnk_shard_scrub_remember(cnk_shard *shard, uint64_t stream, int64_t offset);
/* Returns the bytes that scrubs have read since the start. Any thread. */
uint64_t cnk_shard_scrub_bytes(const cnk_broker *broker);

#endif

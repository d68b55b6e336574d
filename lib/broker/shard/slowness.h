/* Extends the deadlines of the node's own calls in a slow cluster. The shard's thread. */
#ifndef CNK_SHARD_SLOWNESS_H
#define CNK_SHARD_SLOWNESS_H

#include "broker/shard/context.h"

/* Returns how much longer than usual a coordinator may take. It is 30 s at most. */
uint64_t cnk_shard_slowness_ms(const cnk_shard *shard);

#endif

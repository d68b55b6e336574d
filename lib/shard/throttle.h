/* Measures clients against their quotas. For the shard's thread. */
#ifndef CNK_SHARD_THROTTLE_H
#define CNK_SHARD_THROTTLE_H

#include "shard/context.h"

bool cnk_shard_has_quotas(const cnk_shard *shard); /* anybody has one */
/* Somebody has had so much: bytes, partitions, or nanoseconds of a thread. How long he has to wait until he has had no more than his quota; 0: he
 * has none, or is within it. */
uint64_t cnk_shard_throttle_ns(cnk_shard *shard, cnk_quota_kind kind, cnk_text user, cnk_text client, uint64_t amount);
/* The most bytes that one fetch may ask for: the quota of one window. UINT32_MAX without a quota. */
uint32_t cnk_shard_fetch_quota_bytes(const cnk_shard *shard, cnk_text user, cnk_text client);
/* A connection has come from the address. 0: it may stay, and is counted. Else how long it is until one may. */
uint64_t cnk_shard_throttle_address_ns(cnk_shard *shard, cnk_text address);

typedef struct cnk_throttle cnk_throttle;
void cnk_shard_throttle_free(cnk_broker *broker);
#define CNK_THROTTLE_NS_MAX UINT64_C(3600000000000) /* that one request may cost */

#endif

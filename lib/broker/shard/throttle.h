/* Measures clients against their quotas.  All shards share the accounts. For the shard's thread. */
#ifndef CNK_SHARD_THROTTLE_H
#define CNK_SHARD_THROTTLE_H

#include "broker/shard/context.h"

/* Returns whether the shard's image has any quota. */
bool cnk_shard_has_quotas(const cnk_shard *shard);
/* Charges a client with bytes, partitions or nanoseconds of a thread. Returns how long it has to wait to be within its
 * quota, or 0. */
uint64_t cnk_shard_throttle_ns(cnk_shard *shard, cnk_quota_kind kind, cnk_text user, cnk_text client, uint64_t amount);
/* Returns the most bytes that one fetch may ask for: the quota of one window. UINT32_MAX without a quota. */
uint32_t cnk_shard_fetch_quota_bytes(const cnk_shard *shard, cnk_text user, cnk_text client);
/* Counts a new connection from the address and returns 0, or returns the time until its quota allows one. */
uint64_t cnk_shard_throttle_address_ns(cnk_shard *shard, cnk_text address);

typedef struct cnk_throttle cnk_throttle;
/* Frees the accounts of all clients. */
void cnk_shard_throttle_free(cnk_broker *broker);
#define CNK_THROTTLE_NS_MAX UINT64_C(3600000000000) /* that one request may cost */

#endif

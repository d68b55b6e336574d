/* Holds HTTP's users to their quotas of bytes, at the node that the client asks (E8).
 *
 * As with Kafka's clients, the request that exceeds a quota is served. Later ones get 429 until the debt is paid, since a
 * connection may carry several users' requests and so cannot be muted. The admin key has no quota. The caller's shard. */
#ifndef CNK_DISPATCH_QUOTA_H
#define CNK_DISPATCH_QUOTA_H

#include "node/dispatch/api.h"
#include "node/runtime/caller.h"

/* Returns the user's debt in seconds. Unless that is 0, `ret_why` gets the sentence for a 429. */
uint64_t cnk_api_quota_wait_s(const cnk_runtime_caller *caller, cnk_quota_kind kind,
                              char ret_why[CNK_RUNTIME_WHY_BYTES]);

#endif

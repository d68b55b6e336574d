/* Compares the records of a repeated request with those that its idempotency key has stored (N14). The call's shard. */
#ifndef CNK_DISPATCH_DUPLICATES_H
#define CNK_DISPATCH_DUPLICATES_H

#include "node/dispatch/append.h"

/* Sets `match` in a list of the running append's outcomes, which `next_duplicate` links. `stamp_ms` is the timestamp of
 * the records that came without one. Runs on the call's task, and then `next`, never from inside. It cannot fail: a batch
 * that cannot be read within `patience_ms` gets CNK_API_NOT_COMPARED. */
void cnk_api_duplicates_compare(cnk_api_call *call, cnk_api_outcome *list, int64_t stamp_ms, int32_t patience_ms,
                                cnk_service_step *next);

#endif

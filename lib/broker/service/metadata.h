/* Tells a service whether this node's metadata may be behind the cluster's. The caller's shard. */
#ifndef CNK_SERVICE_METADATA_H
#define CNK_SERVICE_METADATA_H

#include "broker/shard/context.h"

/* Returns whether the shard's image has all that was committed before the first of these calls. `*since` is 0 at first.
 * After false the node asks the leader of the metadata, and the caller calls again after a pause. */
bool cnk_service_metadata_is_current(cnk_shard *shard, uint64_t *since);

#endif

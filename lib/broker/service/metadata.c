/* See metadata.h. A single node's metadata is always current. */
#include "broker/service/metadata.h"

#include "broker/shard/read_index.h"

bool cnk_service_metadata_is_current(cnk_shard *shard, uint64_t *since) {
    return !shard->broker->nodes || cnk_shard_metadata_current(shard, since);
}

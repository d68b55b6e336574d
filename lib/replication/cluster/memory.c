/* See memory.h. The parts are fixed, so a slow node takes no memory from the others. */
#include "replication/cluster/memory.h"

#include "replication/cluster/internal.h"

void cnk_cluster_catch_up_limit(cnk_cluster *c, uint64_t bytes) { c->catch_up_bytes = bytes; }

uint64_t cnk_cluster_catch_up_bytes(const cnk_cluster *c) {
    return c->catch_up_bytes > 0 ? c->catch_up_bytes : CNK_CATCH_UP_UNLIMITED;
}

uint64_t cnk_cluster_catch_up_peer_bytes(const cnk_cluster *c) {
    if (c->catch_up_bytes == 0 || c->peer_count == 0) return cnk_cluster_catch_up_bytes(c);
    return c->catch_up_bytes / c->options.range.shards / c->peer_count;
}

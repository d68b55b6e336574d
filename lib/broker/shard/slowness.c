/* See slowness.h. While all nodes are up, a single slow one holds up no majority. */
#include "broker/shard/slowness.h"

#include "broker/shard/op_peers.h"
#include "broker/shard/shard.h"
#include "replication/replica/delays.h"

enum { SLOWNESS_MS_MAX = 30000 };

uint64_t cnk_shard_slowness_ms(const cnk_shard *shard) {
    const cnk_meta_nodes *nodes = shard->image->nodes;
    uint64_t slowest_ms = 0, second_ms = 0;
    bool is_any_down = false;

    for (size_t i = 0; nodes && i < nodes->count; i++) {
        const int32_t node = nodes->at[i].who.node;
        const uint64_t ms = cnk_delay_round_trip_ms(cnk_replica_node_delay(shard->replicas, node));
        if (!cnk_shard_node_up(shard, node)) {
            is_any_down = true;
            continue;
        }

        if (ms > second_ms) second_ms = ms < slowest_ms ? ms : slowest_ms;
        if (ms > slowest_ms) slowest_ms = ms;
    }

    const uint64_t ms = is_any_down ? slowest_ms : second_ms;
    return ms < SLOWNESS_MS_MAX ? ms : SLOWNESS_MS_MAX;
}

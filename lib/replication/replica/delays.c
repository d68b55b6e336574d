/* See delays.h. */
#include "replication/replica/delays.h"

#include "replication/replica/internal.h"

enum {
    ROUND_TRIP_FSYNCS = 4, /* the sender's and the receiver's, each behind one that is under way */
    ROUND_TRIP_PAUSES = 2
};

typedef struct cnk_node_delay node_delay;

static uint32_t longer(uint32_t a, uint32_t b) { return a > b ? a : b; }

uint64_t cnk_delay_round_trip_ms(cnk_delay delay) {
    return (uint64_t)delay.fsync_ms * ROUND_TRIP_FSYNCS + (uint64_t)delay.pause_ms * ROUND_TRIP_PAUSES;
}

void cnk_replica_delays_clear(cnk_replica_shard *shard) {
    shard->delays.count = 0;
    shard->delays.any_slow = false;
}

void cnk_replica_delays_add(cnk_replica_shard *shard, int32_t node, bool is_down, cnk_delay delay) {
    cnk_delays *all = &shard->delays;
    const bool is_slow = !is_down && (delay.fsync_ms > 0 || delay.pause_ms > 0);
    if ((!is_slow && !is_down) || all->count == CNK_DELAYS_MAX) return;

    all->at[all->count++] = (node_delay){node, is_down, delay};
    all->any_slow |= is_slow;
}

static node_delay find(const cnk_delays *all, int32_t node) {
    for (size_t i = 0; i < all->count; i++)
        if (all->at[i].node == node) return all->at[i];
    return (node_delay){.node = node};
}

cnk_delay cnk_replica_node_delay(const cnk_replica_shard *shard, int32_t node) {
    return find(&shard->delays, node).delay;
}

uint32_t cnk_replica_others_fsync_ms(const cnk_replica_shard *shard) {
    uint32_t ms = 0;
    for (const node_delay *d = shard->delays.at; d < shard->delays.at + shard->delays.count; d++)
        if (!d->is_down && d->node != shard->options.self.node) ms = longer(ms, d->delay.fsync_ms);
    return ms;
}

static void insert(uint32_t *sorted, size_t count, uint32_t ms) {
    for (; count > 0 && sorted[count - 1] > ms; count--) sorted[count] = sorted[count - 1];
    sorted[count] = ms;
}

static cnk_delay majority_of(const cnk_delays *all, const cnk_voters *voters) {
    uint32_t fsyncs[CNK_REPLICA_VOTERS_MAX], pauses[CNK_REPLICA_VOTERS_MAX];
    size_t up = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const node_delay its = find(all, voters->voter[i].node);
        if (its.is_down) continue;
        insert(fsyncs, up, its.delay.fsync_ms);
        insert(pauses, up, its.delay.pause_ms);
        up++;
    }
    if (up == 0) return (cnk_delay){0};

    const size_t slowest = voters->count / 2u < up ? voters->count / 2u : up - 1;
    return (cnk_delay){fsyncs[slowest], pauses[slowest]};
}

cnk_delay cnk_replica_majority_delay(const cnk_replica *r) {
    const cnk_delays *all = &r->shard->delays;
    if (!all->any_slow || r->config == NULL) return (cnk_delay){0};

    const cnk_delay next = majority_of(all, &r->config->config.new_), old = majority_of(all, &r->config->config.old);
    return (cnk_delay){longer(next.fsync_ms, old.fsync_ms), longer(next.pause_ms, old.pause_ms)};
}

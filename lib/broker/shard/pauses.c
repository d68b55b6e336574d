/* See pauses.h. Owner: the shard's thread. */
#include "broker/shard/pauses.h"

#include "broker/shard/problems.h"
#include "broker/shard/shard.h"

#define RECENT_NS UINT64_C(30000000000)
#define LOG_EVERY_NS UINT64_C(10000000000)
enum { RECURRING_MS = 500 }; /* such pauses are reported if they repeat, since they cost elections */

static bool is_recent(cnk_pause pause, uint64_t now_ns) { return now_ns - pause.ended_ns < RECENT_NS; }

/* A pause that is nearly as long replaces an older one, so a steady series never expires. */
static void remember(cnk_pause longest[2], cnk_pause pause) {
    if (!is_recent(longest[0], pause.ended_ns) || pause.ms >= longest[0].ms / 2) {
        if (is_recent(longest[0], pause.ended_ns)) longest[1] = longest[0];
        longest[0] = pause;
    } else if (!is_recent(longest[1], pause.ended_ns) || pause.ms >= longest[1].ms / 2) {
        longest[1] = pause;
    }
}

/* All shards notice a pause of the process, and the first one logs it. */
static void report(cnk_shard *shard, cnk_pause pause) {
    cnk_shard_pauses *first = &shard->broker->shards[0].pauses;
    uint64_t quiet_until_ns = atomic_load(&first->quiet_until_ns);
    if (pause.ended_ns < quiet_until_ns ||
        !atomic_compare_exchange_strong(&first->quiet_until_ns, &quiet_until_ns, pause.ended_ns + LOG_EVERY_NS))
        return;
    cnk_shard_problem(shard, CNK_PROBLEM_NODE_PAUSED, "",
                      "this node stood still for %llu.%u s: it was suspended, swapped out or short of CPU",
                      (unsigned long long)(pause.ms / 1000), (unsigned)(pause.ms % 1000 / 100));
}

static void on_pulse(void *arg, uint64_t pause_ms) {
    cnk_shard *shard = arg;
    if (shard->stopping) return;
    if (cnk_counter_get(&shard->stats.connections) > 0) cnk_run_clock_watch(&shard->pauses.clock, CNK_PAUSE_LONG_MS);
    if (pause_ms == 0) return;

    const cnk_pause pause = {pause_ms, cnk_shard_now_ns(shard)};
    remember(shard->pauses.longest, pause);

    const bool recurs = pause_ms >= RECURRING_MS && cnk_shard_recurring_pause_ms(shard) >= RECURRING_MS;
    if (pause_ms >= CNK_PAUSE_LONG_MS || recurs) report(shard, pause);
}

int cnk_shard_pauses_open(cnk_shard *shard) {
    return cnk_run_clock_open(&shard->pauses.clock, shard->loop, on_pulse, shard);
}

cnk_run_clock *cnk_shard_run_clock(cnk_shard *shard) { return &shard->pauses.clock; }

uint64_t cnk_shard_run_ns(const cnk_shard *shard) {
    return cnk_run_clock_at(&shard->pauses.clock, cnk_shard_now_ns(shard));
}

const cnk_run_clock *cnk_broker_run_clock_of(const cnk_broker *broker, uint64_t stream) {
    return cnk_shard_run_clock(cnk_shard_owner(broker, stream));
}

uint32_t cnk_shard_recurring_pause_ms(const cnk_shard *shard) {
    const cnk_pause *longest = shard->pauses.longest;
    const uint64_t now_ns = cnk_shard_now_ns(shard);
    if (!is_recent(longest[0], now_ns) || !is_recent(longest[1], now_ns)) return 0;
    return (uint32_t)(longest[0].ms < longest[1].ms ? longest[0].ms : longest[1].ms);
}

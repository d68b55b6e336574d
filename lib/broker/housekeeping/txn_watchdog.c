/* How long readers of committed records have waited for an open transaction, for /metrics and the list of problems.
 *
 * That is counted from when this node has seen the transaction to be the partition's first. A coordinator aborts a transaction at its
 * producer's timeout, of which transaction.max.timeout.ms is the most; what is open for longer has lost its coordinator's attention.
 *
 * Owner: the partition's shard; shard 0 for the survey. */
#include "broker/housekeeping/txn_watchdog.h"

#include "broker/housekeeping/state.h"
#include "broker/shard/problems.h"

#define PATIENCE_MS 10000

void cnk_housekeeping_watchdog_moved(cnk_partition *p) {
    const cnk_log *log = cnk_replica_log(p->replica);
    const int64_t stable = cnk_log_last_stable(log);
    if (stable == cnk_log_high_watermark(log)) {
        if (p->housekeeping->held.first < 0) return;
        p->housekeeping->held.first = -1;
        atomic_store_explicit(&p->leader->held_since_ms, -1, memory_order_relaxed);
    } else if (stable != p->housekeeping->held.first) {
        p->housekeeping->held.first = stable;
        atomic_store_explicit(&p->leader->held_since_ms, cnk_shard_wall_ms(p->shard), memory_order_relaxed);
    }
}

static void survey_topic(cnk_shard *first, const cnk_meta_topic *topic, int64_t now_ms) {
    const cnk_broker_options *o = &first->broker->options;
    const int64_t patience_ms = (int64_t)o->groups.transaction_max_ms + PATIENCE_MS;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const cnk_meta_partition *p = &topic->partitions[i];
        const int64_t since_ms = atomic_load_explicit(&p->leader->held_since_ms, memory_order_relaxed);
        if (since_ms < 0 || now_ms - since_ms <= patience_ms || cnk_leader_of(p->leader).id != o->node_id) continue;

        cnk_shard_problem(first, CNK_PROBLEM_TXN_HANGING, topic->name,
                          "a transaction in partition %d of topic %s has blocked read_committed consumers for %lld s, "
                          "longer than transaction.max.timeout.ms",
                          (int)i, topic->name, (long long)(now_ms - since_ms) / 1000);
        return;
    }
}

void cnk_housekeeping_watchdog_survey(cnk_shard *first) {
    const int64_t now_ms = cnk_shard_wall_ms(first);

    for (size_t t = 0; t < first->image->topic_count; t++) {
        const cnk_meta_topic *topic = first->image->by_name[t];
        if (topic->settings.link != CNK_TOPIC_FOLLOWING) survey_topic(first, topic, now_ms);
    }
}

/* How long readers of committed records have waited for an open transaction, for /metrics and the log.
 *
 * That is counted from when this node has seen the transaction to be the partition's first. A coordinator aborts a transaction at its
 * producer's timeout, of which transaction.max.timeout.ms is the most; what is open for longer has lost its coordinator's attention.
 *
 * Owner: the partition's shard. */
#include "broker/housekeeping/txn_watchdog.h"

#define PATIENCE_MS 10000

void cnk_housekeeping_watchdog_moved(cnk_partition *p) {
    const cnk_log *log = cnk_replica_log(p->replica);
    const int64_t stable = cnk_log_last_stable(log);
    if (stable == cnk_log_high_watermark(log)) {
        if (p->held.first < 0) return;
        p->held.first = -1;
        atomic_store_explicit(&p->leader->held_since_ms, -1, memory_order_relaxed);
    } else if (stable != p->held.first) {
        p->held.first = stable;
        p->held.told = false;
        atomic_store_explicit(&p->leader->held_since_ms, cnk_shard_wall_ms(p->shard), memory_order_relaxed);
    }
}

void cnk_housekeeping_watchdog_check(cnk_partition *p) {
    const int64_t since_ms = atomic_load_explicit(&p->leader->held_since_ms, memory_order_relaxed);
    const int64_t patience_ms = (int64_t)p->shard->broker->options.groups.transaction_max_ms + PATIENCE_MS;
    if (p->held.first < 0 || p->held.told || cnk_shard_wall_ms(p->shard) - since_ms <= patience_ms) return;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    if (topic && (topic->deleted || topic->settings.link == CNK_TOPIC_FOLLOWING)) return;
    p->held.told = true;
    cnk_shard_notice(p->shard, CHRONIK_ETXNSTATE,
                     "a transaction that began at offset %lld of partition %d of topic %s has blocked read_committed "
                     "consumers for %lld minutes, and no coordinator will end it. To discard its records, use "
                     "'chronik-ctl txn list' and 'txn abort', or: kafka-transactions.sh "
                     "--bootstrap-server HOST abort --topic %s --partition %d --start-offset %lld",
                     (long long)p->held.first, (int)p->number, topic ? topic->name : "?",
                     (long long)(cnk_shard_wall_ms(p->shard) - since_ms) / 60000, topic ? topic->name : "?",
                     (int)p->number, (long long)p->held.first);
}

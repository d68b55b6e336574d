/* The metadata has a hold for each limit that has become stricter unasked (meta/rules.c). Until its grace period is over by
 * the trusted time (clock.c), only the former limit deletes.
 *
 *  - After a start with other options, a restore, a promotion or an upgrade, the period is expiry.grace.ms.
 *  - A retention that somebody lowers has no hold. One that begins to apply through another change waits for
 *    log.retention.check.interval.ms, which is the longest that Kafka waits.
 *  - Compaction that a change turns on waits at most as long as Kafka takes to roll the active segment, which it spares.
 *  - A partition that was empty has no grace, and nothing has while a disk is short of space. */
#include "broker/housekeeping/grace.h"

#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/state.h"
#include "broker/shard/look.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "replication/meta/rules.h"

#define SEGMENT_BYTES_DEFAULT (INT64_C(1) << 30)

static bool yields_to_disk(cnk_shard *shard, const cnk_hold *hold) {
    if (!cnk_housekeeping_limits_room_is_short(shard)) return false;

    if (hold->since_ms > shard->housekeeping->grace.ended_ms) {
        shard->housekeeping->grace.ended_ms = hold->since_ms;
        cnk_shard_notice(shard, CHRONIK_ENOSPC,
                         "disk space is low, so limits that have become stricter delete without a grace period");
    }
    return true;
}

static void apply_hold(cnk_shard *shard, const cnk_hold *hold, int64_t grace_ms, cnk_limit_verdict *v) {
    if (grace_ms == 0 || !cnk_limit_is_stricter(v->limit, hold->former)) return;

    cnk_clock_doubt doubt;
    const int64_t wall_ms = cnk_housekeeping_clock_judge(shard, grace_ms, &doubt);

    /* A hold from a clock that was far ahead counts from the correction. In a cluster, that may have been another node's clock. */
    const bool is_corrected =
        hold->since_ms - wall_ms > shard->broker->options.grace_ms && doubt.jump_ms > 0 && shard->nodes == NULL;
    const int64_t left_ms = (is_corrected ? doubt.jump_ms : hold->since_ms) + grace_ms - wall_ms;
    if (left_ms + doubt.lag_ms <= 0 || yields_to_disk(shard, hold)) return;

    v->limit = hold->former;
    v->cause = hold->cause;
    v->left_ms = left_ms > 0 ? left_ms : doubt.left_ms;
}

static void apply_clock(cnk_shard *shard, int64_t span_ms, cnk_limit_verdict *v) {
    cnk_clock_doubt doubt;
    v->now_ms = cnk_housekeeping_clock_judge(shard, span_ms, &doubt);
    v->now_ms = v->now_ms > doubt.lag_ms ? v->now_ms - doubt.lag_ms : 0;

    CNK_ASSERT(!cnk_limit_is_stricter(v->limit, v->rule));
    if (doubt.lag_ms == 0 || v->limit < 0 || v->cause != CNK_HOLD_NONE) return;

    v->cause = CNK_HOLD_CLOCK;
    v->left_ms = doubt.left_ms;
}

static int64_t partition_grace_ms(const cnk_partition *p, const cnk_topic_settings *s, cnk_limit which,
                                  const cnk_hold *hold) {
    const int64_t ms = cnk_rules_grace_ms(cnk_publisher_meta_options(p->shard->broker->publisher), which, hold->cause);
    if (hold->since_ms <= p->housekeeping->grace.empty_ms) return 0;
    if (hold->cause != CNK_HOLD_CHANGE) return ms;

    /* Nobody expects a topic with so short a retention to keep much. */
    if (which != CNK_LIMIT_LAG) return s->retention_ms >= 0 && s->retention_ms < ms ? 0 : ms;

    const uint64_t bytes = cnk_log_bytes(cnk_replica_log(p->replica));
    if (s->segment_bytes < SEGMENT_BYTES_DEFAULT && bytes > (uint64_t)s->segment_bytes) return 0;

    const int64_t roll_ms = s->segment_ms < s->lag_max_ms ? s->segment_ms : s->lag_max_ms;
    return roll_ms < ms ? roll_ms : ms;
}

cnk_limit_verdict cnk_housekeeping_grace_of_partition(const cnk_partition *p, const cnk_meta_topic *topic,
                                                      const cnk_topic_settings *s, cnk_limit which) {
    cnk_shard *shard = p->shard;
    const cnk_broker_options *o = &shard->broker->options;
    const int64_t limit = cnk_rules_topic_limit(topic, s, which);
    cnk_limit_verdict v = {.rule = limit, .limit = limit};

    const cnk_hold *hold = cnk_rules_hold(shard->image, topic, which);
    if (hold) apply_hold(shard, hold, partition_grace_ms(p, s, which, hold), &v);

    /* The first release stored a retention, and never applied it. */
    const cnk_hold ignored = {.former = -1, .since_ms = o->retention_since_ms, .cause = CNK_HOLD_UPGRADE};
    if (s->retention_old && which <= CNK_LIMIT_BYTES && ignored.since_ms > 0)
        apply_hold(shard, &ignored, o->grace_ms, &v);

    const bool needs_clock = which != CNK_LIMIT_BYTES && (which != CNK_LIMIT_LAG || v.limit > 0);
    if (needs_clock) apply_clock(shard, v.limit, &v);
    return v;
}

cnk_limit_verdict cnk_housekeeping_grace_of_node(cnk_shard *shard, cnk_limit which, int64_t limit) {
    const cnk_meta_rules *rules = shard->image->rules;
    if (rules) limit = cnk_limit_laxer(limit, cnk_rules_limit(&rules->now, which));

    /* Deleted topics and backups have their limits in metadata without rules, too. */
    const bool is_known = which == CNK_LIMIT_BACKUPS || (which == CNK_LIMIT_DELETED && rules == NULL);
    if (!is_known && cnk_housekeeping_limits_are_unrecorded(shard)) limit = -1;
    if (cnk_broker_only_looks(shard->broker)) limit = -1;

    cnk_limit_verdict v = {.rule = limit, .limit = limit};
    const cnk_hold *hold = cnk_rules_hold(shard->image, NULL, which);
    if (hold) apply_hold(shard, hold, shard->broker->options.grace_ms, &v);

    apply_clock(shard, which == CNK_LIMIT_DELETED ? INT64_MAX : v.limit, &v);
    return v;
}

cnk_limit_verdict cnk_housekeeping_grace_waived(cnk_shard *shard, int64_t limit) {
    cnk_limit_verdict v = {.rule = limit, .limit = limit};
    apply_clock(shard, limit, &v);
    return v;
}

bool cnk_housekeeping_grace_differs(const cnk_meta_topic *old, const cnk_meta_topic *topic, cnk_limit which) {
    const cnk_hold *a = cnk_rules_hold(NULL, old, which), *b = cnk_rules_hold(NULL, topic, which);
    return a && b ? a->since_ms != b->since_ms : a != b;
}

/* A replica that lags may be empty while its partition is not. So a start or a restore exempts only a single node's. */
void cnk_housekeeping_grace_changed(cnk_shard *shard, const cnk_meta_topic *topic) {
    int64_t since_ms = 0;
    for (cnk_limit which = 0; which < CNK_TOPIC_LIMITS; which++) {
        const cnk_hold *hold = cnk_rules_hold(NULL, topic, which);
        if (hold && hold->cause != CNK_HOLD_CHANGE && shard->nodes) return;
        if (hold && hold->since_ms > since_ms) since_ms = hold->since_ms;
    }

    for (int32_t i = 0; since_ms > 0 && i < topic->partition_count; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        const cnk_log *log = p && p->replica ? cnk_replica_log(p->replica) : NULL;
        if (log && cnk_log_start(log) >= cnk_log_end(log)) p->housekeeping->grace.empty_ms = since_ms;
    }
}

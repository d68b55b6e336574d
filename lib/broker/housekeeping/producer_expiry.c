/* Forgets producers that have been idle for producer.id.expiration.ms. A round begins every
 * producer.id.expiration.check.interval.ms, if there are any producers.
 *
 * The leader of a partition decides by the verdict of grace.c, and proposes an entry (cnk_replica_propose_expiry). The committed
 * entry makes every replica, and every replay, forget the same producers.
 *
 * As in Kafka, a producer is as old as the timestamp of its newest batch. The producer sets that timestamp itself,
 * unless the topic uses LogAppendTime. So a producer that copies old messages would be forgotten while it writes. To
 * prevent that, a round spares all producers that have written since the round before it. A new leader cannot know when they
 * wrote, so its first round spares all, unless that round ends a short run.
 *
 * Beyond the limits on their number, producers go whatever their timestamps, once they have been idle for longer than a
 * client retries.
 *
 * A round visits every partition of the shard, and a bounded number of producers at a time.
 *
 * Owner: the shard's thread. */
#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/housekeeping/producer_expiry.h"
#include "broker/housekeeping/state.h"
#include "broker/shard/configs.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"

#define LOOKS_MAX 4000u /* producers and partitions looked at in one go */
#define OPTION "producer.id.expiration.ms"
#define PAUSE_NS UINT64_C(1000000)
#define CUTOFF_MAX ((INT64_C(1) << 48) - 1) /* ms: the year 10889 */

static void on_due(cnk_deadline *deadline);
static bool go_on(cnk_shard *shard);
static void look(cnk_partition *p, const cnk_limit_verdict *verdict);

void cnk_expiry_watch(cnk_shard *shard) {
    const uint64_t producers = cnk_replica_shard_producers(shard->replicas);
    cnk_counter *gauge = &shard->housekeeping->stats.producers;
    cnk_counter_add(gauge, producers - cnk_counter_get(gauge));

    const cnk_broker_options *o = &shard->broker->options;
    struct cnk_expiry_rounds *rounds = &shard->housekeeping->expiry;
    if (rounds->deadline.slot != 0 || producers == 0) return;
    if (o->producer_expiration_ms <= 0 || shard->stopping || shard->fenced) return;
    rounds->deadline.fire = on_due;
    cnk_shard_deadline_set_reserved(shard, &rounds->deadline,
                                    cnk_shard_now_ns(shard) + (uint64_t)o->producer_check_ms * UINT64_C(1000000));
}

void cnk_expiry_catch_up(cnk_shard *shard) {
    if (shard->broker->options.producer_expiration_ms <= 0) return;

    struct cnk_expiry_rounds *rounds = &shard->housekeeping->expiry;
    CNK_LIST_EACH (node, &rounds->partitions) {
        cnk_partition *p = CNK_CONTAINER(node, cnk_housekeeping_partition, expiry.node)->partition;
        if (p->housekeeping->expiry.bound == 0) p->housekeeping->expiry.bound = p->housekeeping->expiry.led_end;
    }

    cnk_shard_deadline_clear(shard, &rounds->deadline);
    rounds->deadline.fire = on_due;
    on_due(&rounds->deadline);
}

void cnk_expiry_led(cnk_partition *p) {
    struct cnk_partition_expiry *e = &p->housekeeping->expiry;
    e->led_end = e->mark = cnk_log_end(cnk_replica_log(p->replica));
    e->mark_ns = cnk_shard_now_ns(p->shard);
    e->bound = 0;
    e->index = 0;
}

static void on_due(cnk_deadline *deadline) {
    cnk_shard *shard = CNK_CONTAINER(deadline, cnk_housekeeping_shard, expiry.deadline)->shard;
    if (shard->stopping || shard->fenced) return;
    struct cnk_expiry_rounds *rounds = &shard->housekeeping->expiry;
    if (!rounds->going) rounds->round++;
    rounds->going = go_on(shard);
    if (!rounds->going)
        cnk_expiry_watch(shard);
    else if (cnk_shard_deadline_set(shard, deadline, cnk_shard_now_ns(shard) + PAUSE_NS) != 0)
        rounds->going = false; /* the rest has its turn in the next round */
}

/* A value that is set at run time was asked for. */
static cnk_limit_verdict judge(cnk_shard *shard) {
    const cnk_meta_options at_run_time = {.node_id = shard->broker->options.node_id};
    const int64_t ms = cnk_shard_option(shard, OPTION, shard->broker->options.producer_expiration_ms);

    if (cnk_meta_broker_value(shard->image, &at_run_time, OPTION)) return cnk_housekeeping_grace_waived(shard, ms);
    return cnk_housekeeping_grace_of_node(shard, CNK_LIMIT_PRODUCERS, ms);
}

/* True: the round is not over. Partitions go to the end of the list when they have been looked at. */
static bool go_on(cnk_shard *shard) {
    const cnk_limit_verdict verdict = judge(shard);
    struct cnk_expiry_rounds *rounds = &shard->housekeeping->expiry;
    for (uint32_t looks = 0; !cnk_list_empty(&rounds->partitions); looks++) {
        cnk_partition *p = CNK_CONTAINER(rounds->partitions.next, cnk_housekeeping_partition, expiry.node)->partition;
        struct cnk_partition_expiry *e = &p->housekeeping->expiry;
        if (e->round == rounds->round) return false;
        if (looks >= LOOKS_MAX) return true;
        if (p->replica) looks += cnk_log_producer_count(cnk_replica_log(p->replica));
        e->round = rounds->round;
        cnk_list_remove(&e->node);
        cnk_list_push_back(&rounds->partitions, &e->node);
        look(p, &verdict);
    }
    return false;
}

/* Returns the offset before which all producers have stopped retrying, or 0 if the mark is too young. */
static int64_t take_mark(cnk_partition *p) {
    const uint64_t now_ns = cnk_shard_now_ns(p->shard);
    struct cnk_partition_expiry *e = &p->housekeeping->expiry;
    const int64_t mark = e->mark;
    if (now_ns - e->mark_ns < CNK_LOG_RETRY_S * UINT64_C(1000000000)) return 0;

    e->mark = cnk_log_end(cnk_replica_log(p->replica));
    e->mark_ns = now_ns;
    return mark;
}

/* Returns whether it has proposed an entry. */
static bool evict(cnk_partition *p) {
    const cnk_log *log = cnk_replica_log(p->replica);
    const int64_t before = take_mark(p);
    const uint32_t idle = cnk_log_producers_exceed(log, 1) ? cnk_log_expirable(log, CUTOFF_MAX, before) : 0;
    if (idle == 0 || cnk_replica_propose_expiry(p->replica, CUTOFF_MAX, before, &p->housekeeping->expiry.index) != 0)
        return false;

    cnk_counter_add(&p->shard->housekeeping->stats.producers_evicted, idle);
    return true;
}

/* A failure (no room in the WAL, no memory) leaves it to the next round. */
static void look(cnk_partition *p, const cnk_limit_verdict *verdict) {
    if (!cnk_partition_has_replica(p) || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) return;
    const cnk_log *log = cnk_replica_log(p->replica);
    struct cnk_partition_expiry *e = &p->housekeeping->expiry;
    int64_t before = e->bound;
    e->bound = cnk_log_end(log);
    if (e->index > cnk_log_commit_index(log)) return; /* the last one is under way */
    if (evict(p)) return;

    int64_t cutoff_ms = cnk_limit_cutoff_ms(verdict->limit, verdict->now_ms);
    if (cutoff_ms > CUTOFF_MAX) cutoff_ms = CUTOFF_MAX;
    const uint32_t expired = cutoff_ms >= 0 ? cnk_log_expirable(log, cutoff_ms, before) : 0;

    if (verdict->cause != CNK_HOLD_NONE) {
        const uint32_t due =
            cnk_log_expirable(log, cnk_limit_cutoff_ms(verdict->rule, cnk_shard_wall_ms(p->shard)), before);
        if (due > expired)
            cnk_housekeeping_expiry_log_held(p->shard, CNK_LIMIT_PRODUCERS, NULL, due - expired, verdict);
    }

    CNK_ASSERT(expired == 0 || (verdict->rule >= 0 && cutoff_ms <= verdict->now_ms - verdict->rule));
    if (expired == 0 || cnk_replica_propose_expiry(p->replica, cutoff_ms, before, &e->index) != 0) return;

    const cnk_meta_topic *topic = cnk_meta_topic_by_id(p->shard->image, &p->topic_id);
    cnk_housekeeping_expiry_log_gone(p->shard, CNK_LIMIT_PRODUCERS, cnk_text_of(topic ? topic->name : ""), expired);
}

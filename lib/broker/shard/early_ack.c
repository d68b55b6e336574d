/* Only the producer's answer is early. The commit index, the high watermark and checkpoints wait for this disk.
 *
 * Invariants
 *  - An acknowledged batch is synced on a majority.
 *  - A read that arrives after an acknowledgement waits until this disk has the batch (R20). It waits LAPSE_TICKS at most, and
 *    longer while other disks are slow, since a leader stays longer then. After that another node leads, or none can,
 *    and readers still get the older records.
 *  - Early answers stop while the disk is LATE_TICKS behind, or the majority is slow (R21).
 *
 * Owner: the shard's thread. */
#include "broker/shard/early_ack.h"

#include "replication/replica/delays.h"

enum { LATE_TICKS = 4, LAPSE_TICKS = 30, SLOW_LAPSE_TICKS_MAX = 320 };

static uint64_t synced_rows(cnk_shard *shard) { return cnk_wal_port_durable(cnk_shard_port(shard)); }

static uint64_t ticks_ns(const cnk_shard *shard, uint64_t ticks) {
    const uint32_t tick_ms = shard->broker->options.tick_ms;
    return ticks * (tick_ms ? tick_ms : CNK_REPLICA_TICK_MS) * UINT64_C(1000000);
}

static uint64_t lapse_ns(const cnk_shard *shard) {
    const uint64_t others_ms = cnk_replica_others_fsync_ms(shard->replicas);
    const uint64_t slow_ns = others_ms * 2 * CNK_DELAY_RATIO * 1000000; /* it may wait for two fsyncs */
    const uint64_t most_ns = ticks_ns(shard, SLOW_LAPSE_TICKS_MAX);
    return shard->early_ack.ns + ticks_ns(shard, LAPSE_TICKS) + (slow_ns < most_ns ? slow_ns : most_ns);
}

bool cnk_shard_early_ack_any(cnk_shard *shard) {
    return shard->early_ack.rows != 0 && shard->early_ack.rows > synced_rows(shard);
}

static bool is_late(cnk_shard *shard) {
    const bool oldest = shard->early_ack.oldest_rows > synced_rows(shard);
    const uint64_t since_ns = oldest ? shard->early_ack.oldest_ns : shard->early_ack.ns;
    return cnk_shard_early_ack_any(shard) && cnk_shard_run_ns(shard) - since_ns >= ticks_ns(shard, LATE_TICKS);
}

static bool lacks(const cnk_partition *p) {
    return p->early_ack.index != 0 && cnk_replica_leads(p->replica) &&
           p->early_ack.index > cnk_replica_commit_index(p->replica);
}

/* The queue of a share group reads the high watermark without a barrier. */
bool cnk_shard_early_ack_allowed(const cnk_partition *p, uint64_t index) {
    return index <= cnk_replica_decided_index(p->replica) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER &&
           p->queues.count == 0 && !p->shard->stopping && !cnk_wal_is_full(p->shard->broker->wal) &&
           cnk_replica_majority_delay(p->replica).fsync_ms == 0 && !is_late(p->shard);
}

void cnk_shard_early_ack_given(cnk_partition *p, uint64_t index) {
    cnk_shard *shard = p->shard;
    if (index > p->early_ack.index) p->early_ack.index = index;
    shard->early_ack.rows = cnk_wal_port_appended(cnk_shard_port(shard));
    shard->early_ack.ns = cnk_shard_run_ns(shard);
    cnk_counter_add(&shard->stats.early_acks, 1);
    if (shard->early_ack.oldest_rows > synced_rows(shard)) return;
    shard->early_ack.oldest_rows = shard->early_ack.rows;
    shard->early_ack.oldest_ns = shard->early_ack.ns;
}

bool cnk_shard_early_ack_overdue(const cnk_partition *p) { return lacks(p) && is_late(p->shard); }

/* ---- barriers ---- */

static void on_lapse(cnk_deadline *deadline) {
    cnk_shard_early_ack_release(CNK_CONTAINER(deadline, cnk_shard, early_ack.lapse));
}

/* Sets the deadline that ends the wait. */
static bool arm_lapse(cnk_shard *shard) {
    cnk_deadline *lapse = &shard->early_ack.lapse;
    lapse->fire = on_lapse;
    return !shard->stopping && cnk_shard_run_ns(shard) < lapse_ns(shard) &&
           (lapse->slot != 0 ||
            cnk_shard_deadline_set(shard, lapse, cnk_run_clock_due(&shard->pauses.clock, lapse_ns(shard))) == 0);
}

bool cnk_shard_early_ack_hold(const cnk_partition *p, cnk_barrier *b, chronik_post *post) {
    cnk_shard *shard = p->shard;
    if (b->passed || !lacks(p) || !arm_lapse(shard)) return false;
    *b = (cnk_barrier){.post = post, .rows = shard->early_ack.rows, .passed = true};
    cnk_list_push_back(&shard->early_ack.held, &b->node);
    return true;
}

void cnk_shard_early_ack_release(cnk_shard *shard) {
    while (!cnk_list_empty(&shard->early_ack.held)) {
        cnk_barrier *b = CNK_CONTAINER(shard->early_ack.held.next, cnk_barrier, node);
        if (b->rows > synced_rows(shard) && arm_lapse(shard)) return;
        cnk_list_remove(&b->node);
        b->post->run(b->post);
    }
}

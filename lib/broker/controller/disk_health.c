/* Watches this node's disk. While it hangs or is full, or the node lacks the object store, other nodes lead.
 *
 * Raft does not notice either: heartbeats need no disk. So the node looks for itself, and tells the others in its beats.
 * They also tell how long its fsyncs and pauses take (replica/delays.h). A slow disk costs the lead only where a majority is much faster.
 * Looks are counted, not timed, since a process that has stood still knows nothing about its disk.
 *
 * Owner: the shard's thread. Each shard watches its own writes, and shard 0 judges for the node. */
#include "broker/controller/controller.h"
#include "broker/controller/disk_full.h"
#include "broker/controller/disk_health.h"
#include "broker/controller/doubts.h"
#include "broker/controller/halt.h"
#include "broker/controller/invariants.h"
#include "broker/request/delete_records.h"
#include "broker/request/markers.h"
#include "broker/request/produce.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "storage/tier/space.h"
#include "storage/wal/hang.h"
#include "storage/wal/refusal.h"

#define LOOK_TICKS 4u
#define SPACE_LOOKS 5u      /* between measurements of the free space */
#define HUNG_LOOKS 5u       /* without a sync, while something waits for one */
#define ALL_HUNG_LOOKS 25u  /* then it hangs even if the other disks do, too */
#define IDLE_LOOKS 150u     /* without an fsync; then their times are forgotten */
#define UNWRITABLE_LOOKS 4u /* before a hand-over: the entry that this disk refused may have filled another one, too */
#define ABANDONED_LOOKS 10u /* then waiting producers are sent to the new leaders */

/* A log that has all the files it may have makes no new one, so it does not find the disk full. It stays so until packs are written again. */
static bool update_starved(cnk_nodes *n, const cnk_wal_stats *wal) {
    cnk_tier_stats tier = {0};
    const bool refuses = n->controller->disk.starved || wal->room_refused != n->controller->disk.refused;
    n->controller->disk.refused = wal->room_refused;
    if (refuses && n->broker->options.tier) cnk_tier_stats_get(n->broker->options.tier, &tier);
    return n->controller->disk.starved = tier.paused;
}

static void look_at_port(cnk_nodes *n) {
    const cnk_wal_port *port = cnk_replica_shard_port(cnk_nodes_shard(n)->replicas);
    const uint64_t durable = cnk_wal_port_durable(port);
    n->controller->disk.stalled = durable == n->controller->disk.durable && durable < cnk_wal_port_appended(port)
                                      ? n->controller->disk.stalled + 1
                                      : 0;
    n->controller->disk.durable = durable;
}

static uint32_t look_ms(const cnk_nodes *n) {
    return LOOK_TICKS * (n->broker->options.tick_ms ? n->broker->options.tick_ms : CNK_REPLICA_TICK_MS);
}

static uint32_t longest_stall(const cnk_nodes *n) {
    uint32_t looks = n->controller->disk.stalled;
    for (size_t i = 1; i < n->broker->shard_count; i++)
        if (n->broker->shards[i].nodes->report.stalled > looks) looks = n->broker->shards[i].nodes->report.stalled;

    const uint32_t since_fsync = n->controller->disk.fsyncs.idle; /* a report may be older than that */
    return looks < since_fsync ? looks : since_fsync;
}

/* A throttled disk mixes quick and slow fsyncs. So the usual time is the last one, or one that two recent fsyncs have reached. */
static void fsyncs_ended(cnk_controller *c, uint64_t count, uint32_t looks) {
    enum { RECENT = sizeof c->disk.fsyncs.recent / sizeof(uint32_t) };
    uint32_t *recent = c->disk.fsyncs.recent, longest = 0, second = 0;
    for (uint64_t i = 0; i < count && i < RECENT; i++) {
        memmove(recent + 1, recent, (RECENT - 1) * sizeof *recent);
        recent[0] = i == 0 ? looks : 0;
    }

    for (size_t i = 0; i < RECENT; i++) {
        if (recent[i] > second) second = recent[i] < longest ? recent[i] : longest;
        if (recent[i] > longest) longest = recent[i];
    }
    c->disk.fsyncs.usual = recent[0] > second ? recent[0] : second;
    c->disk.fsyncs.open = c->disk.fsyncs.idle = 0;
}

/* The first look that meets an fsync says nothing about its length. */
static uint32_t looks_waited(const cnk_controller *c) { return c->disk.fsyncs.open > 0 ? c->disk.fsyncs.open - 1 : 0; }

static void time_fsyncs(const cnk_nodes *n, uint64_t count) {
    cnk_controller *c = n->controller;
    const uint64_t ended = count - c->disk.fsyncs.count;
    c->disk.fsyncs.count = count;

    if (ended > 0) fsyncs_ended(c, ended, looks_waited(c));
    c->disk.fsyncs.open = cnk_wal_waits_for_disk(n->broker->wal) ? c->disk.fsyncs.open + 1 : 0;
    if (++c->disk.fsyncs.idle >= IDLE_LOOKS) {
        c->disk.fsyncs.usual = 0;
        memset(c->disk.fsyncs.recent, 0, sizeof c->disk.fsyncs.recent);
    }

    const uint32_t looks = looks_waited(c) > c->disk.fsyncs.usual ? looks_waited(c) : c->disk.fsyncs.usual;
    cnk_cluster_delay_set(n->cluster, (cnk_delay){looks * look_ms(n), cnk_shard_recurring_pause_ms(n->shard)});
}

/* A disk hangs if a write takes much longer than its own usual fsync, and than that of some other node. */
static bool is_hung(const cnk_nodes *n) {
    const uint32_t looks = longest_stall(n), usual = n->controller->disk.fsyncs.usual;
    if (looks < HUNG_LOOKS) return false;
    if (looks < CNK_DELAY_RATIO * (usual < ALL_HUNG_LOOKS ? usual : ALL_HUNG_LOOKS)) return false;

    for (size_t i = 0; i < n->known_count; i++)
        if (cnk_cluster_condition(n->cluster, n->known[i].id).delay.fsync_ms / look_ms(n) * CNK_DELAY_RATIO <= looks)
            return true;
    return looks >= ALL_HUNG_LOOKS || n->known_count == 0;
}

static cnk_disk_state look(cnk_nodes *n) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(n->broker->wal, &wal);
    time_fsyncs(n, wal.syncs);

    if (wal.fenced) return CNK_DISK_FAILED;
    if (update_starved(n, &wal) || wal.full) return CNK_DISK_FULL;
    return is_hung(n) ? CNK_DISK_HUNG : CNK_DISK_WELL;
}

/* The node's list of problems has a disk that is full or has failed, and a hang that lasts. */
static void tell(cnk_nodes *n, cnk_disk_state now) {
    cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    const cnk_headroom headroom = now == CNK_DISK_FULL ? cnk_wal_headroom(n->broker->wal) : CNK_HEADROOM_NONE;
    const bool unwritable = now == CNK_DISK_FULL && cnk_wal_is_stalled(n->broker->wal);
    if (own.disk == now && own.headroom == headroom && own.unwritable == unwritable) return;
    if (now == CNK_DISK_HUNG)
        cnk_shard_notice(cnk_nodes_shard(n), CHRONIK_ETIMEDOUT,
                         "an fsync is overdue, so other nodes take over this node's partitions where they can");

    own.disk = (uint8_t)now;
    own.headroom = (uint8_t)headroom;
    own.unwritable = unwritable;
    cnk_cluster_condition_set(n->cluster, own);
}

/* A commit counts here only once this disk has it, so these would wait for the disk. */
static void abandon(cnk_partition *p) {
    if (cnk_replica_role_of(p->replica) != CNK_ROLE_FOLLOWER) return;
    cnk_produce_abandon(p);
    cnk_request_markers_truncated(p, 0);
    cnk_delete_records_gone(p, CHRONIK_ENOTLEADER);
}

static void note_delay(const cnk_nodes *n, int32_t node) {
    cnk_replica_delays_add(n->shard->replicas, node, !cnk_cluster_up(n->cluster, node),
                           cnk_cluster_condition(n->cluster, node).delay);
}

void cnk_controller_delays_note(const cnk_nodes *n) {
    cnk_replica_delays_clear(n->shard->replicas);
    note_delay(n, n->broker->options.node_id);
    for (size_t i = 0; i < n->known_count; i++) note_delay(n, n->known[i].id);
}

static bool is_slow(const cnk_nodes *n, cnk_condition its) {
    return its.disk == CNK_DISK_HUNG || its.delay.fsync_ms >= HUNG_LOOKS * look_ms(n);
}

/* A node gets the lead back only well below the time at which it steps back, or it would do both in turn. */
bool cnk_controller_disks_are_slow(const cnk_nodes *n, const cnk_replica *r, int32_t node) {
    const cnk_condition its = cnk_cluster_condition(n->cluster, node);
    const uint32_t majority_ms = cnk_replica_majority_delay(r).fsync_ms;
    if (is_slow(n, its) || majority_ms >= HUNG_LOOKS * look_ms(n)) return true;

    return its.delay.fsync_ms >= HUNG_LOOKS / 2 * look_ms(n) && its.delay.fsync_ms / CNK_DELAY_RATIO >= majority_ms;
}

static bool is_majority_faster(const cnk_nodes *n, const cnk_replica *r) {
    const cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    return own.delay.fsync_ms / CNK_DELAY_RATIO >= cnk_replica_majority_delay(r).fsync_ms;
}

/* Returns whether any other node would lead better, however slow it is. */
static bool is_unfit(const cnk_nodes *n) {
    const int32_t self = n->broker->options.node_id;
    const uint8_t disk = cnk_cluster_condition(n->cluster, self).disk;
    if (disk == CNK_DISK_WELL) return !cnk_shard_peers_is_fit(n, self);
    return disk == CNK_DISK_FULL;
}

static void offer_lead(const cnk_nodes *n, cnk_replica *r) {
    if (!cnk_replica_leads(r)) return;
    if (is_unfit(n) || is_majority_faster(n, r)) (void)cnk_shard_peers_step_back(n, r, n->controller->disk.turn);
}

static void step_back(cnk_nodes *n) {
    cnk_partition *p;
    n->controller->disk.turn++;
    if (cnk_nodes_is_first(n)) offer_lead(n, cnk_publisher_replica(n->broker->publisher));
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;) {
        if (!cnk_partition_has_replica(p)) continue;
        offer_lead(n, p->replica);
        if (n->controller->disk.stalled >= ABANDONED_LOOKS) abandon(p);
    }
}

static int64_t measure_step(chronik_job *job) {
    cnk_controller *c = CNK_CONTAINER(job, cnk_controller, disk.job);
    const cnk_broker_options *o = &c->nodes.broker->options;
    uint64_t usable;
    c->disk.reclaim_bytes = cnk_tier_space_account(o->tier).expected_bytes;
    c->disk.free_bytes = o->space(o->hook_arg, &c->disk.total_bytes, &usable) == 0 ? (int64_t)usable : -1;
    return CHRONIK_JOB_DONE;
}

static void measure_done(chronik_job *job) {
    cnk_controller *c = CNK_CONTAINER(job, cnk_controller, disk.job);
    const cnk_nodes *n = &c->nodes;
    cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    own.release = n->broker->options.release;
    own.free_bytes = c->disk.free_bytes;
    own.reclaim_bytes = c->disk.reclaim_bytes;
    own.disk_bytes = c->disk.total_bytes;
    c->disk.measuring = false;
    if (!cnk_nodes_shard(n)->stopping) cnk_cluster_condition_set(n->cluster, own);
    cnk_shard_release(cnk_nodes_shard(n));
}

/* In a job, since a disk that hangs may block this call, too. */
static void measure(const cnk_nodes *n) {
    cnk_controller *c = n->controller;
    if (n->broker->options.release == 0 || c->disk.measuring || c->disk.looks++ % SPACE_LOOKS != 0) return;
    c->disk.measuring = true;
    c->disk.job = (chronik_job){.loop = cnk_nodes_shard(n)->loop, .step = measure_step, .done = measure_done};
    cnk_shard_hold(cnk_nodes_shard(n));
    n->broker->io->jobs_ops->submit(n->broker->io->jobs, CHRONIK_LANE_REMOTE, &c->disk.job);
}

static bool should_step_back(const cnk_nodes *n) {
    const cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    if (own.unwritable && n->controller->disk.unwritable < UNWRITABLE_LOOKS) return false;

    return own.disk != CNK_DISK_FAILED && (is_unfit(n) || is_slow(n, own));
}

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, disk.due)->nodes;
    if (cnk_nodes_shard(n)->stopping) return;
    look_at_port(n);
    if (cnk_nodes_is_first(n)) {
        tell(n, look(n));
        measure(n);
        cnk_controller_halt_look(n);
        cnk_controller_doubts_look(n);
        cnk_shard_peers_changed(n); /* fetches the reports for the next look */
    }
    cnk_controller_delays_note(n);
    cnk_controller_disk_full_look(n);

    const bool unwritable = cnk_cluster_condition(n->cluster, n->broker->options.node_id).unwritable;
    n->controller->disk.unwritable = unwritable ? n->controller->disk.unwritable + 1 : 0;
    if (should_step_back(n)) step_back(n);
    cnk_shard_peers_after(n, deadline, LOOK_TICKS);
    CNK_INVARIANTS(cnk_controller_check(n));
}

void cnk_controller_disk_watch(cnk_nodes *n) {
    n->controller->disk.due.fire = on_due;
    cnk_shard_peers_after(n, &n->controller->disk.due, LOOK_TICKS);
}

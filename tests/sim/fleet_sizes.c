/* Placement by size in sim_fleet: six nodes, and partitions whose sizes follow Zipf's law. The nodes are told that their disks
 * have just their packs, or that all share one nearly full disk. */
#include <stdlib.h>

#include "sim/fleet.h"

enum { PINNED = 6, MEASURED_MS = 600, STILL_MS = 5 * FLEET_BALANCE_MS, SHARED_BYTES = 1000000000 };

static const fleet_node *witness(const fleet *f) { return f->nodes[fleet_serves(f->nodes[0]) ? 0 : 1]; }
static const cnk_meta_topic *kept(const fleet *f) { return fleet_topic(witness(f), 0); }

static bool shares_a_rack(const fleet *f, int32_t partition) {
    const int32_t *ids = kept(f)->partitions[partition].replicas;
    for (int r = 0; r < 3; r++) {
        const char rack = f->nodes[ids[r] - 1]->sim.options.self.rack[0];
        if (rack && rack == f->nodes[ids[(r + 1) % 3] - 1]->sim.options.self.rack[0]) return true;
    }
    return false;
}

static int64_t balanced_ms(const fleet *f, int32_t partition) {
    return cnk_meta_move_begin(kept(f), partition).balanced_ms;
}

static bool is_moving(const fleet *f) {
    for (size_t m = 0; m < kept(f)->move_count; m++)
        if (kept(f)->moves[m].previous.count > 0) return true;
    return false;
}

static void check_still(fleet *f, const char *why) {
    const uint64_t version = fleet_image(witness(f))->version;
    fleet_steps(f, STILL_MS);
    if (fleet_image(witness(f))->version != version) FLEET_WRONG(f, "%s", why);
}

/* NULL: the run has failed. */
static const cnk_meta_partition *new_partition(fleet *f) {
    const int number = f->maker.count;
    fleet_make_topic(f->nodes[0], NULL);
    FLEET_UNTIL(f, !f->maker.busy && fleet_topic(f->nodes[0], number), "no topic is made");
    return f->failed ? NULL : fleet_topic(f->nodes[0], number)->partitions;
}

static void share_disk(fleet *f, int percent) {
    for (int i = 0; i < f->count; i++) {
        f->nodes[i]->disk_bytes = SHARED_BYTES;
        f->nodes[i]->used_bytes = (uint64_t)(percent + fleet_below(f, 3)) * (SHARED_BYTES / 100);
    }
    fleet_steps(f, MEASURED_MS);
}

/* Returns the bytes of the fullest node. */
static uint64_t measure(fleet *f, uint64_t *ret_least) {
    uint64_t most = 0;
    *ret_least = UINT64_MAX;
    for (int i = 0; i < f->count; i++) {
        fleet_node *n = f->nodes[i];
        if (fleet_serves(n)) n->used_bytes = 0;
        for (int p = 0; p < f->lane_count && fleet_serves(n); p++)
            n->used_bytes += cnk_tier_kept_of(n->sim.tier, kept(f)->partitions[p].stream).bytes;
        if (n->used_bytes > most) most = n->used_bytes;
        if (n->used_bytes < *ret_least) *ret_least = n->used_bytes;
    }
    return most;
}

static void on_pinned(cnk_reassign *op) { (void)op; /* the image tells */ }

/* Assigns a partition to the nodes that have it. */
static void run_pin(void *arg) {
    static cnk_reassign_part part;
    static cnk_reassign op;
    const fleet *f = arg;
    part = (cnk_reassign_part){.topic = {FLEET_TOPIC, sizeof FLEET_TOPIC - 1},
                               .partition = PINNED,
                               .nodes = kept(f)->partitions[PINNED].replicas,
                               .node_count = 3};
    op = (cnk_reassign){.timeout_ms = 500, .parts = &part, .part_count = 1, .done = on_pinned};
    if (cnk_broker_reassign(fleet_shard(f->nodes[0]), &op) < 0) abort();
}

static bool is_even(fleet *f, int64_t *moved_ms) {
    uint64_t least;
    if (f->step % 20 != 0) return false;
    for (int i = 0; i < f->lane_count; i++) {
        if (shares_a_rack(f, i)) FLEET_WRONG(f, "two replicas of partition %d go to one rack", i);
        if (moved_ms[i] && moved_ms[i] != balanced_ms(f, i)) FLEET_WRONG(f, "partition %d moves twice in a day", i);
        moved_ms[i] = balanced_ms(f, i);
    }
    const uint64_t most = measure(f, &least);
    return (most - least) * 100 < f->nodes[0]->disk_bytes * 15 && !is_moving(f);
}

static void even_out(fleet *f) {
    int64_t moved_ms[FLEET_LANES_MAX] = {0};
    uint64_t least;
    const uint64_t disk_bytes = measure(f, &least) * 100 / 95;
    for (int i = 0; i < f->count; i++) f->nodes[i]->disk_bytes = disk_bytes;
    if (least * 100 > disk_bytes * 78) FLEET_WRONG(f, "the disks begin even");
    fleet_steps(f, MEASURED_MS);
    for (int i = 0; i < 2; i++) {
        const cnk_meta_partition *p = new_partition(f);
        for (int r = 0; p && r < 3; r++)
            if (f->nodes[p->replicas[r] - 1]->used_bytes * 100 > disk_bytes * 80)
                FLEET_WRONG(f, "a new replica goes to a crowded disk");
    }
    FLEET_UNTIL(f, is_moving(f), "a full disk sheds nothing");
    if (fleet_below(f, 2)) fleet_kill(f->nodes[3 + fleet_below(f, 3)], f->step + 300);
    FLEET_UNTIL(f, is_even(f, moved_ms), "the disks do not end within 15 points");
    fleet_steps(f, 1000); /* the last givers delete their replicas */
    FLEET_UNTIL(f, is_even(f, moved_ms), "the disks do not stay within 15 points");
    check_still(f, "partitions move between even disks");
}

static void give_racks(fleet *f) {
    share_disk(f, 95);
    for (int i = 0; i < f->count; i++) {
        f->nodes[i]->rack = (char)('a' + i / 2);
        fleet_kill(f->nodes[i], 0);
        FLEET_UNTIL(f, fleet_serves(f->nodes[i]), "a node does not start");
    }
    fleet_steps(f, 1000);
    if (f->failed) return;
    check_still(f, "partitions move to a nearly full disk");
    share_disk(f, 10);
    for (int i = 0; i < f->lane_count; i++)
        FLEET_UNTIL(f, i == PINNED || !shares_a_rack(f, i), "two replicas stay in one rack");
}

void fleet_uneven_disks(fleet *f) {
    sim_world_on(f->nodes[0]->sim.world, 0, run_pin, f);
    for (int i = 0; i < f->lane_count; i++)
        FLEET_UNTIL(f, f->lanes[i].sequence >= f->batches_max, "a producer is not answered");
    share_disk(f, 95);
    (void)new_partition(f);
    check_still(f, "partitions move on a shared disk");
    if (!f->failed) even_out(f);
    if (!f->failed && f->racks == 0) give_racks(f);
    if (!f->failed && balanced_ms(f, PINNED) != 0) FLEET_WRONG(f, "a partition moves that a client has assigned");
    f->batches_max = 0;
}

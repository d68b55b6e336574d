/* Removals in sim_fleet, on disks that are too small for them. Checked:
 *  - a removal without room is refused; a forced one fills no disk beyond the limit, and every node says why it waits;
 *  - a cancelled removal ends, and one that gets room ends, too;
 *  - a removal is never cancelled once a partner of the node has gone on alone;
 *  - a move whose target dies and is removed gets another target. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/controller/op_nodes.h"
#include "broker/controller/room.h"
#include "sim/fleet.h"

enum { MEASURED_MS = 600, PAIR = 0, RETRY_MS = 20 };

static struct {
    fleet_node *at;
    cnk_node_change what;
    int32_t node;
    unsigned words;
    bool busy;
    int code;
    char text[CNK_NODE_REASON_BYTES];
} order;

/* Node 1 takes the commands, and is never removed. */
static const cnk_meta_topic *kept(const fleet *f) { return fleet_topic(f->nodes[0], 0); }
static const cnk_meta_node *record_of(const fleet_node *n) {
    return cnk_meta_node_find(fleet_image(n->fleet->nodes[0]), n->id);
}

static void on_answer(void *arg, int code, const char *text) {
    (void)arg;
    order.busy = false;
    order.code = code;
    snprintf(order.text, sizeof order.text, "%s", text);
}

static void run_order(void *arg) {
    const int rc = cnk_broker_change_node(order.at->sim.broker, order.what, order.node, order.words, on_answer, arg);
    if (rc != 0) on_answer(arg, rc, "");
}

/* Repeats the command until it is taken or refused. True: it is taken. */
static bool command(const fleet_node *n, cnk_node_change what, unsigned words) {
    fleet *f = n->fleet;
    for (int steps = 0; !f->failed; steps += RETRY_MS) {
        order.at = f->nodes[0];
        order.what = what;
        order.node = n->id;
        order.words = words;
        order.busy = true;
        sim_world_on(order.at->sim.world, 0, run_order, NULL);
        FLEET_UNTIL(f, !order.busy, "a change of nodes gets no answer");
        if (order.code == 0 || order.code == CHRONIK_EINVAL) return order.code == 0;
        fleet_steps(f, RETRY_MS);
        if (steps > FLEET_PATIENCE_STEPS) FLEET_WRONG(f, "a change of nodes fails: %s", order.text);
    }
    return false;
}

static uint64_t bytes_on(const fleet_node *n) {
    uint64_t bytes = 0;
    for (int p = 0; p < n->fleet->lane_count; p++)
        bytes += cnk_tier_kept_of(n->sim.tier, kept(n->fleet)->partitions[p].stream).bytes;
    return bytes;
}

/* Each disk then has so many bytes below the limit. */
static void give_room(fleet *f, uint64_t bytes) {
    for (int i = 0; i < f->count; i++) {
        fleet_node *n = f->nodes[i];
        if (!fleet_serves(n)) continue;
        n->used_bytes = bytes_on(n);
        n->disk_bytes = (n->used_bytes + bytes) * 100 / CNK_ROOM_FILL_PERCENT;
    }
    fleet_steps(f, MEASURED_MS);
}

/* Tiny partitions move without a check, so a disk may pass the limit by a little. */
static void watch_disks(fleet *f, const fleet_node *goes, int steps) {
    for (; steps > 0 && !f->failed; steps -= RETRY_MS) {
        fleet_steps(f, RETRY_MS);
        for (int i = 0; i < f->count; i++) {
            fleet_node *n = f->nodes[i];
            n->used_bytes = bytes_on(n);
            if (n != goes && n->used_bytes * 100 > n->disk_bytes * (CNK_ROOM_FILL_PERCENT + 3))
                FLEET_WRONG(f, "a removal fills the disk of node %d", n->id);
        }
    }
}

static bool says(const fleet_node *n, const fleet_node *goes, const char *words) {
    char text[CNK_NODE_REASON_BYTES];
    return cnk_broker_removal_state(n->sim.broker, goes->id, text) && strstr(text, words);
}

static void finish(fleet *f, fleet_node *goes) {
    give_room(f, UINT32_MAX);
    FLEET_UNTIL(f, record_of(goes) == NULL, "a removal does not end on large disks");
    fleet_kill(goes, 0);
    goes->state = FLEET_GONE;
}

static void without_room(fleet *f, fleet_node *goes) {
    give_room(f, bytes_on(goes) / (uint64_t)(8 + fleet_below(f, 8)));
    if (command(goes, CNK_NODE_REMOVE, 0) || !strstr(order.text, "room"))
        FLEET_WRONG(f, "a removal without room gets: %s", order.text);
    if (!command(goes, CNK_NODE_REMOVE, CNK_CHANGE_FORCE)) FLEET_WRONG(f, "a forced removal gets: %s", order.text);
    const bool early = fleet_below(f, 3) == 0;
    watch_disks(f, goes, early ? fleet_below(f, 300) : 4000);
    for (int i = 0; i < f->count && !early; i++)
        FLEET_UNTIL(f, says(f->nodes[i], goes, "has room"), "a node does not say why a removal waits");
    if (!early && fleet_below(f, 2)) {
        finish(f, goes);
        return;
    }
    if (!command(goes, CNK_NODE_CANCEL, 0)) FLEET_WRONG(f, "a cancellation gets: %s", order.text);
    give_room(f, UINT32_MAX);
}

static void on_reassigned(cnk_reassign *op) { (void)op; /* the image tells */ }

static cnk_meta_list wanted;

static void run_reassign(void *arg) {
    static cnk_reassign_part part;
    static cnk_reassign op;
    part = (cnk_reassign_part){.topic = {FLEET_TOPIC, sizeof FLEET_TOPIC - 1},
                               .partition = PAIR,
                               .nodes = wanted.node,
                               .node_count = wanted.count};
    op = (cnk_reassign){.timeout_ms = 500, .parts = &part, .part_count = 1, .done = on_reassigned};
    if (cnk_broker_reassign(fleet_shard(arg), &op) < 0) abort();
}

static void reassign(fleet *f, cnk_meta_list to) {
    wanted = to;
    sim_world_on(f->nodes[0]->sim.world, 0, run_reassign, f->nodes[0]);
    fleet_steps(f, 600);
}

static size_t voters_of_pair(const fleet *f) {
    const cnk_partition *p = cnk_shard_partition(fleet_shard(f->nodes[0]), kept(f)->partitions[PAIR].stream);
    return p && p->replica && cnk_replica_settled(p->replica) ? cnk_replica_config_of(p->replica)->new_.count : 0;
}

static void make_pair(fleet *f, const fleet_node *partner) {
    reassign(f, (cnk_meta_list){.count = 2, .node = {1, partner->id}});
    FLEET_UNTIL(f, voters_of_pair(f) == 2 && cnk_meta_move_begin(kept(f), PAIR).previous.count == 0,
                "a partition does not get two replicas");
}

static void with_a_partner(fleet *f, fleet_node *goes) {
    make_pair(f, goes);
    give_room(f, 0);
    if (!command(goes, CNK_NODE_REMOVE, CNK_CHANGE_FORCE)) FLEET_WRONG(f, "a forced removal gets: %s", order.text);
    fleet_kill(goes, UINT64_MAX);
    fleet_steps(f, fleet_below(f, 10000));
    if (command(goes, CNK_NODE_CANCEL, 0)) {
        fleet_steps(f, 7000);
        if (voters_of_pair(f) != 2) FLEET_WRONG(f, "a replica goes on alone, though its partner stays a member");
        give_room(f, UINT32_MAX);
        goes->disk_bytes = UINT32_MAX;
        return;
    }
    if (record_of(goes)->flags & CNK_NODE_LEAVES)
        FLEET_UNTIL(f, voters_of_pair(f) == 1, "a replica waits for a partner whose removal is final");
    finish(f, goes);
}

static void with_a_dead_target(fleet *f, fleet_node *goes) {
    const int32_t other = goes->id == 2 ? 3 : 2;
    make_pair(f, f->nodes[other - 1]);
    fleet_kill(goes, UINT64_MAX);
    fleet_steps(f, 1000);
    reassign(f, (cnk_meta_list){.count = 3, .node = {1, other, goes->id}});
    if (!cnk_meta_move_begin(kept(f), PAIR).previous.count) FLEET_WRONG(f, "the move does not begin");
    FLEET_UNTIL(f, command(goes, CNK_NODE_REMOVE, 0), "a dead target cannot be removed");
    finish(f, goes);
}

void fleet_removal(fleet *f) {
    static void (*const scenes[])(fleet *, fleet_node *) = {without_room, with_a_partner, without_room,
                                                            with_a_dead_target};
    for (int i = 0; i < f->lane_count; i++)
        FLEET_UNTIL(f, f->lanes[i].sequence >= f->batches_max, "a producer is not answered");
    fleet_steps(f, 1500); /* the log is converted to packs */
    if (!f->failed) scenes[f->run->seed % 4](f, f->nodes[1 + fleet_below(f, f->count - 1)]);
    f->batches_max = 0;
}

/* A node of sim_fleet starts on an older copy of its disk, and each partition has one replica. The node crashes at any call, and
 * others restart. Checked:
 *  - no acknowledged offset is given out again, neither during the halt nor after it;
 *  - the halt outlasts every restart;
 *  - on the right disk the producers go on, and no acknowledged batch is missing;
 *  - after the loss is accepted they go on from the copy's last batch. */
#include "broker/controller/halt.h"
#include "broker/controller/op_unclean.h"
#include "sim/fleet.h"

/* Each lane ends with an acknowledged batch, so its sequence is known. */
static void produce_more(fleet *f) {
    int32_t most = 0;
    for (int i = 0; i < f->lane_count; i++) most = f->lanes[i].sequence > most ? f->lanes[i].sequence : most;
    f->batches_max = most + 2 + fleet_below(f, 10);
    for (int i = 0; i < f->lane_count; i++)
        FLEET_UNTIL(f, f->lanes[i].sequence >= f->batches_max, "a producer is not answered");
    fleet_steps(f, 300); /* the others hear how long each log is */
}

/* Returns the disk that the node had. Its producers go on from that sequence, so only the halt can keep an offset from being reused. */
static sim_disk *swap_disk(fleet_node *n, sim_disk *disk, int32_t sequence) {
    fleet *f = n->fleet;
    const cnk_meta_topic *topic = fleet_topic(f->nodes[n->id % f->count], 0);
    sim_disk *before = n->sim.disk;
    for (int i = 0; i < f->lane_count; i++)
        if (topic->partitions[i].replicas[0] == n->id) f->lanes[i].sequence = sequence;
    fleet_kill(n, 0);
    n->sim.disk = disk;
    return before;
}

static void maybe_crash(fleet_node *n) {
    if (fleet_runs(n) && fleet_below(n->fleet, 3) == 0)
        sim_world_crash_in(n->sim.world, 1 + (uint64_t)fleet_below(n->fleet, 40));
}

/* The next node stays up, since only a node that has run since before the loss knows of it. */
static void stay_halted(fleet_node *n) {
    fleet *f = n->fleet;
    for (int rounds = fleet_below(f, 20); rounds > 0 && !f->failed; rounds--) {
        if (fleet_below(f, 6) == 0) fleet_kill(f->nodes[(n->id + 1) % f->count], f->step + 100);
        if (fleet_below(f, 6) == 0) fleet_kill(n, 0);
        maybe_crash(n);
        fleet_steps(f, 1 + fleet_below(f, 200));
    }
    if (fleet_runs(n)) sim_world_crash_in(n->sim.world, 0);
    FLEET_UNTIL(f, fleet_serves(n), "the node does not start on its older disk");
    const bool all_restart = fleet_below(f, 2);
    for (int i = 0; i < f->count && all_restart; i++) fleet_kill(f->nodes[i], 0);
    for (int i = 0; i < f->count; i++) FLEET_UNTIL(f, fleet_serves(f->nodes[i]), "a node does not start again");
    fleet_steps(f, 300);
    if (!f->failed && cnk_controller_halt_count(n->sim.broker->nodes) == 0) FLEET_WRONG(f, "no partition is halted");
}

static void run_accept(void *arg) { (void)cnk_broker_accept_loss(((fleet_node *)arg)->sim.broker); }

/* After a crash the operator has to repeat the command. */
static void accept_loss(fleet_node *n) {
    fleet *f = n->fleet;
    for (int rounds = fleet_below(f, 8); rounds > 0 && !f->failed; rounds--) {
        FLEET_UNTIL(f, fleet_serves(n), "the node does not start again");
        maybe_crash(n);
        if (!f->failed) sim_world_on(n->sim.world, 0, run_accept, n);
        fleet_steps(f, 1 + fleet_below(f, 100));
    }
    fleet_kill(n, 0);
    FLEET_UNTIL(f, fleet_serves(n), "the node does not start again");
    if (!f->failed) sim_world_on(n->sim.world, 0, run_accept, n);
    FLEET_UNTIL(f, cnk_controller_halt_is_whole(n->sim.broker->nodes), "the halt does not end");
}

void fleet_older_disk(fleet *f) {
    fleet_node *n = f->nodes[fleet_topic(f->nodes[0], 0)->partitions[fleet_below(f, f->lane_count)].replicas[0] - 1];
    produce_more(f);
    const int32_t copied = f->batches_max;
    fleet_kill(n, 0);
    sim_disk *aside = sim_disk_clone(n->sim.disk, cnk_rng_below(&f->rng, UINT64_MAX));
    produce_more(f);
    if (!f->failed) aside = swap_disk(n, aside, copied);
    stay_halted(n);
    if (!f->failed && f->run->seed % 2)
        accept_loss(n);
    else if (!f->failed)
        aside = swap_disk(n, aside, f->batches_max);
    sim_disk_free(aside);
    f->batches_max = 0;
}

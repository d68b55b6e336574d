/* Proves large clusters: voters and observers of the metadata, and roles. A seed has 4 to 11 nodes, or 100 from seed 1,000,000 to 1,000,999.
 * It grows the cluster, and plays some scenes while producers write. After each, within a bounded time:
 *  - every node has caught up, has the leader's metadata byte for byte, and knows each acknowledged topic;
 *  - the voters have the number, the roles and the racks that the manual promises;
 *  - all moves have ended, and only nodes that store have partitions, besides query replicas, which are in sync;
 *  - every producer is answered again, and no acknowledged batch is missing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/controller/op_readiness.h"
#include "broker/shard/damage.h"
#include "broker/shard/publish.h"
#include "sim/bugs.h"
#include "sim/fleet.h"

enum { HUNDRED_FROM = 1000000, HUNDRED_END = 1001000, LOOK_STEPS = 25 };
enum { SEEDS_OF_A_KIND = 1000000, QUERY_KIND = 2, SLOW_QUERY_KIND = 3, SIZES_KIND = 4, REMOVAL_KIND = 5, HALT_KIND };

static struct { unsigned long long nodes, scenes, batches; } totals;

static cnk_replica *metadata_of(const fleet_node *n) { return cnk_publisher_replica(n->sim.broker->publisher); }
static bool is_present(const fleet_node *n) {
    return n->state != FLEET_GONE && n->back_at != UINT64_MAX && !n->cut_off;
}

static fleet_node *leader_of(const fleet *f) {
    for (int i = 0; i < f->count; i++)
        if (is_present(f->nodes[i]) && fleet_serves(f->nodes[i]) &&
            cnk_replica_role_of(metadata_of(f->nodes[i])) == CNK_ROLE_LEADER)
            return f->nodes[i];
    return NULL;
}

static int count_role(const fleet *f, uint8_t role) {
    int count = 0;
    for (int i = 0; i < f->count; i++) count += f->nodes[i]->state != FLEET_GONE && f->nodes[i]->role == role;
    return count;
}

static int count_storing(const fleet *f) { return count_role(f, CNK_NODE_ALL) + count_role(f, CNK_NODE_INGEST); }

/* ---- the checks: each names what is not as it should be, or returns NULL ---- */

static const char *check_voters(const fleet *f, const fleet_node *leader) {
    static const int preference[] = {
        [CNK_NODE_CONTROLLER] = 3, [CNK_NODE_ALL] = 2, [CNK_NODE_INGEST] = 1, [CNK_NODE_QUERY] = 0};
    const cnk_replica_config *c = cnk_replica_config_of(metadata_of(leader));
    int pool = count_role(f, CNK_NODE_CONTROLLER), in_rack[FLEET_NODES_MAX] = {0}, absent = 0;
    if (pool < 3) pool += count_role(f, CNK_NODE_ALL);
    if (pool < 3) pool += count_role(f, CNK_NODE_INGEST);
    if (!cnk_replica_settled(metadata_of(leader)) || c->learners.count > 0) return "the voters still change";
    for (size_t v = 0; v < c->new_.count && f->racks > 0; v++) in_rack[c->new_.voter[v].node % f->racks]++;
    for (int i = 0; i < f->count; i++) {
        const fleet_node *observer = f->nodes[i];
        absent += observer->state != FLEET_GONE && !is_present(observer);
        if (!is_present(observer) || observer->role == CNK_NODE_QUERY ||
            cnk_broker_node_votes(leader->sim.broker, observer->id))
            continue;
        for (size_t v = 0; v < c->new_.count; v++) {
            const fleet_node *voter = f->nodes[c->new_.voter[v].node - 1];
            if (!is_present(voter)) return "no observer replaces a voter that is away";
            if (preference[observer->role] > preference[voter->role]) return "a node with the wrong role votes";
            if (f->racks > 0 && observer->role == voter->role &&
                in_rack[voter->id % f->racks] > in_rack[observer->id % f->racks] + 1)
                return "a rack has too many voters";
        }
    }
    return absent > 0 || c->new_.count == (pool < 3 ? 3 : pool < 5 ? pool : 5) ? NULL : "the number of voters is wrong";
}

static bool has_same_metadata(const fleet_node *a, const fleet_node *b) {
    cnk_writer w[2];
    for (int i = 0; i < 2; i++) {
        cnk_writer_growing(&w[i], 0);
        if (cnk_meta_snapshot(cnk_publisher_meta((i ? a : b)->sim.broker->publisher), &w[i]) != 0) abort();
    }
    const bool same = w[0].len == w[1].len && memcmp(w[0].data, w[1].data, w[0].len) == 0;
    for (int i = 0; i < 2; i++) cnk_writer_free(&w[i]);
    return same;
}

static const char *check_node(const fleet_node *n, const fleet_node *leader) {
    if (!fleet_serves(n)) return "a node is not ready";
    if (cnk_broker_controller(n->sim.broker) != leader->id) return "a node does not know the leader";
    if (cnk_replica_commit_index(metadata_of(n)) != cnk_replica_commit_index(metadata_of(leader)))
        return "a node lacks metadata";
    return has_same_metadata(n, leader) ? NULL : "a node has other metadata";
}

/* Only while all nodes are present. */
static const char *check_partitions(const fleet *f, const cnk_meta_image *image) {
    for (size_t t = 0; t < image->held_count; t++)
        for (size_t m = 0; m < image->by_id[t]->move_count; m++)
            if (image->by_id[t]->moves[m].previous.count > 0) return "a move does not end";
    for (int i = 0; i < f->count; i++) {
        const fleet_node *n = f->nodes[i];
        const cnk_meta_node *known = cnk_meta_node_find(image, n->id);
        if ((known == NULL) != (n->state == FLEET_GONE) || (known && known->flags)) return "a node does not come or go";
        if (known == NULL) continue;
        if (!fleet_serves(n) || !cnk_broker_caught_up(n->sim.broker)) return "a node does not catch up";
        if (known->drained != (!cnk_meta_role_stores(n->role) && count_storing(f) >= 3)) return "a role has no effect";
        size_t held;
        const char *why = fleet_check_query_replicas(n, &held);
        if (why) return why;
        if (known->drained && fleet_shard(n)->partitions.count > held) return "a drained node has partitions";
        if (cnk_broker_metadata_blocks_stop(n->sim.broker)) return "a node may not stop";
        cnk_members_stats stats;
        cnk_broker_members_get(n->sim.broker, &stats);
        if (stats.damaged > 0 || stats.unsure > 0) return "a replica stays damaged or unsure";
    }
    return NULL;
}

static const char *check(const fleet *f, const int32_t *sequences) {
    const fleet_node *leader = leader_of(f);
    const char *why = leader ? check_voters(f, leader) : "the metadata has no leader";
    bool whole = true;
    for (int i = 0; i < f->count; i++) whole &= f->nodes[i]->state == FLEET_GONE || is_present(f->nodes[i]);
    if (!why && whole) why = check_partitions(f, fleet_image(leader));
    for (int i = 0; !why && whole && !f->quiet && i < f->lane_count; i++)
        if (f->lanes[i].sequence <= sequences[i]) why = "a producer is not answered";
    for (int i = 0; !why && i < f->maker.count; i++)
        if (f->maker.acknowledged[i] && !fleet_topic(leader, i)) why = "an acknowledged topic is missing";
    for (int i = 0; !why && i < f->count; i++)
        if (is_present(f->nodes[i])) why = check_node(f->nodes[i], leader);
    return !why && f->maker.busy ? "a new topic gets no answer" : why;
}

static void tell_state(const fleet *f) {
    for (int i = 0; i < f->count && f->run->trace; i++) {
        const fleet_node *n = f->nodes[i];
        if (!fleet_runs(n)) continue;
        printf("node %d, %s: ready %d, caught up %d, votes %d, leader %d, committed %llu, %zu partitions\n", n->id,
               cnk_meta_role_name(n->role), n->sim.ready, cnk_broker_caught_up(n->sim.broker),
               cnk_broker_node_votes(n->sim.broker, n->id), cnk_broker_controller(n->sim.broker),
               (unsigned long long)cnk_replica_commit_index(metadata_of(n)), (size_t)fleet_shard(n)->partitions.count);
    }
}

static void settle(fleet *f, const char *scene) {
    int32_t sequences[FLEET_LANES_MAX] = {0};
    const char *why = "";
    for (int i = 0; i < f->lane_count; i++) sequences[i] = f->lanes[i].sequence;
    for (int steps = 0; why && !f->failed && steps < FLEET_PATIENCE_STEPS; steps += LOOK_STEPS) {
        if (f->maker.count == 0 && !f->quiet) fleet_make_topic(f->nodes[fleet_below(f, f->count)], NULL);
        fleet_steps(f, LOOK_STEPS);
        why = check(f, sequences);
    }
    if (f->run->trace) printf("%llu %s: %s\n", (unsigned long long)f->step, scene, why ? why : "settled");
    if (why) tell_state(f);
    if (why) FLEET_WRONG(f, "%s: %s", scene, why);
}

/* ---- the scenes: each begins in a settled cluster ---- */

static fleet_node *any_node(fleet *f) {
    for (;;) {
        fleet_node *n = f->nodes[fleet_below(f, f->count)];
        if (n->state != FLEET_GONE) return n;
    }
}

/* Any node, if there is no such one. */
static fleet_node *any_that(fleet *f, bool votes) {
    const cnk_broker *leader = leader_of(f)->sim.broker;
    fleet_node *n = any_node(f);
    for (int tries = 0; tries < 1000 && cnk_broker_node_votes(leader, n->id) != votes; tries++) n = any_node(f);
    return n;
}

static void heal(fleet *f) {
    for (int i = 0; i < f->count; i++) {
        f->nodes[i]->cut_off = false;
        f->nodes[i]->back_at = 0;
        if (!fleet_runs(f->nodes[i])) continue;
        sim_world_crash_in(f->nodes[i]->sim.world, 0);
        sim_world_hang(f->nodes[i]->sim.world, false);
    }
}

static void run_doubt_metadata(void *arg) { cnk_shard_damage_found(((fleet_node *)arg)->sim.broker, CNK_META_STREAM); }

static void faults(fleet *f) {
    for (int rounds = fleet_below(f, 60); rounds > 0 && !f->failed; rounds--) {
        fleet_node *n = fleet_below(f, 4) == 0 && leader_of(f) ? leader_of(f) : any_node(f);
        const int what = fleet_below(f, 12);
        if (what == 0) n->role = (uint8_t)fleet_below(f, 4);
        if (what <= 1) fleet_kill(n, f->step + (uint64_t)fleet_below(f, 1000));
        if (what == 2 && fleet_runs(n)) sim_world_crash_in(n->sim.world, 1 + (uint64_t)fleet_below(f, 40));
        if (what == 3) n->cut_off = true;
        if (what == 4) heal(f);
        if (what == 5 && fleet_runs(n)) sim_world_hang(n->sim.world, true);
        if (what == 6 && fleet_runs(n)) sim_world_on(n->sim.world, 0, run_doubt_metadata, n);
        if (what >= 9) fleet_make_topic(n, NULL);
        fleet_steps(f, fleet_below(f, 100));
    }
}

static void voter_away(fleet *f) {
    fleet_kill(fleet_below(f, 2) ? leader_of(f) : any_that(f, true), UINT64_MAX);
    settle(f, "without a voter");
}

static void other_role(fleet *f) {
    fleet_node *n = any_node(f);
    n->role = (uint8_t)((n->role + 1 + fleet_below(f, 3)) % 4);
    fleet_kill(n, 0);
}

static void leader_cut_off(fleet *f) {
    fleet_node *leader = leader_of(f), *observer = any_that(f, false);
    leader->cut_off = observer->cut_off = true;
    fleet_make_topic(leader, NULL);
    fleet_steps(f, 1000);
    if (fleet_runs(observer) && cnk_broker_controller(observer->sim.broker) == leader->id)
        FLEET_WRONG(f, "node %d names a leader that has no majority", observer->id);
}

/* Controllers join, and may take over, while a node hears nothing. */
static void new_leaders(fleet *f) {
    any_that(f, false)->cut_off = true;
    fleet_steps(f, CNK_CLUSTER_SILENCE_MS);
    for (int i = 0; i < 3; i++) (void)fleet_add(f, CNK_NODE_CONTROLLER);
    settle(f, "with new controllers");
}

static void lost_disk(fleet *f) { fleet_lose_disk(any_that(f, fleet_below(f, 2))); }

static void on_removed(void *arg, int code, const char *text) {
    (void)code, (void)text, (void)arg; /* the image tells */
}

static void run_remove(void *arg) {
    const fleet_node *n = arg;
    (void)cnk_broker_change_node(leader_of(n->fleet)->sim.broker, CNK_NODE_REMOVE, n->id, 0, on_removed, NULL);
}

static void removal(fleet *f) {
    fleet_node *n = any_that(f, fleet_below(f, 2));
    if (count_storing(f) < 4) return;
    if (fleet_below(f, 2)) fleet_kill(n, UINT64_MAX);
    for (int steps = 0; !f->failed; steps += LOOK_STEPS) {
        const fleet_node *leader = leader_of(f);
        const cnk_meta_node *known = leader ? cnk_meta_node_find(fleet_image(leader), n->id) : NULL;
        if (leader && !known && (!fleet_runs(n) || cnk_broker_is_removed(n->sim.broker))) break;
        if (known && !(known->flags & CNK_NODE_LEAVES)) sim_world_on(leader->sim.world, 0, run_remove, n);
        fleet_steps(f, LOOK_STEPS);
        if (steps > FLEET_PATIENCE_STEPS) FLEET_WRONG(f, "node %d is not removed, or does not learn it", n->id);
    }
    fleet_kill(n, 0);
    n->state = FLEET_GONE;
}

/* An observer gets a topic's only replica, and starts again alone. Its checkpoint may not know the topic. */
static void observer_alone(fleet *f) {
    fleet_node *n = any_that(f, false);
    const int number = f->maker.count;
    fleet_make_topic(n, &n->id);
    while (f->maker.busy && !f->failed) fleet_steps(f, 1);
    const cnk_meta_topic *topic = f->failed ? NULL : fleet_topic(n, number);
    if (topic == NULL) return; /* its role has no partitions */
    const uint64_t stream = topic->partitions[0].stream;
    const cnk_replica *r = NULL;
    n->cut_off = true;
    fleet_kill(n, 0);
    fleet_steps(f, 500);
    if (f->failed) return;
    do r = cnk_replica_shard_next(fleet_shard(n)->replicas, r);
    while (r && cnk_replica_stream_id(r) != stream);
    if (r == NULL) FLEET_WRONG(f, "node %d has deleted a replica by its old metadata", n->id);
}

static bool recovers;

static void on_recovered(void *arg, int code, const cnk_unclean_report *report) {
    recovers = false;
    if (code != 0) FLEET_WRONG((fleet *)arg, "the recovery fails: %s", report->why);
}

static void run_recover(void *arg) {
    const fleet_node *n = arg;
    cnk_unclean_options o = {.carry_out = true, .empty = true, .done = on_recovered, .arg = n->fleet};
    for (int i = 0; i < n->fleet->count; i++)
        if (n->fleet->nodes[i]->back_at == UINT64_MAX) o.lost.node[o.lost.count++] = i + 1;
    recovers = true;
    if (cnk_broker_unclean(n->sim.broker, &o) != 0) abort();
}

/* All voters are lost, but for the driver. The observers have every topic, and each surviving replica has all records. */
static void voters_lost(fleet *f) {
    fleet_node *driver = any_that(f, false);
    const cnk_voters voters = cnk_replica_config_of(metadata_of(leader_of(f)))->new_;
    f->quiet = true;
    fleet_steps(f, 400);
    for (size_t v = 0; v < voters.count; v++)
        if (voters.voter[v].node != driver->id) fleet_kill(f->nodes[voters.voter[v].node - 1], UINT64_MAX);
    for (int i = 0; i < f->lane_count && !f->failed; i++) {
        const cnk_meta_partition *p = &fleet_topic(driver, 0)->partitions[i];
        const cnk_voter *query = cnk_meta_query_node(fleet_image(driver), fleet_topic(driver, 0), i);
        bool survives = query && is_present(f->nodes[query->node - 1]);
        for (unsigned r = 0; r < p->replica_count; r++) survives |= is_present(f->nodes[p->replicas[r] - 1]);
        if (!survives) f->lanes[i].sequence = 0;
    }
    if (fleet_below(f, 2)) fleet_kill(driver, 0);
    fleet_steps(f, 400);
    if (!f->failed) sim_world_on(driver->sim.world, 0, run_recover, driver);
    for (int steps = 0; recovers && steps < FLEET_PATIENCE_STEPS; steps++) fleet_steps(f, 1);
    if (recovers) tell_state(f);
    if (recovers) FLEET_WRONG(f, "the recovery does not end");
    f->quiet = false;
    for (int i = 0; i < f->count; i++)
        if (f->nodes[i]->back_at == UINT64_MAX) fleet_lose_disk(f->nodes[i]);
}

#define SCENE(play)                                                                                                    \
    { #play, play }
static const struct scene {
    const char *name;
    void (*play)(fleet *f);
} scenes[] = {SCENE(faults),      SCENE(voter_away), SCENE(other_role), SCENE(leader_cut_off),
              SCENE(new_leaders), SCENE(lost_disk),  SCENE(removal),    SCENE(voters_lost)},
  last_scene = SCENE(observer_alone); /* the others bear no topic with one replica */

static void play(fleet *f, const struct scene *scene) {
    if (f->failed) return;
    if (f->run->trace) printf("%llu %s begins\n", (unsigned long long)f->step, scene->name);
    scene->play(f);
    heal(f);
    settle(f, scene->name);
    totals.scenes++;
}

static void play_roles(fleet *f) {
    const int kinds = (int)(sizeof scenes / sizeof scenes[0]);
    const bool hundred = f->run->seed >= HUNDRED_FROM && f->run->seed < HUNDRED_END;
    const int count = hundred ? 100 : 4 + fleet_below(f, 8), roles = 1 + fleet_below(f, 4);
    f->founders = hundred || fleet_below(f, 2) ? 3 : count;
    f->racks = fleet_below(f, 2) ? 3 : 0;
    f->lane_count = hundred ? FLEET_LANES_MAX : 4;
    while (f->count < count) (void)fleet_add(f, (uint8_t)fleet_below(f, roles));
    f->searchable = f->run->seed / SEEDS_OF_A_KIND == QUERY_KIND;
    if (f->searchable) (void)fleet_add(f, CNK_NODE_QUERY);
    f->quiet = hundred; /* so that the topic has more founders than a group has voters */
    if (f->quiet) settle(f, "the growth");
    f->quiet = false;
    settle(f, "the start");
    play(f, &scenes[f->run->seed % (uint64_t)kinds]);
    for (int more = hundred ? 0 : 2; more > 0; more--) play(f, &scenes[fleet_below(f, kinds)]);
    if (!hundred) play(f, &last_scene);
}

static void play_slow_query(fleet *f) {
    f->searchable = f->compacts = true;
    f->founders = 3;
    f->lane_count = 1;
    while (f->count < 4) (void)fleet_add(f, f->count < 3 ? CNK_NODE_INGEST : CNK_NODE_QUERY);
    settle(f, "the start");
    play(f, &(struct scene)SCENE(fleet_slow_query_node));
    play(f, &(struct scene)SCENE(fleet_slow_query_copy));
}

static void play_sizes(fleet *f, const struct scene *scene) {
    f->sized = f->quiet = true;
    f->founders = 6;
    f->racks = f->run->seed % 2 ? 3 : 0;
    f->lane_count = 24;
    f->batches_max = 10;
    while (f->count < f->founders) (void)fleet_add(f, CNK_NODE_ALL);
    settle(f, "the growth");
    f->quiet = false;
    settle(f, "the start");
    play(f, scene);
}

static void play_halt(fleet *f) {
    f->halts = true;
    f->founders = 3 + fleet_below(f, 3);
    f->lane_count = 2 * f->founders;
    while (f->count < f->founders) (void)fleet_add(f, CNK_NODE_ALL);
    settle(f, "the start");
    play(f, &(struct scene)SCENE(fleet_older_disk));
}

static bool run_seed(sim_run *run) {
    fleet *f = calloc(1, sizeof *f);
    if (f == NULL) abort();
    f->run = run;
    cnk_rng_seed(&f->rng, run->seed);
    switch (run->seed / SEEDS_OF_A_KIND) {
    case SLOW_QUERY_KIND: play_slow_query(f); break;
    case SIZES_KIND: play_sizes(f, &(struct scene)SCENE(fleet_uneven_disks)); break;
    case REMOVAL_KIND: play_sizes(f, &(struct scene)SCENE(fleet_removal)); break;
    case HALT_KIND: play_halt(f); break;
    default: play_roles(f);
    }
    const bool ok = !f->failed;
    totals.nodes += (unsigned)f->count;
    for (int i = 0; i < f->lane_count; i++) totals.batches += (unsigned)f->lanes[i].sequence;
    fleet_free(f);
    return ok;
}

static void print_totals(void) {
    printf("%llu nodes, %llu scenes, %llu batches acknowledged", totals.nodes, totals.scenes, totals.batches);
}

int main(int argc, char **argv) {
    static const sim_bug bugs[] = {{"all-must-vote", .broker = CNK_BROKER_BUG_ALL_MUST_VOTE},
                                   {"observer-sure", .broker = CNK_BROKER_BUG_OBSERVER_SURE},
                                   {"feeds-early", .broker = CNK_BROKER_BUG_FEEDS_EARLY},
                                   {"voter-stays", .broker = CNK_BROKER_BUG_VOTER_STAYS},
                                   {"refuses-new", .broker = CNK_BROKER_BUG_REFUSES_NEW},
                                   {"query-votes", .broker = CNK_BROKER_BUG_QUERY_VOTES},
                                   {"query-spared", .broker = CNK_BROKER_BUG_QUERY_SPARED},
                                   {"query-overtaken", .broker = CNK_BROKER_BUG_QUERY_OVERTAKEN},
                                   {"moves-pinned", .broker = CNK_BROKER_BUG_MOVES_PINNED},
                                   {"size-over-racks", .broker = CNK_BROKER_BUG_SIZE_OVER_RACKS},
                                   {"ignores-room", .broker = CNK_BROKER_BUG_IGNORES_ROOM},
                                   {"alone-early", .broker = CNK_BROKER_BUG_ALONE_EARLY},
                                   {"never-halts", .broker = CNK_BROKER_BUG_NEVER_HALTS},
                                   {.name = NULL}};
    return sim_main_of_broker(&(sim_program){"sim_fleet", 2, .run = run_seed, .print_totals = print_totals}, bugs, argc,
                              argv);
}

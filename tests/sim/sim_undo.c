/* Proves that a deletion can be undone, on the nodes of sim_cluster.
 *
 *     sim_undo [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * One name is deleted, made again, restored and purged (undo_topics.c), under producers and transactions
 * (undo_producers.c) and groups (undo_groups.c). Meanwhile nodes are killed, lose their power, their links and their
 * disks, partitions move, and clocks jump. Then the faults end, the last topic is deleted, and the clocks run ahead of
 * its retention. Each topic that was not purged is restored in turn, and compared with the model. Its leader epochs must
 * be above those of the topic before it. At last, the deleted topics must expire in time, and not earlier.
 *
 * The seed's remainder by 6 gives the nodes: one without faults, one, three, three, four, or one that grows to three.
 * Every other six seeds have an object store. From seed 10,000,000 on, nodes have several shards.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include "sim/bugs.h"
#include "sim/undo.h"

enum { BUSY_STEPS = 3000, LOOK_MS = 50, LOOK_STEPS = 150, PURGER_STEPS = 1500, ELECTION_STEPS = 8000 };
#define TRUSTED_JUMP_MS (UNDO_HOUR_MS / 2) /* retention doubts a clock that jumps by an hour */

static bool clients_work;

static void set_options(cnk_broker_options *o) {
    o->offsets_partitions = PARTITIONS;
    o->retention_check_ms = o->groups.offsets_check_ms = LOOK_MS;
    if (the_sim->count == 1) o->data_dir = "."; /* only a node with a directory reads its clock while it is idle */
}

static void move_partition(sim *t, node *n) {
    const uint64_t first = below(t, NODES);
    for (uint64_t i = 0; i < REPLICAS; i++) t->move.nodes[i] = (int32_t)((first + i) % NODES) + 1;
    t->move.at = n->index;
    t->move.part = (cnk_reassign_part){.topic = cnk_text_of(UNDO_TOPIC),
                                       .partition = (int32_t)below(t, PARTITIONS),
                                       .nodes = t->move.nodes,
                                       .node_count = REPLICAS};
    sim_world_on(n->world, n->home, cluster_run_reassign, t);
}

static void step_clients(sim *t) {
    undo_topics_step(t);
    if (!clients_work) return;
    undo_producers_step(t);
    undo_groups_step(t);
    node *n = !t->calm && chance(t, 1, 200) ? undo_any_node(t) : NULL;
    if (n && t->count == NODES && !t->move.busy && chance(t, 2, 3))
        move_partition(t, n);
    else if (n)
        sim_world_wall_jump(n->world, (int64_t)below(t, 60000) - 30000);
}

static bool all_serve(const sim *t) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        if (!alive(n) || !n->ready) return false;
    return true;
}

static void until_quiet(sim *t) {
    const uint64_t since = t->step;
    while (!(all_serve(t) && undo_topics_idle() && undo_producers_idle() && undo_groups_idle()))
        if (!undo_wait(t, since, "all nodes serve, and all clients are done")) return;
}

static void jump(sim *t, int64_t ms) {
    for (int i = 0; i < t->count && !t->failed; i++) sim_world_wall_jump(t->nodes[i].world, ms);
    cluster_steps(t, LOOK_STEPS);
}

static void pass_hours(sim *t, int hours) {
    for (int64_t ms = 0; ms < hours * UNDO_HOUR_MS; ms += TRUSTED_JUMP_MS) jump(t, TRUSTED_JUMP_MS);
}

static void cut_power(sim *t) {
    for (int i = 0; i < t->count && !t->failed; i++) cluster_shut(t, &t->nodes[i], SIM_CRASH_POWER);
    until_quiet(t);
}

static int32_t lowest_epoch(const sim *t, const undo_topic *x) {
    int32_t lowest = INT32_MAX;
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        for (int i = 0; i < PARTITIONS; i++) {
            const int32_t epoch =
                cnk_leader_of(cnk_meta_topic_any_by_id(shard_of(n)->image, &x->id)->partitions[i].leader).epoch;
            if (epoch < lowest) lowest = epoch;
        }
    return lowest;
}

/* A partition's election may have to wait for room in the WAL. */
static void restore_each(sim *t) {
    int32_t seen = 0; /* the greatest leader epoch of the topic that had the name last */
    for (undo_topic *x = undo.topics; x < undo.topics + undo.count && !t->failed; x++) {
        if (x->state == PURGED) continue;
        undo_topics_restore(t, x);
        for (const uint64_t until = t->step + ELECTION_STEPS; !t->failed && lowest_epoch(t, x) <= seen;
             cluster_steps(t, 1))
            if (t->step == until)
                violation(t, "a restored topic has leader epoch %d, though clients have seen %d", lowest_epoch(t, x),
                          seen);
        seen = undo_producers_check(t, x);
        undo_groups_check(t);
    }
}

static bool all_purged(sim *t) {
    undo_topics_look(t);
    for (int i = 0; i < undo.count; i++)
        if (undo.topics[i].state != PURGED) return false;
    return true;
}

static void let_expire(sim *t) {
    undo_topics_delete(t);
    pass_hours(t, 5);
    for (int i = 0; i < undo.count; i++) undo.topics[i].purges++;
    pass_hours(t, 2);
    /* An idle single node reads its clock every ten minutes. It may take all jumps for one, and doubt that for an hour. */
    for (int i = 0; i < 8 && t->count == 1 && !t->failed && !all_purged(t); i++)
        sim_world_run(t->nodes[0].world, 600 * SIM_SECOND);

    /* So may a cluster's purger, which reads it every second. The hour passes in steps that it sees one by one. */
    for (int i = 0; i < 3 && t->count > 1 && !t->failed && !all_purged(t); i++) {
        cluster_steps(t, PURGER_STEPS);
        if (!all_purged(t)) jump(t, TRUSTED_JUMP_MS);
    }

    for (const uint64_t since = t->step; !all_purged(t);)
        if (!undo_wait(t, since, "the expiry of a deleted topic")) return;
}

static void end(sim *t) {
    const bool doubts = chance(t, 1, 2);
    cluster_calm(t);
    undo.ending = true;
    until_quiet(t);
    clients_work = false;
    (void)undo_producers_check(t, NULL);
    cluster_steps(t, 1000); /* changes without an answer are carried out by now, or never */
    undo_topics_delete(t);
    if (!undo.faultless && chance(t, 1, 2)) cut_power(t);
    undo_groups_check(t);
    pass_hours(t, 4);
    if (doubts) { /* beyond undo.ms, and beyond offsets.retention.minutes */
        jump(t, 200 * UNDO_HOUR_MS);
        cluster_steps(t, 1500);
        jump(t, -200 * UNDO_HOUR_MS);
    }
    if (!t->failed && undo.topics[0].state == HIDDEN) undo_topics_restore_as_stranger(t, undo.topics);
    restore_each(t);
    if (!doubts) let_expire(t);
}

static void choose_nodes(sim *t, uint64_t seed) {
    static const int counts[] = {1, 1, REPLICAS, REPLICAS, NODES, REPLICAS};
    t->count = counts[seed % 6];
    t->replaced.done = t->count == 1; /* so it keeps its disk */
    t->small = chance(t, 1, 2);
    t->sleep_ticks = (uint16_t)(5 + below(t, 60));
    if (seed / 6 % 2) {
        t->store = sim_store_new(seed);
        t->local_bytes = 20000;
        t->segment_bytes = chance(t, 1, 2) ? 1000 : 20000;
    }
    cluster_nodes_new(t);
    if (seed % 6 != 5) return;
    t->grows.so = true;
    t->grows.at = below(t, BUSY_STEPS / 2);
    t->grows.nodes = 1;
    for (int i = 1; i < t->count; i++) t->nodes[i].back_at = UINT64_MAX;
}

static void play(sim *t) {
    undo_topics_begin(t);
    if (t->failed) return;
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        if (alive(n) && n->ready) undo.first_ms = cnk_shard_wall_ms(shard_of(n));
    undo.ending = false;
    clients_work = true;
    cluster_steps(t, BUSY_STEPS);
    if (!t->failed) end(t);
}

static bool run_seed(sim_run *run) {
    sim *t = the_sim = calloc(1, sizeof *t);
    const uint64_t seed = run->seed;
    cnk_meta_bug_revives = BROKER_BUG(REVIVES_DELETED);
    t->run = run;
    t->own_clients = step_clients;
    t->own_options = set_options;
    (void)cluster_shards_choose(t, seed);
    cnk_rng_seed(&t->rng, seed * UINT64_C(0x9e3779b97f4a7c15) + 37);
    undo = (undo_model){.ending = true, .faultless = seed % 6 == 0};
    t->calm = undo.faultless;
    clients_work = false;
    undo_producers_begin();
    undo_groups_begin();
    choose_nodes(t, seed);
    play(t);
    const bool ok = !t->failed;
    t->failed = true; /* nothing more is said */
    for (int i = 0; i < t->count; i++) {
        cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    undo_producers_free();
    sim_store_free(t->store);
    free(t->shards);
    free(t);
    return ok;
}

static const sim_bug bugs[] = {{"purges-restored", .broker = CNK_BROKER_BUG_PURGES_RESTORED},
                               {"purges-by-name", .broker = CNK_BROKER_BUG_PURGES_BY_NAME},
                               {"drops-deleted", .broker = CNK_BROKER_BUG_DROPS_DELETED},
                               {"remains-early", .broker = CNK_BROKER_BUG_REMAINS_EARLY},
                               {"purges-on-jump", .broker = CNK_BROKER_BUG_PURGES_ON_JUMP},
                               {"expires-deleted", .broker = CNK_BROKER_BUG_EXPIRES_DELETED},
                               {"marks-by-name", .broker = CNK_BROKER_BUG_MARKS_BY_NAME},
                               {"restores-epoch", .broker = CNK_BROKER_BUG_RESTORES_EPOCH},
                               {"keeps-producers", .broker = CNK_BROKER_BUG_KEEPS_PRODUCERS},
                               {"inherits", .broker = CNK_BROKER_BUG_INHERITS, .coord = CNK_COORD_BUG_WITHOUT_TOPIC_ID},
                               {"anyone-restores", .broker = CNK_BROKER_BUG_ANYONE_RESTORES},
                               {"revives-deleted", .broker = CNK_BROKER_BUG_REVIVES_DELETED},
                               {"purges-namesake", .coord = CNK_COORD_BUG_PURGES_NAMESAKE},
                               {"expires-hidden", .coord = CNK_COORD_BUG_EXPIRES_HIDDEN},
                               {"not-parked", .coord = CNK_COORD_BUG_NOT_PARKED},
                               {.name = NULL}};

static void print_totals(void) {
    printf(
        "%llu deletions, %llu restores, %llu purges; %llu records, %llu transactions, %llu offsets read; %llu stops, "
        "%llu moves, %llu lost disks",
        (unsigned long long)undo_totals.deleted, (unsigned long long)undo_totals.restored,
        (unsigned long long)undo_totals.purged, (unsigned long long)undo_totals.records,
        (unsigned long long)undo_totals.transactions, (unsigned long long)undo_totals.offsets,
        (unsigned long long)cluster_totals.kills, (unsigned long long)cluster_totals.moves,
        (unsigned long long)cluster_totals.disks);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_undo", 12, .run = run_seed, .print_totals = print_totals}, bugs, argc,
                              argv);
}

/* The group of consumers.c in a cluster. Besides the usual faults, its coordinator often stands still, and is asked again
 * before it has heard of its successor. In the end a node takes over that has not heard of the newest topic. */
#include "sim/cluster_world.h"
#include "sim/consumers.h"

enum { SESSION_MS = 3000, ROUNDS = 8, ROUND_STEPS = 1000, STILL_STEPS = 600, WHILE_STEPS = 50 };

static sim_place place(unsigned number) {
    const node *n = &the_sim->nodes[number];
    return awake(the_sim, n) && n->ready ? (sim_place){n->world, 0, shard_of(n)} : (sim_place){0};
}

static uint64_t now_ms(void) { return the_sim->step; }
static void wrong(const char *text) { violation(the_sim, "%s", text); }

static bool step(void) {
    cluster_steps(the_sim, 1);
    return !the_sim->failed;
}

static cnk_replica *led_by(const node *n) {
    if (!alive(n) || !n->ready) return NULL;
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(shard_of(n)->image, CNK_COORD_GROUPS_TOPIC, strlen(CNK_COORD_GROUPS_TOPIC));
    const cnk_partition *p = topic ? cnk_shard_partition(shard_of(n), topic->partitions[0].stream) : NULL;
    return p && p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER ? p->replica : NULL;
}

static void run_step_back(void *arg) {
    const node *n = arg;
    (void)cnk_shard_peers_step_back(n->broker->nodes, led_by(n), (uint32_t)below(the_sim, REPLICAS));
}

static void pass_lead(sim *t, const node *to) {
    for (int tries = 0; tries < 10 && !t->failed && !led_by(to); tries++) {
        for (node *n = t->nodes; n < t->nodes + t->count; n++)
            if (led_by(n)) sim_world_on(n->world, 0, run_step_back, n);
        cluster_steps(t, WHILE_STEPS);
    }
}

/* The metadata's leader is cut off from one node, which still follows the group's log. */
static void take_over_with_an_old_image(sim *t) {
    const int32_t controller = alive(t->nodes) ? cnk_broker_controller(t->nodes[0].broker) : -1;
    if (controller < 0) return;
    const node *late = &t->nodes[controller % t->count];
    if (led_by(late)) late = &t->nodes[(controller + 1) % t->count];
    if (led_by(&t->nodes[controller - 1])) return;
    t->cut[controller - 1][late->index] = t->cut[late->index][controller - 1] = true;
    if (sim_consumers_add_topic(t->consumers)) {
        sim_consumers_hold_still(t->consumers);
        trace(t, "node %d is to coordinate, with an old image", late->index + 1);
        pass_lead(t, late);
        cluster_steps(t, WHILE_STEPS);
    }
    memset(t->cut, 0, sizeof t->cut);
}

void cluster_consumers_begin(sim *t) {
    t->consumers = sim_consumers_new(
        &(sim_consumers_host){&t->rng, t->run->trace, (unsigned)t->count, SESSION_MS, place, now_ms, step, wrong});
    for (int round = 0; round < ROUNDS; round++) {
        for (node *n = t->nodes; n < t->nodes + t->count; n++)
            if (led_by(n) && awake(t, n) && chance(t, 1, 2)) n->still_until = t->step + below(t, STILL_STEPS);
        cluster_steps(t, ROUND_STEPS);
    }
}

void cluster_consumers_end(sim *t) {
    t->quiet_until = UINT64_MAX;
    sim_consumers_upgrade(t->consumers);
    if (!t->failed) take_over_with_an_old_image(t);
    if (!t->failed) sim_consumers_end(t->consumers);
}

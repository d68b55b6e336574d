/* The group of consumers.c in a cluster. Besides the usual faults, its coordinator often stands still, and is asked again
 * before it has heard of its successor. */
#include "sim/cluster_world.h"
#include "sim/consumers.h"

enum { SESSION_MS = 3000, ROUNDS = 8, ROUND_STEPS = 1000, STILL_STEPS = 600 };

static sim_place place(unsigned number) {
    const node *n = &the_sim->nodes[number];
    return awake(the_sim, n) && n->ready ? (sim_place){n->world, n->home, shard_of(n)} : (sim_place){0};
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
    const cnk_partition *p = topic ? partition_on(n, topic->partitions[0].stream) : NULL;
    return p && p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER ? p->replica : NULL;
}

void cluster_consumers_begin(sim *t) {
    t->consumers = sim_consumers_new(
        &(sim_consumers_host){&t->rng, t->run->trace, (unsigned)t->count, SESSION_MS, place, now_ms, step, wrong},
        t->run->seed);
    for (int round = 0; round < ROUNDS; round++) {
        for (node *n = t->nodes; n < t->nodes + t->count; n++)
            if (led_by(n) && awake(t, n) && chance(t, 1, 2)) n->still_until = t->step + below(t, STILL_STEPS);
        cluster_steps(t, ROUND_STEPS);
    }
}

void cluster_consumers_end(sim *t) {
    t->quiet_until = UINT64_MAX;
    sim_consumers_upgrade(t->consumers);
    if (!t->failed) sim_consumers_end(t->consumers);
}

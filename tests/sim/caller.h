/* One call after another to a node that crashes at random. Include it behind the simulation's state `t`, which has rng,
 * node, up, busy, started, and a member for each OPERATION. */
#ifndef SIM_CALLER_H
#define SIM_CALLER_H

enum { TRIES_MAX = 400 };

#define EXPECT(condition) ((condition) ? (void)0 : sim_node_wrong(&t.node, "%s: not %s", __func__, #condition))

static int32_t below(int64_t n) { return (int32_t)cnk_rng_below(&t.rng, (uint64_t)n); }

#define OPERATION(name, start)                                                                                         \
    static void on_##name(__typeof__(t.name) *op) { (void)op, t.busy = false; }                                        \
    static void run_##name(void *shard) {                                                                              \
        t.name.done = on_##name;                                                                                       \
        t.started = start(shard, &t.name);                                                                             \
        t.busy = t.started == CNK_PENDING;                                                                             \
    }

static void shut(void) {
    sim_node_kill(&t.node);
    sim_node_end(&t.node);
    EXPECT(!t.busy);
    sim_node_free(&t.node);
    t.up = false;
}

static bool is_idle(void *arg) { return (void)arg, !t.busy; }

static bool is_final(int error) {
    return error != CHRONIK_ENOTCOORDINATOR && error != CHRONIK_ECOORDINATORLOADING &&
           error != CHRONIK_ECOORDINATORUNAVAILABLE && error != CHRONIK_ETIMEDOUT;
}

/* I/O calls until the next crash. A call with several commits may need more than any short life has, so late lives grow. */
static uint64_t life(int tries) {
    const int more = tries > TRIES_MAX / 2 ? 20 * (tries - TRIES_MAX / 2) : 0;
    return (uint64_t)(1 + below(below(3) ? 200 : 20) + more);
}

/* Repeats the call until a living broker gives a final answer. */
static int call(void (*run)(void *shard), const int *error, cnk_arena *answer) {
    for (int tries = 0; !t.node.failed; tries++) {
        EXPECT(tries < TRIES_MAX);
        if (!t.up) {
            sim_node_boot(&t.node);
            t.up = true;
            EXPECT(sim_node_open(&t.node));
            sim_world_crash_in(t.node.world, life(tries));
            continue;
        }
        const unsigned shard = (unsigned)below(t.node.shards);
        if (answer) cnk_arena_free(answer);
        if (!sim_node_dead(&t.node)) sim_world_on(t.node.world, shard, run, cnk_broker_shard(t.node.broker, shard));
        (void)sim_world_run_until(t.node.world, is_idle, NULL, 60 * SIM_SECOND);
        if (sim_node_dead(&t.node)) {
            shut();
            continue;
        }
        EXPECT(!t.busy && t.started >= 0);
        if (is_final(*error) && !t.node.failed) return *error;
        sim_world_run(t.node.world, 10 * SIM_MILLISECOND);
    }
    if (t.up) shut();
    return CHRONIK_ECANCELED;
}

#endif

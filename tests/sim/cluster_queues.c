/* Queues in sim_cluster: the clients of queue_model.h ask any node, while leaders of records and of their state change. */
#include "sim/cluster_world.h"

static bool is_alive(void *self, int place) { return alive(&((sim *)self)->nodes[place]); }

static cnk_shard *shard_at(void *self, int place) {
    const node *n = &((sim *)self)->nodes[place];
    return awake(self, n) && n->ready ? shard_of(n) : NULL;
}

static void on(void *self, int place, void (*run)(void *arg), void *arg) {
    const node *n = &((sim *)self)->nodes[place];
    sim_world_on(n->world, n->home, run, arg);
}

static bool pass(void *self) {
    cluster_step(self);
    return !((sim *)self)->failed;
}

static void wrong(void *self, const char *what) { violation(self, "%s", what); }

static int64_t now_ms(void *self, int place) {
    const node *n = &((sim *)self)->nodes[place];
    return n->world ? (int64_t)(sim_world_now_ns(n->world) / SIM_MILLISECOND) : -1;
}

void cluster_queues_new(sim *t) {
    const queue_host host = {t, true, t->count, shard_at, is_alive, on, pass, wrong, now_ms};
    t->queues = queue_model_new(&host, t->run->seed, t->run->trace);
}

/* Each node in turn stands still or is cut off until others have taken over. Then it comes back, and leads again. */
void cluster_queues_end(sim *t) {
    t->quiet_until = UINT64_MAX;
    for (int i = 0; i < t->count; i++) {
        const bool stands = chance(t, 1, 2);
        queue_model_rest(t->queues, true);
        cluster_steps(t, 100);
        queue_model_rest(t->queues, false);
        if (stands) t->nodes[i].still_until = t->step + 400;
        for (int other = 0; other < t->count && !stands; other++) t->cut[i][other] = t->cut[other][i] = true;
        cluster_steps(t, 400);
        memset(t->cut, 0, sizeof t->cut);
        cluster_steps(t, 200);
    }
    if (!t->failed) queue_model_finish(t->queues);
}

/* The nodes of sim_link. They are those of sim_cluster with ten times longer steps and ticks, since a link's timeouts
 * take tens of seconds. Their wall clocks follow Kafka's. */
#include "sim/link.h"

enum { DRIFT_MS_MAX = 200, HOUSEKEEPING_MS = 500, SHARD_SEEDS_FROM = 10000000, SHARD_SEEDS = 1000000 };
enum { REFUSAL_EVERY = 300, REFUSAL_STEPS = 40 };

struct link_world link_world;
struct link_totals link_totals;

static void set_options(cnk_broker_options *o) {
    o->tick_ms = TICK_MS * LINK_STEP_MS;
    o->offsets_partitions = PARTITIONS;
    o->retention_check_ms = o->groups.offsets_check_ms = o->compaction_backoff_ms = HOUSEKEEPING_MS;
    o->recoveries = link_world.restores;
    if (link_world.offsets_retention_ms) o->groups.offsets_retention_ms = link_world.offsets_retention_ms;
}

/* Raft refuses a deposed leader's appends, so its worker would show only in rare runs. */
static void check_workers(sim *t, const node *n) {
    const cnk_partition *p;
    for (partition_walk it = {0}; alive(n) && (p = partition_next(n, &it)) != NULL;)
        if (cnk_link_partition_find(p->shard, p->stream) && !(p->replica && cnk_replica_leads(p->replica)))
            violation(t, "node %d works for a partition that it does not lead", n->index + 1);
}

/* A single node never hands over, and its disk has room. So its linked partitions only pretend. */
static void refuse_appends(sim *t, const node *n) {
    const cnk_partition *p;
    for (partition_walk it = {0}; alive(n) && (p = partition_next(n, &it)) != NULL;) {
        int *code = p->replica ? &p->replica->refuse : NULL;
        if (code && *code == 0 && cnk_link_partition_find(p->shard, p->stream) && !t->calm &&
            chance(t, 1, REFUSAL_EVERY))
            *code = chance(t, 1, 2) ? CHRONIK_ENOSPC : CHRONIK_EAGAIN;
        else if (code && (*code == CHRONIK_ENOSPC || *code == CHRONIK_EAGAIN) &&
                 (t->calm || chance(t, 1, REFUSAL_STEPS)))
            *code = 0;
    }
}

static void step_clients(sim *t) {
    t->wall_ms = kafka.now_ms;
    for (node *n = t->nodes; n < t->nodes + t->count; n++) {
        const int64_t drift = alive(n) ? kafka.now_ms - n->loops[0]->ops->wall_ms(n->loops[0]->self) : 0;
        if (llabs(drift) > DRIFT_MS_MAX) sim_world_wall_jump(n->world, drift);
        link_service_step(n);
        check_workers(t, n);
        if (t->count == 1) refuse_appends(t, n);
    }
    if (link_world.clients) link_world.clients(t);
}

static void step_all(sim *t) {
    kafka.now_ms += LINK_STEP_MS;
    step_clients(t);
    if (link_world.clone) {
        cluster_step(the_sim = link_world.clone);
        t->failed |= link_world.clone->failed;
        the_sim = t;
    }
    kafka_step();
    link_net_step();
}

static sim *nodes_new(sim_run *run, int count, uint64_t seed) {
    sim *t = calloc(1, sizeof *t);
    t->run = run;
    t->own_clients = step_clients;
    t->own_options = set_options;
    t->own_service = link_service;
    t->step_us = LINK_STEP_MS * UINT64_C(1000);
    cnk_rng_seed(&t->rng, seed);
    t->calm = true;
    t->count = count;
    t->replaced.done = count == 1; /* so it keeps its disk */
    t->sleep_ticks = (uint16_t)(5 + below(t, 60));
    cluster_nodes_new(t);
    return t;
}

sim *link_world_new(sim_run *run, int nodes) {
    sim *t = the_sim = nodes_new(run, nodes, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 41);
    t->own_clients = step_all;
    t->small = chance(t, 1, 2);
    if (chance(t, 1, 3)) (void)cluster_shards_choose(t, SHARD_SEEDS_FROM + below(t, SHARD_SEEDS));
    link_world = (struct link_world){0};
    link_service_begin();
    kafka_begin();
    t->wall_ms = kafka.now_ms;
    return t;
}

static bool nodes_free(sim *t) {
    the_sim = t;
    for (int i = 0; i < t->count; i++) {
        cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    const bool clean = !t->failed;
    sim_store_free(t->store);
    free(t->shards);
    free(t);
    return clean;
}

bool link_world_end(sim *t) {
    if (link_world.clone) t->failed |= !nodes_free(link_world.clone);
    link_world.clone = NULL;
    const bool clean = nodes_free(t);
    link_net_free();
    kafka_free();
    cnk_writer_free(&link_source.local.bytes);
    cnk_writer_free(&link_edge.producers[0].bytes);
    cnk_writer_free(&link_edge.producers[1].bytes);
    free(link_edge.readings.items);
    link_source = (struct link_source){0};
    link_edge = (struct link_edge){0};
    return clean;
}

/* ---- faults ---- */

void link_rough(sim *t) {
    t->calm = false;
    kafka.rough = true;
}

static bool all_serve(const sim *t) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        if (!alive(n) || !n->ready) return false;
    return true;
}

void link_calm(sim *t) {
    trace(t, "the faults end");
    cluster_calm(t);
    kafka.rough = false;
    link_net.meddle = NULL;
    UNTIL(t, all_serve(t), "all nodes serve");
}

void link_chaos(sim *t, uint64_t seconds) {
    link_rough(t);
    cluster_steps(t, seconds * LINK_SECOND);
    link_calm(t);
}

void link_power_cut(sim *t) {
    trace(t, "all nodes lose their power");
    for (int i = 0; i < t->count; i++) cluster_shut(t, &t->nodes[i], SIM_CRASH_POWER);
    t->wall_ms = kafka.now_ms;
    t->run->crashes++;
}

void link_restore(sim *t, sim_disk *backup) {
    link_power_cut(t);
    sim_disk_free(t->nodes[0].disk);
    t->nodes[0].disk = backup;
    link_world.restores++;
}

void link_clone(sim *t) {
    sim *clone = link_world.clone = nodes_new(t->run, 1, below(t, UINT64_MAX));
    trace(t, "the node is cloned");
    sim_disk_free(clone->nodes[0].disk);
    clone->nodes[0].disk = sim_disk_clone(t->nodes[0].disk, below(t, UINT64_MAX));
    clone->small = t->small;
    clone->step = t->step;
    clone->wall_ms = t->wall_ms;
}

/* ---- looking and calling ---- */

static uint64_t term_of(const cnk_partition *p) { return cnk_wal_stream_state(p->replica->stream)->term; }

cnk_partition *link_leader(const sim *t, const char *topic, int32_t partition) {
    cnk_partition *best = NULL;
    for (const node *n = t->nodes; n < t->nodes + t->count; n++) {
        const cnk_meta_topic *meta =
            alive(n) && n->ready ? cnk_meta_topic_by_name(shard_of(n)->image, topic, strlen(topic)) : NULL;
        cnk_partition *p =
            meta && partition < meta->partition_count ? partition_on(n, meta->partitions[partition].stream) : NULL;
        if (cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER &&
            (best == NULL || term_of(p) > term_of(best)))
            best = p;
    }
    return best;
}

int64_t link_end(const sim *t, const char *topic, int32_t partition) {
    const cnk_partition *p = link_leader(t, topic, partition);
    return p ? cnk_log_high_watermark(cnk_link_partition_log(p)) : -1;
}

bool link_call(sim *t, node *n, int (*start)(cnk_shard *shard, undo_call *call), void *op) {
    static undo_call call;
    if (n == NULL) n = undo_any_node(t);
    if (n == NULL || t->failed || !awake(t, n)) return false;
    undo_begin(&call, n, start, op);
    return undo_await(t, &call, "a node answers");
}

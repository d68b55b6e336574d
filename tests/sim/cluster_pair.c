/* A partition with two replicas in sim_cluster. Checked:
 *  - while the two are cut off from each other, nothing is acknowledged;
 *  - when one has lost its disk and is replaced, the other goes on, also through crashes. */
#include "sim/cluster_world.h"

static const cnk_replica *replica_at(const node *n, const lane *l) {
    const char *name = cluster_topics[l->topic];
    const cnk_meta_topic *topic = alive(n) ? cnk_meta_topic_by_name(shard_of(n)->image, name, strlen(name)) : NULL;
    const cnk_partition *p = topic ? partition_on(n, topic->partitions[l->partition].stream) : NULL;
    return p ? p->replica : NULL;
}

/* Each of the first `count` of t->move.nodes knows that just these vote. */
static bool has_moved(const sim *t, const lane *l, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const cnk_replica *r = replica_at(&t->nodes[t->move.nodes[i] - 1], l);
        const cnk_replica_config *c = r ? cnk_replica_config_of(r) : NULL;
        if (c == NULL || !cnk_replica_settled(r) || c->new_.count != count || c->learners.count > 0) return false;
        size_t found = 0;
        for (size_t v = 0; v < count; v++)
            for (size_t j = 0; j < count; j++) found += c->new_.voter[v].node == t->move.nodes[j];
        if (found != count) return false;
    }
    return true;
}

void cluster_until_moved(sim *t, const lane *l, size_t count) {
    const char *name = cluster_topics[l->topic];
    for (const uint64_t until = t->step + HEALING_STEPS; !t->failed && (t->move.busy || !has_moved(t, l, count));) {
        const node *n = &t->nodes[t->move.at = t->move.busy ? t->move.at : (int)any_node(t)];
        if (!t->move.busy && awake(t, n) && n->ready) {
            t->move.part = (cnk_reassign_part){
                .topic = {name, strlen(name)}, .partition = l->partition, .nodes = t->move.nodes, .node_count = count};
            sim_world_on(n->world, n->home, cluster_run_reassign, t);
        }
        cluster_steps(t, 200);
        if (t->step > until) cluster_tell_state(t, (int32_t[LANES]){0});
        if (t->step > until) violation(t, "a partition does not get %zu replicas", count);
    }
}

static void part(sim *t, const lane *l, int a, int b) {
    t->cut[a][b] = t->cut[b][a] = true;
    cluster_steps(t, ANSWER_MS);
    const int32_t before = l->sequence;
    cluster_steps(t, 700);
    if (l->sequence != before) violation(t, "one of two replicas acknowledges without the other");
    t->cut[a][b] = t->cut[b][a] = false;
    cluster_steps(t, 200 + below(t, 200));
}

void cluster_pair(sim *t) {
    const lane *l = &t->lanes[below(t, LANES)];
    const int first = (int)any_node(t);
    while (t->move.busy && !t->failed) cluster_step(t);
    for (int i = 0; i < REPLICAS; i++) t->move.nodes[i] = (first + i) % t->count + 1;
    node *stays = &t->nodes[t->move.nodes[0] - 1], *goes = &t->nodes[t->move.nodes[1] - 1];
    trace(t, "a partition is to have just the nodes %d and %d", stays->index + 1, goes->index + 1);
    cluster_until_moved(t, l, 2);
    part(t, l, stays->index, goes->index);
    if (t->failed) return;
    cluster_lose_disk(t, goes);
    cluster_steps(t, below(t, 600));
    if (!t->failed && chance(t, 1, 2)) sim_world_crash_in(stays->world, 1 + below(t, 60));
    cluster_steps(t, 600);
    if (stays->world) sim_world_crash_in(stays->world, 0);
    cluster_until_moved(t, l, REPLICAS);
    cluster_until_well(t, -1, "after one of two replicas was lost");
}

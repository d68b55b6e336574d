/* A leader dies while a new replica copies it. Checked:
 *  - the copy of a plain topic keeps its entries, and begins behind the records that were deleted meanwhile;
 *  - a copy from a leader that has not compacted does not go on with one that has. cluster_keys_end would find deleted keys. */
#include "broker/controller/catch_up.h"
#include "sim/cluster_world.h"

enum { FILL_STEPS = 3000, ANSWERS = 5, CUT_BATCHES = 3, NAMES = 1 << 16 };

typedef struct scene {
    const lane *lane;
    node *leader, *comes;
    uint64_t stream;
} scene;

static const cnk_meta_partition *first_partition(const sim *t, const lane *l) {
    const char *name = cluster_topics[l->topic];
    return cnk_meta_topic_by_name(shard_of(&t->nodes[0])->image, name, strlen(name))->partitions;
}

static bool steps_on(sim *t, uint64_t since, const char *what) {
    cluster_step(t);
    if (t->step > since + HEALING_STEPS) violation(t, "%s", what);
    return !t->failed;
}

static scene scene_of(sim *t, const lane *l) {
    const uint64_t since = t->step;
    while (cluster_leader_of(t, l) < 0 || !cluster_metadata_is_alike(t) ||
           cluster_leader_of(t, l) + 1 != first_partition(t, l)->replicas[0])
        if (!steps_on(t, since, "a leader does not go home")) return (scene){0};
    const cnk_meta_partition *p = first_partition(t, l);
    const int32_t fourth = 1 + 2 + 3 + 4 - p->replicas[0] - p->replicas[1] - p->replicas[2];
    return (scene){l, &t->nodes[p->replicas[0] - 1], &t->nodes[fourth - 1], p->stream};
}

/* Moves the third replica. After a few answers the leader refuses more, as under a throttle. */
static void copy_a_part(sim *t, const scene *s) {
    const char *name = cluster_topics[s->lane->topic];
    _Atomic uint64_t *free_ns = &cnk_controller_shared(s->leader->broker->nodes)->copies_free_ns;
    uint64_t paid = *free_ns;
    memcpy(t->move.nodes, first_partition(t, s->lane)->replicas, 2 * sizeof *t->move.nodes);
    t->move.nodes[2] = s->comes->index + 1;
    t->move.at = s->comes->index;
    t->move.part = (cnk_reassign_part){.topic = {name, strlen(name)}, .nodes = t->move.nodes, .node_count = REPLICAS};
    for (uint64_t since = t->step, answers = 0; answers < ANSWERS && steps_on(t, since, "no copy begins");
         paid = *free_ns) {
        if (!t->move.busy && (t->step - since) % 1000 == 1) sim_world_on(s->comes->world, 0, cluster_run_reassign, t);
        answers += *free_ns != paid;
    }
    *free_ns += 1000 * SIM_SECOND;
    cluster_steps(t, 300);
}

/* Returns the new replica; NULL after a violation. */
static const cnk_replica *copy_the_rest(sim *t, const scene *s) {
    const cnk_replica *r;
    cluster_shut(t, s->leader, SIM_CRASH_POWER);
    s->leader->back_at = UINT64_MAX;
    for (const uint64_t since = t->step; !(r = cnk_controller_replica(s->comes->broker->nodes, s->stream));)
        if (!steps_on(t, since, "a copy does not end without its first leader")) break;
    s->leader->back_at = 0;
    return r;
}

static void on_cut(cnk_delete_records *op) { ((sim *)op->arg)->cutting.busy = false; }

static void run_cut(void *arg) {
    sim *t = arg;
    t->cutting.part = (cnk_delete_records_part){.route = {.topic = cnk_text_of(CUT_TOPIC)}, .offset = CUT_BATCHES};
    t->cutting.op = (cnk_delete_records){.parts = &t->cutting.part, .part_count = 1, .done = on_cut, .arg = t};
    t->cutting.busy = cnk_broker_delete_records(shard_of(&t->nodes[t->cutting.at]), &t->cutting.op) == CNK_PENDING;
}

/* The name under which the tier has the first entries of the copy; 0: it has none. */
static uint64_t name_of_copy(const scene *s) {
    for (uint64_t n = 1; n < NAMES; n++)
        if (cnk_tier_knows(s->comes->tier, s->stream | n << 48)) return s->stream | n << 48;
    return 0;
}

static void plain(sim *t) {
    const scene s = scene_of(t, &t->lanes[0]);
    if (!s.leader) return;
    copy_a_part(t, &s);
    const uint64_t name = name_of_copy(&s);
    t->cutting.at = s.leader->index;
    t->lanes[0].cut = CUT_BATCHES;
    sim_world_on(s.leader->world, 0, run_cut, t);
    cluster_steps(t, 300);
    const bool is_cut = !t->cutting.busy && t->cutting.part.error == 0;
    const cnk_replica *r = copy_the_rest(t, &s);
    if (!r) return;
    if (name != 0 && cnk_wal_stream_state(r->stream)->id != name) violation(t, "a copy has begun anew without need");
    cluster_until_well(t, -1, "after a copy with two leaders");
    if (!t->failed && is_cut && cnk_log_start(cnk_replica_log(r)) != CUT_BATCHES)
        violation(t, "a copy has missed a deletion");
}

void cluster_resume_scenes(sim *t) {
    static const lane keys = {.topic = KEYS};
    t->calm = true;
    const scene s = scene_of(t, &keys);
    if (!s.leader) return;
    s.leader->broker->options.compaction = false;
    cluster_steps(t, FILL_STEPS);
    copy_a_part(t, &s);
    (void)copy_the_rest(t, &s);
    cluster_until_well(t, -1, "after a copy of keys with two leaders");
    if (!t->failed) plain(t);
}

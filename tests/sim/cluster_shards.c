/* Nodes with several shards in sim_cluster, and the links between these.
 *
 * Seed 10,000,000 + S plays the scenario of seed S. Each start draws the node's shards, and the one that its clients ask. Single
 * shards stand still, and single links are cut. A link runs only when it is woken or has bytes, so a lost wake-up shows.
 * From seed 20,000,000 on, each seed plays one of the scenes below. */
#include "sim/cluster_world.h"
#include "storage/wal/internal.h"

enum {
    SEEDS_FROM = 10000000,
    SCENES_FROM = 20000000,
    SEEDS_END = 21000000,
    PLAIN_SEED = 8, /* three nodes, and the lanes alone; so is each PLAIN_EVERY-th after it */
    PLAIN_EVERY = 1680,
    LINKS_MAX = NODES * NODES * 4 * SHARDS_MAX * CNK_PEER_LINK_CLASSES
};

typedef struct link_end {
    node *node;
    unsigned shard;
    cnk_peer_link *link; /* NULL: none yet */
    pipe_end *sends, *takes;
    bool woken;
} link_end;

typedef struct pair_link {
    bool used;
    cnk_pair_target target;
    link_end out, in; /* `in` begins on shard 0 */
    pipe_end there, back;
    uint64_t cut_until;
} pair_link;

typedef struct cluster_shards {
    cnk_rng rng;
    uint64_t seed, bulk_bytes;
    pair_link links[LINKS_MAX];
    size_t link_count;
    uint64_t still_until[NODES][SHARDS_MAX];
    bool is_scene;
    maker makers[3];
    char names[3][16];
    bool apart[NODES];       /* its pairs pass nothing */
    bool held[NODES][NODES]; /* the link `fast` between the nodes passes nothing */
} shards;

static unsigned draw(const sim *t, uint64_t bound) { return (unsigned)cnk_rng_below(&t->shards->rng, bound); }

uint64_t cluster_shards_choose(sim *t, uint64_t seed) {
    const bool hunted = seed >= UINT64_C(1000000000000000);
    if (hunted ? seed % 19 >= 7 : seed < SEEDS_FROM || seed >= SEEDS_END) return seed;
    t->shards = calloc(1, sizeof *t->shards);
    t->shards->seed = seed;
    t->shards->is_scene = !hunted && seed >= SCENES_FROM;
    cnk_rng_seed(&t->shards->rng, seed);
    return hunted ? seed : t->shards->is_scene ? PLAIN_SEED + seed % 1000 * PLAIN_EVERY : seed - SEEDS_FROM;
}

/* In scenes, shard 0 has only the metadata. */
void cluster_shards_draw(sim *t, node *n) {
    n->shards = t->shards->is_scene ? CNK_RANGE_APART_FROM + draw(t, 2) : 1 + draw(t, SHARDS_MAX);
    n->home = t->shards->is_scene ? 0 : draw(t, n->shards);
    trace(t, "node %d gets %u shards, and its clients ask shard %u", n->index + 1, n->shards, n->home);
}

/* ---- links ---------------------------------------------------------------------------------------------------------- */

static cnk_cluster *cluster_at(const link_end *e) { return cnk_shard_cluster(&e->node->broker->shards[e->shard]); }
static void on(link_end *e, void (*run)(void *arg), void *arg) { sim_world_on(e->node->world, e->shard, run, arg); }
static void on_wake(void *arg) { ((link_end *)arg)->woken = true; }

static bool runs(const sim *t, const link_end *e) {
    return awake(t, e->node) && t->shards->still_until[e->node->index][e->shard] <= t->step;
}

static void on_wanted(void *arg, cnk_pair_target target) {
    const cnk_shard *shard = arg;
    shards *s = the_sim->shards;
    node *from = &the_sim->nodes[shard->broker->options.node_id - 1];
    pair_link *unused = NULL;
    if (!alive(from)) return;
    for (pair_link *l = s->links; l < s->links + s->link_count; l++) {
        if (!l->used)
            unused = l;
        else if (l->out.node == from && l->out.shard == shard->index && l->target.node == target.node &&
                 l->target.shard == target.shard && l->target.class_ == target.class_)
            return;
    }
    if (unused == NULL && s->link_count == LINKS_MAX) abort();
    pair_link *l = unused ? unused : &s->links[s->link_count++];
    *l = (pair_link){.used = true,
                     .target = target,
                     .out = {from, (unsigned)shard->index, NULL, &l->there, &l->back, true},
                     .in = {&the_sim->nodes[target.node - 1], 0, NULL, &l->back, &l->there, false},
                     .there.end = &l->there.first,
                     .back.end = &l->back.first};
}

void cluster_shards_opened(node *n) {
    for (cnk_shard *shard = n->broker->shards; shard < n->broker->shards + n->shards && shard->nodes; shard++)
        cnk_pair_dialler_set(cnk_shard_cluster(shard), on_wanted, shard);
}

static void run_dial(void *arg) {
    pair_link *l = arg;
    l->used = cnk_pair_dialled(cluster_at(&l->out), l->target, on_wake, &l->out, &l->out.link) == 0;
}

static void run_accept(void *arg) {
    link_end *e = arg;
    if (cnk_peer_link_accepted(cluster_at(e), on_wake, e, &e->link) != 0) abort();
}

static void run_close(void *arg) { cnk_peer_link_close(((link_end *)arg)->link); }

static void run_pump(void *arg) {
    link_end *e = arg;
    const uint64_t before = e->sends->sent;
    e->woken = false;
    if (cnk_pair_destination(e->link) >= 0) cnk_pair_adopt(cluster_at(e), e->link);
    cluster_pipe_take(the_sim, e->link, e->takes);
    if (cluster_pipe_send(the_sim, e->link, e->sends)) e->woken = true;
    if (e->link->class_ == CNK_PEER_LINK_BULK) the_sim->shards->bulk_bytes += e->sends->sent - before;
}

static void pump(const sim *t, link_end *e) {
    if (!runs(t, e) || !(e->woken || (e->takes->first && e->takes->first->at <= t->step))) return;
    on(e, run_pump, e);
    if (cnk_pair_destination(e->link) < 0) return;
    e->shard = (unsigned)cnk_pair_destination(e->link);
    e->woken = true;
}

/* A node that has just died runs nothing, so its end stays until cluster_shut. */
static void disconnect(pair_link *l, const node *limps) {
    for (link_end *e = &l->out; e; e = e == &l->out ? &l->in : NULL) {
        if (e->link == NULL || (!alive(e->node) && e->node != limps)) continue;
        on(e, run_close, e);
        e->link = NULL;
    }
    cluster_pipe_clear(&l->there);
    cluster_pipe_clear(&l->back);
    l->used = l->out.link || l->in.link;
}

void cluster_shards_disconnect(sim *t, int index, bool only_own_calls) {
    const node *n = &t->nodes[index];
    for (pair_link *l = t->shards->links; l < t->shards->links + t->shards->link_count; l++) {
        if (!l->used || (l->out.node != n && l->in.node != n)) continue;
        if (!only_own_calls)
            disconnect(l, n);
        else if (l->out.node == n && l->target.class_ == CNK_PEER_LINK_CALLS)
            disconnect(l, NULL);
    }
}

static void link_step(sim *t, pair_link *l) {
    const int from = l->out.node->index, to = l->in.node->index;
    const bool cut =
        t->cut[from][to] || t->shards->apart[from] || t->shards->apart[to] || (!t->calm && l->cut_until > t->step);
    if (l->out.link == NULL && l->in.link == NULL) {
        l->used = !cut && runs(t, &l->out) && alive(l->in.node) && cluster_at(&l->in);
        if (l->used) on(&l->out, run_dial, l);
        if (l->used) on(&l->in, run_accept, &l->in);
        return;
    }
    if (l->out.link == NULL || l->in.link == NULL) return;
    if (!cut && !(l->out.node == t->withholds && l->target.class_ == CNK_PEER_LINK_BULK)) {
        pump(t, &l->out);
        pump(t, &l->in);
    }
    if (!t->calm && draw(t, 20000) == 0) l->cut_until = t->step + draw(t, 4000);
    if (cnk_peer_link_over(l->out.link) || (!cut && cnk_peer_link_over(l->in.link)) || (!t->calm && draw(t, 5000) == 0))
        disconnect(l, NULL);
}

bool cluster_shards_hold(const sim *t, const connection *c) {
    return c->class_ == CNK_PEER_LINK_FAST && t->shards->held[c->from][c->to];
}

uint64_t cluster_shards_bulk_bytes(const sim *t) { return t->shards->bulk_bytes; }

/* ---- each step ------------------------------------------------------------------------------------------------------ */

void cluster_shards_dropped(void *arg, uint64_t stream) {
    const node *n = arg;
    int32_t number;
    if (alive(n) && n->broker && cnk_controller_parked(n->broker, stream) &&
        cnk_shard_peers_topic(n->broker->shards[0].image, stream, &number))
        violation(the_sim, "node %d drops stream %llu, whose topic exists", n->index + 1, (unsigned long long)stream);
}

void cluster_shards_step(sim *t) {
    shards *s = t->shards;
    for (size_t i = 0; i < s->link_count; i++)
        if (s->links[i].used) link_step(t, &s->links[i]);
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        for (unsigned i = 0; alive(n) && i < n->shards; i++) {
            uint64_t *until = &s->still_until[n->index][i];
            if (i == 0 || i == n->home)
                *until = 0; /* the other files call into these at any time */
            else if (!t->calm && draw(t, 6000) == 0)
                *until = t->step + draw(t, 800);
            if (*until > t->step) sim_world_stall(n->world, i, 5 * SIM_MILLISECOND);
            if (cnk_replica_shard_unsure_count(n->broker->shards[i].replicas) > 0 &&
                !cnk_wal_next_start_is_torn(n->wal))
                violation(t, "node %d has unsure replicas, and would not know that after a crash", n->index + 1);
        }
}

/* ---- scenes --------------------------------------------------------------------------------------------------------- */

static const cnk_partition *first_lane_on(const node *n) {
    return partition_on(n, cnk_meta_topic_any(shard_of(n)->image, CUT_TOPIC, strlen(CUT_TOPIC))->partitions[0].stream);
}

static void power_off(sim *t, node *n) {
    cluster_shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
}

static void until_another_leads(sim *t, const node *old, const char *what) {
    for (const uint64_t until = t->step + 6000; !t->failed; cluster_step(t)) {
        for (const node *n = t->nodes; n < t->nodes + t->count; n++)
            if (n != old && cnk_replica_role_of(first_lane_on(n)->replica) == CNK_ROLE_LEADER) return;
        if (t->step > until) violation(t, "%s, and no other node takes its partition", what);
    }
}

/* The leader's node beats on, while its shard or its links are dead. */
static void dead_in_sleep(sim *t, node *leader) {
    if (draw(t, 2) == 0)
        t->shards->apart[leader->index] = true;
    else
        t->shards->still_until[leader->index][first_lane_on(leader)->shard->index] = UINT64_MAX;
    until_another_leads(t, leader, "a sleeping leader's shard is gone");
    t->shards->apart[leader->index] = false;
    memset(t->shards->still_until, 0, sizeof t->shards->still_until);
}

/* The metadata rests, so shard 0 writes nothing. */
static void hung_disk(sim *t, node *leader) {
    cluster_steps(t, 3000); /* for the last checkpoint */
    leader = &t->nodes[cnk_replica_leader(first_lane_on(leader)->replica) - 1];
    t->filling = true;
    t->quiet_until = 0;
    leader->hung_until = UINT64_MAX;
    until_another_leads(t, leader, "a leader's disk hangs");
    leader->hung_until = 0;
}

/* Nodes 1 and 3 commit batches without node 2. Then node 3 goes, and node 1 starts on an older copy. Node 2 knows that, but its
 * shard 0 cannot say so. */
static void older_copy(sim *t, node *leader) {
    node *old = &t->nodes[0];
    (void)leader;
    power_off(t, old);
    sim_disk *copy = sim_disk_clone(old->disk, t->shards->seed);
    old->back_at = t->quiet_until = 0;
    cluster_until_well(t, -1, "after a copy");
    t->shards->apart[1] = true;
    cluster_steps(t, 500);
    cluster_until_well(t, 1, "without a node's pairs");
    power_off(t, old);
    power_off(t, &t->nodes[2]);
    sim_disk_free(old->disk);
    old->disk = copy;
    old->rots = true; /* so it may report the loss */
    old->back_at = 0;
    t->shards->apart[1] = false;
    t->shards->held[0][1] = true;
    cluster_steps(t, 300);
    t->shards->held[0][1] = false;
    t->shards->held[1][0] = true;
    cluster_steps(t, 1500);
    t->shards->held[1][0] = false;
    t->nodes[2].back_at = 0;
}

static void on_made(cnk_create_topics *op) { (void)op; }

/* Three commands that commit together. */
static void run_make(void *shard) {
    shards *s = the_sim->shards;
    for (int i = 0; i < 3; i++) {
        maker *m = &s->makers[i];
        snprintf(s->names[i], sizeof s->names[i], "late%u", (unsigned)the_sim->step + (unsigned)i);
        m->topic = (cnk_create_topic){.name = cnk_text_of(s->names[i]), .partitions = 2, .replication = -1};
        m->op = (cnk_create_topics){.timeout_ms = 1000, .topics = &m->topic, .topic_count = 1, .done = on_made};
        (void)cnk_broker_create_topics(shard, &m->op);
    }
}

/* The power fails when new streams are durable, but not the note that their topics are committed. Afterwards, further shards run
 * only once shard 0 has confirmed the metadata. */
static void late_shards(sim *t, node *leader) {
    t->quiet_until = 0;
    for (int round = 0; round < 4 && !t->failed; round++) {
        memset(t->shards->apart, true, sizeof t->shards->apart);
        sim_world_on(leader->world, 0, run_make, shard_of(leader));
        cluster_steps(t, 10 + draw(t, 30));
        memset(t->shards->apart, false, sizeof t->shards->apart);
        for (int i = 0; i < t->count; i++) {
            cluster_shut(t, &t->nodes[i], SIM_CRASH_POWER);
            for (int j = 1; j < SHARDS_MAX; j++) t->shards->still_until[i][j] = t->step + 600;
        }
        cluster_until_well(t, -1, "after shards have begun late");
    }
}

bool cluster_shards_scene(sim *t) {
    static void (*const scenes[])(sim *, node *) = {dead_in_sleep, hung_disk, older_copy, late_shards};
    if (!t->shards->is_scene) return false;
    t->calm = true;
    cluster_until_well(t, -1, "before a scene");
    cluster_steps(t, 500);
    t->quiet_until = UINT64_MAX;
    cluster_until_asleep(t, "before a scene");
    if (!t->failed) scenes[t->shards->seed % 4](t, &t->nodes[cluster_leader_of(t, &t->lanes[0])]);
    t->quiet_until = 0;
    if (!t->failed) cluster_until_well(t, -1, "after a scene");
    return true;
}

/* All nodes are slow at once, and must make progress while that lasts. A seed's scene is its number modulo 7:
 *  0. all fsyncs become slow: no leader changes, and batches take a few fsyncs. Then a leader dies, and is replaced;
 *  1. the disks are slow from the founding on;
 *  2. one node is silent, and the others pause together;
 *  3. all nodes pause again and again, each at its own time, from the founding on;
 *  4. one disk is slow: its node loses the lead until the disk is quick again;
 *  5. all disks become slow, and all nodes pause, at random times among the usual faults;
 *  6. all nodes pause together for long: no leader changes, and no node is taken for down.
 * From seed 6,770,000 on, two disks refuse all writes, or hang: leaders stay, and serve readers.
 * From seed 6,780,000 on, all disks mix quick and slow fsyncs, or one node pauses again and again: leaders soon stay.
 * From seed 6,790,000 on, nodes with thousands of partitions start again: on slow disks, or running a tenth of the time.
 *
 * The usual clients run with their checks, and their batches are read back. A further producer writes at a constant rate, and
 * must find each acknowledged batch at the leader (R20). */
#include "sim/cluster_world.h"

enum {
    SCENES = 7,
    UNWRITABLE_FROM = 6770000,
    UNEVEN_FROM = 6780000,
    CROWD_FROM = 6790000,
    CROWD = 2000,
    SENDS_MAX = 1000,
    SEND_STEPS = 40
};

#define LOAD_TOPIC "load"

typedef struct sending {
    bool busy;
    node *at;
    uint64_t step;
    cnk_produce op;
    cnk_produce_part part;
} sending;

typedef struct machine { /* in steps */
    uint64_t fsync;
    uint64_t runs, stands, phase; /* it does both in turn */
} machine;

/* Static, since a node that stops answers what is still open. */
static struct {
    machine machines[NODES];
    bool is_chaos, is_uneven, loads;
    int partitions;
    cnk_writer batch;
    sending sends[SENDS_MAX];
    uint64_t sent, acked, slowest;
    struct { /* asks for the end behind an acknowledged batch */
        bool due, busy;
        sending acked;
        cnk_list_offsets op;
        cnk_list_offsets_part part;
    } list;
} s;

static const cnk_replica *replica_on(const node *n, int partition) {
    if (!alive(n) || n->still_until == UINT64_MAX) return NULL;

    const cnk_meta_topic *topic = cnk_meta_topic_by_name(shard_of(n)->image, LOAD_TOPIC, sizeof LOAD_TOPIC - 1);
    const cnk_partition *p = topic ? partition_on(n, topic->partitions[partition].stream) : NULL;
    return p ? p->replica : NULL;
}

static node *leader_of(sim *t, int partition) {
    for (node *n = t->nodes; n < t->nodes + t->count; n++) {
        const cnk_replica *r = replica_on(n, partition);
        if (r && cnk_replica_role_of(r) == CNK_ROLE_LEADER) return n;
    }
    return NULL;
}

/* Returns the sum of the leaders' terms, or 0 if a partition has no leader. */
static uint64_t terms(sim *t) {
    uint64_t sum = 0;
    for (int i = 0; i < s.partitions; i++) {
        const node *leader = leader_of(t, i);
        if (leader == NULL) return 0;
        sum += cnk_replica_term(replica_on(leader, i));
    }
    return sum;
}

/* ---- the load and the machines ---- */

static void on_produced(cnk_produce *op) {
    sending *x = op->arg;
    x->busy = false;
    if (x->part.error != 0 || !alive(x->at)) return;

    if (!s.list.busy) {
        s.list.due = true;
        s.list.acked = *x;
    }

    s.acked++;
    if (the_sim->step - x->step > s.slowest) s.slowest = the_sim->step - x->step;
}

static void run_produce(void *arg) {
    sending *x = arg;
    if (cnk_broker_produce(shard_of(x->at), &x->op) != CNK_PENDING) on_produced(&x->op);
}

/* A paused leader gets no batch. So a partition without one is tried as seldom, or it would outweigh the others. */
static bool is_passed_over(const sim *t, const node *leader, int partition) {
    const node *n = leader ? leader : &t->nodes[partition % t->count];
    return !awake(t, n) && (leader || s.machines[n->index].stands > 0);
}

static void produce(sim *t) {
    const int partition = (int)below(t, (uint64_t)s.partitions);
    node *leader = leader_of(t, partition);
    if (is_passed_over(t, leader, partition)) return;

    sending *x = &s.sends[s.sent++ % SENDS_MAX];
    if (x->busy || leader == NULL) return;
    *x = (sending){.busy = true,
                   .at = leader,
                   .step = t->step,
                   .op = {.acks = -1,
                          .timeout_ms = 30000,
                          .version = 9,
                          .parts = &x->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = x},
                   .part = {.route = {.topic = cnk_text_of(LOAD_TOPIC), .partition = partition},
                            .data = s.batch.data,
                            .len = (uint32_t)s.batch.len}};
    sim_world_on(leader->world, leader->home, run_produce, x);
}

static void on_listed(cnk_list_offsets *op) {
    const sending *x = &s.list.acked;
    s.list.busy = false;
    if (op->parts->error == 0 && op->parts->offset <= x->part.base_offset && alive(x->at))
        violation(the_sim, "a slow leader's ListOffsets ends before a batch that it has acknowledged");
}

static void run_list(void *arg) {
    const cnk_route route = {.topic = cnk_text_of(LOAD_TOPIC), .partition = s.list.acked.part.route.partition};
    s.list.part = (cnk_list_offsets_part){.route = route, .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST};
    s.list.op = (cnk_list_offsets){.parts = &s.list.part, .part_count = 1, .done = on_listed};
    s.list.due = false;
    s.list.busy = true;
    if (cnk_broker_list_offsets(shard_of(arg), &s.list.op) != CNK_PENDING) on_listed(&s.list.op);
}

static void all_machines(machine m) {
    for (int i = 0; i < NODES; i++) s.machines[i] = m;
}

static void trouble_all(sim *t) {
    if (t->calm || chance(t, 1, 1000)) all_machines((machine){0});
    if (t->calm) return;

    if (chance(t, 1, 500))
        for (int i = 0; i < t->count; i++) s.machines[i].fsync = below(t, 200);
    if (chance(t, 1, 1500))
        for (int i = 0; i < t->count; i++) t->nodes[i].still_until = t->step + below(t, chance(t, 1, 4) ? 3000 : 600);
}

static void run_receive(void *arg) {
    connection *c = arg;
    cluster_pipe_take(the_sim, c->in, &c->there);
    (void)cluster_pipe_send(the_sim, c->in, &c->back);
}

/* The kernel delivers the bytes that a process has sent before its pause. */
static void deliver_for_paused(sim *t) {
    for (connection *c = t->connections; c < t->connections + t->connection_count; c++) {
        const node *from = &t->nodes[c->from], *to = &t->nodes[c->to];
        if (c->in && s.machines[c->from].stands > 0 && !awake(t, from) && awake(t, to))
            sim_world_on(to->world, 0, run_receive, c);
    }
}

static void on_step(sim *t) {
    if (s.is_chaos) trouble_all(t);
    deliver_for_paused(t);

    for (node *n = t->nodes; n < t->nodes + t->count; n++) {
        const machine *m = &s.machines[n->index];
        if (!alive(n)) continue;
        sim_world_slow_syncs(n->world, (s.is_uneven ? below(t, m->fsync + 1) : m->fsync) * SIM_MILLISECOND);
        if (!awake(t, n))
            sim_world_pause(n->world, STEP_US * SIM_MICROSECOND);
        else if (m->stands > 0 && (t->step + m->phase) % (m->runs + m->stands) == 0)
            n->still_until = t->step + m->stands;
        if (n->still_until == t->step) cluster_clients_woken(t, n);
    }

    node *asked = s.list.acked.at;
    if (s.list.due && awake(t, asked)) sim_world_on(asked->world, asked->home, run_list, asked);

    cluster_clients(t);
    if (s.loads && t->step % SEND_STEPS == 0) produce(t);
}

/* A beat tells the delays only together with the options that guard the node. */
static void on_node(node *n, node_event event) {
    if (event != NODE_OPENED) return;

    cnk_cluster *cluster = cnk_broker_cluster(n->broker);
    cnk_cluster_guards_set(cluster, &(cnk_guards){.told = true});
    sim_world_slow_syncs(n->world, s.machines[n->index].fsync * SIM_MILLISECOND);
}

/* ---- checks ---- */

static void until_led(sim *t, uint64_t most) {
    const uint64_t since = t->step;
    for (; !t->failed && terms(t) == 0; cluster_steps(t, 200))
        if (t->step > since + most) violation(t, "a partition has no leader after %d ms", (int)most);
    trace(t, "all have leaders after %d ms of %d", (int)(t->step - since), (int)most);
}

/* Writes for so many steps. At least that percentage of the batches must be acknowledged, each within `latency`. */
static void write_for(sim *t, uint64_t steps, uint64_t latency, uint64_t percent) {
    s.sent = s.acked = s.slowest = 0;
    s.loads = true;
    cluster_steps(t, steps);
    s.loads = false;
    for (uint64_t i = 0; i < latency && s.acked < s.sent; i++) cluster_steps(t, 1);

    trace(t, "%d of %d batches, within %d ms of %d", (int)s.acked, (int)s.sent, (int)s.slowest, (int)latency);
    if (s.acked == 0 || s.acked * 100 < s.sent * percent)
        violation(t, "%d of %d batches are acknowledged", (int)s.acked, (int)s.sent);
    if (s.slowest > latency) violation(t, "a batch takes %d ms, not %d", (int)s.slowest, (int)latency);
}

static void write_without_election(sim *t, uint64_t steps, uint64_t latency) {
    const uint64_t before = terms(t);
    write_for(t, steps, latency, 100);
    if (terms(t) != before) violation(t, "a leader has changed, though no other would do better");
}

static bool is_home(sim *t) {
    for (int i = 0; i < s.partitions; i++) {
        const node *n = leader_of(t, i);
        if (n == NULL) return false;
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(shard_of(n)->image, LOAD_TOPIC, sizeof LOAD_TOPIC - 1);
        if (topic->partitions[i].replicas[0] != n->index + 1) return false;
    }
    return true;
}

static void until_home(sim *t) {
    for (const uint64_t until = t->step + 2 * HEALING_STEPS; !t->failed && !is_home(t); cluster_steps(t, 200))
        if (t->step > until) violation(t, "the preferred leaders do not lead");
}

/* ---- scenes ---- */

static void begin(sim *t, int partitions) {
    static cnk_create_topic topic;
    cluster_begin_calm(t);
    s.partitions = partitions;
    topic = (cnk_create_topic){.name = cnk_text_of(LOAD_TOPIC), .partitions = partitions, .replication = REPLICAS};
    while (!t->failed && !awake(t, t->nodes)) cluster_step(t);
    cluster_create(t, t->nodes, &topic, 1);
    until_led(t, HEALING_STEPS);
    if (partitions == CROWD) return;

    if (s.machines[0].fsync == 0) until_home(t);
    t->filling = true; /* no topic comes and goes */
    t->quiet_until = 0;
    cluster_steps(t, 500);
}

static void disks_become_slow(sim *t) {
    const uint64_t fsync = 1000 + below(t, 4000);
    begin(t, 2);
    if (t->failed) return;

    for (int i = 0; i < t->count; i++) s.machines[i].fsync = fsync > 3000 ? fsync / 2 : fsync - below(t, fsync / 4);
    s.machines[leader_of(t, 0)->index].fsync = fsync;
    write_without_election(t, 8 * fsync, 7 * fsync / 2);
    if (t->failed) return;

    node *dead = leader_of(t, 0);
    cluster_shut(t, dead, SIM_CRASH_POWER);
    dead->back_at = UINT64_MAX;
    until_led(t, 30 * fsync);
    write_for(t, 2 * fsync, 5 * fsync, 100);
    dead->back_at = 0;
}

static void founded_on_slow_disks(sim *t) {
    const uint64_t fsync = 1400 + below(t, 800);
    all_machines((machine){.fsync = fsync});
    begin(t, 4);
    write_without_election(t, 8 * fsync, 5 * fsync);
}

static void majority_pauses(sim *t) {
    const machine m = {.runs = 2000 + below(t, 1500), .stands = 2200 + below(t, 1500)};
    begin(t, 4);
    t->nodes[any_node(t)].still_until = UINT64_MAX;
    t->quiet_until = t->step + 6000;
    cluster_steps(t, 6000);
    until_led(t, 5000);

    all_machines(m);
    write_without_election(t, 3 * (m.runs + m.stands), m.runs + m.stands);
}

static void throttle(sim *t, uint64_t runs, uint64_t stands) {
    for (int i = 0; i < t->count; i++)
        s.machines[i] = (machine){.runs = runs, .stands = stands, .phase = below(t, runs + stands)};
}

static void all_pause(sim *t) {
    const uint64_t runs = 700 + below(t, 800), stands = 700 + below(t, 900);
    throttle(t, runs, stands);
    cluster_begin_calm(t);
    cluster_steps(t, 4 * (runs + stands));
    begin(t, 4);
    write_without_election(t, 6 * (runs + stands), 3 * (runs + stands));
}

static void one_slow_disk(sim *t) {
    begin(t, 2);
    if (t->failed) return;

    const node *slow = leader_of(t, 0);
    t->quiet_until = UINT64_MAX;
    s.machines[slow->index].fsync = 1600 + below(t, 3000);
    s.loads = true;
    cluster_steps(t, 2500);
    if (leader_of(t, 0) == slow || terms(t) == 0) violation(t, "the only slow node keeps the lead");
    cluster_steps(t, 5000);
    write_without_election(t, 20000, 500);

    all_machines((machine){0});
    s.loads = true;
    until_home(t);
}

static void uneven_disks(sim *t) {
    begin(t, 4);
    s.is_uneven = s.loads = true;
    all_machines((machine){.fsync = 4000});
    cluster_steps(t, 20000);
    until_led(t, 60000);

    s.loads = false;
    cluster_steps(t, 12000);
    write_without_election(t, 80000, 16000);
}

/* The followers have stored an entry that the leader's disk refuses. Readers get only the older ones (shard/early_ack.c). */
static bool leader_lacks_entries(const sim *t, const lane *l) {
    const int at = cluster_leader_of(t, l);
    if (at < 0) return false;

    const char *name = cluster_topics[l->topic];
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(shard_of(&t->nodes[at])->image, name, strlen(name));
    const cnk_replica *r = partition_on(&t->nodes[at], topic->partitions[l->partition].stream)->replica;
    return cnk_replica_decided_index(r) > cnk_replica_commit_index(r);
}

/* With a fourth node, some partitions still have a majority that writes. */
static void expect_readable(sim *t, uint64_t terms_before) {
    if (terms(t) == 0 || (t->count == REPLICAS && terms(t) != terms_before))
        violation(t, "a leader has gone, though no other can be elected");

    for (int i = 0; i < LANES && !t->failed; i++)
        if (t->lanes[i].sequence > 0 && !leader_lacks_entries(t, &t->lanes[i])) cluster_read_all(t, &t->lanes[i]);
}

static void majority_cannot_write(sim *t) {
    enum { IN_TURN, TOGETHER, AFTER_A_DEATH, HUNG, WAYS, HUNG_STEPS = 90000 };
    const uint64_t way = t->run->seed / 2 % WAYS;
    begin(t, 3);
    if (t->failed) return;

    node *first = leader_of(t, 0), *second = leader_of(t, 1);
    s.loads = true;
    t->quiet_until = UINT64_MAX;
    if (way == AFTER_A_DEATH) {
        cluster_shut(t, first, SIM_CRASH_PROCESS);
        first->back_at = UINT64_MAX;
    }
    sim_disk_refuse_writes(first->disk, way != HUNG);
    if (way == IN_TURN || way == AFTER_A_DEATH) cluster_steps(t, 6000);

    const uint64_t before = terms(t);
    sim_disk_refuse_writes(second->disk, way != HUNG);
    if (way != HUNG) cluster_steps(t, 8000);

    /* An fsync that begins during the hang ends with the hang. */
    for (uint64_t left = HUNG_STEPS; way == HUNG && left > 10000; left -= 1000) {
        s.machines[first->index].fsync = s.machines[second->index].fsync = left;
        cluster_steps(t, 1000);
    }

    s.loads = false;
    cluster_steps(t, 100);
    for (const sending *x = s.sends; x < s.sends + SENDS_MAX && way != HUNG; x++)
        if (x->busy && awake(t, x->at)) violation(t, "a producer waits for disks that refuse all writes");
    expect_readable(t, before);

    all_machines((machine){0});
    first->back_at = 0;
    for (int i = 0; i < t->count; i++) sim_disk_refuse_writes(t->nodes[i].disk, false);
    cluster_steps(t, way == HUNG ? HUNG_STEPS / 10 + 15000 : 4000); /* a slow fsync may take a tenth longer */
    until_led(t, HEALING_STEPS);
    write_for(t, 2000, 5000, 70); /* some leaders go home meanwhile */
}

static void one_node_pauses(sim *t) {
    begin(t, 3);
    s.machines[any_node(t)] = (machine){.runs = 300, .stands = 1200};
    s.loads = true;
    cluster_steps(t, 12000);
    write_without_election(t, 30000, 2000);
}

static void one_long_pause(sim *t) {
    begin(t, 4);
    const uint64_t before = terms(t), end = t->step + 3000 + below(t, 20000);
    for (int i = 0; i < t->count; i++) t->nodes[i].still_until = end + below(t, 100);

    for (; t->step < end + 1000 && !t->failed; cluster_step(t))
        for (int i = 0; i < t->count * t->count; i++)
            if (!cnk_broker_node_up(t->nodes[i / t->count].broker, i % t->count + 1))
                violation(t, "a node takes another for down after its own pause");

    if (terms(t) != before) violation(t, "a pause of all nodes changes a leader");
    if (shard_of(t->nodes)->pauses.longest[0].ms < 2500) violation(t, "a node has not noticed its pause");
    write_without_election(t, 500, 500);
}

static void among_faults(sim *t) {
    s.is_chaos = true;
    for (int i = 0; i < t->count; i++) t->nodes[i].back_at = 0;
    cluster_steps(t, CHAOS_STEPS + below(t, CHAOS_STEPS));
    cluster_heal(t);
}

static void crowd_options(cnk_broker_options *o) {
    o->compaction_backoff_ms = 15000;
    o->scrub_ms = 0;
}

/* The usual quick rounds of uploads and compaction over all partitions would take most of the time. */
static void crowd_starts(sim *t) {
    sim_store_free(t->store);
    t->store = NULL;
    t->own_options = crowd_options;
    begin(t, CROWD);
    cluster_steps(t, 1000); /* they fall asleep */
    for (int i = 0; i < t->count; i++) cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS);

    t->starved_bytes = (size_t)20 * CNK_FRAME_MESSAGE_BYTES;
    if (t->run->seed / 2 % 2)
        throttle(t, 100, 900);
    else
        all_machines((machine){.fsync = 1400 + below(t, 600)});
    until_led(t, 3 * HEALING_STEPS / 2);
    write_for(t, 10000, 20000, 70); /* some leaders go home meanwhile */
}

void cluster_slow(sim *t) {
    static void (*const scenes[SCENES])(sim * t) = {disks_become_slow, founded_on_slow_disks, majority_pauses,
                                                    all_pause,         one_slow_disk,         among_faults,
                                                    one_long_pause};
    cnk_batch_builder b;
    memset(&s, 0, sizeof s);
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cluster_batch_finish(&b, &(cnk_record_spec){.timestamp = 1700000000000, .value = "x", .value_len = 1}, &s.batch);
    t->own_clients = on_step;
    t->own_service = on_node;
    t->grows.so = false;

    if (t->run->seed >= CROWD_FROM)
        crowd_starts(t);
    else if (t->run->seed >= UNEVEN_FROM)
        (t->run->seed / 2 % 2 ? one_node_pauses : uneven_disks)(t);
    else if (t->run->seed >= UNWRITABLE_FROM)
        majority_cannot_write(t);
    else
        scenes[t->run->seed % SCENES](t);

    s.loads = false;
    all_machines((machine){0});
    cluster_calm(t);
    t->quiet_until = UINT64_MAX;
    if (s.partitions != CROWD) cluster_steps(t, 6000); /* the last slow fsyncs end */
    for (int i = 0; i < LANES && !t->failed && !s.is_chaos; i++)
        if (t->lanes[i].sequence > 0) cluster_read_all(t, &t->lanes[i]);

    for (int i = 0; i < t->count; i++) cluster_shut(t, &t->nodes[i], SIM_CRASH_PROCESS); /* sends borrow the batch */
    cnk_writer_free(&s.batch);
}

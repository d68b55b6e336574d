/* Deleted keys in a simulated cluster. One producer writes keys to a compacted topic, and a little later deletes most of them. Tombstones go as
 * soon as compaction lets them. In the end the partition is moved, and each replica is read. Checked:
 *  - a key whose deletion was acknowledged is gone, also from a replica that was copied or was away meanwhile;
 *  - the other keys are there. */
#include "broker/controller/catch_up.h"
#include "sim/cluster_world.h"

enum { KEYS_MAX = 1500, LAG = 40, PRODUCER = 2000, PAUSE_MS = 2000 };
#define FIRST_MS INT64_C(1700000000000) /* a record's timestamp is this, and its number */

typedef struct cluster_keys {
    maker maker;
    int32_t sequence; /* of the next record: an even one sets a key, an odd one deletes an earlier key */
    int at;
    bool busy, ended;
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
    bool there[KEYS_MAX]; /* as the replica says that is being read */
} cluster_keys;

static const cnk_text topic = {KEYS_TOPIC, sizeof KEYS_TOPIC - 1};

/* Every third key stays: it is set again instead. */
static int key_of(int32_t sequence) { return sequence % 2 && sequence / 2 >= LAG ? sequence / 2 - LAG : sequence / 2; }
static bool deletes(int32_t sequence) { return sequence % 2 && sequence / 2 >= LAG && key_of(sequence) % 3 != 0; }

void cluster_keys_new(sim *t) { t->keys = calloc(1, sizeof *t->keys); }

void cluster_keys_free(sim *t) {
    if (t->keys) cnk_writer_free(&t->keys->bytes);
    free(t->keys);
}

/* ---- writing ---- */

static void on_made(cnk_create_topics *op) {
    maker *m = op->arg;
    m->busy = false;
    m->there =
        alive(&the_sim->nodes[m->at]) && (op->topics[0].error == 0 || op->topics[0].error == CHRONIK_ETOPICEXISTS);
}

static void run_make(void *arg) {
    static const cnk_topic_setting settings[] = {{{"cleanup.policy", 14}, {"compact", 7}},
                                                 {{"min.cleanable.dirty.ratio", 25}, {"0", 1}},
                                                 {{"delete.retention.ms", 19}, {"0", 1}}};
    maker *m = arg;
    m->topic =
        (cnk_create_topic){.name = topic, .partitions = 1, .replication = -1, .settings = settings, .setting_count = 3};
    m->op = (cnk_create_topics){.timeout_ms = 1000, .topics = &m->topic, .topic_count = 1, .done = on_made, .arg = m};
    m->busy = cnk_broker_create_topics(shard_of(&the_sim->nodes[m->at]), &m->op) == CNK_PENDING;
}

static void on_produced(cnk_produce *op) {
    cluster_keys *k = op->arg;
    k->busy = false;
    if (k->part.error == 0 && alive(&the_sim->nodes[k->at]))
        k->sequence++;
    else
        k->at = (int)any_node(the_sim);
}

static void run_produce(void *arg) {
    static const char value[1000] = "a value";
    cluster_keys *k = arg;
    const int key = key_of(k->sequence);
    const bool gone = deletes(k->sequence);
    const cnk_record_spec r = {.timestamp = FIRST_MS + k->sequence,
                               .key = &key,
                               .key_len = sizeof key,
                               .value = gone ? NULL : value,
                               .value_len = gone ? 0 : sizeof value};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, PRODUCER, 0, k->sequence);
    cluster_batch_finish(&b, &r, &k->bytes);
    k->part = (cnk_produce_part){.route = {.topic = topic}, .data = k->bytes.data, .len = (uint32_t)k->bytes.len};
    k->op = (cnk_produce){.acks = -1,
                          .timeout_ms = ANSWER_MS,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .parts = &k->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = k};
    k->busy = true;
    const int rc = cnk_broker_produce(shard_of(&the_sim->nodes[k->at]), &k->op);
    if (rc == CNK_DONE) on_produced(&k->op);
    if (rc < 0) k->busy = false;
}

void cluster_keys_step(sim *t) {
    cluster_keys *k = t->keys;
    if (k->busy || k->maker.busy || k->ended || k->sequence == 2 * KEYS_MAX) return;
    if (!k->maker.there || !awake(t, &t->nodes[k->at]) || !t->nodes[k->at].ready)
        k->maker.at = k->at = (int)any_node(t);
    node *n = &t->nodes[k->at];
    if (!awake(t, n) || !n->ready) return;
    if (k->maker.there)
        sim_world_on(n->world, n->home, run_produce, k);
    else if (chance(t, 1, 20))
        sim_world_on(n->world, n->home, run_make, &k->maker);
}

/* ---- reading ---- */

void cluster_keys_read(sim *t, const cnk_batch *batch) {
    if (batch->count > 0) t->keys->there[key_of(batch->base_sequence)] = !deletes(batch->base_sequence);
}

/* Of a replica that ends there; a record's offset is its sequence. -1: all are as they should be. */
static int wrong_key(const cluster_keys *k, int64_t end) {
    bool wanted[KEYS_MAX] = {false};
    for (int32_t s = 0; s < end; s++) wanted[key_of(s)] = !deletes(s);
    for (int key = 0; key < KEYS_MAX; key++)
        if (k->there[key] != wanted[key]) return key;
    return -1;
}

/* Reads the node's own replica to its end, which is at `least` or behind it, and returns that. */
static int64_t read_keys(sim *t, int at, int64_t least) {
    static const lane l = {.topic = KEYS};
    const uint64_t until = t->step + HEALING_STEPS;
    reader *r = &t->reader;
    int64_t offset = 0, end = -1;
    memset(t->keys->there, 0, sizeof t->keys->there);
    r->any_replica = true;
    for (; end < least && !t->failed; cluster_step(t)) {
        if (t->step > until) violation(t, "node %d: its keys cannot be read", at + 1);
        cluster_ask(t, r, &l, at, offset);
        while (r->busy && !t->failed) cluster_step(t);
        if (r->busy) break; /* it ends with its node */
        if (r->part.error == 0) cluster_take_batches(t, r, &offset, NULL);
        if (r->part.error == 0 && (offset == r->part.high_watermark || r->part.slice_count == 0))
            end = r->part.high_watermark;
        sim_world_on(t->nodes[at].world, t->nodes[at].home, run_fetch_end, r);
    }
    r->any_replica = false;
    return end;
}

/* A tombstone may go while the reader is between its key's record and it. So a wrong key counts when it is seen twice. */
static void judge(sim *t, int at, int64_t least) {
    const int key = wrong_key(t->keys, read_keys(t, at, least));
    if (key >= 0 && wrong_key(t->keys, read_keys(t, at, least)) == key)
        violation(t, "node %d: key %d is %s", at + 1, key, t->keys->there[key] ? "back" : "lost");
}

static const cnk_meta_partition *keys_partition(const node *n) {
    return cnk_meta_topic_by_name(shard_of(n)->image, topic.p, topic.len)->partitions;
}

/* ---- the end ---- */

static bool is_moving(const node *n) {
    const cnk_meta_move *m = cnk_meta_move_of(cnk_meta_topic_by_name(shard_of(n)->image, topic.p, topic.len), 0);
    return m && m->previous.count > 0;
}

static bool has_keys(const node *n) {
    const uint64_t stream = keys_partition(n)->stream;
    return cnk_controller_replica(cnk_nodes_of(n->broker, stream), stream) != NULL;
}

/* The partition leaves its first node. The leader pauses after each part of the copy, as under a throttle, and the writer goes on. */
static void move_slowly(sim *t) {
    const uint64_t until = t->step + HEALING_STEPS;
    const node *first = &t->nodes[0];
    const int32_t leaves = keys_partition(first)->replicas[0];
    const node *comes = NULL;
    uint64_t paid[NODES] = {0};
    for (int i = 0; i < NODES; i++)
        if (i + 1 != leaves && !has_keys(&t->nodes[i])) comes = &t->nodes[i];
    while (!t->failed && (keys_partition(first)->replicas[0] == leaves || is_moving(first) || t->move.busy)) {
        if (t->step > until) violation(t, "the keys do not move");
        if (!t->move.busy && keys_partition(first)->replicas[0] == leaves) {
            for (int32_t i = 0; i < REPLICAS; i++) t->move.nodes[i] = (leaves + i) % NODES + 1;
            t->move.at = 0;
            t->move.part = (cnk_reassign_part){.topic = topic, .nodes = t->move.nodes, .node_count = REPLICAS};
            sim_world_on(first->world, first->home, cluster_run_reassign, t);
        }
        for (int i = 0; i < NODES; i++) {
            _Atomic uint64_t *free_ns = &cnk_controller_shared(t->nodes[i].broker->nodes)->copies_free_ns;
            if (*free_ns != paid[i]) atomic_fetch_add(free_ns, PAUSE_MS * SIM_MILLISECOND);
            paid[i] = atomic_load(free_ns);
        }
        cluster_step(t);
        if (comes == NULL || !has_keys(comes)) continue;
        judge(t, comes->index, 0); /* as it was copied */
        comes = NULL;
    }
}

static void until_answered(sim *t, bool ends) {
    const uint64_t until = t->step + HEALING_STEPS;
    while (!t->failed && (!t->keys->maker.there || (ends && t->keys->busy) || !cluster_metadata_is_alike(t))) {
        t->keys->ended = ends && t->keys->maker.there;
        cluster_step(t);
        if (t->step > until) violation(t, "the writer of keys is not answered");
    }
    t->keys->ended = ends;
}

void cluster_keys_end(sim *t) {
    until_answered(t, false);
    if (!t->failed && t->count == NODES) move_slowly(t);
    until_answered(t, true);
    for (unsigned i = 0; !t->failed && i < keys_partition(&t->nodes[0])->replica_count; i++)
        judge(t, keys_partition(&t->nodes[0])->replicas[i] - 1, t->keys->sequence);
}

/* Proves a cluster: three whole brokers, each in a simulated world with its disk, log and packs, and between them connections that delay, take little,
 * stand still one way, and break. Nodes are killed, lose their power, stand still, and come back; one may lose its disk. In every other seed there are
 * four, and partitions move between them.
 *
 *     sim_cluster [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Clients make topics at any node, and write to whichever leads; what was not answered they send again, with the same sequence. Checked:
 *  - while it runs: no node finds its log damaged, and nobody is told that an acknowledged batch is missing;
 *  - when nothing is in the way: within a bounded time every topic is there, every partition has one leader, and every client is answered;
 *  - clients are answered while one node's disk hangs;
 *  - records that are damaged on one node's disk reach no reader, and its replicas are replaced;
 *  - in the end all nodes say that all replicas are in sync;
 *  - in the end each partition is led by its first replica;
 *  - a cluster without a secret that gets one, node by node, wants proofs of all in the end;
 *  - where nobody asks for anything, partitions sleep, and whoever dies then is missed all the same;
 *  - each acknowledged batch is at its offset, once, and in order, whichever node is asked: one after the other is taken away, and the next leader read.
 * With --bug a known mistake is put back; the run then succeeds when it is found, and says after how many seeds.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "broker/nodes.h"
#include "cluster/internal.h"
#include "codec/codec.h"
#include "record/record.h"
#include "replica/internal.h"
#include "sim/io_sim.h"
#include "sim/program.h"
#include "sim/store_sim.h"
#include "tier/tier.h"

enum {
    NODES = 4, /* or one fewer */
    REPLICAS = 3,
    TOPICS = 2,
    PARTITIONS = 2,
    LANES = TOPICS * PARTITIONS, /* a producer for each partition */
    BATCHES_MAX = 4000,
    STEP_US = 1000,
    TICK_MS = 5,
    CHAOS_STEPS = 4000,
    HEALING_STEPS = 60000, /* longer than files of the log wait that could not be emptied: lib/tier/convert.c */
    ANSWER_MS = 300,
    CHUNK_MAX = 30000,
    PIPE_MAX = 200000
};

typedef struct chunk {
    struct chunk *next;
    uint64_t at;
    size_t len, taken;
    uint8_t bytes[];
} chunk;

typedef struct pipe_end { /* what is on its way, one way */
    chunk *first, **end;
    size_t bytes;
} pipe_end;

typedef struct connection {
    int from, to;
    cnk_link_class class_;
    cnk_link *out, *in; /* out: at `from` */
    pipe_end there, back;
    uint64_t next;
} connection;

typedef struct node {
    int index;
    sim_disk *disk;
    sim_world *world; /* NULL: it is down */
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_broker *broker;
    const chronik_loop *loop;
    sim_store_door door;
    cnk_objects *objects;
    bool ready, drained, stopped;
    uint8_t disks; /* that it has lost */
    bool knows;    /* the secret */
    bool proofs;   /* has written down that all prove who they are */
    uint64_t back_at, still_until, hung_until;
    bool rots; /* bits of records flip on its disk */
} node;

typedef struct lane {
    int topic, partition, at; /* at: the node that is asked */
    int32_t sequence;
    bool busy, lost; /* lost: its node has died meanwhile */
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
    int64_t acked[BATCHES_MAX];
} lane;

typedef struct maker { /* of a topic */
    bool busy, lost, there;
    int at;
    cnk_create_topics op;
    cnk_create_topic topic;
} maker;

typedef struct churn { /* a topic that comes and goes */
    bool busy, there;
    int at;
    cnk_create_topics make;
    cnk_create_topic made;
    cnk_delete_topics drop;
    cnk_delete_topic dropped;
} churn;

typedef struct reader {
    cnk_fetch op;
    cnk_fetch_part part;
    bool busy;
    int at;
    const lane *lane; /* NULL: nothing was asked */
} reader;

typedef struct sim {
    sim_run *run;
    cnk_rng rng;
    node nodes[NODES];
    connection connections[NODES * (NODES - 1) * CNK_LINK_CLASSES];
    size_t connection_count;
    bool cut[NODES][NODES], calm, failed;
    enum {
        OPEN,
        SECRET,
        CHANGES
    } secrets;  /* CHANGES: each node gets it at one of its starts, and proofs are wanted once all have it */
    bool small; /* the log: whoever was away needs what is in packs */
    uint64_t step, quiet_until; /* quiet: clients do nothing, and partitions fall asleep */
    uint16_t sleep_ticks;
    bool naps;        /* there are such times while nodes fail */
    sim_store *store; /* of all nodes; NULL: there is none */
    uint64_t local_bytes, segment_bytes;
    lane lanes[LANES];
    maker makers[TOPICS];
    churn churn;
    int count; /* of nodes */
    struct {
        bool busy, lost;
        int at;
        int32_t nodes[NODES];
        cnk_reassign op;
        cnk_reassign_part part;
    } move;
    struct { /* a node whose disk is gone waits until it is let in */
        int node, at;
        bool waits, busy, done;
    } replaced;
    reader reader;
    reader tail,
        woken
            [LANES]; /* ask for what comes behind the last batch that was acknowledged: any node, and one that has stood still */
} sim;

static sim *the_sim;
static struct { uint64_t acked, repeated, kills, resets, refused, refilled, moves, disks, woken, repaired; } totals;
static const char *const topic_names[TOPICS] = {"one", "two"};

static uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static uint64_t any_node(sim *t) { return below(t, (uint64_t)t->count); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }

static void violation(sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void violation(sim *t, const char *format, ...) {
    va_list args;
    if (t->failed) return;
    t->failed = true;
    va_start(args, format);
    int used = snprintf(t->run->what, sizeof t->run->what, "step %llu: ", (unsigned long long)t->step);
    vsnprintf(t->run->what + used, sizeof t->run->what - (size_t)used, format, args);
    va_end(args);
}

static void trace(const sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void trace(const sim *t, const char *format, ...) {
    va_list args;
    if (!t->run->trace) return;
    printf("%llu ", (unsigned long long)t->step);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    puts("");
}

static bool alive(const node *n) { return n->world && !sim_world_dead(n->world); }
static bool awake(const sim *t, const node *n) { return alive(n) && n->still_until <= t->step; }
static cnk_shard *shard_of(const node *n) { return cnk_broker_shard(n->broker, 0); }

/* ---- connections ---------------------------------------------------------------------------------------------------- */

static void pipe_clear(pipe_end *p) {
    for (chunk *c; (c = p->first) != NULL;) {
        p->first = c->next;
        free(c);
    }
    p->end = &p->first;
    p->bytes = 0;
}

static void on_wake(void *arg) { (void)arg; } /* every step looks at all */

static void run_close_out(void *arg) { cnk_link_close(((connection *)arg)->out); }
static void run_close_in(void *arg) { cnk_link_close(((connection *)arg)->in); }

static void disconnect(sim *t, connection *c) {
    if (c->out) sim_world_on(t->nodes[c->from].world, 0, run_close_out, c);
    if (c->in) sim_world_on(t->nodes[c->to].world, 0, run_close_in, c);
    c->out = c->in = NULL;
    pipe_clear(&c->there);
    pipe_clear(&c->back);
    c->next = t->step + below(t, t->calm ? 5 : 100);
}

static void run_dial(void *arg) {
    connection *c = arg;
    cnk_cluster *cluster = cnk_broker_cluster(the_sim->nodes[c->from].broker);
    if (cnk_link_dialled(cluster, c->to + 1, c->class_, on_wake, NULL, &c->out) != 0) abort();
}
static void run_accept(void *arg) {
    connection *c = arg;
    if (cnk_link_accepted(cnk_broker_cluster(the_sim->nodes[c->to].broker), on_wake, NULL, &c->in) != 0) abort();
}
static void run_refused(void *arg) {
    const connection *c = arg;
    cnk_cluster_refused(cnk_broker_cluster(the_sim->nodes[c->from].broker), c->to + 1);
}

static void send_some(sim *t, cnk_link *l, pipe_end *p) {
    struct iovec iov[8];
    while (p->bytes < PIPE_MAX) {
        const int n = cnk_link_send(l, iov, 8);
        size_t len = 0, room = t->calm ? CHUNK_MAX : 1 + below(t, CHUNK_MAX);
        for (int i = 0; i < n; i++) len += iov[i].iov_len;
        if (len == 0) return;
        if (len > room) len = room;
        chunk *c = malloc(sizeof *c + len);
        *c = (chunk){.at = t->step + 1 + below(t, t->calm ? 2 : 8), .len = len};
        size_t at = 0;
        for (int i = 0; i < n && at < len; i++) {
            const size_t part = iov[i].iov_len < len - at ? iov[i].iov_len : len - at;
            memcpy(c->bytes + at, iov[i].iov_base, part);
            at += part;
        }
        cnk_link_sent(l, len);
        *p->end = c;
        p->end = &c->next;
        p->bytes += len;
        if (!t->calm && chance(t, 1, 4)) return;
    }
}

static void take_some(const sim *t, cnk_link *l, pipe_end *p) {
    void *to;
    size_t room;
    for (chunk *c; (c = p->first) != NULL && c->at <= t->step && cnk_link_space(l, &to, &room);) {
        const size_t len = c->len - c->taken < room ? c->len - c->taken : room;
        memcpy(to, c->bytes + c->taken, len);
        c->taken += len;
        cnk_link_added(l, len);
        if (c->taken < c->len) continue;
        p->first = c->next;
        if (p->first == NULL) p->end = &p->first;
        p->bytes -= c->len;
        free(c);
    }
}

static void run_out(void *arg) {
    connection *c = arg;
    send_some(the_sim, c->out, &c->there);
    take_some(the_sim, c->out, &c->back);
}
static void run_in(void *arg) {
    connection *c = arg;
    take_some(the_sim, c->in, &c->there);
    send_some(the_sim, c->in, &c->back);
}

static void connections(sim *t) {
    for (size_t i = 0; i < t->connection_count; i++) {
        connection *c = &t->connections[i];
        node *from = &t->nodes[c->from], *to = &t->nodes[c->to];
        if (!awake(t, from)) continue;
        if (c->out == NULL && t->step >= c->next && !t->cut[c->from][c->to]) {
            if (to->world == NULL) {
                totals.refused++;
                sim_world_on(from->world, 0, run_refused, c);
                c->next = t->step + 200;
            } else if (alive(to)) {
                sim_world_on(from->world, 0, run_dial, c);
                sim_world_on(to->world, 0, run_accept, c);
            }
            continue;
        }
        if (c->out == NULL || t->cut[c->from][c->to]) continue;
        sim_world_on(from->world, 0, run_out, c);
        if (awake(t, to)) sim_world_on(to->world, 0, run_in, c);
        const bool reset = !t->calm && chance(t, 1, 3000);
        totals.resets += reset;
        if (reset || cnk_link_over(c->out) || cnk_link_over(c->in)) disconnect(t, c);
    }
}

/* ---- nodes ------------------------------------------------------------------------------------------------------------ */

static void on_ready(void *arg) { ((node *)arg)->ready = true; }
static void on_fenced(void *arg, const chronik_error *why) {
    if (alive(arg)) violation(the_sim, "node %d: %s", ((const node *)arg)->index + 1, why->text);
}
static void on_notice(void *arg, int code, const char *text) {
    const node *n = arg;
    trace(the_sim, "node %d says: %s", n->index + 1, text);
    const bool early =
        code == CHRONIK_EPROTO && the_sim->replaced.done; /* not all know the new disk at the same moment */
    if (alive(n) && !early &&
        ((code == CHRONIK_ECORRUPT && (!n->rots || strstr(text, "contradicts"))) || code == CHRONIK_EPROTO))
        violation(the_sim, "node %d: %s", n->index + 1, text);
}
static void on_proved(void *arg) { ((node *)arg)->proofs = true; }
static void on_sealed(void *arg, uint32_t file_seq) { cnk_tier_sealed(((node *)arg)->tier, file_seq); }
static void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    if (alive(arg) && !((const node *)arg)->rots)
        violation(the_sim, "node %d: stream %llu: %s", ((const node *)arg)->index + 1, (unsigned long long)stream,
                  what->text);
}
static const cnk_tier_events tier_events = {NULL, NULL, on_damaged, NULL, NULL};
static void on_drained(void *arg) { ((node *)arg)->drained = true; }
static void on_stopped(void *arg, int code) { (void)code, ((node *)arg)->stopped = true; }
static void run_drain(void *arg) { cnk_tier_drain(((node *)arg)->tier, on_drained, arg); }
static void run_stop(void *arg) { cnk_broker_stop(((node *)arg)->broker, on_stopped, arg); }
static void run_tier_start(void *arg) { cnk_tier_start(((node *)arg)->tier); }

static void settle(node *n, const bool *condition) {
    for (int i = 0; i < 2000000 && !*condition; i++) (void)sim_world_step(n->world);
    if (!*condition) violation(the_sim, "node %d: a dead broker does not stop", n->index + 1);
}

static void run_fetch_end(void *arg) { cnk_broker_fetch_end(&((reader *)arg)->op); }

/* What it claims after its death was never heard. */
static void end_tail(reader *r, const node *n) {
    if (r->at != n->index) return;
    if (r->lane) sim_world_on(n->world, 0, run_fetch_end, r);
    r->lane = NULL;
    r->busy = false;
}

static void shut(sim *t, node *n, sim_crash how) {
    if (n->world == NULL) return;
    for (int i = 0; i < LANES; i++) t->lanes[i].lost |= t->lanes[i].busy && t->lanes[i].at == n->index;
    for (int i = 0; i < TOPICS; i++) t->makers[i].lost |= t->makers[i].busy && t->makers[i].at == n->index;
    if (t->replaced.at == n->index) t->replaced.busy = false;
    sim_world_kill(n->world);
    sim_world_limp(n->world);
    for (size_t i = 0; i < t->connection_count; i++)
        if (t->connections[i].out && (t->connections[i].from == n->index || t->connections[i].to == n->index))
            disconnect(t, &t->connections[i]);
    if (n->broker) {
        n->drained = n->stopped = false;
        sim_world_on(n->world, 0, run_drain, n);
        settle(n, &n->drained);
        sim_world_on(n->world, 0, run_stop, n);
        settle(n, &n->stopped);
        end_tail(&t->tail, n);
        for (int i = 0; i < LANES; i++) end_tail(&t->woken[i], n);
    }
    for (int i = 0; i < 200000 && sim_world_jobs_waiting(n->world) > 0; i++) (void)sim_world_step(n->world);
    sim_world_run(n->world, SIM_SECOND);
    if (n->broker) {
        cnk_members_stats members;
        cnk_broker_members_get(n->broker, &members);
        totals.refilled += members.refilled;
        totals.repaired += members.repaired;
    }
    cnk_broker_free(n->broker);
    cnk_tier_free(n->tier);
    cnk_wal_free(n->wal);
    cnk_objects_free(n->objects);
    n->objects = NULL;
    n->broker = NULL;
    n->tier = NULL;
    n->wal = NULL;
    t->run->calls += sim_world_calls(n->world);
    t->run->worlds++;
    sim_world_free(n->world);
    sim_disk_crash(n->disk, how);
    n->world = NULL;
    totals.kills++;
}

static cnk_voter voter(int i, uint8_t disks) {
    cnk_voter v = {.node = i + 1};
    memset(v.directory.bytes, i + 1 + disks * 16, sizeof v.directory.bytes);
    return v;
}

static void boot(sim *t, node *n) {
    static const bool never = false;
    static const cnk_meta_node addresses[NODES] = {{.port = 1, .host = "one"},
                                                   {.port = 2, .host = "two"},
                                                   {.port = 3, .host = "three"},
                                                   {.port = 4, .host = "four"}};
    chronik_error err = CHRONIK_ERROR_INIT;
    sim_world_options so = SIM_WORLD_OPTIONS_INIT;
    so.seed = below(t, UINT64_MAX);
    so.coverage = t->run->coverage;
    n->world = sim_world_new(n->disk, &so);
    n->ready = false;
    n->loop = sim_world_loop(n->world, 0);
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = "wal";
    wo.file_bytes = 100000;
    wo.budget_bytes = t->small ? 400000 : 4 << 20;
    wo.cache_bytes = 1 << 20;
    if (t->store) wo.seal_after_ms = 300;
    cnk_tier_options to = CNK_TIER_OPTIONS_INIT;
    to.dir = "packs";
    to.retry_ms = 5;
    to.pool_bytes = 4 << 20;
    cnk_broker_options o = CNK_BROKER_OPTIONS_INIT;
    o.node_id = n->index + 1;
    o.directory_id = voter(n->index, n->disks).directory;
    memset(o.cluster_id.bytes, 77, sizeof o.cluster_id.bytes);
    for (int i = 0; i < t->count; i++) o.nodes.voter[o.nodes.count++] = voter(i, 0);
    o.addresses = addresses;
    o.self = addresses[n->index];
    n->knows |= t->secrets == SECRET || (t->secrets == CHANGES && (t->calm || chance(t, 1, 2)));
    if (n->knows) o.secrets = (cnk_secrets){.at = {{"what all nodes know", 19}}, .count = 1};
    o.proofs = t->secrets == SECRET || n->proofs;
    o.proved = on_proved;
    o.tick_ms = TICK_MS;
    o.sleep_ticks = t->sleep_ticks;
    o.default_replication_factor = REPLICAS;
    o.loops = &n->loop;
    o.shard_count = 1;
    o.retention_check_ms = 0;
    o.compaction_backoff_ms = 20;
    o.ready = on_ready;
    o.notice = on_notice;
    o.fenced = on_fenced;
    o.sealed = on_sealed;
    o.hook_arg = n;
    const chronik_io *io = sim_world_io(n->world);
    if (t->store) {
        n->door = (sim_store_door){t->store, n->world, &never};
        const cnk_store store = sim_store_of(&n->door);
        if (cnk_objects_new(io, &store, false, &n->objects)) abort();
        to.objects = cnk_objects_io(n->objects);
        to.local_bytes = o.store_local_bytes = t->local_bytes;
        o.store = store.ops;
        o.store_self = store.self;
        o.store_segment_bytes = t->segment_bytes;
        o.store_check_ms = 5;
        o.store_delete_ms = 100;
    }
    int rc = cnk_wal_open(io, &wo, NULL, NULL, &err, &n->wal);
    if (rc == 0) rc = cnk_tier_open(io, n->wal, &to, &tier_events, n, &err, &n->tier);
    if (rc == 0) {
        o.tier = n->tier;
        o.cold = cnk_tier_cold(n->tier);
        rc = cnk_broker_open(io, n->wal, &o, &err, &n->broker);
    }
    if (rc != 0) {
        if (alive(n)) violation(t, "node %d does not start: %s", n->index + 1, err.text);
        return;
    }
    sim_world_on(n->world, 0, run_tier_start, n);
    trace(t, "node %d is up", n->index + 1);
}

/* ---- clients ------------------------------------------------------------------------------------------------------------ */

static void on_made(cnk_create_topics *op) {
    maker *m = op->arg;
    m->busy = false;
    if (!m->lost && (op->topics[0].error == 0 || op->topics[0].error == CHRONIK_ETOPICEXISTS)) m->there = true;
    m->lost = false;
}

static void run_make(void *arg) {
    maker *m = arg;
    sim *t = the_sim;
    const int i = (int)(m - t->makers);
    /* One topic is compacted all the time. Each record has a key of its own, so nothing of it may go. */
    static const cnk_topic_setting compacted[] = {{{"cleanup.policy", 14}, {"compact", 7}},
                                                  {{"min.cleanable.dirty.ratio", 25}, {"0", 1}}};
    m->topic = (cnk_create_topic){.name = {topic_names[i], strlen(topic_names[i])},
                                  .partitions = PARTITIONS,
                                  .replication = -1,
                                  .settings = compacted,
                                  .setting_count = i == 1 ? 2 : 0};
    m->op = (cnk_create_topics){.timeout_ms = 1000, .topics = &m->topic, .topic_count = 1, .done = on_made, .arg = m};
    m->busy = cnk_broker_create_topics(shard_of(&t->nodes[m->at]), &m->op) == CNK_PENDING;
}

static void on_churned(churn *c, bool there) {
    c->busy = false;
    c->there = there;
}
static void on_churn_made(cnk_create_topics *op) { on_churned(op->arg, true); }
static void on_churn_dropped(cnk_delete_topics *op) {
    on_churned(op->arg, op->topics[0].error != 0 && op->topics[0].error != CHRONIK_EUNKNOWNTOPIC);
}

static void run_churn(void *arg) {
    churn *c = arg;
    cnk_shard *shard = shard_of(&the_sim->nodes[c->at]);
    const cnk_text name = {"comes-and-goes", 14};
    c->made = (cnk_create_topic){.name = name, .partitions = PARTITIONS, .replication = -1};
    c->make =
        (cnk_create_topics){.timeout_ms = 300, .topics = &c->made, .topic_count = 1, .done = on_churn_made, .arg = c};
    c->dropped = (cnk_delete_topic){.name = name};
    c->drop = (cnk_delete_topics){
        .timeout_ms = 300, .topics = &c->dropped, .topic_count = 1, .done = on_churn_dropped, .arg = c};
    c->busy = (c->there ? cnk_broker_delete_topics(shard, &c->drop) : cnk_broker_create_topics(shard, &c->make)) ==
              CNK_PENDING;
}

static void on_produced(cnk_produce *op) {
    lane *l = op->arg;
    sim *t = the_sim;
    const cnk_produce_part *p = &l->part;
    l->busy = false;
    if (l->lost) {
        l->lost = false;
        return;
    }
    if (p->error == 0) {
        l->acked[l->sequence++] = p->base_offset;
        totals.acked++;
    } else if (p->error == CHRONIK_EOUTOFORDER || p->error == CHRONIK_EUNKNOWNPRODUCER) {
        violation(t, "topic %s, partition %d, batch %d at node %d: %s: an acknowledged one is not there",
                  topic_names[l->topic], l->partition, l->sequence, l->at + 1, chronik_error_name(p->error));
    } else {
        totals.repeated++;
        l->at = p->error == CHRONIK_ENOTLEADER && p->route.leader.id > 0 ? p->route.leader.id - 1 : (int)any_node(t);
    }
}

static void make_batch(lane *l) {
    cnk_batch_builder b;
    char value[400];
    const int len =
        snprintf(value, sizeof value, "%s/%d/%d %300d", topic_names[l->topic], l->partition, l->sequence, 7);
    const cnk_record_spec r = {.timestamp = 1700000000000 + l->sequence,
                               .key = value,
                               .key_len = (size_t)len - 300,
                               .value = value,
                               .value_len = (size_t)len};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, 1000 + l->topic * PARTITIONS + l->partition, 0, l->sequence);
    cnk_writer_free(&l->bytes);
    cnk_writer_growing(&l->bytes, 0);
    if (cnk_batch_builder_add(&b, &r) != 0 || cnk_batch_builder_finish(&b, &l->bytes) != 0) abort();
    cnk_batch_builder_free(&b);
}

static void run_produce(void *arg) {
    lane *l = arg;
    make_batch(l);
    l->part = (cnk_produce_part){
        .route = {.topic = {topic_names[l->topic], strlen(topic_names[l->topic])}, .partition = l->partition},
        .data = l->bytes.data,
        .len = (uint32_t)l->bytes.len};
    l->op = (cnk_produce){.acks = -1,
                          .timeout_ms = ANSWER_MS,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .parts = &l->part,
                          .part_count = 1,
                          .done = on_produced,
                          .arg = l};
    l->busy = true;
    const int rc = cnk_broker_produce(shard_of(&the_sim->nodes[l->at]), &l->op);
    if (rc == CNK_DONE) on_produced(&l->op);
    if (rc < 0) l->busy = false;
}

static void on_fetched(cnk_fetch *op) { ((reader *)op->arg)->busy = false; }

static void run_fetch(void *arg) {
    reader *r = arg;
    r->op = (cnk_fetch){.max_wait_ms = 100,
                        .min_bytes = 1,
                        .bytes_max = 1 << 20,
                        .parts = &r->part,
                        .part_count = 1,
                        .done = on_fetched,
                        .arg = r};
    r->busy = cnk_broker_fetch(shard_of(&the_sim->nodes[r->at]), &r->op) == CNK_PENDING;
}

static void ask(sim *t, reader *r, const lane *l, int at, int64_t offset) {
    r->at = at;
    r->lane = l;
    r->part = (cnk_fetch_part){
        .route = {.topic = {topic_names[l->topic], strlen(topic_names[l->topic])}, .partition = l->partition},
        .leader_epoch = -1,
        .offset = offset,
        .bytes_max = 1 << 20};
    sim_world_on(t->nodes[at].world, 0, run_fetch, r);
}

/* Nobody says that an acknowledged batch is not there, a node least of all that has stood still while others were elected. */
static void judge(sim *t, reader *r) {
    if (r->busy || r->lane == NULL || !alive(&t->nodes[r->at])) return; /* the dead one's end gives it back */
    if (r->part.error == CHRONIK_EOFFSETRANGE)
        violation(t,
                  "node %d, topic %s, partition %d: offset %lld is out of range, though what is before it was "
                  "acknowledged",
                  r->at + 1, topic_names[r->lane->topic], r->lane->partition, (long long)r->part.offset);
    sim_world_on(t->nodes[r->at].world, 0, run_fetch_end, r);
    r->lane = NULL;
}

static void tail(sim *t, reader *r, const lane *l, int at) {
    judge(t, r);
    if (r->lane == NULL && l->sequence > 0 && awake(t, &t->nodes[at]) && t->nodes[at].ready)
        ask(t, r, l, at, l->acked[l->sequence - 1] + 1);
}

static void clients(sim *t) {
    if (t->step < t->quiet_until) return;
    for (int i = 0; i < TOPICS; i++) {
        maker *m = &t->makers[i];
        if (m->busy || m->there || !chance(t, 1, 20)) continue;
        m->at = (int)any_node(t);
        if (awake(t, &t->nodes[m->at]) && t->nodes[m->at].ready) sim_world_on(t->nodes[m->at].world, 0, run_make, m);
    }
    if (!t->churn.busy && chance(t, 1, 20)) {
        t->churn.at = (int)any_node(t);
        if (awake(t, &t->nodes[t->churn.at]) && t->nodes[t->churn.at].ready)
            sim_world_on(t->nodes[t->churn.at].world, 0, run_churn, &t->churn);
    }
    for (int i = 0; i < LANES; i++) {
        lane *l = &t->lanes[i];
        if (l->busy || l->sequence + 1 >= BATCHES_MAX || !t->makers[l->topic].there) continue;
        node *n = &t->nodes[l->at];
        if (awake(t, n) && n->ready)
            sim_world_on(n->world, 0, run_produce, l);
        else if (chance(t, 1, 10))
            l->at = (int)any_node(t);
    }
    tail(t, &t->tail, &t->lanes[below(t, LANES)], (int)any_node(t));
    for (int i = 0; i < LANES; i++) judge(t, &t->woken[i]);
}

/* ---- other members ------------------------------------------------------------------------------------------------------------ */

static void on_reassigned(cnk_reassign *op) {
    sim *t = the_sim;
    t->move.busy = false;
    totals.moves += op->parts[0].error == 0;
    trace(t, "topic %.*s, partition %d is to be on %d, %d, %d: %s", (int)op->parts[0].topic.len, op->parts[0].topic.p,
          op->parts[0].partition, t->move.nodes[0], t->move.nodes[1], t->move.nodes[2],
          chronik_error_name(op->parts[0].error));
}

static void run_reassign(void *arg) {
    sim *t = arg;
    t->move.op =
        (cnk_reassign){.timeout_ms = 300, .parts = &t->move.part, .part_count = 1, .done = on_reassigned, .arg = t};
    t->move.busy = cnk_broker_reassign(shard_of(&t->nodes[t->move.at]), &t->move.op) == CNK_PENDING;
}

/* A partition goes to some three nodes, or back to where it comes from. */
static void move(sim *t) {
    const lane *l = &t->lanes[below(t, LANES)];
    node *n = &t->nodes[any_node(t)];
    if (t->move.busy || !awake(t, n) || !n->ready || !t->makers[l->topic].there) return;
    for (int i = 0; i < t->count; i++) t->move.nodes[i] = i + 1;
    for (int i = 0; i < t->count; i++) {
        const uint64_t with = any_node(t);
        const int32_t id = t->move.nodes[i];
        t->move.nodes[i] = t->move.nodes[with];
        t->move.nodes[with] = id;
    }
    t->move.at = n->index;
    t->move.part = (cnk_reassign_part){.topic = {topic_names[l->topic], strlen(topic_names[l->topic])},
                                       .partition = l->partition,
                                       .nodes = t->move.nodes,
                                       .node_count = REPLICAS,
                                       .cancel = chance(t, 1, 4)};
    sim_world_on(n->world, 0, run_reassign, t);
}

/* A node loses its disk, once: nobody can lose two. It comes back when the others have been told of the new one. */
static void lose_disk(sim *t, node *n) {
    if (t->replaced.waits || t->replaced.done || t->nodes[0].rots) return;
    trace(t, "node %d has lost its disk", n->index + 1);
    shut(t, n, SIM_CRASH_POWER);
    sim_disk_free(n->disk);
    n->disk = sim_disk_new(below(t, UINT64_MAX), NULL);
    n->disks++;
    n->back_at = UINT64_MAX;
    t->replaced.node = n->index;
    t->replaced.waits = t->replaced.done = true;
    totals.disks++;
}

static void on_replaced(void *arg, int code, const char *text) {
    sim *t = arg;
    trace(t, "replacing node %d: %s", t->replaced.node + 1, text);
    if (!t->replaced.busy) return; /* who has said it has died since */
    t->replaced.busy = false;
    if (code != 0) return;
    t->replaced.waits = false;
    t->nodes[t->replaced.node].back_at = t->step;
}

static void run_replace(void *arg) {
    sim *t = arg;
    const cnk_broker *broker = t->nodes[t->replaced.at].broker;
    t->replaced.busy = true;
    if (cnk_broker_change_node((cnk_broker *)(uintptr_t)broker, CNK_NODE_REPLACE, t->replaced.node + 1, on_replaced,
                               t) != 0)
        t->replaced.busy = false;
}

static void run_stranger(void *arg) {
    const node *n = arg, *who = &the_sim->nodes[the_sim->replaced.node];
    const cnk_stranger s = {.who = voter(who->index, who->disks), .host = "elsewhere"};
    cnk_cluster_stranger_heard(cnk_broker_cluster(n->broker), &s);
}

static void replace(sim *t) {
    node *at = &t->nodes[any_node(t)];
    if (!t->replaced.waits || t->replaced.busy || !awake(t, at) || !at->ready) return;
    for (int i = 0; i < t->count; i++)
        if (awake(t, &t->nodes[i]) && t->nodes[i].broker)
            sim_world_on(t->nodes[i].world, 0, run_stranger, &t->nodes[i]);
    t->replaced.at = at->index;
    sim_world_on(at->world, 0, run_replace, t);
}

static void members(sim *t) {
    if (t->count == REPLICAS && !t->replaced.waits) return;
    if (chance(t, 1, 20)) replace(t);
    if (!t->calm && t->count > REPLICAS && chance(t, 1, 150)) move(t);
}

/* ---- what is done to them -------------------------------------------------------------------------------------------------- */

static void run_hand_over(void *arg) { (void)cnk_broker_hand_over(((node *)arg)->broker); }

typedef struct rot {
    const sim_disk *disk;
    uint64_t seen, pos;
    char path[200];
} rot;

/* Draws one of all records' values, which are mostly blanks. */
static void look_for_records(void *arg, const char *path, uint64_t size) {
    rot *r = arg;
    char bytes[16];
    for (uint64_t pos = below(the_sim, 1000); pos + sizeof bytes < size; pos += 997) {
        if (!sim_disk_peek(r->disk, path, pos, bytes, sizeof bytes) ||
            memcmp(bytes, "                ", sizeof bytes) != 0)
            continue;
        if (below(the_sim, ++r->seen) != 0) continue;
        r->pos = pos + sizeof bytes / 2;
        snprintf(r->path, sizeof r->path, "%s", path);
    }
}

static void flip_a_bit(sim *t, node *n) {
    rot r = {.disk = n->disk};
    sim_disk_each(n->disk, look_for_records, &r);
    if (r.seen > 0 && sim_disk_flip(n->disk, r.path, r.pos, 0))
        trace(t, "node %d: a bit flips in %s at %llu", n->index + 1, r.path, (unsigned long long)r.pos);
}

static void trouble(sim *t) {
    node *n = &t->nodes[any_node(t)];
    const uint64_t what = below(t, 1500);
    if (what == 0 && alive(n)) {
        const bool power = chance(t, 1, 2);
        trace(t, "node %d: %s", n->index + 1, power ? "power cut" : "killed");
        shut(t, n, power ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        n->back_at = t->step + below(t, 1000);
    } else if (what == 1 && alive(n)) {
        sim_world_crash_in(n->world, 1 + below(t, 60));
    } else if (what == 10 && awake(t, n) && n->ready) { /* a stop begins so; here it may not follow */
        sim_world_on(n->world, 0, run_hand_over, n);
    } else if (what == 11 && chance(t, 1, 2)) {
        lose_disk(t, n);
    } else if (what == 14) {
        trace(t, "node %d: its disk hangs", n->index + 1);
        n->hung_until = t->step + below(t, 800);
    } else if (what >= 15 && what < 20 && t->nodes[0].rots) {
        flip_a_bit(t, &t->nodes[0]);
    } else if (what == 2) {
        n->still_until = t->step + below(t, 600);
    } else if (what < 6) {
        t->cut[any_node(t)][any_node(t)] = chance(t, 1, 2);
    } else if (what < 9) {
        memset(t->cut, 0, sizeof t->cut);
    } else if ((what == 12 || what == 13) && t->naps) {
        t->quiet_until = t->step + below(t, 1500);
    } else if (what == 9 && chance(t, 1, 4)) { /* the lights go out */
        for (int i = 0; i < t->count; i++) {
            shut(t, &t->nodes[i], SIM_CRASH_POWER);
            if (t->nodes[i].back_at != UINT64_MAX) t->nodes[i].back_at = t->step + below(t, 100);
        }
    }
}

static void step(sim *t) {
    t->step++;
    for (int i = 0; i < t->count && !t->failed; i++) {
        node *n = &t->nodes[i];
        if (n->world && sim_world_dead(n->world)) {
            trace(t, "node %d died in %s", i + 1, sim_world_crash_point(n->world));
            t->run->crashes++;
            shut(t, n, chance(t, 1, 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
            n->back_at = t->step + below(t, 500);
        }
        if (n->world == NULL && t->step >= n->back_at) boot(t, n);
        for (int l = 0; n->still_until == t->step && l < LANES; l++) tail(t, &t->woken[l], &t->lanes[l], i);
        if (n->world) sim_world_hang(n->world, n->hung_until > t->step);
        if (awake(t, n)) sim_world_run(n->world, STEP_US * SIM_MICROSECOND);
    }
    if (t->failed) return;
    connections(t);
    clients(t);
    members(t);
    if (!t->calm) trouble(t);
}

/* ---- the end ---------------------------------------------------------------------------------------------------------------- */

static int leader_of(const sim *t, const lane *l) {
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i]) || !t->nodes[i].ready) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(shard_of(&t->nodes[i])),
                                                             topic_names[l->topic], strlen(topic_names[l->topic]));
        if (topic == NULL) return -1;
        const cnk_partition *p = cnk_shard_partition(shard_of(&t->nodes[i]), topic->partitions[l->partition].stream);
        if (p && p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER) return i;
    }
    return -1;
}

/* Each group has the members that it is to have, and the metadata says so. */
static bool has_members(const cnk_replica *r, const cnk_meta_image *image, const int32_t *nodes, size_t count) {
    const cnk_replica_config *c = cnk_replica_config_of(r);
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        const cnk_meta_node *known = cnk_meta_node_find(image, nodes[i]);
        for (size_t v = 0; known && v < c->new_.count; v++)
            found += cnk_uuid_equal(&c->new_.voter[v].directory, &known->who.directory);
    }
    return cnk_replica_settled(r) && c->learners.count == 0 && c->new_.count == count && found == count;
}

/* A node that died before its copy was durable gets it anew. Until then it counts as one that has failed, and another one may not. */
static bool all_have(const sim *t, const cnk_meta_partition *mp) {
    for (unsigned i = 0; i < mp->replica_count; i++) {
        const node *n = &t->nodes[mp->replicas[i] - 1];
        const cnk_partition *p = alive(n) ? cnk_shard_partition(shard_of(n), mp->stream) : NULL;
        if (p == NULL || p->replica == NULL || p->replica->raft == NULL || p->damaged) return false;
    }
    return true;
}

static bool all_moved(const sim *t) {
    int32_t all[NODES] = {1, 2, 3, 4};
    for (int i = 0; i < t->count; i++) {
        const cnk_replica *meta = cnk_publisher_replica(t->nodes[i].broker->publisher);
        if (cnk_replica_role_of(meta) == CNK_ROLE_LEADER &&
            !has_members(meta, cnk_shard_image(shard_of(&t->nodes[i])), all, (size_t)t->count))
            return false;
    }
    for (int i = 0; i < LANES; i++) {
        const lane *l = &t->lanes[i];
        const int leader = leader_of(t, l);
        if (leader < 0) return false;
        const cnk_meta_image *image = cnk_shard_image(shard_of(&t->nodes[leader]));
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(image, topic_names[l->topic], strlen(topic_names[l->topic]));
        const cnk_meta_partition *mp = &topic->partitions[l->partition];
        const cnk_meta_move *m = cnk_meta_move_of(topic, l->partition);
        const cnk_partition *p = cnk_shard_partition(shard_of(&t->nodes[leader]), mp->stream);
        if ((m && m->previous.count > 0) || !has_members(p->replica, image, mp->replicas, mp->replica_count) ||
            !all_have(t, mp))
            return false;
    }
    return true;
}

static bool all_well(const sim *t, int without) {
    for (int i = 0; i < t->count; i++)
        if (i != without && !(alive(&t->nodes[i]) && t->nodes[i].ready)) return false;
    for (int i = 0; i < TOPICS; i++)
        if (!t->makers[i].there) return false;
    for (int i = 0; i < LANES; i++)
        if (leader_of(t, &t->lanes[i]) < 0) return false;
    return without >= 0 || all_moved(t);
}

static void tell_replica(const sim *t, const char *what, const cnk_replica *r) {
    char members[200] = "";
    size_t n = 0;
    chronik_raft_status raft = {0};
    const cnk_replica_config *c = r ? cnk_replica_config_of(r) : NULL;
    const cnk_voters *const sets[] = {c ? &c->old : NULL, c ? &c->new_ : NULL, c ? &c->learners : NULL};
    if (r == NULL) {
        trace(t, "%s: no replica", what);
        return;
    }
    if (r->raft) chronik_raft_status_get(r->raft, &raft);
    for (int s = 0; s < 3; s++) {
        for (size_t v = 0; v < sets[s]->count; v++)
            n += (size_t)snprintf(members + n, sizeof members - n, " %d.%d", sets[s]->voter[v].node,
                                  sets[s]->voter[v].directory.bytes[0] / 16);
        n += (size_t)snprintf(members + n, sizeof members - n, s < 2 ? " |" : "");
    }
    trace(t, "%s: %s, role %d, term %u, leader %llx, entries %llu to %llu, committed %llu, here %llu, members%s", what,
          r->raft ? "core" : "no core", (int)raft.role, raft.term, (unsigned long long)raft.leader,
          (unsigned long long)raft.first_index, (unsigned long long)raft.last_index,
          (unsigned long long)raft.commit_index, (unsigned long long)r->commit_index, members);
}

static void tell_replicas(const sim *t, const lane *l) {
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i])) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(shard_of(&t->nodes[i])),
                                                             topic_names[l->topic], strlen(topic_names[l->topic]));
        const cnk_meta_move *m = topic ? cnk_meta_move_of(topic, l->partition) : NULL;
        const int32_t *to = topic ? topic->partitions[l->partition].replicas : NULL;
        if (m)
            trace(t, "topic %s, partition %d: is to be on %d, %d, %d; comes from %d others", topic_names[l->topic],
                  l->partition, to[0], to[1], to[2], m->previous.count);
        break;
    }
    for (int i = 0; i < t->count; i++) {
        if (!alive(&t->nodes[i])) continue;
        const cnk_meta_image *image = cnk_shard_image(shard_of(&t->nodes[i]));
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(image, topic_names[l->topic], strlen(topic_names[l->topic]));
        const cnk_partition *p =
            topic ? cnk_shard_partition(shard_of(&t->nodes[i]), topic->partitions[l->partition].stream) : NULL;
        char what[80];
        snprintf(what, sizeof what, "topic %s, partition %d, node %d", topic_names[l->topic], l->partition, i + 1);
        tell_replica(t, what, p ? p->replica : NULL);
    }
}

/* For whoever looks for the reason. */
static void tell_state(const sim *t, const int32_t *before) {
    for (int i = 0; i < t->count; i++) {
        cnk_wal_stats w;
        if (!alive(&t->nodes[i])) continue;
        cnk_wal_stats_get(t->nodes[i].wal, &w);
        trace(t, "node %d: %s, room %llu of %llu, %llu files and %llu spare ones%s", i + 1,
              t->nodes[i].ready ? "ready" : "not ready", (unsigned long long)w.room_bytes,
              (unsigned long long)w.budget_bytes, (unsigned long long)w.files_live, (unsigned long long)w.files_spare,
              w.full ? ", full" : "");
        const cnk_nodes *own = t->nodes[i].broker->nodes;
        const cnk_replica *meta = cnk_publisher_replica(t->nodes[i].broker->publisher);
        tell_replica(t, "    its metadata", meta);
        trace(t, "node %d: metadata up to %llu of %llu, %s, %zu members to refill", i + 1,
              (unsigned long long)cnk_replica_commit_index(meta), (unsigned long long)own->confirmed_index,
              own->confirmed ? "confirmed" : "an old one", own->refill_count);
    }
    for (int i = 0; i < LANES; i++) tell_replicas(t, &t->lanes[i]);
    for (int i = 0; i < LANES; i++)
        trace(t, "topic %s, partition %d: leader %d, %d batches since, asks node %d, %s",
              topic_names[t->lanes[i].topic], t->lanes[i].partition, leader_of(t, &t->lanes[i]) + 1,
              t->lanes[i].sequence - before[i], t->lanes[i].at + 1,
              t->lanes[i].busy ? "waits" : chronik_error_name(t->lanes[i].part.error));
}

static void until_well(sim *t, int without, const char *what) {
    const uint64_t until = t->step + HEALING_STEPS;
    int32_t before[LANES];
    for (int i = 0; i < LANES; i++) before[i] = t->lanes[i].sequence;
    for (bool well = false; !well && !t->failed;) {
        step(t);
        well = all_well(t, without);
        for (int i = 0; i < LANES; i++) /* each is answered again */
            well = well && (t->lanes[i].sequence > before[i] + 2 || t->lanes[i].sequence + 1 >= BATCHES_MAX);
        if (t->step > until) {
            tell_state(t, before);
            violation(t, "%s: the cluster does not come together", what);
        }
    }
}

static void check_batch(sim *t, const lane *l, int at, const cnk_batch *b, int32_t *next) {
    if (!cnk_batch_crc_valid(b)) violation(t, "node %d serves a damaged batch", at + 1);
    if (b->base_sequence != *next || (b->base_sequence < l->sequence && l->acked[b->base_sequence] != b->base_offset))
        violation(t, "node %d, topic %s, partition %d: batch %d is at offset %lld, where %d belongs", at + 1,
                  topic_names[l->topic], l->partition, b->base_sequence, (long long)b->base_offset, *next);
    ++*next;
}

static void read_all(sim *t, lane *l) {
    int32_t next = 0;
    int64_t offset = 0;
    const int32_t acked = l->sequence;
    int at = -1;
    for (int i = 0; at < 0 && !t->failed; i++) { /* it may be handed over at this moment */
        if (i > HEALING_STEPS)
            violation(t, "topic %s, partition %d: nobody leads", topic_names[l->topic], l->partition);
        step(t);
        at = leader_of(t, l);
    }
    for (int rounds = 0; next < acked && !t->failed; rounds++) {
        reader *r = &t->reader;
        ask(t, r, l, at, offset);
        while (r->busy && !t->failed) step(t);
        if (r->part.error == 0) {
            cnk_writer bytes;
            cnk_batch b;
            cnk_writer_growing(&bytes, 0);
            for (size_t i = 0; i < r->part.slice_count; i++)
                cnk_write_bytes(&bytes, r->part.slices[i].iov_base, r->part.slices[i].iov_len);
            for (size_t done = 0; done < bytes.len && cnk_batch_parse(bytes.data + done, bytes.len - done, &b) == 0;
                 done += b.len) {
                check_batch(t, l, at, &b, &next);
                offset = b.base_offset + b.last_offset_delta + 1;
            }
            cnk_writer_free(&bytes);
        }
        sim_world_on(t->nodes[at].world, 0, run_fetch_end, r);
        if (r->part.error != 0) step(t);
        if (r->part.error == CHRONIK_ENOTLEADER && leader_of(t, l) >= 0) at = leader_of(t, l);
        if (rounds > 5000)
            violation(t, "node %d, topic %s, partition %d: %d batches were acknowledged, and %d can be read (%s)",
                      at + 1, topic_names[l->topic], l->partition, acked, next, chronik_error_name(r->part.error));
    }
}

/* The first replica of each partition leads it again. */
static bool at_home(const sim *t) {
    for (int i = 0; i < LANES; i++) {
        const lane *l = &t->lanes[i];
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(shard_of(&t->nodes[0])),
                                                             topic_names[l->topic], strlen(topic_names[l->topic]));
        if (leader_of(t, l) != topic->partitions[l->partition].replicas[0] - 1) return false;
    }
    return true;
}

/* Each has had a start at which it got the secret. */
static bool all_prove(const sim *t) {
    bool all = true;
    for (int i = 0; i < t->count; i++) all = all && (t->secrets != CHANGES || t->nodes[i].proofs);
    return all;
}

/* Of partitions and metadata, on whichever nodes are there. */
static bool all_asleep(const sim *t) {
    for (int i = 0; i < t->count; i++) {
        const cnk_partition *p;
        if (!alive(&t->nodes[i])) continue;
        if (!cnk_publisher_replica(t->nodes[i].broker->publisher)->asleep) return false;
        for (size_t it = 0; (p = cnk_map_next(&shard_of(&t->nodes[i])->partitions, &it)) != NULL;)
            if (p->replica && !p->replica->asleep) return false;
    }
    return true;
}

static void until_asleep(sim *t, const char *what) {
    const uint64_t until = t->step + HEALING_STEPS;
    for (bool done = false; !done && !t->failed;) {
        step(t);
        done = all_asleep(t);
        for (int l = 0; l < LANES; l++) done = done && leader_of(t, &t->lanes[l]) >= 0;
        if (t->step > until) violation(t, "%s: the partitions do not fall asleep, each with a leader", what);
    }
}

/* A node dies, or is cut off from another one, while all sleep. Nobody asks for anything: the nodes find out by themselves. */
static void doze(sim *t) {
    node *n = &t->nodes[any_node(t)];
    t->quiet_until = UINT64_MAX;
    until_asleep(t, "in the quiet");
    if (t->failed) return;
    for (int i = 0; i < LANES; i++) totals.woken += leader_of(t, &t->lanes[i]) == n->index;
    trace(t, "all sleep, and node %d dies", n->index + 1);
    shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
    until_asleep(t, "without a node");
    n->back_at = 0;
    t->quiet_until = 0;
    if (!t->failed) until_well(t, -1, "after the quiet");
}

static void hang(sim *t) {
    node *n = &t->nodes[any_node(t)];
    trace(t, "node %d: its disk hangs until all clients are answered", n->index + 1);
    n->hung_until = UINT64_MAX;
    until_well(t, n->index, "with a disk that hangs");
    n->hung_until = 0;
    until_well(t, -1, "after a disk has hung");
}

static bool all_in_sync(const sim *t) {
    for (int i = 0; i < t->count * LANES; i++) {
        const node *n = &t->nodes[i / LANES];
        const lane *l = &t->lanes[i % LANES];
        const cnk_meta_topic *topic =
            cnk_meta_topic_by_name(cnk_shard_image(shard_of(n)), topic_names[l->topic], strlen(topic_names[l->topic]));
        for (int r = 0; r < REPLICAS; r++)
            if (!cnk_broker_in_sync(n->broker, &topic->partitions[l->partition],
                                    topic->partitions[l->partition].replicas[r]))
                return false;
    }
    return true;
}

static void heal(sim *t) {
    t->calm = true;
    t->quiet_until = 0;
    memset(t->cut, 0, sizeof t->cut);
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].still_until = t->nodes[i].hung_until = 0;
        if (!t->replaced.waits || t->replaced.node != i) t->nodes[i].back_at = 0;
        if (t->nodes[i].world) sim_world_crash_in(t->nodes[i].world, 0);
    }
    until_well(t, -1, "at the end");
    /* Damage that nobody has found yet is a failure already, and the cluster bears no second one. */
    const bool rots = t->nodes[0].rots;
    if (!t->failed && !rots) hang(t);
    for (int i = 0; i < t->count && !t->failed; i++) {
        trace(t, "without node %d", i + 1);
        shut(t, &t->nodes[i], SIM_CRASH_POWER);
        t->nodes[i].back_at = UINT64_MAX;
        const bool bears = !rots || i == 0;
        if (bears) until_well(t, i, "without a node");
        for (int l = 0; bears && l < LANES && !t->failed; l++) read_all(t, &t->lanes[l]);
        t->nodes[i].back_at = 0;
        until_well(t, -1, "with a node that came back");
    }
    const uint64_t until = t->step + HEALING_STEPS;
    while (!t->failed && !at_home(t)) {
        step(t);
        if (t->step > until) violation(t, "leaders do not go home");
    }
    for (int l = 0; rots && l < LANES && !t->failed; l++) read_all(t, &t->lanes[l]);
    if (rots) until_well(t, -1, "after damage");
    while (!t->failed && !all_in_sync(t)) {
        step(t);
        if (t->step > until) violation(t, "replicas are said to be out of sync");
    }
    while (!t->failed && !all_prove(t)) {
        step(t);
        if (t->step > until) violation(t, "not all nodes want proofs");
    }
    if (!t->failed && !rots) doze(t);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    t->run = run;
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 31);
    t->count = run->seed % 2 ? NODES : REPLICAS;
    if (run->seed % 3 == 1) { /* all nodes have an object store */
        t->store = sim_store_new(run->seed);
        t->local_bytes = run->seed / 3 % 2 ? 1 : 50000;
        t->segment_bytes = run->seed / 6 % 2 ? 1000 : 20000;
    }
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].index = i;
        t->nodes[i].disk = sim_disk_new(below(t, UINT64_MAX), NULL);
        for (int j = 0; j < t->count; j++)
            for (int c = 0; c < CNK_LINK_CLASSES && i != j; c++) {
                connection *k = &t->connections[t->connection_count++];
                *k = (connection){.from = i, .to = j, .class_ = (cnk_link_class)c};
                k->there.end = &k->there.first;
                k->back.end = &k->back.first;
            }
    }
    t->secrets = run->seed / 2 % 3;
    t->nodes[0].rots = run->seed % 5 == 0;
    t->small = chance(t, 1, 2);
    t->sleep_ticks = (uint16_t)(5 + below(t, 60));
    t->naps = chance(t, 1, 3);
    for (int i = 0; i < LANES; i++) {
        t->lanes[i].topic = i / PARTITIONS;
        t->lanes[i].partition = i % PARTITIONS;
        cnk_writer_growing(&t->lanes[i].bytes, 0);
    }
    const uint64_t steps = below(t, CHAOS_STEPS);
    while (t->step < steps && !t->failed) step(t);
    heal(t);
    const bool ok = !t->failed;
    t->failed = true; /* nothing more is said */
    for (int i = 0; i < t->count; i++) {
        shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    for (int i = 0; i < LANES; i++) cnk_writer_free(&t->lanes[i].bytes);
    sim_store_free(t->store);
    free(t);
    return ok;
}

/* ---- the program -------------------------------------------------------------------------------------------------------------- */

static const char *const bugs[] = {"none",      "sure",     "drops-early", "says-unsynced", "commits-unsynced",
                                   "sleeps-on", "hangs-on", NULL};
static void bug_set(size_t bug) {
    cnk_broker_bug = bug == 1   ? CNK_BROKER_BUG_SURE
                     : bug == 2 ? CNK_BROKER_BUG_DROPS_EARLY
                     : bug == 6 ? CNK_BROKER_BUG_HANGS_ON
                                : CNK_BROKER_BUG_NONE;
    cnk_replica_bug = bug == 3   ? CNK_REPLICA_BUG_SAYS_UNSYNCED
                      : bug == 4 ? CNK_REPLICA_BUG_COMMITS_UNSYNCED
                      : bug == 5 ? CNK_REPLICA_BUG_SLEEPS_ON
                                 : CNK_REPLICA_BUG_NONE;
}

static void print_totals(void) {
    printf(
        "%llu batches acknowledged, %llu of them sent again; %llu stops, %llu broken connections, "
        "%llu bytes from packs, %llu moves, %llu lost disks, %llu leaders died in their sleep, %llu replicas repaired",
        (unsigned long long)totals.acked, (unsigned long long)totals.repeated, (unsigned long long)totals.kills,
        (unsigned long long)totals.resets, (unsigned long long)totals.refilled, (unsigned long long)totals.moves,
        (unsigned long long)totals.disks, (unsigned long long)totals.woken, (unsigned long long)totals.repaired);
}

int main(int argc, char **argv) {
    static const sim_program program = {"sim_cluster", 20, bugs, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}

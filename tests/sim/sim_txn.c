/* Proves transactions by simulation: producers of both versions, some with the same transactional id, write to partitions and store a group's
 * offsets; they commit, abort, forget, sleep past their timeouts, send again what was not answered; with crashes, power cuts, failed calls,
 * streams that refuse proposals for a while and orderly stops of the broker between them, and another number of shards at each start.
 *
 *     sim_txn [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Every record says which transaction it is of, and how many records that one has. Inputs are numbers that come one after the other: a
 * transaction takes the next ones, writes them down, and stores with itself how far the group is. Checked:
 *  - while it runs: no reader of committed records gets one of a transaction that is known to be aborted; the last stable offset of a
 *    partition never goes back; a group's offset that is acknowledged is never lost, also where the one before it expires; a reader
 *    that waits is woken; a producer that has its id to itself, and never times out, is never fenced; a marker that is
 *    sent twice is committed before either is answered;
 *  - when nothing is in the way: every transaction comes to an end, and the last stable offset is that of the log's end; all of a
 *    committed transaction is there, and nothing of any other; those whose fate was not told are there whole, or not at all; each
 *    input is in exactly one of them, up to the group's offset.
 * In every third seed the ids begin a few epochs before their last one, and go on with new producer ids.
 * With --bug a known mistake is put back; the run then succeeds when it is found, and says after how many seeds.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/rng.h"
#include "broker/shard/shard.h"
#include "platform/codec/codec.h"
#include "broker/coord/txn.h"
#include "storage/record/record.h"
#include "sim/bugs.h"
#include "sim/node_sim.h"

enum {
    ACTORS = 5,
    IDS = 3,
    PARTITIONS = 3,
    TXNS_MAX = 20000, /* of one run */
    RECORDS_MAX = 8,  /* of one transaction */
    INPUTS_MAX = 60000,
    WORLDS_MIN = 4,
    WORLDS_MAX = 25,
    CALLS_MIN = 400,
    FETCH_BYTES = 1 << 20,
    CROWD_BYTES = 2000,
    ALONE = 2,              /* the actor that shares its id with nobody */
    PATIENT_MS = INT32_MAX, /* a timeout that never comes */
    LONG_WAIT_MS = 8000,    /* of a fetch that has to be woken, */
    WAKE_MS = 3000          /* this long after there is something to read, at the latest */
};

typedef enum fate { OPEN = 0, UNKNOWN, COMMITTED, ABORTED } fate; /* OPEN: nobody has asked for its commit */

typedef struct txn {
    fate fate;
    uint8_t records, seen; /* acknowledged, or perhaps there; read by the last reader */
    uint8_t sure;          /* of the records, those that are acknowledged */
    int32_t input_first, inputs;
} txn;

typedef enum step { INIT, BEGIN, WRITE, STORE, FINISH } step;

typedef struct operation operation;
typedef struct actor {
    int index;
    char id[8];
    bool v2, transforms;
    bool patient; /* see PATIENT_MS */
    bool own;     /* it names its producer id and epoch when it begins anew (KIP-360) */
    step step;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence[PARTITIONS];
    int txn; /* -1: none */
    int left, partition;
    bool added[PARTITIONS], offsets_added; /* version 1 */
    bool ending, commit;                   /* ending: its end has been asked for */
    bool late;                             /* nobody knows its sequences */
    bool retried;                          /* the partition stays, for the same is sent again */
    int64_t input;
    uint64_t sleeps_until;
    operation *op;
} actor;

typedef enum op_kind { TXN, PRODUCE, GROUP, MARKER } op_kind;

struct operation {
    operation *next;
    actor *who; /* NULL: it does not want to know any more */
    op_kind kind;
    unsigned shard;
    bool over;
    char id[8];
    int txn;
    /* one of them */
    cnk_txn_call call;
    cnk_txn_partition partition;
    cnk_produce produce;
    cnk_produce_part part;
    cnk_writer batch;
    cnk_write_marker marker;
    int marker_error;
    int64_t end; /* of the partition, before the marker was sent */
    cnk_group_call group;
    cnk_coord_topic topic;
    cnk_coord_offset offsets[2]; /* the second has the same number. Where that is odd, it is so old that it expires */
};

typedef struct sim {
    uint64_t seed;
    cnk_rng rng;
    sim_node node;
    actor actors[ACTORS];
    operation *operations;
    txn *txns;
    int txn_count;
    int64_t stable[PARTITIONS], stored; /* the group's offset, as acknowledged by a commit */
    bool calm, made;
    bool crowded; /* batches queue for room in the log, markers pass them, and producers give up on them sooner */
    bool last;    /* nothing goes wrong any more */
    /* the reader */
    bool reading;
    int reading_partition;
    uint64_t due_ns; /* since when there is something for it; 0: there is nothing */
    int64_t at[PARTITIONS];
    cnk_fetch fetch;
    cnk_fetch_part fetch_part;
    int fetch_error;
} sim;

static sim *the_sim;
static struct { uint64_t begun, committed, aborted, unknown, fenced, stored, read; } totals;

#define violation(t, ...) sim_node_wrong(&(t)->node, __VA_ARGS__)
#define say(t, ...) sim_node_say(&(t)->node, __VA_ARGS__)

static uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }
static bool dead(const sim *t) { return sim_node_dead(&t->node); }
static int64_t wall_ms(const sim *t) {
    const chronik_loop *loop = sim_world_loop(t->node.world, 0);
    return loop->ops->wall_ms(loop->self);
}
static cnk_text text(const char *s) { return (cnk_text){s, strlen(s)}; }

/* ---- what becomes of a transaction ---------------------------------------------------------------------------------- */

static void doom(sim *t, int n, fate to) {
    txn *x = &t->txns[n];
    if (x->fate == COMMITTED || x->fate == ABORTED) {
        if (to != UNKNOWN && to != x->fate) violation(t, "transaction %d: committed and aborted", n);
        return;
    }
    x->fate = to;
    totals.committed += to == COMMITTED;
    totals.aborted += to == ABORTED;
    totals.unknown += to == UNKNOWN;
    if (to == COMMITTED && x->inputs > 0 && x->input_first + x->inputs > t->stored)
        t->stored = x->input_first + x->inputs;
}

/* The producer begins anew. Of its transaction nothing is known if its end was asked for; else it will be aborted. */
static void restart(sim *t, actor *a) {
    if (a->txn >= 0) doom(t, a->txn, a->ending && a->commit ? UNKNOWN : ABORTED);
    a->txn = -1;
    a->own = a->step != INIT && chance(t, 1, 2);
    a->step = INIT;
    a->ending = a->retried = a->late = false;
}

/* ---- operations ----------------------------------------------------------------------------------------------------- */

static void on_txn(cnk_txn_call *call);
static void on_produced(cnk_produce *op);
static void on_group(cnk_group_call *call);

static operation *operation_new(sim *t, actor *a, op_kind kind) {
    operation *o = calloc(1, sizeof *o);
    o->next = t->operations;
    t->operations = o;
    o->who = a;
    o->kind = kind;
    o->txn = a->txn;
    o->shard = (unsigned)below(t, t->node.shards);
    memcpy(o->id, a->id, sizeof o->id);
    a->op = o;
    return o;
}

static operation *starting;

static void run_start(void *arg) {
    sim *t = arg;
    operation *o = starting;
    cnk_shard *shard = cnk_broker_shard(t->node.broker, o->shard);
    int rc = CNK_PENDING;
    if (o->kind == TXN) {
        rc = cnk_broker_txn(shard, &o->call);
        if (rc < 0) o->call.call.head.error = rc;
        if (rc != CNK_PENDING) on_txn(&o->call);
    } else if (o->kind == PRODUCE) {
        rc = cnk_broker_produce(shard, &o->produce);
        if (rc < 0) o->part.error = rc;
        if (rc != CNK_PENDING) on_produced(&o->produce);
    } else {
        rc = cnk_broker_group(shard, &o->group);
        if (rc < 0) o->group.call.head.error = rc;
        if (rc != CNK_PENDING) on_group(&o->group);
    }
}

static void start(sim *t, operation *o) {
    starting = o;
    sim_world_on(t->node.world, o->shard, run_start, t);
}

static void start_call(sim *t, actor *a, cnk_txn_kind what) {
    operation *o = operation_new(t, a, TXN);
    o->call = (cnk_txn_call){.partition = -1, .done = on_txn, .arg = o};
    cnk_txn_request *call = &o->call.call;
    call->head.kind = (int)what;
    call->head.key = text(o->id);
    call->client_version = a->v2 ? CNK_TXN_VERSION_2 : 0;
    call->producer_id = what == CNK_TXN_INIT && !a->own ? -1 : a->producer_id;
    call->producer_epoch = what == CNK_TXN_INIT && !a->own ? -1 : a->epoch;
    call->timeout_ms = a->patient ? PATIENT_MS : 200 + (int32_t)below(t, 2000);
    call->commit = a->commit;
    o->partition = (cnk_txn_partition){.topic = text("t"), .partition = a->partition};
    if (a->step == STORE) o->partition = (cnk_txn_partition){.topic = text(CNK_COORD_GROUPS_TOPIC)};
    call->partitions = &o->partition;
    call->partition_count = what == CNK_TXN_ADD;
    start(t, o);
}

static void start_produce(sim *t, actor *a) {
    operation *o = operation_new(t, a, PRODUCE);
    txn *x = &t->txns[a->txn];
    char value[CROWD_BYTES];
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, a->producer_id, a->epoch, a->sequence[a->partition]);
    b.attributes = CNK_BATCH_TRANSACTIONAL;
    snprintf(value, sizeof value, "%d %-*d", a->txn, t->crowded ? CROWD_BYTES - 10 : 0, x->records);
    const cnk_record_spec r = {.timestamp = wall_ms(t),
                               .key = value,
                               .key_len = strnlen(value, 10),
                               .value = value,
                               .value_len = strlen(value)};
    cnk_writer_growing(&o->batch, 0);
    if (cnk_batch_builder_add(&b, &r) || cnk_batch_builder_finish(&b, &o->batch)) abort();
    cnk_batch_builder_free(&b);
    o->part = (cnk_produce_part){.route.topic = text("t"),
                                 .route.partition = a->partition,
                                 .data = o->batch.data,
                                 .len = (uint32_t)o->batch.len};
    o->produce = (cnk_produce){.acks = -1,
                               .timeout_ms = 500 + (int32_t)below(t, 3000),
                               .version = a->v2 ? 12 : 9,
                               .transactional_id = text(o->id),
                               .parts = &o->part,
                               .part_count = 1,
                               .done = on_produced,
                               .arg = o};
    start(t, o);
}

/* The next inputs, from where the group is. */
static void start_store(sim *t, actor *a) {
    operation *o = operation_new(t, a, GROUP);
    const txn *x = &t->txns[a->txn];
    o->group = (cnk_group_call){.partition = -1, .done = on_group, .arg = o};
    o->group.call.version = 3;
    o->group.call.head.kind = a->input < 0 ? CNK_GROUP_OFFSET_FETCH : CNK_GROUP_OFFSET_COMMIT;
    o->group.call.head.key = text("g");
    o->group.call.generation = -1;
    o->group.call.retention_ms = -1;
    o->group.call.stable = true;
    for (int i = 0; i < 2; i++)
        o->offsets[i] =
            (cnk_coord_offset){.partition = i, .leader_epoch = -1, .timestamp_ms = -1, .metadata = text("")};
    o->topic = (cnk_coord_topic){.name = text("in"), .offsets = o->offsets, .offset_count = 2};
    o->group.call.topics = &o->topic;
    o->group.call.topic_count = 1;
    if (a->input >= 0) {
        o->offsets[0].offset = o->offsets[1].offset = x->input_first + x->inputs;
        if (o->offsets[1].offset % 2) o->offsets[1].timestamp_ms = 0;
        o->group.call.transactional = true;
        o->group.call.producer_id = a->producer_id;
        o->group.call.producer_epoch = a->epoch;
        o->group.claim = (cnk_claim){text(o->id), a->producer_id, a->epoch, a->v2};
    }
    start(t, o);
}

/* ---- answers -------------------------------------------------------------------------------------------------------- */

/* Codes after which a producer asks the same again. */
static bool passing(int error) {
    return error == CHRONIK_ENOTCOORDINATOR || error == CHRONIK_ECOORDINATORLOADING ||
           error == CHRONIK_ECOORDINATORUNAVAILABLE || error == CHRONIK_ECONCURRENTTXN || error == CHRONIK_ETIMEDOUT ||
           error == CHRONIK_EAGAIN || error == CHRONIK_ENOTENOUGHREPLICAS || error == CHRONIK_ENOTLEADER ||
           error == CHRONIK_ENOMEM || error == CHRONIK_EUNSTABLEOFFSET || error == CHRONIK_ESTORAGE ||
           error == CHRONIK_ECANCELED || error == CHRONIK_ESHUTDOWN;
}

static bool fenced(int error) {
    return error == CHRONIK_EPRODUCERFENCED || error == CHRONIK_EPRODUCEREPOCH || error == CHRONIK_EPRODUCERMAPPING ||
           error == CHRONIK_ETXNSTATE || error == CHRONIK_ETXNABORTABLE || error == CHRONIK_ECLAIM ||
           error == CHRONIK_EOUTOFORDER; /* its batches were forgotten, and then a marker came: as in Kafka */
}

static actor *over(operation *o, int error) {
    sim *t = the_sim;
    actor *a = o->who;
    o->over = true;
    if (a && a->op == o) a->op = NULL;
    if (dead(t) || t->node.failed) return NULL;
    const int kind = o->call.call.head.kind;
    const char *end = o->call.call.commit ? "commit" : "abort";
    const char *call = kind == CNK_TXN_INIT ? "init" : kind == CNK_TXN_ADD ? "add" : end;
    say(t, "%s of actor %d (%s, producer %lld, epoch %d), transaction %d: %s",
        o->kind == PRODUCE ? "produce"
        : o->kind == GROUP ? "offsets"
                           : call,
        a ? a->index : -1, o->id, a ? (long long)a->producer_id : -1, a ? a->epoch : -1, o->txn,
        error ? chronik_error_name(error) : "done");
    if (a == NULL || error == 0) return a;
    if (a->patient && (error == CHRONIK_EPRODUCERFENCED || error == CHRONIK_EPRODUCEREPOCH)) {
        violation(t, "actor %d is fenced, though nobody else has its id", a->index);
    } else if (fenced(error)) {
        totals.fenced++;
        restart(t, a);
        if (!t->calm && !chance(t, 1, 4)) /* and leaves the id to whoever has it */
            a->sleeps_until = sim_world_now_ns(t->node.world) + below(t, 10 * SIM_SECOND);
    } else if (!passing(error) && !(error == CHRONIK_EFENCED && t->node.fenced)) { /* node_sim.c judges that */
        violation(t, "actor %d: %s", a->index, chronik_error_name(error));
    }
    return NULL;
}

static void on_txn(cnk_txn_call *op) {
    operation *o = op->arg;
    sim *t = the_sim;
    const cnk_txn_request *call = &op->call;
    actor *a = over(o, call->head.error);
    if (a && call->head.kind != CNK_TXN_ADD && call->ret_producer_epoch > CNK_TXN_EPOCH_LAST)
        violation(t, "actor %d gets the epoch that only fences", a->index);
    if (a && call->head.kind == CNK_TXN_INIT) {
        a->producer_id = call->ret_producer_id;
        a->epoch = call->ret_producer_epoch;
        memset(a->sequence, 0, sizeof a->sequence);
        a->step = BEGIN;
    } else if (a && call->head.kind == CNK_TXN_ADD) {
        if (a->step == STORE)
            a->offsets_added = true;
        else
            a->added[a->partition] = a->retried = true;
    } else if (a && call->head.kind == CNK_TXN_END) {
        doom(t, a->txn, call->commit ? COMMITTED : ABORTED);
        if (a->v2) {
            a->producer_id = call->ret_producer_id;
            a->epoch = call->ret_producer_epoch;
            memset(a->sequence, 0, sizeof a->sequence);
        }
        a->txn = -1;
        a->step = a->late ? INIT : BEGIN;
        a->own = chance(t, 1, 2);
        a->ending = a->retried = a->late = false;
    }
    cnk_broker_txn_end(op);
}

static void on_produced(cnk_produce *op) {
    operation *o = op->arg;
    sim *t = the_sim;
    const int error = o->part.error;
    actor *a = over(o, error);
    cnk_free(o->part.faults);
    if (a == NULL) return;
    a->sequence[a->partition]++;
    t->txns[a->txn].sure++;
    t->txns[a->txn].records++;
    a->retried = false;
    if (--a->left <= 0) a->step = a->transforms && t->txns[a->txn].inputs > 0 ? STORE : FINISH;
}

static void on_group(cnk_group_call *op) {
    operation *o = op->arg;
    sim *t = the_sim;
    const cnk_coord_offset *first = &o->offsets[0], *second = &o->offsets[1];
    const int error = op->call.head.error ? op->call.head.error : first->error ? first->error : second->error;
    actor *a = over(o, error);
    if (a && op->call.head.kind == CNK_GROUP_OFFSET_FETCH) {
        a->input = first->offset < 0 ? 0 : first->offset;
        if (second->offset != first->offset && (second->offset >= 0 || first->offset % 2 == 0))
            violation(t, "one transaction has stored %lld and %lld", (long long)first->offset,
                      (long long)second->offset);
        if (a->input < t->stored)
            violation(t, "the group is at %lld, and was at %lld", (long long)a->input, (long long)t->stored);
        t->txns[a->txn].input_first = (int32_t)a->input;
        t->txns[a->txn].inputs = 1 + (int32_t)below(t, 3);
        if (a->input + 3 >= INPUTS_MAX) t->txns[a->txn].inputs = 0;
        a->step = WRITE;
    } else if (a) {
        totals.stored++;
        a->step = FINISH;
    }
    cnk_broker_group_end(op);
}

/* ---- what producers do ---------------------------------------------------------------------------------------------- */

static void begin(sim *t, actor *a) {
    if (t->txn_count == TXNS_MAX || t->calm) return;
    a->txn = t->txn_count++;
    t->txns[a->txn] = (txn){0};
    totals.begun++;
    memset(a->added, 0, sizeof a->added);
    a->offsets_added = false;
    a->left = 1 + (int)below(t, RECORDS_MAX - 1);
    a->transforms = a->id[2] == '0' && chance(t, 1, 2); /* others would take the same inputs */
    a->input = -1;
    a->commit = !chance(t, 1, 3);
    a->step = a->transforms ? STORE : WRITE;
}

static void go_on(sim *t, actor *a) {
    switch (a->step) {
    case INIT: start_call(t, a, CNK_TXN_INIT); break;
    case BEGIN: begin(t, a); break;
    case WRITE:
        if (!a->retried) a->partition = (int)below(t, PARTITIONS); /* else the same again */
        if (!a->v2 && !a->added[a->partition]) {
            start_call(t, a, CNK_TXN_ADD);
            break;
        }
        a->retried = true;
        start_produce(t, a);
        break;
    case STORE:
        if (a->input >= 0 && !a->v2 && !a->offsets_added)
            start_call(t, a, CNK_TXN_ADD);
        else
            start_store(t, a);
        break;
    case FINISH:
        a->ending = true;
        if (a->commit) t->txns[a->txn].fate = UNKNOWN; /* it may be committed before anybody is told */
        if (!t->calm && !t->last && chance(t, 1, 40)) sim_world_crash_in(t->node.world, 1 + below(t, 15));
        start_call(t, a, CNK_TXN_END);
        break;
    }
}

static void act(sim *t) {
    actor *a = &t->actors[below(t, ACTORS)];
    const uint64_t now = sim_world_now_ns(t->node.world);
    if (a->op && a->op->kind == PRODUCE && !t->calm && !a->ending && chance(t, 1, t->crowded ? 2 : 15)) {
        a->op->who = NULL; /* a batch that is late: its producer aborts, and begins anew */
        a->op = NULL;
        a->commit = false;
        a->step = FINISH;
        a->late = true;
    }
    if (a->op || (a->sleeps_until > now && !t->calm)) return;
    if (!t->calm && chance(t, 1, 60)) { /* past its timeout, sometimes */
        a->sleeps_until = now + below(t, 3 * SIM_SECOND);
        return;
    }
    if (!t->calm && chance(t, 1, 80)) { /* the client starts anew */
        restart(t, a);
        return;
    }
    go_on(t, a);
}

/* ---- markers from outside, as WriteTxnMarkers brings them ----------------------------------------------------------- */

/* A look inside. NULL: it is not there. */
static const cnk_log *log_of(const sim *t, int partition) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(cnk_broker_shard(t->node.broker, 0)), "t", 1);
    const uint64_t stream = topic ? topic->partitions[partition].stream : 0;
    const cnk_partition *p = cnk_shard_partition(cnk_shard_owner(t->node.broker, stream), stream);
    return p && p->replica ? cnk_replica_log(p->replica) : NULL;
}

static void on_marker(cnk_write_marker *op) {
    operation *o = op->arg;
    sim *t = the_sim;
    o->over = true;
    if (!dead(t) && o->marker_error == 0 && cnk_log_high_watermark(log_of(t, o->partition.partition)) <= o->end)
        violation(t, "partition %d: a marker is answered, and not committed", (int)o->partition.partition);
}

static void run_marker(void *arg) {
    operation *o = arg;
    o->over = cnk_broker_write_marker(cnk_broker_shard(the_sim->node.broker, o->shard), &o->marker) != CNK_PENDING;
}

/* Of a producer that nobody is. */
static void mark_twice(sim *t) {
    const int partition = (int)below(t, PARTITIONS);
    const cnk_log *log = log_of(t, partition);
    const int64_t end = log ? cnk_log_end(log) : 0;
    const cnk_marker marker = {.producer_id = INT64_MAX - 1 - (int64_t)below(t, INT32_MAX)};
    actor nobody = {0};
    for (int i = 0; i < 2 && log; i++) {
        operation *o = operation_new(t, &nobody, MARKER);
        o->who = NULL;
        o->end = end;
        o->partition = (cnk_txn_partition){.topic = text("t"), .partition = partition};
        o->marker = (cnk_write_marker){.marker = marker,
                                       .partitions = &o->partition,
                                       .errors = &o->marker_error,
                                       .count = 1,
                                       .done = on_marker,
                                       .arg = o};
        sim_world_on(t->node.world, o->shard, run_marker, o);
    }
}

/* ---- the reader ----------------------------------------------------------------------------------------------------- */

static void read_record(sim *t, const char *value, size_t len) {
    int n = -1, k = -1;
    char copy[64] = {0};
    memcpy(copy, value, len < sizeof copy - 1 ? len : sizeof copy - 1);
    if (sscanf(copy, "%d %d", &n, &k) != 2 || n < 0 || n >= t->txn_count) {
        violation(t, "a record that nobody wrote: %s", copy);
        return;
    }
    totals.read++;
    t->txns[n].seen++;
    if (t->txns[n].fate == ABORTED) violation(t, "a record of transaction %d is served, which is aborted", n);
    if (t->txns[n].fate == OPEN) violation(t, "a record of transaction %d is served, which is open", n);
}

/* As clients do it: an aborted producer is passed over from the first offset that is named to its marker. */
static void read_batches(sim *t, const cnk_fetch_part *part, const uint8_t *p, size_t len) {
    int64_t out[64];
    size_t out_count = 0, next = 0;
    cnk_batch b;
    for (size_t at = 0; at < len; at += b.len) {
        cnk_marker marker;
        if (cnk_batch_parse(p + at, len - at, &b) != 0) {
            violation(t, "a batch that cannot be read");
            return;
        }
        const int64_t last = b.base_offset + b.last_offset_delta;
        while (next < part->aborted_count && part->aborted[next].first_offset <= last && out_count < 64)
            out[out_count++] = part->aborted[next++].producer_id;
        bool aborted = false;
        for (size_t i = 0; i < out_count; i++) aborted |= out[i] == b.producer_id;
        if (cnk_marker_read(&b, &marker) && !marker.commit)
            for (size_t i = 0; i < out_count; i++)
                if (out[i] == b.producer_id) out[i--] = out[--out_count];
        if (last >= t->at[t->reading_partition] && !aborted && !cnk_batch_control(&b)) {
            cnk_records records;
            cnk_record r;
            if (cnk_records_open(&b, 1 << 20, &records) == 0)
                while (cnk_records_next(&records, &r) > 0)
                    if (r.offset >= t->at[t->reading_partition])
                        read_record(t, (const char *)r.value, (size_t)r.value_len);
            cnk_records_close(&records);
        }
        if (last >= t->at[t->reading_partition]) t->at[t->reading_partition] = last + 1;
    }
}

static void on_fetched(cnk_fetch *op) {
    sim *t = the_sim;
    const cnk_fetch_part *part = &t->fetch_part;
    const int p = t->reading_partition;
    t->reading = false;
    t->fetch_error = part->error;
    if (!dead(t) && !t->node.failed && part->error == 0) {
        if (part->last_stable_offset < t->stable[p])
            violation(t, "partition %d: the last stable offset is %lld, and was %lld", p,
                      (long long)part->last_stable_offset, (long long)t->stable[p]);
        t->stable[p] = part->last_stable_offset;
        if (t->calm && part->high_watermark != part->last_stable_offset) t->fetch_error = CHRONIK_EAGAIN;
        uint8_t *all = malloc(part->bytes + 1);
        size_t len = 0;
        for (size_t i = 0; i < part->slice_count; i++) {
            memcpy(all + len, part->slices[i].iov_base, part->slices[i].iov_len);
            len += part->slices[i].iov_len;
        }
        read_batches(t, part, all, len);
        free(all);
    }
    cnk_broker_fetch_end(op);
}

static void run_fetch(void *arg) {
    sim *t = arg;
    const int rc = cnk_broker_fetch(cnk_broker_shard(t->node.broker, 0), &t->fetch);
    if (rc == CNK_DONE) on_fetched(&t->fetch);
    if (rc < 0) {
        t->reading = false;
        t->fetch_error = rc;
    }
}

static void start_read(sim *t, int partition) {
    t->reading = true;
    t->reading_partition = partition;
    t->due_ns = 0;
    t->fetch_part = (cnk_fetch_part){.route.topic = text("t"),
                                     .route.partition = partition,
                                     .leader_epoch = -1,
                                     .offset = t->at[partition],
                                     .bytes_max = t->calm ? FETCH_BYTES : 200 + (uint32_t)below(t, 5000)};
    t->fetch = (cnk_fetch){.read_committed = true,
                           .min_bytes = 1,
                           .max_wait_ms = t->calm           ? 0
                                          : chance(t, 1, 8) ? LONG_WAIT_MS
                                                            : (int32_t)below(t, 500),
                           .bytes_max = FETCH_BYTES,
                           .parts = &t->fetch_part,
                           .part_count = 1,
                           .done = on_fetched,
                           .arg = t};
    sim_world_on(t->node.world, 0, run_fetch, t);
}

/* Is there something for the reader, and for how long has there been? */
static void watch_reader(sim *t) {
    const uint64_t now = sim_world_now_ns(t->node.world);
    if (!t->reading || dead(t) || t->node.faulty) return;
    const cnk_log *log = log_of(t, t->reading_partition);
    cnk_log_piece piece = {.where = CNK_LOG_NOWHERE}; /* compaction may have left nothing of what is stable */
    if (log) cnk_log_find(log, t->fetch_part.offset, cnk_log_last_stable(log), 1, &piece);
    if (t->due_ns == 0 && piece.where != CNK_LOG_NOWHERE) t->due_ns = now;
    if (t->due_ns != 0 && now > t->due_ns + WAKE_MS * SIM_MILLISECOND)
        violation(t, "partition %d: a reader sleeps on", t->reading_partition);
}

static bool has_read(void *arg) { return !((sim *)arg)->reading; }

/* ---- everybody ------------------------------------------------------------------------------------------------------ */

static void sweep(sim *t) {
    for (operation **at = &t->operations; *at;) {
        operation *o = *at;
        if (!o->over) {
            at = &o->next;
            continue;
        }
        *at = o->next;
        cnk_writer_free(&o->batch);
        free(o);
    }
}

static void work(sim *t, uint64_t steps) {
    for (uint64_t n = 0; n < steps && !t->node.failed && !dead(t) && !t->node.fenced; n++) {
        sim_node_refuse(&t->node);
        act(t);
        if (!t->calm && chance(t, 1, 200)) mark_twice(t);
        if (!t->calm && !t->reading && chance(t, 1, 10)) start_read(t, (int)below(t, PARTITIONS));
        sim_world_run(t->node.world, !t->calm && chance(t, 1, 100) ? SIM_SECOND
                                     : chance(t, 1, 6)             ? below(t, 20 * SIM_MILLISECOND)
                                                                   : below(t, 2000) * SIM_MICROSECOND);
        watch_reader(t);
        if (n % 8 == 0) sweep(t);
    }
}

/* All of each partition, from its start: what is there must make sense as a whole. */
static void read_all(sim *t) {
    static uint8_t inputs[INPUTS_MAX];
    int64_t end = 0;
    for (int n = 0; n < t->txn_count; n++) t->txns[n].seen = 0;
    for (int p = 0; p < PARTITIONS; p++) {
        t->at[p] = 0;
        for (int tries = 0; tries < 400 && !t->node.failed && !dead(t); tries++) {
            const int64_t before = t->at[p];
            start_read(t, p);
            if (!sim_world_run_until(t->node.world, has_read, t, 60 * SIM_SECOND)) return;
            if (t->fetch_error == 0 && t->at[p] >= t->stable[p]) break;
            if (t->at[p] == before) sim_world_run(t->node.world, 50 * SIM_MILLISECOND);
        }
        if (t->node.failed || dead(t) || t->node.fenced) return;
        if (t->fetch_error || t->at[p] < t->stable[p]) {
            violation(t, "partition %d does not come to rest: %s", p, chronik_error_name(t->fetch_error));
            return;
        }
    }
    memset(inputs, 0, sizeof inputs);
    for (int n = 0; n < t->txn_count && !t->node.failed; n++) {
        const txn *x = &t->txns[n];
        if (x->fate == COMMITTED && x->seen != x->sure)
            violation(t, "transaction %d is committed: %d of its %d records are there", n, x->seen, x->sure);
        if (x->fate == UNKNOWN && x->seen != 0 && x->seen != x->sure)
            violation(t, "transaction %d: %d of its %d records are there", n, x->seen, x->sure);
        if (x->seen == 0 || x->inputs == 0) continue;
        for (int32_t i = 0; i < x->inputs; i++)
            if (inputs[x->input_first + i]++)
                violation(t, "transaction %d: input %d comes again", n, (int)(x->input_first + i));
        if (x->input_first + x->inputs > end) end = x->input_first + x->inputs;
    }
    for (int64_t i = 0; i < end && !t->node.failed; i++)
        if (!inputs[i]) violation(t, "input %lld is missing, of %lld", (long long)i, (long long)end);
}

static bool idle(const sim *t) {
    for (int n = 0; n < ACTORS; n++)
        if (t->actors[n].op || t->actors[n].step != BEGIN) return false;
    return true;
}

static void come_to_rest(sim *t) {
    t->calm = true;
    sim_node_refuse_no_more(&t->node);
    t->node.refuses = false;
    for (int n = 0; n < 60 && !idle(t) && !t->node.failed && !dead(t) && !t->node.fenced; n++) work(t, 100);
    if (!t->node.failed && !dead(t) && !t->node.fenced && !idle(t)) violation(t, "a producer does not come to rest");
    sim_world_run(t->node.world, 4 * SIM_SECOND); /* timeouts of those that were given up */
    if (!sim_world_run_until(t->node.world, has_read, t, 60 * SIM_SECOND) && !dead(t) && !t->node.fenced)
        violation(t, "a fetch does not end");
    if (!t->node.failed && !dead(t) && !t->node.fenced) read_all(t);
    t->calm = false;
}

/* ---- worlds --------------------------------------------------------------------------------------------------------- */

static cnk_create_topic making;
static cnk_create_topics make;

static void on_made(cnk_create_topics *op) { ((sim *)op->arg)->made = true; }

static void start_make(sim *t, const char *name) {
    const bool own = name[0] == '_';
    making = (cnk_create_topic){.name = text(name), .partitions = own ? -1 : PARTITIONS, .replication = -1};
    if (!own &&
        t->node.options.compaction) { /* each record has a key of its own, so only aborted ones and markers go */
        static const cnk_topic_setting policy = {{"cleanup.policy", 14}, {"compact", 7}};
        making.settings = &policy;
        making.setting_count = 1;
    }
    make = (cnk_create_topics){.timeout_ms = 20000,
                               .automatic = own,
                               .coordinator = own,
                               .topics = &making,
                               .topic_count = 1,
                               .done = on_made,
                               .arg = t};
    t->made = false;
    if (cnk_broker_create_topics(cnk_broker_shard(t->node.broker, 0), &make) < 0) on_made(&make);
}
static void run_make(void *arg) { start_make(arg, "t"); }
static void run_make_groups(void *arg) { start_make(arg, CNK_COORD_GROUPS_TOPIC); }
static void run_make_txns(void *arg) { start_make(arg, CNK_COORD_TXN_TOPIC); }
static bool is_made(void *arg) { return ((sim *)arg)->made; }

/* One that was being made before a crash is there, and comes online a little later. */
static bool is_served(void *arg) {
    const sim *t = arg;
    for (size_t i = 0; i < cnk_broker_shard_count(t->node.broker); i++)
        if (!cnk_meta_topic_by_name(cnk_shard_image(cnk_broker_shard(t->node.broker, i)), making.name.p,
                                    making.name.len))
            return false;
    return true;
}

static bool made(sim *t, void (*run)(void *arg)) {
    sim_world_on(t->node.world, 0, run, t);
    if (!sim_world_run_until(t->node.world, is_made, t, 60 * SIM_SECOND) ||
        (making.error == CHRONIK_ETOPICEXISTS && !sim_world_run_until(t->node.world, is_served, t, 60 * SIM_SECOND))) {
        if (!dead(t) && !t->node.faulty && !t->node.fenced) violation(t, "topic %s is not made", making.name.p);
        return false;
    }
    return !t->node.failed && !dead(t);
}

static bool open_all(sim *t) {
    return sim_node_open(&t->node) && made(t, run_make_groups) && made(t, run_make_txns) && made(t, run_make);
}

/* Producers forget what they had under way, and send it again: they do not know that the broker was away. */
static void shut(sim *t) {
    for (int n = 0; n < ACTORS; n++) t->actors[n].op = NULL;
    for (operation *o = t->operations; o; o = o->next) o->who = NULL;
    sim_node_kill(&t->node);
    sim_node_end(&t->node);
    for (operation *o = t->operations; o; o = o->next)
        if (!o->over && t->node.broker) violation(t, "an operation does not end when the broker is stopped");
    sim_node_free(&t->node);
    t->reading = false;
    for (operation *o; (o = t->operations) != NULL;) {
        t->operations = o->next;
        cnk_writer_free(&o->batch);
        free(o);
    }
}

static void life(sim *t, bool last) {
    sim_node_boot(&t->node);
    t->last = last;
    for (int n = 0; n < ACTORS; n++) t->actors[n].sleeps_until = 0; /* another clock */
    if (!last && chance(t, 1, 8)) sim_world_crash_in(t->node.world, 1 + below(t, 60));
    if (!last && chance(t, 1, 12)) {
        sim_world_fail_in(t->node.world, 1 + below(t, 250), CHRONIK_EIO);
        t->node.faulty = true;
    }
    if (open_all(t)) {
        if (!last && chance(t, 5, 6)) sim_world_crash_in(t->node.world, 1 + below(t, chance(t, 1, 4) ? 40 : 600));
        work(t, 200 + below(t, 600));
        if (last || chance(t, 1, 6)) {
            if (last) sim_world_crash_in(t->node.world, 0);
            if (!t->node.failed && !dead(t) && !t->node.fenced && !t->node.faulty) come_to_rest(t);
        }
        if (!t->node.failed && !dead(t) && !t->node.fenced && chance(t, 1, 3)) sim_node_stop(&t->node);
    }
    shut(t);
}

static void settings(sim *t, sim_run *run) {
    sim_node_init(&t->node, run, &t->rng);
    cnk_coord_first_epoch = t->seed % 3 == 0 ? (int16_t)(CNK_TXN_EPOCH_LAST - t->seed / 3 % 8) : 0;
    t->node.refusals = true;
    t->node.wal_options.unsynced_bytes_max = chance(t, 1, 3) ? 200 + below(t, 3000) : 64 << 20;
    t->node.wal_options.linger_always = chance(t, 1, 6);
    t->crowded = chance(t, 1, 4);
    if (t->crowded) {
        t->node.wal_options.unsynced_bytes_max = CROWD_BYTES * 3 / 2;
        t->node.wal_options.linger_always = true;
        t->node.wal_options.linger_us = 20000;
    }
    t->node.options.offsets_partitions = 1;
    t->node.options.transactions_partitions = 1 + (int32_t)below(t, 3);
    t->node.options.groups.snapshot_records = 1 + (uint32_t)below(t, 40);
    t->node.options.groups.offsets_check_ms = 10 + (int64_t)below(t, 500);
    t->node.options.groups.transaction_max_ms = PATIENT_MS;
    t->node.options.producer_check_ms = 100;
    t->node.options.producer_expiration_ms = 1 + (int64_t)below(t, 4000);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    t->seed = run->seed;
    t->txns = calloc(TXNS_MAX, sizeof *t->txns);
    cnk_rng_seed(&t->rng, t->seed * UINT64_C(0x9e3779b97f4a7c15) + 17);
    for (int n = 0; n < ACTORS; n++) {
        t->actors[n] = (actor){.index = n, .v2 = chance(t, 1, 2), .txn = -1, .input = -1};
        snprintf(t->actors[n].id, sizeof t->actors[n].id, "id%d", n % IDS);
    }
    t->actors[ALONE].patient = chance(t, 1, 2);
    settings(t, run);
    while (sim_node_goes_on(&t->node, WORLDS_MIN, WORLDS_MAX, CALLS_MIN)) life(t, false);
    if (!t->node.failed) life(t, true);
    const bool ok = sim_node_over(&t->node);
    free(t->txns);
    free(t);
    return ok;
}

/* ---- the program ---------------------------------------------------------------------------------------------------- */

static const sim_bug bugs[] = {{"ack-before-sync", .wal = CNK_WAL_BUG_ACK_BEFORE_SYNC},
                               {"answer-before-commit", .coord = CNK_COORD_BUG_ANSWER_BEFORE_COMMIT},
                               {"load-stops-early", .coord = CNK_COORD_BUG_LOAD_STOPS_EARLY},
                               {"end-old-epoch", .coord = CNK_COORD_BUG_END_OLD_EPOCH},
                               {"pending-lost", .coord = CNK_COORD_BUG_PENDING_LOST},
                               {"marker-early", .coord = CNK_COORD_BUG_MARKER_EARLY},
                               {"unfences", .coord = CNK_COORD_BUG_UNFENCES},
                               {"bump-twice", .coord = CNK_COORD_BUG_BUMP_TWICE},
                               {"last-epoch", .coord = CNK_COORD_BUG_LAST_EPOCH},
                               {"expire-pending", .coord = CNK_COORD_BUG_EXPIRE_PENDING},
                               {"unclaimed", .log = CNK_LOG_BUG_UNCLAIMED},
                               {"forgets-open", .log = CNK_LOG_BUG_FORGETS_OPEN},
                               {"aborted-unwritten", .log = CNK_LOG_BUG_ABORTED_UNWRITTEN},
                               {"aborted-cut", .log = CNK_LOG_BUG_ABORTED_CUT},
                               {"claim-stale", .broker = CNK_BROKER_BUG_CLAIM_STALE},
                               {"wake-by-watermark", .broker = CNK_BROKER_BUG_BY_WATERMARK},
                               {"repeat-done-early", .broker = CNK_BROKER_BUG_REPEAT_EARLY},
                               {"cold-stale", .broker = CNK_BROKER_BUG_COLD_STALE},
                               {.name = NULL}};

static void print_totals(void) {
    printf(
        "%llu transactions: %llu committed, %llu aborted, %llu not told; %llu offsets stored, %llu producers fenced, "
        "%llu records read",
        (unsigned long long)totals.begun, (unsigned long long)totals.committed, (unsigned long long)totals.aborted,
        (unsigned long long)totals.unknown, (unsigned long long)totals.stored, (unsigned long long)totals.fenced,
        (unsigned long long)totals.read);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_txn", 40, .run = run_seed, .print_totals = print_totals}, bugs, argc,
                              argv);
}

/* The producers of sim_undo, which write by the topic's name, and the check of all records.
 *
 * An idempotent producer either retries its batch for ever, as Java's does, or begins again at sequence 0 when its topic
 * has vanished, as librdkafka does. A transactional writer, one of each of Kafka's two versions, goes
 *
 *     INIT ─► (version 1: ADD) ─► a record to the topic ─► one to the witness ─► an offset ─► a pause ─► END
 *
 * Checked in each topic that is not purged:
 *  - each acknowledged record is at its offset, and no record is there twice;
 *  - no transaction stays open, and each has the same outcome as in the witness. */
#include "sim/undo.h"

enum { RECORDS_MAX = 8000, TXN_TIMEOUT_MS = 800000, DEADLINE_MS = 500, PAUSE_STEPS_MAX = 150 };
enum { RETRIER = UNDO_WRITERS, RESTARTER, PRODUCERS }; /* behind the writers */

typedef struct record {
    uint64_t stream; /* which has acknowledged it; 0: none */
    int64_t offset;
    int first; /* the first record of its transaction, which has the members below; -1: it has none */
    enum { ABORTED, ASKED, COMMITTED } outcome;
    bool witnessed;       /* the witness shows the transaction as committed */
    int64_t open_for;     /* while a partition is read: the producer whose marker it awaits; 0: none */
    const void *found_in; /* the topic in which it was read last */
} record;

typedef struct producer {
    enum { BEGIN, INIT, ADD, PRODUCE, WITNESS, OFFSET, END } next;
    int version;
    cnk_text name; /* transactional id; null: none */
    int64_t id;
    int16_t epoch;
    int32_t sequences[2]; /* in the topic, and in the witness */
    int record, first;    /* under way, or -1; the first of its transaction */
    bool commits;
    uint64_t stream, next_step; /* stream: the last one that it has reached */
    undo_call call;
    cnk_context context;
    cnk_txn_call txn;
    cnk_txn_partition added[3];
    cnk_produce op;
    cnk_produce_part part;
    cnk_writer bytes;
} producer;

static producer producers[PRODUCERS];
static record records[RECORDS_MAX];
static int record_count;

UNDO_OPERATION(produce, cnk_produce, cnk_broker_produce)
UNDO_OPERATION(txn, cnk_txn_call, cnk_broker_txn)
UNDO_OPERATION(fetch, cnk_fetch, cnk_broker_fetch)

static int number(const producer *p) { return (int)(p - producers); }
static int32_t partition_of(const producer *p) { return number(p) % PARTITIONS; }

void undo_producers_begin(void) {
    record_count = 0;
    for (int i = 0; i < PRODUCERS; i++) producers[i] = (producer){.id = 1000000 + i, .record = -1, .first = -1};
    for (int i = 0; i < UNDO_WRITERS; i++) {
        producers[i].name = cnk_text_of(undo_groups_name(i));
        producers[i].version = i ? CNK_TXN_VERSION_2 : 0;
        producers[i].next = INIT;
    }
}

void undo_producers_free(void) {
    for (int i = 0; i < PRODUCERS; i++) cnk_writer_free(&producers[i].bytes);
}

/* ---- calls ---- */

/* The leader by that node's metadata, if it serves. Else that node, which then says what is wrong. */
static node *leader_by(sim *t, node *n, const char *name, int32_t partition) {
    const cnk_meta_topic *meta = cnk_meta_topic_by_name(shard_of(n)->image, name, strlen(name));
    const int32_t id = meta ? cnk_leader_of(meta->partitions[partition].leader).id : -1;
    return id > 0 && awake(t, &t->nodes[id - 1]) && t->nodes[id - 1].ready ? &t->nodes[id - 1] : n;
}

static void produce(sim *t, node *n, producer *p) {
    const char *name = p->next == WITNESS ? UNDO_WITNESS : UNDO_TOPIC;
    cnk_batch_builder b;
    char value[300] = "";
    if (p->record < 0) records[p->record = record_count++] = (record){.first = p->first};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, p->id, p->epoch, p->sequences[p->next == WITNESS]);
    if (p->name.p) b.attributes = CNK_BATCH_TRANSACTIONAL;
    cluster_batch_finish(
        &b, &(cnk_record_spec){.timestamp = undo.first_ms + p->record, .value = value, .value_len = sizeof value},
        &p->bytes);
    p->part = (cnk_produce_part){.route = {.topic = cnk_text_of(name), .partition = partition_of(p)},
                                 .data = p->bytes.data,
                                 .len = (uint32_t)p->bytes.len};
    p->op = (cnk_produce){.transactional_id = p->name,
                          .version = p->version ? 12 : 11,
                          .acks = -1,
                          .timeout_ms = ANSWER_MS,
                          .parts = &p->part,
                          .part_count = 1};
    undo_begin(&p->call, leader_by(t, n, name, partition_of(p)), start_produce, &p->op);
}

static void ask_coordinator(node *n, producer *p) {
    p->added[0] = (cnk_txn_partition){.topic = cnk_text_of(UNDO_TOPIC), .partition = partition_of(p)};
    p->added[1] = (cnk_txn_partition){.topic = cnk_text_of(UNDO_WITNESS), .partition = partition_of(p)};
    p->added[2] = (cnk_txn_partition){.topic = cnk_text_of(CNK_COORD_GROUPS_TOPIC),
                                      .partition = cnk_coord_partition_of(p->name, PARTITIONS)};
    p->context = (cnk_context){.anywhere = CNK_ANYWHERE_HOST,
                               .deadline_ns = cnk_shard_now_ns(shard_of(n)) + DEADLINE_MS * SIM_MILLISECOND};
    p->txn = (cnk_txn_call){.context = &p->context,
                            .partition = -1,
                            .call = {.head = {.kind = p->next == INIT  ? CNK_TXN_INIT
                                                      : p->next == ADD ? CNK_TXN_ADD
                                                                       : CNK_TXN_END,
                                              .key = p->name},
                                     .client_version = p->version,
                                     .producer_id = p->next == INIT ? -1 : p->id,
                                     .producer_epoch = (int16_t)(p->next == INIT ? -1 : p->epoch),
                                     .timeout_ms = TXN_TIMEOUT_MS,
                                     .commit = p->commits,
                                     .partitions = p->added,
                                     .partition_count = 3}};
    if (p->next == END && p->commits) records[p->first].outcome = ASKED;
    undo_begin(&p->call, n, start_txn, &p->txn);
}

/* ---- answers ---- */

static int take_produced(sim *t, producer *p) {
    const int error = p->call.heard ? p->part.error : CHRONIK_ECLOSED;
    if (error != 0) return error;
    if (p->next == PRODUCE)
        trace(t, "record %d of producer %d, sequence %d, is at offset %lld of stream %llu", p->record, number(p),
              p->sequences[0], (long long)p->part.base_offset, (unsigned long long)p->part.route.stream);
    records[p->record].stream = p->stream = p->part.route.stream;
    records[p->record].offset = p->part.base_offset;
    p->record = -1;
    p->sequences[p->next == WITNESS]++;
    undo_totals.records++;
    return 0;
}

static void idempotent_answered(sim *t, producer *p) {
    const int error = take_produced(t, p);
    /* A failed batch may be stored, so its sequence is used up in that topic. */
    if (error != CHRONIK_EUNKNOWNTOPIC && p->part.route.stream != 0) p->stream = p->part.route.stream;

    const undo_topic *last = undo_topic_by_stream(p->stream);
    const bool restarts =
        number(p) == RESTARTER && error == CHRONIK_EUNKNOWNTOPIC && last && undo_topic_hidden_everywhere(t, last);
    if (error == CHRONIK_EOUTOFORDER && number(p) == RETRIER && undo.count == 1)
        violation(t, "a producer that has only retried is out of order");
    if (restarts || error == CHRONIK_EOUTOFORDER) {
        p->epoch += !restarts;
        p->sequences[0] = 0;
        p->record = -1;
    }
    if (error == 0) p->next_step = t->step + below(t, number(p) == RESTARTER ? PAUSE_STEPS_MAX : 4);
    p->next = p->record < 0 || undo.ending ? BEGIN : PRODUCE;
}

static int take_coordinators_answer(sim *t, producer *p) {
    cnk_broker_txn_end(&p->txn);
    if (!p->call.heard || p->txn.call.head.error != 0) return CHRONIK_ECLOSED;
    if (p->next == INIT || (p->next == END && p->version == CNK_TXN_VERSION_2)) {
        p->id = p->txn.call.ret_producer_id;
        p->epoch = p->txn.call.ret_producer_epoch;
        memset(p->sequences, 0, sizeof p->sequences);
    }
    if (p->next != END) return 0;
    trace(t, "the transaction of record %d is %s", p->first, p->commits ? "committed" : "aborted");
    undo_totals.transactions++;
    if (!p->commits) return 0;
    records[p->first].outcome = COMMITTED;
    undo_groups_committed(number(p));
    return 0;
}

/* After an error the writer repeats its call, or starts over as after a crash. */
static void writer_answered(sim *t, producer *p) {
    const int error = p->next == OFFSET                          ? undo_groups_commit_error(number(p))
                      : p->next == PRODUCE || p->next == WITNESS ? take_produced(t, p)
                                                                 : take_coordinators_answer(t, p);
    if (error != 0 || !p->call.heard) {
        if (chance(t, 1, 20)) p->next = INIT;
        p->next_step = t->step + below(t, 10);
        return;
    }
    p->next = p->next == INIT || p->next == END ? BEGIN : p->next + 1;
    if (p->next == END) p->next_step = t->step + below(t, PAUSE_STEPS_MAX);
}

static void begin(sim *t, producer *p) {
    p->next = p->name.p && p->version == 0 ? ADD : PRODUCE;
    if (p->name.p == NULL) return;
    p->commits = chance(t, 2, 3);
    p->record = p->first = record_count++;
    records[p->first] = (record){.first = p->first};
}

static void go_on(sim *t, producer *p) {
    if (undo_take_answer(&p->call)) (p->name.p ? writer_answered : idempotent_answered)(t, p);
    node *n = p->call.state == CALL_IDLE && t->step >= p->next_step ? undo_any_node(t) : NULL;
    if (n == NULL || (p->next == BEGIN && (undo.ending || record_count + 2 * PRODUCERS > RECORDS_MAX))) return;
    if (p->next == BEGIN) begin(t, p);
    const cnk_claim claim = {p->name, p->id, p->epoch, p->version == CNK_TXN_VERSION_2};
    if (p->next == PRODUCE || p->next == WITNESS)
        produce(t, n, p);
    else if (p->next != OFFSET)
        ask_coordinator(n, p);
    else if (!undo_groups_commit_in(&p->call, n, number(p), &claim))
        p->next = INIT;
}

void undo_producers_step(sim *t) {
    for (int i = 0; i < PRODUCERS; i++) go_on(t, &producers[i]);
}

bool undo_producers_idle(void) {
    for (int i = 0; i < PRODUCERS; i++)
        if (producers[i].next != BEGIN) return false;
    return true;
}

/* ---- reading ---- */

static void read_marker(sim *t, const undo_topic *topic, const cnk_marker *marker) {
    for (record *r = records; r < records + record_count; r++) {
        if (r->open_for != marker->producer_id + 1) continue;
        record *first = &records[r->first];
        r->open_for = 0;
        if (topic == NULL) first->witnessed = marker->commit;
        if (marker->commit != first->witnessed || first->outcome == (marker->commit ? ABORTED : COMMITTED))
            violation(t, "the transaction of record %d is %s in one topic only, or against its producer's will",
                      r->first, marker->commit ? "committed" : "aborted");
    }
}

static void read_batch(sim *t, const undo_topic *topic, uint64_t stream, const cnk_batch *b) {
    const void *place = topic ? (const void *)topic : UNDO_WITNESS;
    cnk_marker marker;
    if (cnk_batch_control(b)) {
        if (cnk_marker_read(b, &marker)) read_marker(t, topic, &marker);
        return;
    }
    record *r = &records[b->max_timestamp - undo.first_ms];
    if (r->found_in == place)
        violation(t, "record %d is DOUBLED in stream %llu", (int)(r - records), (unsigned long long)stream);
    r->found_in = place;
    r->open_for = r->first >= 0 ? b->producer_id + 1 : 0;
    if (r->stream == stream && r->offset == b->base_offset) r->stream = 0;
}

static void read_batches(sim *t, const undo_topic *topic, cnk_fetch_part *part) {
    cnk_writer bytes;
    cnk_batch b;
    cnk_writer_growing(&bytes, 0);
    for (size_t i = 0; i < part->slice_count; i++)
        cnk_write_bytes(&bytes, part->slices[i].iov_base, part->slices[i].iov_len);
    for (size_t at = 0; at < bytes.len && cnk_batch_parse(bytes.data + at, bytes.len - at, &b) == 0; at += b.len) {
        read_batch(t, topic, part->route.stream, &b);
        part->offset = b.base_offset + b.last_offset_delta + 1;
    }
    cnk_writer_free(&bytes);
}

static void run_fetch_over(void *op) { cnk_broker_fetch_end(op); }

/* Reads up to the end, which a reader of committed records reaches only if no transaction is open. Returns the leader's epoch. */
static int32_t read_partition(sim *t, const undo_topic *topic, int32_t partition) {
    static cnk_fetch op;
    static cnk_fetch_part part;
    static undo_call call;
    const char *name = topic ? UNDO_TOPIC : UNDO_WITNESS;
    const uint64_t since = t->step;
    part.offset = 0;
    do {
        node *n = leader_by(t, &t->nodes[any_node(t)], name, partition);
        part = (cnk_fetch_part){.route = {.topic = cnk_text_of(name), .partition = partition},
                                .leader_epoch = -1,
                                .offset = part.offset,
                                .bytes_max = 1 << 20};
        op = (cnk_fetch){.read_committed = true, .bytes_max = 1 << 20, .parts = &part, .part_count = 1};
        undo_begin(&call, n, start_fetch, &op);
        if (!undo_await(t, &call, "a fetch")) return 0;
        if (part.error == CHRONIK_EOFFSETRANGE) violation(t, "the first records of a partition are LOST");
        read_batches(t, topic, &part);
        sim_world_on(n->world, n->home, run_fetch_over, &op);
    } while ((part.error != 0 || part.offset < part.high_watermark) &&
             undo_wait(t, since, part.error ? chronik_error_name(part.error) : "a transaction stays open"));
    for (const record *r = records; r < records + record_count; r++)
        if (r->stream == part.route.stream)
            violation(t, "record %d is LOST from offset %lld of stream %llu", (int)(r - records), (long long)r->offset,
                      (unsigned long long)r->stream);
    const cnk_partition *p = t->failed ? NULL : partition_on(call.at, part.route.stream);
    return p ? cnk_leader_of(p->leader).epoch : 0;
}

int32_t undo_producers_check(sim *t, const undo_topic *topic) {
    int32_t highest = 0;
    for (int32_t i = 0; i < PARTITIONS && !t->failed; i++) {
        const int32_t epoch = read_partition(t, topic, i);
        if (epoch > highest) highest = epoch;
    }
    return highest;
}

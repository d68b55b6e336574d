/* The edge of a forwarding link: a topic whose retention takes every record that it may, and its producers. Checked among the
 * target's committed records:
 *  - each acknowledged record is there once, unchanged, with its origin; any other at most once, and no aborted one;
 *  - a partition has each local partition's records in their order, and a key stays in one partition;
 *  - where a scene allows losses or doubles, the link has counted them;
 *  - no transaction stays open. */
#include "sim/link.h"

enum { WRITE_EVERY = 8, BATCH_RECORDS_MAX = 3, ADMIN_MS = 3000, LIVES_MAX = 4, SCENE_PRODUCERS = 1000000 };
#define TRANSACTIONAL_ID "local"

struct link_edge link_edge;

UNDO_OPERATION(create, cnk_create_topics, cnk_broker_create_topics)
UNDO_OPERATION(delete, cnk_delete_topics, cnk_broker_delete_topics)
UNDO_OPERATION(txn, cnk_txn_call, cnk_broker_txn)

/* ---- producing ---- */

static link_record any_record(sim *t) {
    link_record r = {.timestamp = kafka.now_ms, .bytes = 4 + (uint32_t)below(t, link_edge.value_bytes_max)};
    r.key = link_edge.keyed || chance(t, 3, 4) ? (int32_t)below(t, LINK_KEY_COUNT) : -1;
    return r;
}

/* Gives the records their serial numbers, and makes the producer's batch. */
static void prepare(int who, int32_t partition, link_record *records, int32_t count, const cnk_batch *head) {
    link_edge.first[who] = link_edge.readings.count;
    link_edge.count[who] = count;
    for (link_record *r = records; r < records + count; r++) {
        r->serial = link_edge.readings.count;
        r->offset = -1;
        *PUSH(link_edge.readings) = (link_reading){.record = *r, .partition = partition, .life = link_edge.life + who};
    }
    link_batch(records, count, head, &link_edge.producers[who].bytes);
}

static void acknowledged(int who, int64_t offset) {
    for (int32_t i = 0; i < link_edge.count[who]; i++)
        link_edge.readings.items[link_edge.first[who] + i].record.offset = offset + i;
    link_edge.count[who] = 0;
}

static void step(sim *t) {
    const int who = t == link_world.clone;
    link_producer *p = &link_edge.producers[who];
    link_record records[BATCH_RECORDS_MAX];
    if (undo_take_answer(&p->call) && p->call.heard && p->part.error == 0) acknowledged(who, p->part.base_offset);
    if (!link_edge.writes || p->call.state != CALL_IDLE || !chance(t, 1, WRITE_EVERY)) return;
    const int32_t partition = (int32_t)below(t, PARTITIONS), count = 1 + (int32_t)below(t, BATCH_RECORDS_MAX);
    for (int32_t i = 0; i < count; i++) records[i] = any_record(t);
    prepare(who, partition, records, count, NULL);
    (void)link_produce(t, p, LINK_READINGS, partition, NULL);
}

static int32_t write_between(sim *t, link_record record, const cnk_batch *head) {
    link_record records[3] = {any_record(t), record};
    records[2] = any_record(t);
    UNTIL(t, link_edge.producers[0].call.state == CALL_IDLE, "the producer has its answer");
    if (t->failed) return -1;
    prepare(0, 0, records, 3, head);
    link_world.clients = NULL;
    acknowledged(
        0, link_produce_surely(t, link_edge.producers, LINK_READINGS, 0, head->attributes ? TRANSACTIONAL_ID : NULL));
    link_world.clients = step;
    return records[1].serial;
}

int32_t link_edge_write(sim *t, link_record record) {
    return write_between(t, record, &(cnk_batch){.producer_id = SCENE_PRODUCERS + link_edge.readings.count});
}

static bool ask_coordinator(sim *t, int kind, bool commits, cnk_batch *head) {
    static const cnk_context context = {.anywhere = CNK_ANYWHERE_HOST};
    static cnk_txn_call op;
    op = (cnk_txn_call){.context = &context,
                        .partition = -1,
                        .call = {.head = {.kind = kind, .key = cnk_text_of(TRANSACTIONAL_ID)},
                                 .client_version = CNK_TXN_VERSION_2,
                                 .producer_id = head->producer_id,
                                 .producer_epoch = head->producer_epoch,
                                 .timeout_ms = 900000,
                                 .commit = commits}};
    if (!link_call(t, NULL, start_txn, &op)) return false;
    cnk_broker_txn_end(&op);
    if (op.call.head.error != 0) return false;
    head->producer_id = op.call.ret_producer_id;
    head->producer_epoch = op.call.ret_producer_epoch;
    return true;
}

static bool create_coordinators(sim *t) {
    static cnk_create_topics op;
    static cnk_create_topic topic;
    topic = (cnk_create_topic){.name = cnk_text_of(CNK_COORD_TXN_TOPIC), .partitions = -1, .replication = -1};
    op = (cnk_create_topics){
        .timeout_ms = ADMIN_MS, .automatic = true, .coordinator = true, .topics = &topic, .topic_count = 1};
    return link_call(t, NULL, start_create, &op) && topic.error == 0;
}

void link_edge_transaction(sim *t, bool commits) {
    cnk_batch head = {.producer_id = -1, .producer_epoch = -1, .attributes = CNK_BATCH_TRANSACTIONAL};
    UNTIL(t, create_coordinators(t) && ask_coordinator(t, CNK_TXN_INIT, false, &head), "a local transaction begins");
    const int32_t middle = write_between(t, any_record(t), &head);
    for (int32_t i = middle - 1; !t->failed && i <= middle + 1; i++)
        link_edge.readings.items[i].record.fate = commits ? KAFKA_COMMITTED : KAFKA_ABORTED;
    cluster_steps(t, LINK_SECOND / 2);
    UNTIL(t, ask_coordinator(t, CNK_TXN_END, commits, &head), "a local transaction ends");
}

/* ---- the topic ---- */

static bool create_topic(sim *t) {
    static cnk_create_topics op;
    static cnk_create_topic topic;
    static cnk_topic_setting settings[2];
    settings[0] = (cnk_topic_setting){cnk_text_of("retention.ms"), cnk_text_of(link_edge.keeps ? "-1" : "100")};
    settings[1] = (cnk_topic_setting){cnk_text_of("message.timestamp.after.max.ms"), cnk_text_of("999999999999")};
    topic = (cnk_create_topic){.name = cnk_text_of(LINK_READINGS),
                               .partitions = PARTITIONS,
                               .replication = (int16_t)t->count,
                               .settings = settings,
                               .setting_count = 2};
    op = (cnk_create_topics){.timeout_ms = ADMIN_MS, .topics = &topic, .topic_count = 1};
    return link_call(t, NULL, start_create, &op) && (topic.error == 0 || topic.error == CHRONIK_ETOPICEXISTS);
}

static bool delete_topic(sim *t) {
    static cnk_delete_topics op;
    static cnk_delete_topic topic;
    topic = (cnk_delete_topic){.name = cnk_text_of(LINK_READINGS)};
    op = (cnk_delete_topics){.timeout_ms = ADMIN_MS, .topics = &topic, .topic_count = 1};
    return link_call(t, NULL, start_delete, &op) && (topic.error == 0 || topic.error == CHRONIK_EUNKNOWNTOPIC);
}

void link_edge_begin(sim *t) {
    link_edge.by_edge = chance(t, 1, 4);
    link_edge.value_bytes_max = 300;
    if (link_edge.by_edge) link_option("partitioner", "edge");
    link_option("edge", "edge");
    link_calm(t);
    link_set(t, "forward", LINK_READINGS);
    UNTIL(t, create_topic(t), "the topic is created");
    link_edge.writes = true;
    link_world.clients = step;
}

void link_edge_remake_topic(sim *t) {
    link_edge_settle(t);
    UNTIL(t, delete_topic(t), "a topic without a backlog is deleted");
    UNTIL(t, create_topic(t), "the topic is created");
    cluster_steps(t, LINK_SECOND);
    link_edge.life++;
}

/* ---- the check ---- */

static int64_t confirmed(const sim *t, int32_t partition) {
    const cnk_partition *p = link_leader(t, LINK_READINGS, partition);
    return p ? cnk_log_link_held(cnk_link_partition_log(p)) : 0;
}

void link_edge_allow_doubles(const sim *t) {
    FOR_EACH (r, link_edge.readings)
        r->may_double |= r->record.offset < 0 || r->record.offset >= confirmed(t, r->partition);
}

static bool is_sent(const sim *t) {
    for (int32_t i = 0; t && i < PARTITIONS; i++) {
        const cnk_partition *p = link_leader(t, LINK_READINGS, i);
        if (p == NULL || !cnk_link_partition_find(p->shard, p->stream) ||
            confirmed(t, i) != cnk_log_end(cnk_link_partition_log(p)))
            return false;
    }
    return t == NULL || link_edge.producers[t == link_world.clone].call.state == CALL_IDLE;
}

bool link_edge_is_stable(void) {
    for (const kafka_topic *topic = kafka.topics; topic < kafka.topics + kafka.topic_count; topic++)
        for (const kafka_log *log = topic->logs; log < topic->logs + topic->partitions; log++)
            if (!topic->deleted && kafka_last_stable(log) < log->end) return false;
    return true;
}

void link_edge_settle(sim *t) {
    link_edge.writes = false;
    UNTIL(t, is_sent(t) && is_sent(link_world.clone) && link_edge_is_stable(),
          link_edge_is_stable() ? "all is confirmed" : "the target's transactions end");
}

/* `homes` has the log of each key, and behind these that of each local partition. */
static void check_log(sim *t, const kafka_log *log, const kafka_log **homes) {
    const link_records arrived = link_records_written(log);
    int64_t next[LIVES_MAX][PARTITIONS] = {{0}};
    FOR_EACH (a, arrived) {
        link_reading *r = &link_edge.readings.items[a->serial];
        if (a->fate != KAFKA_COMMITTED || r->arrivals++ > 0) continue;
        const kafka_log **home =
            &homes[a->key < 0 || link_edge.by_edge ? LINK_KEY_COUNT + r->life * PARTITIONS + r->partition : a->key];
        if (a->key != r->record.key || a->timestamp != r->record.timestamp || a->bytes != r->record.bytes ||
            a->origin_partition != r->partition || (r->record.offset >= 0 && a->origin_offset != r->record.offset))
            violation(t, "record %d has changed, or names another origin", a->serial);
        if (a->origin_offset < next[r->life][r->partition])
            violation(t, "offset %lld of partition %d is out of order at offset %lld of the target's %d",
                      (long long)a->origin_offset, r->partition, (long long)a->offset, log->number);
        if (*home && *home != log) violation(t, "record %d is in the wrong partition", a->serial);
        next[r->life][r->partition] = a->origin_offset + 1;
        *home = log;
    }
    free(arrived.items);
}

static void wrong(sim *t, const link_reading *r, const char *what) {
    violation(t, "record %d, at offset %lld of partition %d, %s", r->record.serial, (long long)r->record.offset,
              r->partition, what);
}

void link_edge_check(sim *t) {
    const kafka_log *homes[LINK_KEY_COUNT + LIVES_MAX * PARTITIONS] = {0};
    link_edge_settle(t);
    const kafka_topic *target = kafka_topic_find(kafka_string(LINK_READINGS), NULL);
    int64_t lost = link_count(t, CNK_LINK_LOST), resent = link_edge.loses_receipts ? link_count(t, CNK_LINK_RESENT) : 0;
    for (int32_t i = 0; target && i < target->partitions; i++) check_log(t, &target->logs[i], homes);
    FOR_EACH (r, link_edge.readings) {
        const bool is_due = r->record.offset >= 0 && r->record.fate == KAFKA_COMMITTED;
        if (r->arrivals > 0 && r->record.fate == KAFKA_ABORTED) wrong(t, r, "is aborted, and has arrived");
        if (r->arrivals == 0 && is_due && (!r->may_lack || --lost < 0)) wrong(t, r, "is LOST");
        if (r->arrivals > 1 + r->may_double && !link_edge.may_double && (resent -= r->arrivals - 1) < 0)
            wrong(t, r, "is DOUBLED");
        link_totals.forwarded += r->arrivals > 0;
    }
}

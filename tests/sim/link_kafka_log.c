/* The topics and logs of the model of Kafka, with its elections and its cleaner. */
#include "sim/link_kafka.h"

#include "platform/base/crc32c.h"

enum { ELECTION_EVERY = 250, UNSETTLED_MS_MAX = 800 };
#define FIRST_MS INT64_C(1767225600000)

struct kafka_model kafka;

void *link_list_grow(void *items, int32_t count, size_t size) {
    if ((count & (count - 1)) == 0) items = realloc(items, (2 * (size_t)count + 1) * size);
    if (items == NULL) abort();
    memset((char *)items + (size_t)count * size, 0, size);
    return items;
}

static int32_t any_broker(void) { return 1 + (int32_t)below(the_sim, KAFKA_BROKERS); }

void kafka_begin(void) {
    kafka =
        (struct kafka_model){.now_ms = FIRST_MS, .cluster_id = "FirstClusterOfKafka00A", .coordinator = any_broker()};
    kafka.old = chance(the_sim, 1, 3);
    cnk_arena_init(&kafka.bytes, 1 << 16, 0);
}

void kafka_free(void) {
    for (kafka_topic *topic = kafka.topics; topic < kafka.topics + kafka.topic_count; topic++)
        for (kafka_log *log = topic->logs; log < topic->logs + KAFKA_PARTITIONS_MAX; log++) {
            free(log->batches.items);
            free(log->producers.items);
            free(log->epochs.items);
        }
    free(kafka.txns.items);
    free(kafka.groups.items);
    free(kafka.acls.items);
    cnk_arena_free(&kafka.bytes);
}

void kafka_step(void) {
    kafka_txns_step();
    if (kafka.topic_count == 0 || !kafka_fails(ELECTION_EVERY)) return;
    kafka_topic *topic = &kafka.topics[below(the_sim, (uint64_t)kafka.topic_count)];
    if (chance(the_sim, 1, 4))
        kafka.coordinator = any_broker();
    else
        kafka_elect(&topic->logs[below(the_sim, (uint64_t)topic->partitions)]);
}

kafka_topic *kafka_topic_new(cnk_text name, int32_t partitions, bool compacted) {
    if (kafka.topic_count == KAFKA_TOPICS_MAX) abort();
    kafka_topic *topic = &kafka.topics[kafka.topic_count++];
    *topic = (kafka_topic){.partitions = partitions,
                           .compacted = compacted,
                           .batch_bytes_max = 1048588,
                           .delete_retention_ms = KAFKA_DAY_MS};
    snprintf(topic->name, sizeof topic->name, "%.*s", (int)name.len, name.p);
    memset(topic->id.bytes, kafka.topic_count, sizeof topic->id.bytes);
    for (int32_t i = 0; i < KAFKA_PARTITIONS_MAX; i++) {
        topic->logs[i] = (kafka_log){.topic = topic, .number = i, .leader = any_broker()};
        (void)PUSH(topic->logs[i].epochs);
    }
    return topic;
}

kafka_topic *kafka_topic_find(cnk_kafka_string name, const cnk_uuid *id) {
    const bool by_id = id && !cnk_uuid_is_zero(id);
    for (kafka_topic *topic = kafka.topics; topic < kafka.topics + kafka.topic_count; topic++)
        if (!topic->deleted && (by_id ? cnk_uuid_equal(id, &topic->id) : kafka_is(name, topic->name))) return topic;
    return NULL;
}

/* ---- appending ---- */

kafka_producer *kafka_producer_find(const kafka_log *log, int64_t id) {
    FOR_EACH (p, log->producers)
        if (p->id == id) return p;
    return NULL;
}

static cnk_batch keep(const void *bytes, size_t len, int64_t offset, int32_t epoch) {
    cnk_batch batch;
    uint8_t *copy = memcpy(cnk_arena_alloc(&kafka.bytes, len), bytes, len);
    cnk_batch_place(copy, offset, epoch);
    if (cnk_batch_parse(copy, len, &batch) != 0) abort();
    return batch;
}

static void note_producer(kafka_log *log, kafka_batch *b) {
    cnk_marker marker;
    kafka_producer *p = kafka_producer_find(log, b->head.producer_id);
    if (p == NULL) *(p = PUSH(log->producers)) = (kafka_producer){.id = b->head.producer_id, .txn_first = -1};
    if (p->epoch != b->head.producer_epoch) p->count = 0;
    p->epoch = b->head.producer_epoch;
    if (cnk_batch_control(&b->head) && cnk_marker_read(&b->head, &marker)) {
        b->txn_first = p->txn_first;
        p->txn_first = -1;
        FOR_EACH (other, log->batches)
            if (b->txn_first >= 0 && other->txn_first == b->txn_first)
                other->fate = marker.commit ? KAFKA_COMMITTED : KAFKA_ABORTED;
        return;
    }
    memmove(p->window + 1, p->window, sizeof p->window - sizeof p->window[0]);
    p->window[0] = log->batches.count - 1;
    p->count += p->count < KAFKA_WINDOW;
    if (!cnk_batch_transactional(&b->head)) return;
    if (p->txn_first < 0) p->txn_first = b->head.base_offset;
    b->txn_first = p->txn_first;
    b->fate = KAFKA_OPEN;
}

int64_t kafka_append(kafka_log *log, const void *bytes, size_t len) {
    kafka_batch *b = PUSH(log->batches);
    if (log->batches.count > BATCHES_MAX) violation(the_sim, "%s is flooded with batches", log->topic->name);
    b->head = b->written = keep(bytes, len, log->end, log->epoch);
    b->txn_first = -1;
    log->end = batch_end(&b->head);
    if (b->head.producer_id >= 0) note_producer(log, b);
    trace(the_sim, "Kafka: %s-%d has offsets %lld to %lld: producer %lld, epoch %d, sequence %d", log->topic->name,
          log->number, (long long)b->head.base_offset, (long long)log->end - 1, (long long)b->head.producer_id,
          b->head.producer_epoch, b->head.base_sequence);
    return b->head.base_offset;
}

void kafka_mark(kafka_log *log, int64_t producer, int16_t epoch, bool commit) {
    uint8_t bytes[CNK_MARKER_BYTES];
    trace(the_sim, "Kafka: producer %lld %s", (long long)producer, commit ? "commits" : "aborts");
    cnk_marker_write(&(cnk_marker){.producer_id = producer, .producer_epoch = epoch, .commit = commit}, kafka.now_ms,
                     bytes);
    (void)kafka_append(log, bytes, sizeof bytes);
}

/* ---- leaders ---- */

int64_t kafka_high_watermark(const kafka_log *log) {
    return kafka.now_ms < log->unsettled_ms && log->old_watermark >= log->start ? log->old_watermark : log->end;
}

/* A transaction is open until the high watermark has passed its marker. */
int64_t kafka_last_stable(const kafka_log *log) {
    const int64_t watermark = kafka_high_watermark(log);
    int64_t stable = watermark;
    FOR_EACH (p, log->producers)
        if (p->txn_first >= 0 && p->txn_first < stable) stable = p->txn_first;
    for (int32_t i = log->batches.count; i-- > 0 && log->batches.items[i].head.base_offset >= watermark;)
        if (log->batches.items[i].txn_first >= 0 && log->batches.items[i].txn_first < stable)
            stable = log->batches.items[i].txn_first;
    return stable < log->start ? log->start : stable;
}

void kafka_elect(kafka_log *log) {
    const int32_t known = log->batches.count - (int32_t)below(the_sim, 3);
    log->old_watermark = known > 0 ? batch_end(&log->batches.items[known - 1].head) : 0;
    log->unsettled_ms = kafka.now_ms + (int64_t)below(the_sim, UNSETTLED_MS_MAX);
    log->old_leader = log->leader;
    log->leader = any_broker();
    while (log->epochs.count > 0 && log->epochs.items[log->epochs.count - 1].start >= log->end) log->epochs.count--;
    *PUSH(log->epochs) = (kafka_epoch){++log->epoch, log->end};
    trace(the_sim, "Kafka: broker %d leads %s-%d in epoch %d", log->leader, log->topic->name, log->number, log->epoch);
}

void kafka_lose_tail(kafka_log *log, int32_t batches) {
    log->batches.count -= batches;
    log->end = log->batches.items[log->batches.count].head.base_offset;
    log->producers.count = 0;
    log->unsettled_ms = 0;
    trace(the_sim, "Kafka: %s-%d loses its offsets from %lld on", log->topic->name, log->number, (long long)log->end);
}

/* ---- the cleaner ---- */

typedef struct cleaning {
    cnk_map newest; /* a key's hash → its last offset */
    cnk_arena arena;
    const kafka_batch *batch;
} cleaning;

static uint64_t key_hash(const cnk_record *r) {
    uint64_t hash = 1;
    for (int32_t i = 0; i < r->key_len; i++) hash = hash * UINT64_C(0x100000001b3) + r->key[i];
    return hash;
}

static void note_keys(cleaning *c, const cnk_batch *b) {
    cnk_records records;
    cnk_record r;
    if (cnk_records_open(b, CNK_BATCH_OPENED_MAX, &records) != 0) abort();
    while (cnk_records_next(&records, &r) == 1) {
        int64_t *newest = cnk_map_get(&c->newest, key_hash(&r));
        if (newest == NULL &&
            cnk_map_put(&c->newest, key_hash(&r), newest = cnk_arena_alloc(&c->arena, sizeof *newest)) != 0)
            abort();
        *newest = r.offset;
    }
    cnk_records_close(&records);
}

static bool is_wanted(void *arg, const cnk_record *r) {
    const cleaning *c = arg;
    const bool expired = kafka.now_ms >= c->batch->horizon_ms;
    if (cnk_batch_control(&c->batch->head)) return !expired;
    if (c->batch->fate == KAFKA_ABORTED || (r->value == NULL && expired)) return false;
    return *(const int64_t *)cnk_map_get(&c->newest, key_hash(r)) == r->offset;
}

static bool has_records(const kafka_log *log, const kafka_batch *marker) {
    for (const kafka_batch *b = marker;
         marker->txn_first >= 0 && b > log->batches.items && b->head.base_offset > marker->txn_first; b--)
        if (b[-1].txn_first == marker->txn_first && b[-1].head.count > 0) return true;
    return false;
}

/* KIP-534: the horizon becomes a marker's base timestamp, so its record gets a long, negative delta. */
static void write_horizon(kafka_batch *b) {
    enum {
        LENGTH_AT = 8,
        CRC_AT = 17,
        BASE_TIMESTAMP_AT = 27,
        HAS_HORIZON = 64,
        DELTA_AT = CNK_BATCH_HEADER_BYTES + 2
    };
    uint8_t bytes[2 * CNK_MARKER_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_bytes(&w, b->head.data, DELTA_AT);
    cnk_write_uvarint(&w, 2 * (uint64_t)(b->horizon_ms - b->head.max_timestamp) - 1);
    cnk_write_bytes(&w, b->head.data + DELTA_AT + 1, b->head.len - DELTA_AT - 1);
    bytes[CNK_BATCH_HEADER_BYTES] = (uint8_t)(2 * (w.len - CNK_BATCH_HEADER_BYTES - 1));
    cnk_store_be16(bytes + CNK_BATCH_CRC_FROM, b->head.attributes | HAS_HORIZON);
    cnk_store_be32(bytes + LENGTH_AT, (uint32_t)w.len - LENGTH_AT - 4);
    cnk_store_be64(bytes + BASE_TIMESTAMP_AT, (uint64_t)b->horizon_ms);
    cnk_store_be32(bytes + CRC_AT, cnk_crc32c(0, bytes + CNK_BATCH_CRC_FROM, w.len - CNK_BATCH_CRC_FROM));
    b->head = keep(bytes, w.len, b->head.base_offset, b->head.leader_epoch);
}

static void thin(cleaning *c, const kafka_log *log, kafka_batch *b) {
    cnk_writer out;
    int32_t kept;
    if (b->head.count == 0 || (cnk_batch_control(&b->head) && has_records(log, b))) return;
    if (b->horizon_ms == 0) {
        b->horizon_ms = kafka.now_ms + log->topic->delete_retention_ms;
        if (cnk_batch_control(&b->head) && !kafka.old) write_horizon(b);
    }
    c->batch = b;
    cnk_writer_growing(&out, 0);
    if (cnk_batch_thin(&b->head, is_wanted, c, CNK_BATCH_OPENED_MAX, &out, &kept) != 0) abort();
    if (out.len > 0) b->head = keep(out.data, out.len, b->head.base_offset, b->head.leader_epoch);
    cnk_writer_free(&out);
}

/* An empty batch stays if it is its producer's last one, or the last of the cleaned range. */
void kafka_clean(kafka_log *log) {
    const int64_t end = kafka_last_stable(log);
    cleaning c = {0};
    cnk_arena_init(&c.arena, 4096, 0);
    trace(the_sim, "Kafka: %s-%d is cleaned up to offset %lld", log->topic->name, log->number, (long long)end);
    FOR_EACH (b, log->batches)
        if (batch_end(&b->head) <= end && b->head.count > 0 && b->fate == KAFKA_COMMITTED &&
            !cnk_batch_control(&b->head))
            note_keys(&c, &b->head);
    FOR_EACH (b, log->batches) {
        if (batch_end(&b->head) > end || b->removed) continue;
        const kafka_producer *p = kafka_producer_find(log, b->head.producer_id);
        thin(&c, log, b);
        b->removed = b->head.count == 0 && batch_end(&b->head) < end &&
                     !(p && p->count > 0 && b == &log->batches.items[p->window[0]]);
    }
    cnk_map_free(&c.newest);
    cnk_arena_free(&c.arena);
}

/* The records of __transaction_state, in Kafka's formats. Any thread.
 *
 * Key: i16 version (0) · string transactional id.
 * Value, big-endian: i16 version (0, 1), then i64 producer id · i16 producer epoch · i32 timeout, ms · i8 state · the partitions, by topic ·
 * i64 last update · i64 start of the transaction (-1: none). Version 1 has compact strings and arrays, and tagged fields at the end:
 *   0 i64 previous producer id · 1 i64 next producer id · 2 i16 version of the client's transactions · 1000 i16 the producer's epoch
 *   before this one: ours, so that an InitProducerId that is repeated after a restart is known again. Kafka's tools pass over it.
 *   1001 i16 1: ours too; the producer lives in a single node's process (txn_local.h).
 *   1002 i64: ours too; of an open transaction, the least epoch floor that it has not seen (txn_topics.c).
 * Version 1 is written. Tags that are not known are passed over, as in Kafka. */
#include <stdlib.h>

#include "broker/coord/txn.h"

enum { TAG_PREVIOUS_ID = 0, TAG_NEXT_ID = 1, TAG_CLIENT_VERSION = 2 };
enum { TAG_LAST_EPOCH = 1000, TAG_LOCAL = 1001, TAG_FLOOR = 1002 };

int cnk_txn_key_read(const void *p, size_t len, cnk_text *ret_id) {
    cnk_reader r = cnk_reader_of(p, len);
    const uint16_t version = cnk_read_be16(&r), id_len = cnk_read_be16(&r);
    const uint8_t *id = cnk_read_bytes(&r, id_len);
    if (r.error || version != 0 || id_len > INT16_MAX) return CHRONIK_ECORRUPT;
    *ret_id = (cnk_text){(const char *)id, id_len};
    return 0;
}

void cnk_txn_key_write(cnk_writer *w, cnk_text id) {
    cnk_write_be16(w, 0);
    cnk_write_be16(w, (uint16_t)id.len);
    cnk_write_bytes(w, id.p, id.len);
}

/* ---- partitions ----------------------------------------------------------------------------------------------------- */

static int compare(const void *a, const void *b) {
    const cnk_txn_partition *x = a, *y = b;
    const size_t len = x->topic.len < y->topic.len ? x->topic.len : y->topic.len;
    const int c = memcmp(x->topic.p, y->topic.p, len);
    if (c != 0) return c;
    if (x->topic.len != y->topic.len) return x->topic.len < y->topic.len ? -1 : 1;
    return x->partition < y->partition ? -1 : x->partition > y->partition;
}

size_t cnk_txn_sort(cnk_txn_partition *p, size_t count) {
    size_t left = 0;
    qsort(p, count, sizeof *p, compare);
    for (size_t i = 0; i < count; i++)
        if (left == 0 || compare(&p[i], &p[left - 1]) != 0) p[left++] = p[i];
    return left;
}

bool cnk_txn_includes(const cnk_txn_value *v, const cnk_txn_partition *partition) {
    return v->partition_count > 0 &&
           bsearch(partition, v->partitions, v->partition_count, sizeof *v->partitions, compare) != NULL;
}

static size_t read_count(cnk_reader *r, bool flexible) { /* null is none */
    const int64_t count = flexible ? (int64_t)cnk_read_uvarint32(r) - 1 : (int32_t)cnk_read_be32(r);
    if (count > 0 && (uint64_t)count > cnk_reader_left(r)) cnk_reader_fail(r);
    return r->error || count < 0 ? 0 : (size_t)count;
}

static void skip_tags(cnk_reader *r) {
    for (uint32_t count = cnk_read_uvarint32(r); count > 0 && r->error == 0; count--) {
        (void)cnk_read_uvarint32(r);
        (void)cnk_read_bytes(r, cnk_read_uvarint32(r));
    }
}

/* Into `to`, or only counted. */
static size_t read_partitions(cnk_reader *r, bool flexible, cnk_txn_partition *to) {
    size_t n = 0;
    for (size_t topics = read_count(r, flexible); topics > 0 && r->error == 0; topics--) {
        const int64_t len = flexible ? (int64_t)cnk_read_uvarint32(r) - 1 : (int16_t)cnk_read_be16(r);
        if (len < 0) cnk_reader_fail(r);
        const cnk_text topic = {(const char *)cnk_read_bytes(r, (size_t)len), (size_t)len};
        for (size_t count = read_count(r, flexible); count > 0 && r->error == 0; count--, n++) {
            const int32_t partition = (int32_t)cnk_read_be32(r);
            if (to) to[n] = (cnk_txn_partition){.topic = topic, .partition = partition};
        }
        if (flexible) skip_tags(r);
    }
    return n;
}

static void write_partitions(cnk_writer *w, const cnk_txn_value *v) {
    const cnk_txn_partition *p = v->partitions;
    size_t topics = 0;
    for (size_t i = 0; i < v->partition_count; i++) topics += i == 0 || !cnk_text_equal(p[i].topic, p[i - 1].topic);
    cnk_write_uvarint(w, v->state == CNK_TXN_EMPTY ? 0 : topics + 1);
    for (size_t i = 0, end; i < v->partition_count; i = end) {
        for (end = i + 1; end < v->partition_count && cnk_text_equal(p[end].topic, p[i].topic);) end++;
        cnk_write_uvarint(w, p[i].topic.len + 1);
        cnk_write_bytes(w, p[i].topic.p, p[i].topic.len);
        cnk_write_uvarint(w, end - i + 1);
        for (size_t n = i; n < end; n++) cnk_write_be32(w, (uint32_t)p[n].partition);
        cnk_write_uvarint(w, 0); /* tags */
    }
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

static void read_tags(cnk_reader *r, cnk_txn_value *v) {
    for (uint32_t count = cnk_read_uvarint32(r); count > 0 && r->error == 0; count--) {
        const uint32_t tag = cnk_read_uvarint32(r), len = cnk_read_uvarint32(r);
        const uint8_t *p = cnk_read_bytes(r, len);
        if (!p) return;
        if (tag == TAG_PREVIOUS_ID && len == 8) v->previous_id = (int64_t)cnk_load_be64(p);
        if (tag == TAG_NEXT_ID && len == 8) v->next_id = (int64_t)cnk_load_be64(p);
        if (tag == TAG_CLIENT_VERSION && len == 2) v->client_version = cnk_load_be16(p);
        if (tag == TAG_LAST_EPOCH && len == 2) v->last_epoch = (int16_t)cnk_load_be16(p);
        if (tag == TAG_LOCAL && len == 2) v->local = cnk_load_be16(p) == 1;
        if (tag == TAG_FLOOR && len == 8) v->floor_unseen = (uint32_t)cnk_load_be64(p);
    }
}

int cnk_txn_value_read(const void *bytes, size_t len, cnk_txn_value *ret_value, void **ret_memory) {
    cnk_txn_value v = {.previous_id = -1, .next_id = -1, .last_epoch = -1};
    cnk_reader r = cnk_reader_of(bytes, len);
    const uint16_t version = cnk_read_be16(&r);
    if (version > 1) return CHRONIK_ECORRUPT;
    v.producer_id = (int64_t)cnk_read_be64(&r);
    v.epoch = (int16_t)cnk_read_be16(&r);
    v.timeout_ms = (int32_t)cnk_read_be32(&r);
    const uint8_t state = cnk_read_u8(&r);
    cnk_reader again = r;
    v.partition_count = read_partitions(&r, version == 1, NULL);
    v.update_ms = (int64_t)cnk_read_be64(&r);
    v.start_ms = (int64_t)cnk_read_be64(&r);
    if (version == 1) read_tags(&r, &v);
    if (r.error || state >= CNK_TXN_STATES || v.partition_count > CNK_TXN_PARTITIONS_MAX) return CHRONIK_ECORRUPT;
    v.state = (cnk_txn_state)state;
    cnk_txn_partition *p = cnk_calloc(v.partition_count + 1, sizeof *p);
    if (!p) return CHRONIK_ENOMEM;
    (void)read_partitions(&again, version == 1, p);
    v.partition_count = cnk_txn_sort(p, v.partition_count);
    v.partitions = p;
    *ret_value = v;
    *ret_memory = p;
    return 0;
}

static void write_tag(cnk_writer *w, uint32_t tag, size_t len, uint64_t value) {
    cnk_write_uvarint(w, tag);
    cnk_write_uvarint(w, len);
    if (len == 8)
        cnk_write_be64(w, value);
    else
        cnk_write_be16(w, (uint16_t)value);
}

void cnk_txn_value_write(cnk_writer *w, const cnk_txn_value *v) {
    cnk_write_be16(w, 1);
    cnk_write_be64(w, (uint64_t)v->producer_id);
    cnk_write_be16(w, (uint16_t)v->epoch);
    cnk_write_be32(w, (uint32_t)v->timeout_ms);
    cnk_write_u8(w, (uint8_t)v->state);
    write_partitions(w, v);
    cnk_write_be64(w, (uint64_t)v->update_ms);
    cnk_write_be64(w, (uint64_t)v->start_ms);
    const int tags = (v->previous_id >= 0) + (v->next_id >= 0) + (v->client_version > 0) + (v->last_epoch >= 0);
    cnk_write_uvarint(w, (uint64_t)tags + v->local + (v->floor_unseen > 0));
    if (v->previous_id >= 0) write_tag(w, TAG_PREVIOUS_ID, 8, (uint64_t)v->previous_id);
    if (v->next_id >= 0) write_tag(w, TAG_NEXT_ID, 8, (uint64_t)v->next_id);
    if (v->client_version > 0) write_tag(w, TAG_CLIENT_VERSION, 2, (uint64_t)v->client_version);
    if (v->last_epoch >= 0) write_tag(w, TAG_LAST_EPOCH, 2, (uint64_t)v->last_epoch);
    if (v->local) write_tag(w, TAG_LOCAL, 2, 1);
    if (v->floor_unseen > 0) write_tag(w, TAG_FLOOR, 8, v->floor_unseen);
}

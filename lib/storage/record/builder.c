/* Building a batch: records are encoded as they come, behind room for the header; finishing compresses them and writes
 * the header. A builder belongs to one thread at a time. */
#include "storage/record/record.h"

#include <string.h>

#include "platform/base/crc32c.h"
#include "platform/codec/codec.h"

#define ATTRIBUTES_COUNTED 1u  /* a record's attributes byte */
#define RECORD_BYTES_USUAL 16u /* besides what it carries */
#define JOIN_GROWTH_MAX 14u    /* of a record: 1 byte of its length, 9 of its timestamp, 4 of its offset */
#define ROOM_MADE_MAX (1u << 20)

void cnk_batch_builder_init(cnk_batch_builder *builder, unsigned codec, int level, size_t bytes_max) {
    *builder = (cnk_batch_builder){
        .codec = codec, .level = level, .producer_id = -1, .producer_epoch = -1, .base_sequence = -1};
    cnk_writer_growing(&builder->out, bytes_max && bytes_max < INT32_MAX ? bytes_max : INT32_MAX);
}

void cnk_batch_builder_producer(cnk_batch_builder *builder, int64_t id, int16_t epoch, int32_t base_sequence) {
    builder->producer_id = id;
    builder->producer_epoch = epoch;
    builder->base_sequence = base_sequence;
}

void cnk_batch_builder_expect(cnk_batch_builder *builder, size_t records, size_t bytes) {
    cnk_writer *w = &builder->out;
    const size_t size = CNK_BATCH_HEADER_BYTES + records * RECORD_BYTES_USUAL + bytes;
    if (w->len > 0 || size > w->limit || size > ROOM_MADE_MAX) return;
    (void)cnk_writer_reserve(w, size);
    w->error = 0;
}

void cnk_batch_builder_free(cnk_batch_builder *builder) { cnk_writer_free(&builder->out); }

/* The size of a length and its bytes; 0 where the length is impossible. A null has the length -1. */
static uint64_t slice_size(bool null, uint64_t len) {
    if (null) return cnk_varint_size(-1);
    return len > INT32_MAX ? 0 : cnk_varint_size((int64_t)len) + len;
}

/* Records are written where room was reserved for the whole of one. */
static uint8_t *put_varint(uint8_t *p, int64_t v) {
    uint64_t zigzag = ((uint64_t)v << 1) ^ (0 - ((uint64_t)v >> 63));
    for (; zigzag >= 0x80; zigzag >>= 7) *p++ = (uint8_t)(zigzag | 0x80u);
    *p++ = (uint8_t)zigzag;
    return p;
}

static uint8_t *put_slice(uint8_t *p, const void *data, size_t len) {
    p = put_varint(p, data ? (int64_t)len : -1);
    if (data && len) memcpy(p, data, len);
    return data ? p + len : p;
}

/* The bytes that a record's length field counts, or 0 for a record that cannot be. */
static uint64_t record_size(const cnk_record_spec *r, int64_t timestamp_delta, int32_t offset_delta) {
    uint64_t key = slice_size(r->key == NULL, r->key_len), value = slice_size(r->value == NULL, r->value_len);
    if (key == 0 || value == 0 || r->header_count > INT32_MAX) return 0;
    uint64_t size = ATTRIBUTES_COUNTED + cnk_varint_size(timestamp_delta) + cnk_varint_size(offset_delta) + key +
                    value + cnk_varint_size((int64_t)r->header_count);
    for (size_t i = 0; i < r->header_count; i++) {
        const cnk_record_header *h = &r->headers[i];
        if (h->key == NULL || h->key_len < 0 || (h->value && h->value_len < 0)) return 0;
        size += slice_size(false, (uint64_t)h->key_len) + slice_size(h->value == NULL, (uint64_t)h->value_len);
    }
    return size <= INT32_MAX ? size : 0;
}

int cnk_batch_builder_add(cnk_batch_builder *builder, const cnk_record_spec *record) {
    cnk_writer *w = &builder->out;
    bool first = builder->count == 0;
    int64_t base = first ? record->timestamp : builder->base_timestamp;
    int64_t delta = (int64_t)((uint64_t)record->timestamp - (uint64_t)base);
    uint64_t size = record_size(record, delta, builder->count);
    if (size == 0) return CHRONIK_EINVAL;
    if (builder->count == INT32_MAX) return CHRONIK_ETOOLARGE;
    size_t before = w->len;
    if (first) cnk_write_space(w, CNK_BATCH_HEADER_BYTES);
    cnk_writer_reserve(w, cnk_varint_size((int64_t)size) + (size_t)size);
    if (w->error) {
        int error = w->error;
        w->error = 0;
        w->len = before;
        return error;
    }
    uint8_t *p = put_varint(w->data + w->len, (int64_t)size);
    *p++ = 0;
    p = put_varint(p, delta);
    p = put_varint(p, builder->count);
    p = put_slice(p, record->key, record->key_len);
    p = put_slice(p, record->value, record->value_len);
    p = put_varint(p, (int64_t)record->header_count);
    for (size_t i = 0; i < record->header_count; i++) {
        const cnk_record_header *h = &record->headers[i];
        p = put_slice(p, h->key, (size_t)h->key_len);
        p = put_slice(p, h->value, (size_t)h->value_len);
    }
    w->len = (size_t)(p - w->data);
    if (first || record->timestamp > builder->max_timestamp) builder->max_timestamp = record->timestamp;
    builder->base_timestamp = base;
    builder->count++;
    return 0;
}

size_t cnk_batch_joined_bytes_max(const cnk_batch *batch) {
    return batch->len - CNK_BATCH_HEADER_BYTES + (size_t)batch->count * JOIN_GROWTH_MAX;
}

/* Only a record's length and its two deltas change. */
int cnk_batch_builder_join(cnk_batch_builder *builder, const cnk_batch *batch) {
    cnk_writer *w = &builder->out;
    const bool first = builder->count == 0;
    const size_t header = first ? CNK_BATCH_HEADER_BYTES : 0;
    const int error = cnk_writer_reserve(w, header + cnk_batch_joined_bytes_max(batch));
    w->error = 0;
    if (error) return error;
    if (first) builder->base_timestamp = batch->base_timestamp;
    if (first || batch->max_timestamp > builder->max_timestamp) builder->max_timestamp = batch->max_timestamp;
    const uint64_t shift = (uint64_t)batch->base_timestamp - (uint64_t)builder->base_timestamp;
    cnk_reader r = cnk_reader_of(batch->data + CNK_BATCH_HEADER_BYTES, batch->len - CNK_BATCH_HEADER_BYTES);
    uint8_t *p = w->data + w->len + header;
    for (int32_t i = 0; i < batch->count; i++) {
        const size_t len = (size_t)cnk_read_varint(&r);
        const uint8_t *end = r.p + len;
        uint8_t head[ATTRIBUTES_COUNTED + 10 + 5] = {cnk_read_u8(&r)};
        uint8_t *h = put_varint(head + ATTRIBUTES_COUNTED, (int64_t)((uint64_t)cnk_read_varint(&r) + shift));
        h = put_varint(h, builder->count++);
        (void)cnk_read_varint(&r);
        const size_t rest = (size_t)(end - r.p);
        p = put_varint(p, (h - head) + (int64_t)rest);
        for (const uint8_t *from = head; from < h;) *p++ = *from++;
        memcpy(p, r.p, rest);
        p += rest;
        r.p = end;
    }
    w->len = (size_t)(p - w->data);
    return 0;
}

static void write_header(const cnk_batch_builder *b, uint8_t *at, size_t len) {
    cnk_writer w;
    cnk_writer_fixed(&w, at, CNK_BATCH_HEADER_BYTES);
    cnk_write_be64(&w, 0);
    cnk_write_be32(&w, (uint32_t)(len - 12));
    cnk_write_be32(&w, UINT32_MAX); /* the leader epoch is the broker's to set; -1 until then */
    cnk_write_u8(&w, 2);
    cnk_write_be32(&w, 0);
    cnk_write_be16(&w, (uint16_t)(b->attributes | b->codec));
    cnk_write_be32(&w, (uint32_t)(b->count - 1));
    cnk_write_be64(&w, (uint64_t)b->base_timestamp);
    cnk_write_be64(&w, (uint64_t)b->max_timestamp);
    cnk_write_be64(&w, (uint64_t)b->producer_id);
    cnk_write_be16(&w, (uint16_t)b->producer_epoch);
    cnk_write_be32(&w, (uint32_t)b->base_sequence);
    cnk_write_be32(&w, (uint32_t)b->count);
    cnk_store_be32(at + 17, cnk_crc32c(0, at + CNK_BATCH_CRC_FROM, len - CNK_BATCH_CRC_FROM));
}

/* The records are where they shall be: the buffers change places. */
static void give_buffer(cnk_batch_builder *builder, cnk_writer *out) {
    cnk_writer *from = &builder->out;
    uint8_t *data = out->data;
    size_t capacity = out->capacity;
    out->data = from->data;
    out->len = from->len;
    out->capacity = from->capacity;
    from->data = data;
    from->capacity = capacity;
    write_header(builder, out->data, out->len);
    from->len = 0;
    builder->count = 0;
}

int cnk_batch_builder_finish(cnk_batch_builder *builder, cnk_writer *out) {
    if (builder->count == 0) return CHRONIK_EINVAL;
    if (out->error) return out->error;
    const cnk_writer *from = &builder->out;
    if (builder->codec == CNK_CODEC_NONE && out->growing && out->len == 0 && from->capacity <= out->limit &&
        out->capacity <= from->limit) {
        give_buffer(builder, out);
        return 0;
    }
    size_t start = out->len;
    cnk_write_space(out, CNK_BATCH_HEADER_BYTES);
    int error = out->error;
    if (error == 0)
        error = cnk_codec_compress(builder->codec, builder->level, builder->out.data + CNK_BATCH_HEADER_BYTES,
                                   builder->out.len - CNK_BATCH_HEADER_BYTES, out);
    if (error == 0 && out->len - start > INT32_MAX) error = CHRONIK_ETOOLARGE;
    if (error) {
        out->len = start;
        out->error = 0;
        return error;
    }
    write_header(builder, out->data + start, out->len - start);
    builder->out.len = 0;
    builder->count = 0;
    return 0;
}

/* A Produce request with one ready-made batch, and its response. Version 7, which Kafka has from 2.1 on.
 * A Fetch request of version 4 reads such batches back.
 *
 * The records are made once, with the sequence numbers 1, 2 … Only the first is made for each request, with a number above these,
 * so that the verification tells batches apart. A request belongs to one thread. */
#include "bench.h"

#include <string.h>
#include <time.h>

#include "platform/base/crc32c.h"

enum { PRODUCE = 0, VERSION = 7, MAGIC = 2, RECORD_OVERHEAD_MAX = 19 };
enum { FETCH = 1, FETCH_VERSION = 4, FETCH_BYTES = 4 << 20, FETCH_WAIT_MS = 500, ABORTED_BYTES = 16, CODEC_BITS = 7 };
enum { LENGTH_AT = 8, EPOCH_AT = 12, CRC_AT = 17, ATTRIBUTES_AT = 21, TIMESTAMPS_AT = 27, HEADER_BYTES = 61 };

int64_t bench_batch_bytes_max(const bench_options *o) {
    return HEADER_BYTES + o->ready_made * (o->size_bytes + RECORD_OVERHEAD_MAX);
}

static void write_string(cnk_writer *w, const char *text) {
    cnk_write_be16(w, (uint16_t)strlen(text));
    cnk_write_bytes(w, text, strlen(text));
}

static void write_request_header(cnk_writer *w, uint16_t api, uint16_t version) {
    cnk_write_be32(w, 0); /* the size */
    cnk_write_be16(w, api);
    cnk_write_be16(w, version);
    cnk_write_be32(w, 0); /* the correlation id */
    write_string(w, "chronik-bench");
}

/* It ends with the partition and the batch's size, which are set later. */
static void write_head(cnk_writer *w, const bench_options *o) {
    write_request_header(w, PRODUCE, VERSION);
    cnk_write_be16(w, UINT16_MAX); /* no transaction */
    cnk_write_be16(w, o->acks == BENCH_ACKS_ALL ? UINT16_MAX : 1);
    cnk_write_be32(w, (uint32_t)o->request_timeout_ms);
    cnk_write_be32(w, 1);
    write_string(w, o->topic);
    cnk_write_be32(w, 1);
    cnk_write_be64(w, 0);
}

/* Returns the place of the value. */
static size_t write_record(cnk_writer *w, const bench_run *run, int64_t index) {
    const int64_t size = run->options->size_bytes;
    cnk_write_varint(w, (int64_t)(4 + cnk_varint_size(index) + cnk_varint_size(size)) + size);
    cnk_write_be16(w, 0); /* attributes, and the timestamp's delta */
    cnk_write_varint(w, index);
    cnk_write_varint(w, -1); /* no key */
    cnk_write_varint(w, size);

    const size_t at = w->len;
    uint8_t *value = cnk_write_space(w, (size_t)size);
    if (value) bench_record_make(value, (size_t)size, run->id, (uint64_t)index, 0);
    cnk_write_varint(w, 0); /* no headers */
    return at;
}

void bench_batch_make(bench_batch *b, const bench_run *run) {
    const bench_options *o = run->options;
    cnk_writer *w = &b->request;
    cnk_writer_growing(w, 0);
    write_head(w, o);

    b->batch_at = w->len;
    cnk_write_bytes(w, (uint8_t[EPOCH_AT]){0}, EPOCH_AT); /* the base offset, and the length */
    cnk_write_be32(w, UINT32_MAX);                        /* no leader epoch */
    cnk_write_u8(w, MAGIC);
    cnk_write_be32(w, 0); /* the CRC */
    cnk_write_be16(w, 0); /* attributes */
    cnk_write_be32(w, (uint32_t)o->ready_made - 1);
    cnk_write_be64(w, 0); /* the first timestamp, and the greatest */
    cnk_write_be64(w, 0);
    cnk_write_be64(w, UINT64_MAX); /* no producer id, epoch or sequence */
    cnk_write_be16(w, UINT16_MAX);
    cnk_write_be32(w, UINT32_MAX);
    cnk_write_be32(w, (uint32_t)o->ready_made);

    b->first_value_at = write_record(w, run, 0);
    for (int64_t i = 1; i < o->ready_made; i++) (void)write_record(w, run, i);
    if (w->error) bench_die(BENCH_EXIT_WRONG, "there is no memory");

    const uint32_t batch_bytes = (uint32_t)(w->len - b->batch_at);
    cnk_store_be32(w->data, (uint32_t)w->len - 4);
    cnk_store_be32(w->data + b->batch_at - 4, batch_bytes);
    cnk_store_be32(w->data + b->batch_at + LENGTH_AT, batch_bytes - EPOCH_AT);
}

static uint64_t first_sequence(const bench_run *run, uint64_t number) {
    return (uint64_t)run->options->ready_made + number;
}

void bench_batch_stamp(bench_batch *b, const bench_run *run, uint64_t number, int32_t partition) {
    uint8_t *batch = b->request.data + b->batch_at;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    const uint64_t ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;

    cnk_store_be32(batch - 8, (uint32_t)partition);
    cnk_store_be64(batch + TIMESTAMPS_AT, ms);
    cnk_store_be64(batch + TIMESTAMPS_AT + 8, ms);
    bench_record_make(b->request.data + b->first_value_at, (size_t)run->options->size_bytes, run->id,
                      first_sequence(run, number), 0);
    cnk_store_be32(batch + CRC_AT, cnk_crc32c(0, batch + ATTRIBUTES_AT, b->request.len - b->batch_at - ATTRIBUTES_AT));
}

uint64_t bench_batch_digest(const bench_run *run, uint64_t number, int32_t partition, int64_t offset) {
    uint64_t sum = bench_record_digest(first_sequence(run, number), partition, offset);
    for (int64_t i = 1; i < run->options->ready_made; i++)
        sum += bench_record_digest((uint64_t)i, partition, offset + i);
    return sum;
}

rd_kafka_resp_err_t bench_batch_response(const uint8_t *body, size_t len, int32_t partition, int64_t *ret_offset) {
    cnk_reader r = cnk_reader_of(body, len);
    (void)cnk_read_be32(&r); /* the correlation id */
    const uint32_t topics = cnk_read_be32(&r);
    (void)cnk_read_bytes(&r, cnk_read_be16(&r));
    const uint32_t partitions = cnk_read_be32(&r), index = cnk_read_be32(&r);
    const int16_t error = (int16_t)cnk_read_be16(&r);
    const uint64_t offset = cnk_read_be64(&r);

    if (r.error || topics != 1 || partitions != 1 || index != (uint32_t)partition) return RD_KAFKA_RESP_ERR__BAD_MSG;
    if (error) return (rd_kafka_resp_err_t)error;
    if (offset > INT64_MAX / 2) return RD_KAFKA_RESP_ERR__BAD_MSG;

    *ret_offset = (int64_t)offset;
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* ---- reading back ----------------------------------------------------------------------------------------------- */

void bench_batch_fetch(cnk_writer *w, const bench_options *o, const bench_reading *at) {
    write_request_header(w, FETCH, FETCH_VERSION);
    cnk_write_be32(w, UINT32_MAX); /* no replica */
    cnk_write_be32(w, FETCH_WAIT_MS);
    cnk_write_be32(w, 1); /* the least bytes, and the most */
    cnk_write_be32(w, FETCH_BYTES);
    cnk_write_u8(w, 0); /* read_uncommitted */

    cnk_write_be32(w, 1);
    write_string(w, o->topic);
    cnk_write_be32(w, 1);
    cnk_write_be32(w, (uint32_t)at->partition);
    cnk_write_be64(w, (uint64_t)at->next);
    cnk_write_be32(w, FETCH_BYTES);

    if (w->error) bench_die(BENCH_EXIT_WRONG, "there is no memory");
    cnk_store_be32(w->data, (uint32_t)w->len - 4);
}

/* Moves to the response's batches. Returns false if it has an error. */
static bool skip_to_batches(cnk_reader *r) {
    (void)cnk_read_bytes(r, 3 * sizeof(uint32_t)); /* the correlation id, the throttle, and the number of topics */
    (void)cnk_read_bytes(r, cnk_read_be16(r));
    (void)cnk_read_bytes(r, 2 * sizeof(uint32_t)); /* the number of partitions, and the index */
    const uint16_t error = cnk_read_be16(r);
    (void)cnk_read_bytes(r, 2 * sizeof(uint64_t)); /* the high watermark, and the last stable offset */

    const int32_t aborted = (int32_t)cnk_read_be32(r);
    if (aborted > 0) (void)cnk_read_bytes(r, (size_t)aborted * ABORTED_BYTES);
    (void)cnk_read_be32(r); /* the size of the batches */
    return !r->error && error == 0;
}

bench_verdict bench_batch_compare(const bench_batch *b, const bench_run *run, cnk_reader response, bench_reading *at) {
    const uint8_t *sent = b->request.data + b->batch_at;
    const size_t len = b->request.len - b->batch_at, value_len = (size_t)run->options->size_bytes;
    const size_t value_at = b->first_value_at - b->batch_at, rest_at = value_at + value_len;
    if (!skip_to_batches(&response) || cnk_reader_left(&response) < len) return BENCH_UNCLEAR;

    /* A broker may cut the last batch short. */
    while (cnk_reader_left(&response) >= len) {
        const uint8_t *read = cnk_read_bytes(&response, len);
        const bool is_next = cnk_load_be64(read) == (uint64_t)at->next;
        const bool has_shape =
            cnk_load_be32(read + LENGTH_AT) == len - EPOCH_AT && !(read[ATTRIBUTES_AT + 1] & CODEC_BITS);
        if (!is_next || !has_shape) return BENCH_UNCLEAR;

        uint64_t sequence = 0;
        const bench_record_kind kind = bench_record_read(read + value_at, value_len, run->id, &sequence, &(int64_t){0});
        if (kind == BENCH_RECORD_BAD) return BENCH_ALTERED;
        if (kind != BENCH_RECORD_OWN) return BENCH_UNCLEAR;

        const size_t count_at = HEADER_BYTES - sizeof(uint32_t);
        if (memcmp(read + count_at, sent + count_at, value_at - count_at) != 0 ||
            memcmp(read + rest_at, sent + rest_at, len - rest_at) != 0)
            return BENCH_ALTERED;

        at->digest += bench_batch_digest(run, sequence - first_sequence(run, 0), at->partition, at->next);
        at->next += run->options->ready_made;
    }
    return BENCH_AS_SENT;
}

/* What a batch's records say of time, found while they are being decompressed: of a record only its length and its two
 * deltas are looked at, and the decompression ends with the last thing that can matter. Memory does not depend on the
 * batch. Any thread.
 *
 * A piece may end anywhere in a record. What a piece has of a record's head is kept until the rest of the head comes. */
#include "platform/codec/codec.h"
#include "storage/record/record.h"
#include "storage/record/walk.h"

#define ENOUGH CHRONIK_ECANCELED /* ends the decompression */

typedef struct search {
    const cnk_batch *batch;
    int64_t at_ms, from_offset;
    bool greatest; /* the first of the greatest, not the first */
    bool last;     /* only the last record counts */
    int32_t seen;  /* records */
    uint32_t rest; /* bytes of the record at hand that are still to come */
    unsigned held;
    uint8_t head[CNK_WALK_HEAD_MAX]; /* of the next record, as far as it has come */
    bool found;
    int64_t offset, timestamp;
} search;

static int look(search *s, const cnk_record_head *head) {
    const cnk_batch *batch = s->batch;
    /* Sums of hostile deltas wrap, as Java's do; unsigned, so that wrapping is defined. */
    const int64_t offset = (int64_t)((uint64_t)batch->base_offset + (uint64_t)(int64_t)head->offset_delta);
    const int64_t timestamp = cnk_batch_append_time(batch)
                                  ? batch->max_timestamp
                                  : (int64_t)((uint64_t)batch->base_timestamp + (uint64_t)head->timestamp_delta);
    s->seen++;
    if (s->last && s->seen < batch->count) return 0;
    if (timestamp >= s->at_ms && offset >= s->from_offset && (!s->found || timestamp > s->timestamp)) {
        s->found = true;
        s->offset = offset;
        s->timestamp = timestamp;
        if (!s->greatest || cnk_batch_append_time(batch)) return ENOUGH;
    }
    return s->seen < batch->count ? 0 : ENOUGH;
}

static int take(void *arg, const uint8_t *p, size_t len) {
    search *s = arg;
    const uint8_t *end = p + len;
    for (;;) {
        cnk_record_head head;
        const uint8_t *next = NULL;
        if (s->rest >= (size_t)(end - p)) {
            s->rest -= (uint32_t)(end - p);
            return 0;
        }
        p += s->rest;
        s->rest = 0;
        if (s->held == 0) next = cnk_walk_head(p, end, &head);
        if (next) {
            p = next;
        } else { /* it goes on in the next piece, or is malformed */
            if (s->held == sizeof s->head) return CHRONIK_ECORRUPTMESSAGE;
            s->head[s->held++] = *p++;
            if (cnk_walk_head(s->head, s->head + s->held, &head) == NULL) continue;
            s->held = 0;
        }
        s->rest = head.rest;
        const int rc = look(s, &head);
        if (rc) return rc;
    }
}

static int find(search *s, uint64_t bytes_max, int64_t *ret_offset, int64_t *ret_timestamp) {
    const cnk_batch *batch = s->batch;
    if (batch->count <= 0) return CHRONIK_ENOTFOUND;
    int rc = cnk_codec_stream(cnk_batch_codec(batch), batch->data + CNK_BATCH_HEADER_BYTES,
                              batch->len - CNK_BATCH_HEADER_BYTES, bytes_max, take, s);
    if (rc == 0) rc = CHRONIK_ECORRUPTMESSAGE; /* fewer records than its count */
    if (rc != ENOUGH) return rc;
    if (!s->found) return CHRONIK_ENOTFOUND;
    *ret_offset = s->offset;
    *ret_timestamp = s->timestamp;
    return 0;
}

int cnk_batch_find_timestamp(const cnk_batch *batch, int64_t at_ms, uint64_t decompressed_bytes_max,
                             int64_t *ret_offset, int64_t *ret_timestamp) {
    return cnk_batch_find_timestamp_from(batch, at_ms, INT64_MIN, decompressed_bytes_max, ret_offset, ret_timestamp);
}

int cnk_batch_find_timestamp_from(const cnk_batch *batch, int64_t at_ms, int64_t from_offset,
                                  uint64_t decompressed_bytes_max, int64_t *ret_offset, int64_t *ret_timestamp) {
    search s = {.batch = batch, .at_ms = at_ms, .from_offset = from_offset};
    return find(&s, decompressed_bytes_max, ret_offset, ret_timestamp);
}

int cnk_batch_find_max_timestamp(const cnk_batch *batch, uint64_t decompressed_bytes_max, int64_t *ret_offset,
                                 int64_t *ret_timestamp) {
    search s = {.batch = batch, .at_ms = INT64_MIN, .from_offset = INT64_MIN, .greatest = true};
    return find(&s, decompressed_bytes_max, ret_offset, ret_timestamp);
}

int cnk_batch_find_last_offset(const cnk_batch *batch, uint64_t decompressed_bytes_max, int64_t *ret_offset) {
    search s = {.batch = batch, .at_ms = INT64_MIN, .from_offset = INT64_MIN, .last = true};
    return find(&s, decompressed_bytes_max, ret_offset, &(int64_t){0});
}

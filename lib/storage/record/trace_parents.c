#include "storage/record/trace_parents.h"

#include <string.h>

#include "platform/base/mem.h"
#include "storage/record/record.h"

enum { BATCH_PREFIX_BYTES = 12 };

/* The last such header counts, as in Kafka's clients. */
static bool parent_of(const cnk_record *record, cnk_trace_parent *ret_parent) {
    cnk_reader headers = cnk_record_headers(record);
    cnk_text last = {NULL, 0};
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;)
        if (h.value && h.key_len == 11 && memcmp(h.key, "traceparent", 11) == 0)
            last = (cnk_text){(const char *)h.value, (size_t)h.value_len};
    return cnk_trace_parent_read(last, ret_parent);
}

static void add(cnk_trace_parents *found, const struct cnk_trace_found *one) {
    for (size_t i = found->count; i > 0 && found->at[i - 1].part == one->part; i--)
        if (memcmp(&found->at[i - 1].parent, &one->parent, sizeof one->parent) == 0) return;
    found->at[found->count++] = *one;
}

static void search_batch(cnk_trace_parents *found, const cnk_tracer *tracer, uint32_t part, const cnk_batch *batch,
                         int64_t from_offset) {
    const size_t room = CNK_TRACE_OPENED_BYTES - found->opened_bytes;
    cnk_records records;
    cnk_record record;
    if (cnk_batch_control(batch) || (cnk_batch_codec(batch) && batch->len > room)) return;
    if (cnk_records_open(batch, room, &records)) {
        found->opened_bytes = CNK_TRACE_OPENED_BYTES; /* the attempt may have cost that much */
        return;
    }
    found->opened_bytes += records.opened.len;
    while (found->count < CNK_TRACE_PARENTS_MAX && cnk_records_next(&records, &record) == 1) {
        struct cnk_trace_found one = {.part = part, .offset = record.offset};
        if (record.header_count == 0 || record.offset < from_offset || !parent_of(&record, &one.parent)) continue;
        found->any = true;
        if (cnk_tracer_samples(tracer, &one.parent)) add(found, &one);
    }
    cnk_records_close(&records);
}

typedef struct cursor {
    const struct iovec *slice;
    size_t count, at; /* slices that are left; within the first */
} cursor;

/* Moves on by len bytes, and copies them unless `to` is NULL. False: there are fewer. */
static bool take(cursor *c, uint8_t *to, size_t len) {
    for (size_t done = 0; done < len;) {
        if (c->count == 0) return false;
        const size_t left = c->slice->iov_len - c->at, n = left < len - done ? left : len - done;
        if (to && n > 0) memcpy(to + done, (const uint8_t *)c->slice->iov_base + c->at, n);
        done += n;
        c->at += n;
        if (n == left) *c = (cursor){c->slice + 1, c->count - 1, 0};
    }
    return true;
}

void cnk_trace_parents_find(cnk_trace_parents *found, const cnk_tracer *tracer, uint32_t part,
                            const struct iovec *slices, size_t slice_count, int64_t from_offset) {
    cursor c = {slices, slice_count, 0};
    for (bool sound = true; sound && found->count < CNK_TRACE_PARENTS_MAX;) {
        uint8_t prefix[BATCH_PREFIX_BYTES];
        cursor ahead = c;
        cnk_batch batch;
        if (!take(&ahead, prefix, sizeof prefix)) return;
        const uint64_t claimed = (uint64_t)cnk_load_be32(prefix + 8) + sizeof prefix;
        if (claimed > CNK_TRACE_SCAN_BYTES - found->scanned_bytes) return;
        const size_t len = (size_t)claimed;
        const bool in_place = len <= c.slice->iov_len - c.at;
        uint8_t *copy = in_place ? NULL : cnk_malloc(len);
        const uint8_t *data = in_place ? (const uint8_t *)c.slice->iov_base + c.at : copy;
        found->scanned_bytes += len;
        sound = data && take(&c, copy, len) && cnk_batch_parse(data, len, &batch) == 0;
        if (sound) search_batch(found, tracer, part, &batch, from_offset);
        cnk_free(copy);
    }
}

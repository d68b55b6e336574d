/* The records in the data of a FETCHED event, one by one. On the thread that has the event. */
#include "storage/log/batch_reader.h"

#include "platform/base/mem.h"
#include "storage/record/given.h"

enum {
    HEADERS_MAX = 1024,          /* of one record */
    DECOMPRESSED_MAX = 256 << 20 /* of one batch */
};

static cnk_slices all_of(const cnk_log_batch_reader *f) {
    cnk_slices all = {f->slices, 0, 0};
    for (size_t i = 0; i < f->slice_count; i++) all.left += f->slices[i].iov_len;
    return all;
}

/* The batch at hand: 1; 0 at the end; ENOMEM; another error, and nothing follows, for where the next one would begin is not known. */
static int next_batch(cnk_slices *at, cnk_writer *joined, cnk_batch *ret) {
    uint8_t head[12] = {0};
    cnk_slices look = *at;
    if (at->left == 0) return 0;
    cnk_slices_copy(&look, head, at->left < sizeof head ? at->left : sizeof head);
    const uint64_t len = sizeof head + (uint64_t)cnk_load_be32(head + 8);
    const uint8_t *data = len <= at->left ? cnk_slices_take(at, (size_t)len) : NULL;
    if (!data && len <= at->left) {
        if (!joined->growing) cnk_writer_growing(joined, 0);
        joined->len = 0;
        joined->error = 0;
        if (cnk_writer_reserve(joined, (size_t)len)) return CHRONIK_ENOMEM;
        cnk_slices_copy(at, joined->data, (size_t)len);
        data = joined->data;
    }
    const int rc = data ? cnk_batch_parse(data, (size_t)len, ret) : CHRONIK_ECORRUPTMESSAGE;
    if (rc) at->left = 0;
    return rc ? rc : 1;
}

void cnk_log_batch_reader_set(cnk_log_batch_reader *fetched, const struct iovec *slices, size_t slice_count,
                              int64_t wanted, int64_t limit) {
    fetched->slices = slices;
    fetched->slice_count = slice_count;
    fetched->wanted = wanted;
    fetched->limit = limit;
    fetched->at = all_of(fetched);
}

void cnk_log_batch_reader_set_aborted(cnk_log_batch_reader *fetched, const cnk_log_aborted *rows, size_t count) {
    fetched->aborted.rows = rows;
    fetched->aborted.count = count;
    fetched->aborted.next = fetched->aborted.producer_count = 0;
}

/* 1: the batch has nothing to give; 0; ENOMEM. */
static int pass_over(cnk_aborted *a, const cnk_batch *b) {
    cnk_marker marker;
    size_t i = 0;
    for (; a->next < a->count && a->rows[a->next].first_offset <= b->base_offset + b->last_offset_delta; a->next++) {
        void *items = a->producers;
        if (cnk_array_reserve(&items, &a->producer_capacity, a->producer_count + 1, sizeof *a->producers))
            return CHRONIK_ENOMEM;
        a->producers = items;
        a->producers[a->producer_count++] = a->rows[a->next].producer_id;
    }
    if (!cnk_batch_transactional(b)) return cnk_batch_control(b);
    while (i < a->producer_count && a->producers[i] != b->producer_id) i++;
    if (i < a->producer_count && cnk_marker_read(b, &marker) && !marker.commit)
        a->producers[i] = a->producers[--a->producer_count];
    else if (i < a->producer_count)
        return 1;
    return cnk_batch_control(b);
}

/* Where an event ends that gives `left` records, of which this batch has the next; INT64_MAX: behind it. */
static int64_t end_of(const cnk_batch *b, int64_t from, bool first, int64_t *left) {
    const int64_t end = b->base_offset + b->last_offset_delta + 1;
    const bool whole = b->count == b->last_offset_delta + 1;
    const int64_t count = whole ? end - from : b->count;
    if (count > *left) return whole ? from + *left : first ? end : b->base_offset;
    *left -= count;
    return *left ? INT64_MAX : end;
}

void cnk_log_batch_reader_cut(cnk_log_batch_reader *fetched, int32_t records_max) {
    int64_t left = records_max, end = INT64_MAX;
    cnk_aborted aborted = {.rows = fetched->aborted.rows, .count = fetched->aborted.count};
    cnk_slices at = all_of(fetched);
    cnk_writer joined = {0};
    for (cnk_batch b; end == INT64_MAX && next_batch(&at, &joined, &b) == 1;) { /* the reader tells errors */
        const int64_t from = b.base_offset > fetched->wanted ? b.base_offset : fetched->wanted;
        if (pass_over(&aborted, &b) || b.base_offset + b.last_offset_delta < from) continue;
        end = end_of(&b, from, left == records_max, &left);
    }
    cnk_writer_free(&joined);
    cnk_free(aborted.producers);
    if (end < fetched->limit) fetched->limit = end;
}

void cnk_log_batch_reader_free(cnk_log_batch_reader *fetched) {
    if (fetched->batch_open) cnk_records_close(&fetched->records);
    cnk_free(fetched->headers);
    cnk_writer_free(&fetched->joined);
    cnk_free(fetched->aborted.producers);
}

int64_t cnk_log_batch_reader_next_offset(const cnk_log_batch_reader *fetched) {
    /* After the last batch, whether its records have been looked at or not. */
    int64_t next = fetched->wanted;
    for (cnk_slices at = all_of(fetched); at.left >= CNK_BATCH_HEADER_BYTES;) {
        uint8_t head[27]; /* up to the last offset */
        cnk_slices look = at;
        cnk_slices_copy(&look, head, sizeof head);
        const uint64_t len = 12 + (uint64_t)cnk_load_be32(head + 8);
        const int64_t end = (int64_t)cnk_load_be64(head) + (int32_t)cnk_load_be32(head + 23) + 1;
        if (len > at.left) break;
        if (end > next) next = end;
        cnk_slices_copy(&at, NULL, (size_t)len);
    }
    return next < fetched->limit ? next : fetched->limit;
}

size_t cnk_log_batch_reader_wanted_bytes(const cnk_log_batch_reader *fetched) {
    cnk_slices at = all_of(fetched);
    const size_t total = at.left;

    while (at.left >= CNK_BATCH_HEADER_BYTES) {
        uint8_t head[12];
        cnk_slices look = at;
        cnk_slices_copy(&look, head, sizeof head);

        const uint64_t len = sizeof head + (uint64_t)cnk_load_be32(head + 8);
        if (len > at.left) break;
        cnk_slices_copy(&at, NULL, (size_t)len);
        if ((int64_t)cnk_load_be64(head) >= fetched->limit) return total - at.left;
    }
    return total;
}

int cnk_log_batch_reader_batch(cnk_log_batch_reader *f) {
    for (;;) {
        f->before = f->at;
        int rc = next_batch(&f->at, &f->joined, &f->batch);
        if (rc != 1) return rc;
        rc = pass_over(&f->aborted, &f->batch);
        if (rc < 0) f->at = f->before;
        if (rc < 0) return rc;
        if (rc == 0 && f->batch.base_offset + f->batch.last_offset_delta >= f->wanted) return 1;
    }
}

/* Opens the next batch with records to give: 1, 0 at the end, or an error, with the batch left behind. */
static int open_batch(cnk_log_batch_reader *f) {
    int rc = cnk_log_batch_reader_batch(f);
    if (rc != 1) return rc;
    rc = cnk_records_open(&f->batch, DECOMPRESSED_MAX, &f->records);
    if (rc == CHRONIK_ENOMEM) f->at = f->before;
    if (rc) return rc;
    f->batch_open = true;
    return 1;
}

int cnk_log_batch_reader_give(cnk_log_batch_reader *f, const cnk_record *r, chronik_record *ret) {
    if (r->header_count > HEADERS_MAX) return CHRONIK_ETOOLARGE;
    void *items = f->headers;
    if (cnk_array_reserve(&items, &f->headers_capacity, (size_t)r->header_count + 1, sizeof *f->headers))
        return CHRONIK_ENOMEM;
    f->headers = items;
    cnk_reader reader = cnk_record_headers(r);
    size_t n = 0;
    for (cnk_record_header h; n < (size_t)r->header_count && cnk_record_header_next(&reader, &h) == 1; n++)
        f->headers[n] = (chronik_header){(const char *)h.key, (size_t)h.key_len, h.value,
                                         h.value_len < 0 ? 0 : (size_t)h.value_len};
    const chronik_record given = {.size = sizeof given,
                                  .offset = r->offset,
                                  .timestamp_ms = r->timestamp,
                                  .key = r->key,
                                  .key_len = r->key_len < 0 ? 0 : (size_t)r->key_len,
                                  .value = r->value,
                                  .value_len = r->value_len < 0 ? 0 : (size_t)r->value_len,
                                  .headers = n ? f->headers : NULL,
                                  .header_count = n};
    return cnk_sized_write(ret, &given, sizeof given, CNK_RECORD_FIRST) ? 1 : CHRONIK_EINVAL;
}

static inline int next_record(cnk_log_batch_reader *f, cnk_record *r, int64_t *ret_taken) {
    for (;;) {
        if (!f->batch_open) {
            int rc = open_batch(f);
            if (rc == 0) *ret_taken = cnk_log_batch_reader_next_offset(f);
            if (rc != 1) return rc;
        }
        int rc = cnk_records_next(&f->records, r);
        if (rc == 1 && r->offset < f->wanted) continue;
        if (rc == 1 && r->offset < f->limit) return 1;
        cnk_records_close(&f->records);
        f->batch_open = false;
        if (rc == 1) f->at.left = 0; /* all that follows is behind the limit */
        if (rc < 0) return rc;
    }
}

int cnk_log_batch_reader_next(cnk_log_batch_reader *f, cnk_record *ret_record) {
    return next_record(f, ret_record, &(int64_t){0});
}

int cnk_log_batch_reader_record(cnk_log_batch_reader *f, chronik_record *ret_record, int64_t *ret_taken) {
    cnk_record r;
    int rc = next_record(f, &r, ret_taken);
    if (rc == 1) rc = cnk_log_batch_reader_give(f, &r, ret_record);
    if (rc == 1) *ret_taken = r.offset + 1;
    return rc;
}

/* Reads the small batches of many partitions in one pass through a WAL file.
 *
 * A consumer's partitions stay side by side in the file, because each read ends with its stride. Batches are sorted by
 * position, read in long spans, and copied into their ropes. Nothing is cached here.
 *
 * This is only a shortcut. If a read or a CRC fails, read_job.c reads each partition by itself, and reports the damage. */
#include "broker/request/read_stride.h"

#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"

enum {
    PAGE_BYTES = 4096,
    STRIDE_BYTES = 8 << 20, /* fits into one response */
    SMALL_BYTES = 32 << 10, /* on a cloud's disk, so many bytes cost about as much as one more operation */
    SPAN_BYTES = 256 << 10  /* a commit may wait behind one span */
};

typedef struct copy {
    const cnk_file_piece *from;
    uint8_t *to;
} copy;

static uint64_t end_of(const cnk_file_piece *piece) { return piece->pos + piece->bytes; }
static uint64_t stride_of(const cnk_file_piece *piece) { return piece->pos / STRIDE_BYTES; }

static bool follows_within(const cnk_file_piece *before, const cnk_file_piece *piece, uint64_t gap_bytes) {
    return piece->file_seq == before->file_seq && piece->pos <= end_of(before) + gap_bytes;
}

static bool is_skip(const cnk_file_piece *before, const cnk_file_piece *piece) {
    return piece->bytes <= SMALL_BYTES && !follows_within(before, piece, piece->bytes + PAGE_BYTES);
}

size_t cnk_stride_count_fitting(const cnk_cold_read *r, size_t *ret_bytes) {
    size_t n = 0, bytes = 0;
    while (n < r->piece_count && (n == 0 || bytes + r->pieces[n].bytes <= r->bytes_max)) bytes += r->pieces[n++].bytes;
    *ret_bytes = bytes;
    return n;
}

uint32_t cnk_stride_limit(const cnk_file_piece *pieces, size_t count, uint32_t bytes_max) {
    uint64_t bytes = 0;
    bool skips = false;
    for (size_t i = 1; i < count; i++) {
        bytes += pieces[i - 1].bytes;
        if (bytes >= bytes_max) break;

        skips |= is_skip(&pieces[i - 1], &pieces[i]);
        if (skips && stride_of(&pieces[i]) != stride_of(pieces)) return (uint32_t)bytes;
    }
    return bytes_max;
}

uint32_t cnk_stride_skips(const cnk_cold_read *r) {
    if (!r->pieces) return 0;

    size_t bytes;
    const size_t count = cnk_stride_count_fitting(r, &bytes);
    if (bytes > CNK_ROPE_CHUNK_BYTES_MAX) return 0;

    uint32_t skips = 0;
    for (size_t i = 0; i < count; i++) {
        if (r->pieces[i].bytes > SPAN_BYTES - PAGE_BYTES) return 0;
        skips += i > 0 && is_skip(&r->pieces[i - 1], &r->pieces[i]);
    }
    return skips;
}

bool cnk_stride_is_shared(const cnk_cold_read *a, const cnk_cold_read *b) {
    return a->pieces->file_seq == b->pieces->file_seq && stride_of(a->pieces) == stride_of(b->pieces);
}

/* Gives each batch its place in its rope. */
static bool plan(cnk_cold_read *chain, copy *copies) {
    for (cnk_cold_read *r = chain; r; r = r->with) {
        size_t bytes;
        const size_t count = cnk_stride_count_fitting(r, &bytes);
        CNK_ASSERT(count > 0 && r->rope.len == 0);

        uint8_t *to = cnk_rope_room(&r->rope, bytes);
        if (!to || cnk_rope_add(&r->rope, to, bytes) != 0) return false;
        for (size_t i = 0; i < count; to += r->pieces[i++].bytes) *copies++ = (copy){&r->pieces[i], to};
    }
    return true;
}

static int by_position(const void *a, const void *b) {
    const cnk_file_piece *x = ((const copy *)a)->from, *y = ((const copy *)b)->from;
    if (x->file_seq != y->file_seq) return x->file_seq < y->file_seq ? -1 : 1;
    return (x->pos > y->pos) - (x->pos < y->pos);
}

/* Does the first copies with one read. Returns their number, or 0 after a failure. */
static size_t copy_span(cnk_wal *wal, const copy *copies, size_t count, uint8_t *span) {
    const uint64_t start = copies->from->pos / PAGE_BYTES * PAGE_BYTES;
    size_t n = 1;
    while (n < count && follows_within(copies[n - 1].from, copies[n].from, SMALL_BYTES) &&
           end_of(copies[n].from) <= start + SPAN_BYTES)
        n++;

    const size_t len = (size_t)(end_of(copies[n - 1].from) - start + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    CNK_ASSERT(len <= SPAN_BYTES);

    cnk_wal_file *file = cnk_wal_file_pin(wal, copies->from->file_seq);
    if (!file) return 0;
    const int64_t got = cnk_wal_file_read_raw(file, start, len, span, NULL);
    cnk_wal_file_unpin(file);

    for (size_t i = 0; i < n; i++) {
        const cnk_file_piece *piece = copies[i].from;
        if (got < (int64_t)(end_of(piece) - start)) return 0;
        if (cnk_crc32c_copy(0, copies[i].to, span + (piece->pos - start), piece->bytes) != piece->crc) return 0;
    }
    return n;
}

void cnk_stride_read(cnk_cold_read *chain) {
    size_t count = 0, bytes;
    for (const cnk_cold_read *r = chain; r; r = r->with) count += cnk_stride_count_fitting(r, &bytes);

    cnk_rope scratch = CNK_ROPE_INIT(chain->rope.pool);
    uint8_t *span = cnk_rope_room(&scratch, SPAN_BYTES);
    copy *copies = cnk_calloc(count, sizeof *copies);
    bool good = span && copies && plan(chain, copies);
    if (good) qsort(copies, count, sizeof *copies, by_position);

    for (size_t done = 0; good && done < count;) {
        const size_t n = copy_span(chain->broker->wal, copies + done, count - done, span);
        good = n > 0;
        done += n;
    }

    for (cnk_cold_read *r = chain; r && !good; r = r->with) cnk_rope_release(&r->rope);
    cnk_free(copies);
    cnk_rope_release(&scratch);
}

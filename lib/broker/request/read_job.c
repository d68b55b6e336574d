/* The job that reads an extent: batches of one partition that are not in memory.
 *
 * Batches that lie close together in a WAL file are read at once. The answer is sent from the memory that they are read
 * into. Each batch is checked against its CRC there. The length in its header is checked too: a peer or a store may have
 * given wrong bytes with a right CRC.
 *
 *  - If the data has moved to the cold tier meanwhile, the job returns ENOTFOUND, and the fetch collects once more.
 *  - If a batch is damaged, the job returns the sound batches before it.
 *  - If the first batch cannot be read, the job fails and says what is wrong with that batch. After damage, `next` is
 *    the end of the unreadable range.
 *
 * The read belongs to its job until `done`, which runs on the shard that began it. */
#include <string.h>

#include "broker/request/read_cache.h"
#include "broker/request/read_stride.h"
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/record/rewrite.h"
#include "storage/wal/pace_read.h"

#define ALIGNMENT 4096u
#define SPAN_BYTES_MAX (1u << 20) /* read from a file at once */

static int64_t step(chronik_job *job);
static bool check_headers(cnk_cold_read *r);
static int read_first_whole(cnk_cold_read *r);
static int read_pieces(cnk_cold_read *r);
static size_t span_of(const cnk_file_piece *pieces, size_t count);
static int take_pieces(const cnk_file_piece *pieces, size_t n, const uint8_t *chunk, uint64_t at, uint64_t end,
                       size_t *i, uint32_t *crc, cnk_rope *rope);
static int read_span(cnk_wal *wal, const cnk_file_piece *pieces, size_t n, cnk_rope *rope, size_t *ret_good);
static int read_alone(cnk_cold_read *r, const cnk_file_piece *piece);
static int read_tier(cnk_cold_read *r);

/* Fills the ropes of the chain. Each read then ends as a job of its own. */
static int64_t step_together(chronik_job *job) {
    cnk_cold_read *first = CNK_CONTAINER(job, cnk_cold_read, job);
    cnk_stride_read(first);

    while (first->with) {
        cnk_cold_read *r = first->with;
        first->with = r->with;
        r->with = NULL;
        cnk_cold_read_start(r, job->loop, job->done);
    }
    return step(job);
}

void cnk_cold_read_start(cnk_cold_read *r, const chronik_loop *loop, void (*when_done)(chronik_job *job)) {
    const chronik_io *io = r->broker->io;
    r->job = (chronik_job){.loop = loop, .step = r->with ? step_together : step, .done = when_done};
    io->jobs_ops->submit(io->jobs, r->far ? CHRONIK_LANE_REMOTE : CHRONIK_LANE_READ, &r->job);
}

static int64_t end_wait(chronik_job *job) {
    (void)job;
    return CHRONIK_JOB_DONE;
}

static int64_t step(chronik_job *job) {
    cnk_cold_read *r = CNK_CONTAINER(job, cnk_cold_read, job);
    r->next = r->offset;
    r->code = r->pieces ? read_pieces(r) : read_tier(r);
    if (r->code == 0 && !check_headers(r)) r->code = read_first_whole(r);
    r->why.code = r->code;

    const uint64_t wait_ns = r->far ? 0 : cnk_wal_pace_pay_read(r->broker->wal, r->rope.len);
    job->step = end_wait;
    return wait_ns > 0 ? (int64_t)wait_ns : CHRONIK_JOB_DONE;
}

/* Returns whether the lengths in the headers lead exactly to the end. Notes batches that are sparse, or
 * that may need a rewrite. */
static bool check_headers(cnk_cold_read *r) {
    cnk_slices at = {r->rope.slices, 0, r->rope.len};
    while (at.left >= CNK_BATCH_HEADER_BYTES) {
        uint8_t copy[CNK_BATCH_HEADER_BYTES];
        const uint8_t *header = cnk_slices_take(&at, sizeof copy);
        if (header == NULL) {
            cnk_slices_copy(&at, copy, sizeof copy);
            header = copy;
        }

        const uint64_t len = UINT64_C(12) + cnk_load_be32(header + 8);
        if (len < sizeof copy || len - sizeof copy > at.left) return false;
        r->is_sparse |= cnk_load_be32(header + 57) != cnk_load_be32(header + 23) + 1;
        if (cnk_batch_may_need_rewrite(header, &at)) r->may_need_rewrite = true;
        cnk_slices_copy(&at, NULL, len - sizeof copy);
    }
    return at.left == 0;
}

/* One of the batches has a wrong length. Readers go on batch by batch until they reach it. */
static int read_first_whole(cnk_cold_read *r) {
    const cnk_log_cold *cold = r->broker->options.cold;
    cnk_rope_cut(&r->rope, 0);
    const int rc = r->pieces
                       ? read_alone(r, r->pieces)
                       : cold->read(cold->self, r->stream, r->offset, r->end, 1, true, &r->rope, &r->next, &r->why);
    if (rc == 0 && check_headers(r)) return 0;
    const long long last = r->next - 1;
    cnk_rope_cut(&r->rope, 0);
    return rc ? rc : cnk_error(&r->why, CHRONIK_ECORRUPT, 0, "the batch up to offset %lld has a wrong length", last);
}

/* Where the disk fails, it may be behind the first batch. */
static int read_tier(cnk_cold_read *r) {
    const cnk_log_cold *cold = r->broker->options.cold;
    int rc =
        cold->read(cold->self, r->stream, r->offset, r->end, r->bytes_max, r->one_always, &r->rope, &r->next, &r->why);
    if (rc != CHRONIK_EIO) return rc;
    rc = cold->read(cold->self, r->stream, r->offset, r->end, 1, true, &r->rope, &r->next, &r->why);
    if (rc == 0 && r->rope.len > r->bytes_max && !r->one_always) {
        cnk_rope_cut(&r->rope, 0);
        r->next = r->offset;
    }
    return rc;
}

/* The pieces that fit; the first one in any case, for the cut has allotted it. What fails after the first ones ends the
 * answer there: the reader asks again from that place. */
static int read_pieces(cnk_cold_read *r) {
    const cnk_file_piece *pieces = r->pieces;
    size_t bytes;
    const size_t count = cnk_stride_count_fitting(r, &bytes);
    if (r->rope.len > 0) { /* step_together has read them */
        CNK_ASSERT(r->rope.len == bytes);
        r->next = pieces[count - 1].end_offset;
        return 0;
    }

    cnk_rope_expect(&r->rope, bytes + 2 * ALIGNMENT);
    for (size_t i = 0; i < count;) {
        size_t n = span_of(pieces + i, count - i), good = 0;
        int rc = read_span(r->broker->wal, pieces + i, n, &r->rope, &good);
        i += good;
        if (i > 0) r->next = pieces[i - 1].end_offset;
        if (rc != 0 && i > 0) return 0;
        if (rc != 0) return rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ENOMEM ? rc : read_alone(r, pieces);
    }
    return 0;
}

/* The first batch, after a read that failed: with its neighbours, maybe, or for once. */
static int read_alone(cnk_cold_read *r, const cnk_file_piece *piece) {
    const cnk_log_piece one = {.where = CNK_LOG_FILE,
                               .base_offset = piece->end_offset - piece->count,
                               .end_offset = piece->end_offset,
                               .bytes = piece->bytes,
                               .crc = piece->crc,
                               .file_seq = piece->file_seq,
                               .file_pos = piece->pos};
    uint8_t *buf = cnk_malloc(piece->bytes);
    int rc = buf ? cnk_log_piece_read(r->broker->wal, &one, buf, &r->why) : CHRONIK_ENOMEM;
    for (size_t at = 0; rc == 0 && at < piece->bytes;) {
        size_t len = piece->bytes - at < SPAN_BYTES_MAX ? piece->bytes - at : SPAN_BYTES_MAX;
        uint8_t *to = cnk_rope_room(&r->rope, len);
        if (to) memcpy(to, buf + at, len);
        rc = to ? cnk_rope_add(&r->rope, to, len) : CHRONIK_ENOMEM;
        at += len;
    }
    cnk_free(buf);
    r->next = rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_EIO ? piece->end_offset : r->offset;
    if (rc != 0) cnk_rope_cut(&r->rope, 0);
    return rc;
}

/* How many of the next pieces one read is good for: in one file, ascending, near enough to each other. */
static size_t span_of(const cnk_file_piece *pieces, size_t count) {
    uint64_t used = pieces[0].bytes, from = pieces[0].pos;
    size_t n = 1;
    for (; n < count; n++) {
        uint64_t end = pieces[n].pos + pieces[n].bytes;
        used += pieces[n].bytes;
        if (pieces[n].file_seq != pieces[0].file_seq || pieces[n].pos < pieces[n - 1].pos + pieces[n - 1].bytes ||
            end - from > SPAN_BYTES_MAX || end - from > 2 * used + ALIGNMENT)
            break;
    }
    return n;
}

/* What a chunk that was read at `at` holds of the pieces, from *i on; *crc: of the piece that has begun. */
static int take_pieces(const cnk_file_piece *pieces, size_t n, const uint8_t *chunk, uint64_t at, uint64_t end,
                       size_t *i, uint32_t *crc, cnk_rope *rope) {
    for (; *i < n && pieces[*i].pos < end; ++*i) {
        uint64_t first = pieces[*i].pos, last = first + pieces[*i].bytes;
        if (first >= at)
            *crc = 0;
        else
            first = at;
        bool whole = last <= end;
        if (!whole) last = end;
        const uint8_t *data = chunk + (first - at);
        *crc = cnk_crc32c(*crc, data, (size_t)(last - first));
        int rc = cnk_rope_add(rope, data, (size_t)(last - first));
        if (rc != 0 || !whole) return rc;
        if (*crc != pieces[*i].crc) return CHRONIK_ECORRUPT;
    }
    return 0;
}

/* *ret_good: of the pieces, from the first on; all where it is 0. */
static int read_span(cnk_wal *wal, const cnk_file_piece *pieces, size_t n, cnk_rope *rope, size_t *ret_good) {
    uint64_t from = pieces[0].pos & ~(uint64_t)(ALIGNMENT - 1), end = pieces[n - 1].pos + pieces[n - 1].bytes;
    uint64_t left = ((end + ALIGNMENT - 1) & ~(uint64_t)(ALIGNMENT - 1)) - from;
    cnk_wal_file *file = cnk_wal_file_pin(wal, pieces[0].file_seq);
    if (file == NULL) return CHRONIK_ENOTFOUND; /* freed: its data is in the cold tier */
    int rc = 0;
    size_t i = 0, good_len = rope->len;
    uint32_t crc = 0;
    while (rc == 0 && left > 0) {
        size_t len = left < CNK_ROPE_CHUNK_BYTES_MAX ? (size_t)left : CNK_ROPE_CHUNK_BYTES_MAX;
        uint8_t *to = cnk_rope_room(rope, len);
        int64_t got = to ? cnk_wal_file_read_raw(file, from, len, to, NULL) : CHRONIK_ENOMEM;
        rc = got < 0 ? (int)got : take_pieces(pieces, n, to, from, from + (uint64_t)got, &i, &crc, rope);
        from += len;
        left = got == (int64_t)len ? left - len : 0;
    }
    cnk_wal_file_unpin(file);
    for (size_t k = 0; k < i; k++) good_len += pieces[k].bytes;
    cnk_rope_cut(rope, good_len);
    *ret_good = i;
    return rc == 0 && i < n ? CHRONIK_ECORRUPT : rc;
}

/* chronik/log.h: reading, and finding offsets. See public.c.
 *
 * The WAL's thread finds the batches, and copies those that are in memory. The caller's thread reads the others from their
 * files, which stay where they are meanwhile, or from one segment in the store. */
#include "platform/base/cancel.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"
#include "storage/record/record.h"

enum {
    BATCHES_MAX = 10000,     /* of one read */
    RUN_BYTES_MAX = 1 << 20, /* read from a file at once */
    RUN_GAP_MAX = 64 << 10,  /* between two batches: reading it takes less time than another call */
    PAGE = 4096
};

typedef struct piece {
    cnk_log_piece at;
    cnk_wal_file *file; /* where it has to be read from; pinned by the first of the pieces in a row that are in it */
    size_t to;          /* its place in the data */
} piece;

typedef struct reading {
    chronik_log *log;
    int64_t offset, start, end;
    int64_t since_ms; /* the first batch of that time or later; -1: the one that holds the offset */
    uint32_t bytes_max;
    chronik_error *err;
    piece *pieces;
    size_t count, capacity;
    uint8_t *data;
    size_t len;
    chronik_error why; /* a batch cannot be read */
    bool archived;     /* the batches are in `segment` */
    cnk_segment segment;
} reading;

/* ---- on the WAL's thread -------------------------------------------------------------------------------------------- */

static int add_piece(reading *r, const cnk_log_piece *at) {
    if (cnk_array_reserve((void **)&r->pieces, &r->capacity, r->count + 1, sizeof *r->pieces)) return CHRONIK_ENOMEM;
    r->pieces[r->count++] = (piece){.at = *at, .to = r->len};
    r->len += at->bytes;
    return 0;
}

static int find_pieces(reading *r) {
    const cnk_log *log = r->log->log;
    for (int64_t offset = r->offset; offset < r->end && r->count < BATCHES_MAX;) {
        cnk_log_piece at;
        if (r->since_ms >= 0)
            cnk_log_find_timestamp(log, r->since_ms, offset, r->end, &at);
        else
            cnk_log_find(log, offset, r->end, r->bytes_max, &at);
        if (at.where == CNK_LOG_NOWHERE || (r->len > 0 && r->len + at.bytes > r->bytes_max)) return 0;
        int rc = add_piece(r, &at);
        if (rc) return rc;
        offset = at.end_offset;
    }
    return 0;
}

/* Offsets from the start to the WAL's first are in segments. Only a repair leaves a gap between those. */
static int find_segment(reading *r) {
    const cnk_log_segments *list = &r->log->segments;
    const int64_t wal_start = cnk_log_cold_end(r->log->log);
    r->archived = false;
    if (list->count == 0 && !atomic_load(&r->log->store)) return 0;
    for (size_t n = cnk_log_segments_before(list, r->offset); r->offset < wal_start; n++) {
        const int64_t from = n < list->count ? list->rows[n].from : wal_start;
        if (from > r->offset)
            return cnk_error(r->err, CHRONIK_ECORRUPT, 0,
                             "offsets %lld to %lld: a repair of the WAL has lost their place; go on at %lld",
                             (long long)r->offset, (long long)from - 1, (long long)from);
        r->segment = list->rows[n].object;
        r->archived = r->since_ms < 0 || r->segment.section.max_timestamp >= r->since_ms;
        if (r->archived) break;
        r->offset = r->segment.section.end_offset;
    }
    return 0;
}

static int run_ends(void *arg) {
    reading *r = arg;
    r->start = cnk_log_start(r->log->log);
    r->end = cnk_log_high_watermark(r->log->log);
    return 0;
}

static int run_read(void *arg) {
    reading *r = arg;
    (void)run_ends(r);
    if (r->offset == CHRONIK_OFFSET_START) r->offset = r->start;
    if (r->offset == CHRONIK_OFFSET_END) r->offset = r->end;
    if (r->offset < r->start || r->offset > r->end)
        return cnk_error(r->err, CHRONIK_EOFFSETRANGE, 0, "offset %lld: the log has durable records from %lld to %lld",
                         (long long)r->offset, (long long)r->start, (long long)r->end - 1);
    int rc = find_segment(r);
    if (rc || r->archived) return rc;
    rc = find_pieces(r);
    if (rc == 0 && r->len > 0 && !(r->data = cnk_malloc(r->len))) rc = CHRONIK_ENOMEM;
    for (size_t n = 0; n < r->count && rc == 0; n++) {
        piece *p = &r->pieces[n];
        const piece *before = n > 0 ? p - 1 : NULL;
        if (p->at.where == CNK_LOG_HOT)
            memcpy(r->data + p->to, p->at.data, p->at.bytes);
        else if (before && before->file && before->at.file_seq == p->at.file_seq)
            p->file = before->file;
        else if (!(p->file = cnk_wal_file_pin(cnk_wal_inside(r->log->wal), p->at.file_seq)))
            rc = CHRONIK_EIO;
    }
    return rc ? cnk_error(r->err, rc, 0, "stream %llu: %s", (unsigned long long)cnk_log_stream_id(r->log->log),
                          chronik_strerror(rc))
              : 0;
}

/* ---- on the caller's ------------------------------------------------------------------------------------------------ */

/* After the pieces that are read together with this one. */
static size_t run_end(const reading *r, size_t first) {
    const piece *p = r->pieces;
    size_t n = first + 1;
    for (; n < r->count && p[n].file == p[first].file; n++) {
        const uint64_t before = p[n - 1].at.file_pos + p[n - 1].at.bytes, pos = p[n].at.file_pos;
        if (pos < before || pos - before > RUN_GAP_MAX || pos + p[n].at.bytes - p[first].at.file_pos > RUN_BYTES_MAX)
            break;
    }
    return n;
}

/* Reads pieces that lie side by side with one call. One that this does not bring, whole and sound, is read alone, which says what
 * is wrong. *ret_n: the first that has not been read. */
static int read_run(reading *r, size_t *n) {
    const size_t end = run_end(r, *n);
    const piece *p = &r->pieces[*n], *last = &r->pieces[end - 1];
    const uint64_t from = p->at.file_pos / PAGE * PAGE, until = last->at.file_pos + last->at.bytes;
    const size_t size = (size_t)((until - from + PAGE - 1) / PAGE * PAGE);
    uint8_t *pages = end - *n > 1 ? cnk_pages_alloc(size) : NULL;
    const int64_t got = pages ? cnk_wal_file_read_raw(p->file, from, size, pages, NULL) : 0;
    int rc = 0;
    for (; *n < end; ++*n, p++) {
        const uint64_t at = p->at.file_pos - from;
        uint8_t *to = r->data + p->to;
        if (got > 0 && at + p->at.bytes <= (uint64_t)got &&
            cnk_crc32c_copy(0, to, pages + at, p->at.bytes) == p->at.crc)
            continue;
        chronik_error why = CHRONIK_ERROR_INIT;
        rc = cnk_wal_file_read(p->file, p->at.file_pos, p->at.bytes, p->at.crc, to, &why);
        if (rc == 0) continue;
        (void)cnk_error(&r->why, rc, 0, "offsets %lld to %lld: %s", (long long)p->at.base_offset,
                        (long long)p->at.end_offset - 1, why.text);
        break;
    }
    cnk_pages_free(pages, size);
    return rc;
}

/* What comes before a batch that cannot be read is given, and the error with the next read. */
static int read_files(reading *r) {
    int rc = 0;
    size_t n = 0;
    while (n < r->count && rc == 0) {
        if (r->pieces[n].file)
            rc = read_run(r, &n);
        else
            n++;
    }
    if (rc == 0) return 0;
    if (n == 0) return cnk_error_because(r->err, rc, &r->why);
    r->len = r->pieces[n].to;
    return 0;
}

static void unpin(reading *r) {
    for (size_t n = 0; n < r->count; n++)
        if (r->pieces[n].file && (n == 0 || r->pieces[n - 1].file != r->pieces[n].file))
            cnk_wal_file_unpin(r->pieces[n].file);
    cnk_free(r->pieces);
}

/* Without data and without an error, the log must be asked again: the segment has no such batch, or has been trimmed. */
static int read_segment(reading *r, int64_t asked) {
    cnk_log_store *store = atomic_load(&r->log->store);
    cnk_log_batches batches = {.offset = r->offset};
    if (!store)
        return cnk_error(r->err, CHRONIK_EACCES, 0, "offset %lld is archived; call chronik_log_store_set first",
                         (long long)r->offset);
    const int rc = cnk_log_store_read(store, &r->segment, r->since_ms, r->bytes_max, &r->why, &batches);
    if (rc) (void)cnk_wal_run(r->log->wal, run_ends, r);
    if (rc && r->offset >= r->start) return cnk_error_because(r->err, rc, &r->why);
    if (batches.len == 0) r->offset = rc ? asked : r->segment.section.end_offset;
    r->data = batches.data;
    r->len = batches.len;
    return 0;
}

/* On success r->data is the caller's. */
static int read_batches(reading *r) {
    const int64_t asked = r->offset;
    int rc;
    do {
        rc = cnk_wal_run(r->log->wal, run_read, r);
        if (rc == 0 && r->archived) rc = read_segment(r, asked);
    } while (rc == 0 && r->archived && r->len == 0);
    if (rc == 0) rc = read_files(r);
    unpin(r);
    if (rc) cnk_free(r->data);
    return rc;
}

/* The first record of that time or later; the end. A batch that has one may have it before the log's start. */
static int find_since(chronik_log *log, int64_t since_ms, chronik_error *err, int64_t *ret_offset) {
    for (int64_t from = CHRONIK_OFFSET_START;;) {
        reading r = {.log = log, .offset = from, .since_ms = since_ms, .err = err};
        int rc = read_batches(&r);
        if (rc == CHRONIK_EOFFSETRANGE) { /* trimmed meanwhile */
            from = CHRONIK_OFFSET_START;
            continue;
        }
        if (rc) return rc;
        cnk_batch b;
        int64_t offset = r.end, time_ms;
        if (r.len > 0) rc = cnk_batch_parse(r.data, r.len, &b);
        if (r.len > 0 && rc == 0)
            rc = cnk_batch_find_timestamp_from(&b, since_ms, r.offset, LOG_BATCH_BYTES_MAX, &offset, &time_ms);
        if (rc == CHRONIK_ENOTFOUND) from = b.base_offset + b.last_offset_delta + 1;
        cnk_free(r.data);
        if (rc == CHRONIK_ENOTFOUND) continue;
        if (rc) return cnk_error(err, rc, 0, "a batch cannot be read: %s", chronik_strerror(rc));
        *ret_offset = offset;
        return 0;
    }
}

int chronik_log_find(chronik_log *log, int64_t offset, chronik_error *err, int64_t *ret_offset) {
    CNK_DEFER_CANCEL();
    if (!log || !ret_offset) return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given, or no place for the offset");
    const int rc = cnk_wal_forked(log->wal, err);
    if (rc) return rc;
    if (offset < INT64_MIN / 2) return find_since(log, offset - INT64_MIN, err, ret_offset);
    if (offset < CHRONIK_OFFSET_START)
        return cnk_error(err, CHRONIK_EINVAL, 0, "offset %lld: numbers begin at 0", (long long)offset);
    reading r = {.log = log};
    if (offset < 0) (void)cnk_wal_run(log->wal, run_ends, &r);
    *ret_offset = offset >= 0 ? offset : offset == CHRONIK_OFFSET_START ? r.start : r.end;
    return 0;
}

int cnk_log_batches_read(chronik_log *log, int64_t offset, uint32_t bytes_max, chronik_error *err,
                         cnk_log_batches *ret_batches) {
    const int forked = cnk_wal_forked(log->wal, err);
    if (forked) return forked;
    for (;;) {
        reading r = {.log = log, .offset = offset, .since_ms = -1, .bytes_max = bytes_max, .err = err};
        const bool number = offset >= CHRONIK_OFFSET_START;
        int rc = number ? 0 : chronik_log_find(log, offset, err, &r.offset);
        if (rc == 0) rc = read_batches(&r);
        if (rc == CHRONIK_EOFFSETRANGE && !number) continue; /* trimmed meanwhile */
        if (rc == 0) *ret_batches = (cnk_log_batches){r.data, r.len, r.offset, r.start, r.end};
        return rc;
    }
}

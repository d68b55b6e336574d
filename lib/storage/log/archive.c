/* chronik_log_store_set and chronik_log_archive. Each segment takes these steps:
 *
 *     read batches ─► append its row, sync ─► put the object ─► read its index back ─► trim the WAL, sync
 *
 * segments.h has the crash rule. The same batches and uid give the same object. So an unfinished upload is repeated under its key:
 * no object is ever without a row, and a store that is down costs the WAL no space.
 *
 * The caller's thread does the work, under log->archiving. Functions named run_… are on the WAL's thread. */
#include "platform/base/cancel.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"

enum { SEGMENT_BYTES_MAX = 64 << 20, READ_BYTES = 4 << 20, TERM = 1 };

/* A look at the log, and at one row of its list. */
typedef struct look {
    chronik_log *log;
    size_t at; /* the row that is asked for */
    cnk_log_segment row;
    uint64_t stream;
    int64_t start, wal_start, end;
    size_t trimmed, uploaded, count; /* rows before the start; before the WAL's start; in all */
} look;

static int run_look(void *arg) {
    look *v = arg;
    const cnk_log *log = v->log->log;
    const cnk_log_segments *list = &v->log->segments;
    v->stream = cnk_log_stream_id(log);
    v->start = cnk_log_start(log);
    v->wal_start = cnk_log_cold_end(log);
    v->end = cnk_log_high_watermark(log);
    v->trimmed = cnk_log_segments_before(list, v->start);
    v->uploaded = cnk_log_segments_before(list, v->wal_start);
    v->count = list->count;
    if (v->at < list->count) v->row = list->rows[v->at];
    return 0;
}

static look look_at(chronik_log *log, size_t row) {
    look v = {.log = log, .at = row};
    (void)cnk_wal_run(log->wal, run_look, &v);
    return v;
}

/* ---- the store ------------------------------------------------------------------------------------------------------ */

/* One intact segment proves store and prefix. The loss of the newest must not lock the log out of all others. */
static int check_store(const look *now, cnk_log_store *s, chronik_error *err) {
    const look newest = look_at(now->log, now->uploaded - 1), oldest = look_at(now->log, now->trimmed);
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_log_store_check(s, &newest.row.object, &why);
    if ((rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT) && oldest.at != newest.at)
        rc = cnk_log_store_check(s, &oldest.row.object, &why);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

static int set_store(chronik_log *log, chronik_store *store, const char *prefix, chronik_error *err) {
    const look now = look_at(log, 0);
    cnk_log_store *s = NULL;
    if (atomic_load(&log->store))
        return cnk_error(err, CHRONIK_EEXIST, 0, "the log has a store; close the log to give it another");
    int rc = cnk_log_store_new(cnk_wal_io_inside(log->wal), store, prefix, now.stream, err, &s);
    if (!rc && now.uploaded > now.trimmed) rc = check_store(&now, s, err);
    if (rc)
        cnk_log_store_free(s);
    else
        atomic_store(&log->store, s);
    return rc;
}

int chronik_log_store_set(chronik_log *log, chronik_store *store, const char *prefix, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!log) return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given");
    int rc = cnk_wal_forked(log->wal, err);
    if (rc) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    pthread_mutex_lock(&log->archiving);
    rc = set_store(log, store, prefix ? prefix : "", &why);
    pthread_mutex_unlock(&log->archiving);
    return cnk_error_if_failed(err, rc, &why);
}

/* ---- making a segment ----------------------------------------------------------------------------------------------- */

typedef struct upload {
    chronik_log *log;
    chronik_error *err;
    int64_t next, end; /* batches from `next` on are added, if they end at or before `end` */
    cnk_writer batches;
    cnk_pack_list list;
    cnk_pack_image *image; /* NULL: there is no such batch */
    uint32_t crc;
    cnk_log_segment row;
} upload;

static int explain(const upload *u, int rc) {
    return rc ? cnk_error(u->err, rc, 0, "the log cannot be archived: %s", chronik_strerror(rc)) : 0;
}

/* Nothing looks a batch up by its index, so that is derived from the offset. */
static int add_batches(upload *u, const cnk_log_batches *read) {
    cnk_batch b;
    if (read->len == 0) u->end = u->next;
    for (size_t at = 0; at < read->len; at += b.len) {
        if (cnk_batch_parse(read->data + at, read->len - at, &b)) return CHRONIK_ECORRUPT;
        const cnk_pack_row row = {.index = (uint64_t)b.base_offset + 1,
                                  .term = TERM,
                                  .kind = CNK_PACK_KIND_DATA,
                                  .count = (uint32_t)b.last_offset_delta + 1,
                                  .base_offset = b.base_offset,
                                  .max_timestamp = b.max_timestamp,
                                  .len = b.len,
                                  .crc = cnk_crc32c(0, b.data, b.len)};
        if (row.base_offset + row.count > u->end ||
            (u->batches.len > 0 && u->batches.len + b.len > SEGMENT_BYTES_MAX)) {
            u->end = u->next;
            return 0;
        }
        const int rc = cnk_pack_list_row(&u->list, &row, u->batches.len);
        if (rc) return rc;
        cnk_write_bytes(&u->batches, b.data, b.len);
        if (u->batches.error) return u->batches.error;
        u->next = row.base_offset + row.count;
    }
    return 0;
}

/* EOFFSETRANGE: another thread has trimmed the batches. */
static int make_segment(upload *u, uint64_t stream, const uint8_t uid[16]) {
    int rc = explain(u, cnk_pack_list_section(&u->list, stream));
    while (!rc && u->next < u->end) {
        cnk_log_batches read = {0};
        rc = cnk_log_batches_read(u->log, u->next, READ_BYTES, u->err, &read);
        if (!rc) rc = explain(u, add_batches(u, &read));
        cnk_free(read.data);
    }
    if (!rc) rc = explain(u, cnk_pack_list_end(&u->list));
    if (rc || u->batches.len == 0) return rc;
    return cnk_pack_image_new(&u->list, uid, TERM, u->err, &u->row.object, &u->crc, &u->image);
}

static int read_batches(void *arg, uint64_t pos, void *buf, size_t len) {
    memcpy(buf, ((const upload *)arg)->batches.data + pos, len);
    return 0;
}

static int read_body(void *arg, uint64_t pos, void *buf, size_t len) {
    upload *u = arg;
    return cnk_pack_image_read(u->image, pos, buf, len, read_batches, u);
}

/* ---- moving it ------------------------------------------------------------------------------------------------------ */

/* The row enters the list once the command is durable: see on_durable in public.c. */
static int run_record(void *arg) {
    const upload *u = arg;
    chronik_log *l = u->log;
    uint8_t bytes[CNK_LOG_SEGMENT_ROW_BYTES];
    cnk_writer out;
    cnk_writer_fixed(&out, bytes, sizeof bytes);
    cnk_log_segment_write(&u->row, &out);
    const cnk_wal_payload payload = {{{bytes, sizeof bytes}}, 1, cnk_crc32c(0, bytes, sizeof bytes)};
    const cnk_wal_entry entry = {.index = cnk_wal_stream_state(l->stream)->last_index + 1,
                                 .term = CNK_WAL_TERM_OWNED,
                                 .kind = CNK_ENTRY_COMMAND,
                                 .base_offset = cnk_log_end(l->log),
                                 .max_timestamp = NO_TIMESTAMP,
                                 .aux = {LOG_COMMAND_SEGMENT},
                                 .len = sizeof bytes};
    int rc = cnk_log_segments_reserve(&l->segments);
    if (!rc) rc = cnk_log_reserve(l->log);
    if (!rc) rc = cnk_wal_append(l->stream, &entry, &payload);
    if (rc) return rc;
    cnk_log_appended(l->log, &entry);
    l->unsynced_row = u->row;
    l->unsynced_row_index = entry.index;
    return 0;
}

/* The WAL gives up the segment's entries, unless a trim has taken them. The log's start stays. */
static int run_release(void *arg) {
    const upload *u = arg;
    cnk_wal_place last;
    if (cnk_wal_find_offset(u->log->stream, cnk_log_segment_end(&u->row) - 1, &last)) return 0;
    return cnk_wal_trim(u->log->stream, last.entry.index + 1, cnk_log_start(u->log->log));
}

static int run_and_sync(upload *u, int (*run)(void *arg)) {
    const int rc = explain(u, cnk_wal_run(u->log->wal, run, u));
    return rc ? rc : chronik_wal_sync(u->log->wal, u->err);
}

static int store_segment(upload *u, bool recorded) {
    const chronik_store_body body = {sizeof body, u->row.object.bytes, u->crc, read_body, u};
    int rc = recorded ? 0 : run_and_sync(u, run_record);
    if (!rc) rc = cnk_log_store_put(atomic_load(&u->log->store), &u->row.object, &body, recorded, u->err);
    return rc ? rc : run_and_sync(u, run_release);
}

/* The directory's checksum covers those of all batches. */
static bool is_same(const cnk_segment *a, const cnk_segment *b) {
    return a->section.first_offset == b->section.first_offset && a->bytes == b->bytes &&
           a->directory_crc == b->directory_crc;
}

/* Moves the WAL's oldest batches before `end`, as one segment. unfinished: NULL, or the segment that they must give.
 * Returns 1; 0 if there are no such batches; or an error. */
static int move_segment(const look *now, int64_t end, const cnk_segment *unfinished, chronik_error *err) {
    const chronik_io *io = cnk_wal_io_inside(now->log->wal);
    upload u = {.log = now->log, .err = err, .end = end, .row.from = now->wal_start};
    uint8_t uid[16];
    u.next = now->start > now->wal_start ? now->start : now->wal_start;
    cnk_writer_growing(&u.batches, 0);
    cnk_pack_list_init(&u.list);
    io->entropy(io->entropy_self, uid, sizeof uid);
    int rc = make_segment(&u, now->stream, unfinished ? unfinished->uid : uid);
    const bool moves = !rc && u.image && (!unfinished || is_same(unfinished, &u.row.object));
    if (moves) rc = store_segment(&u, unfinished != NULL);
    cnk_pack_image_free(u.image);
    cnk_pack_list_free(&u.list);
    cnk_writer_free(&u.batches);
    return rc ? rc : moves;
}

/* An unfinished upload comes first. If a trim has taken some of its batches, a new segment replaces it. Returns as move_segment. */
static int move_next(const look *now, int64_t end, chronik_error *err) {
    if (now->uploaded < now->count) {
        const cnk_log_segment unfinished = look_at(now->log, now->uploaded).row;
        int rc = move_segment(now, cnk_log_segment_end(&unfinished), &unfinished.object, err);
        if (!rc) rc = cnk_log_store_remove(atomic_load(&now->log->store), &unfinished.object, err);
        if (rc) return rc;
    }
    if (now->uploaded >= CNK_LOG_SEGMENTS_MAX && end > now->wal_start)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "the log has %u segments; trim it, and archive more at a time",
                         CNK_LOG_SEGMENTS_MAX);
    return move_segment(now, end, NULL, err);
}

static int move_all(chronik_log *log, int64_t end, chronik_error *err) {
    for (;;) {
        chronik_error why = CHRONIK_ERROR_INIT;
        const look now = look_at(log, 0);
        const int rc = move_next(&now, end, &why);
        const bool overtaken = rc == CHRONIK_EOFFSETRANGE && look_at(log, 0).start > now.start;
        if (rc <= 0 && !overtaken) return rc ? cnk_error_because(err, rc, &why) : 0;
    }
}

/* ---- deleting ------------------------------------------------------------------------------------------------------- */

/* No command records this. After a restart the rows may be back, and their objects are removed once more. */
static int run_forget(void *arg) {
    const look *v = arg;
    cnk_log_segments_drop_first(&v->log->segments, v->at);
    return 0;
}

static int remove_first(chronik_log *log, size_t count, chronik_error *err) {
    look removed = {.log = log};
    int rc = 0;
    while (!rc && removed.at < count) {
        const look next = look_at(log, removed.at);
        rc = cnk_log_store_remove(atomic_load(&log->store), &next.row.object, err);
        removed.at += rc == 0;
    }
    (void)cnk_wal_run(log->wal, run_forget, &removed);
    return rc;
}

/* The start is read before the sync: only a durable trim may delete. A store that refuses to delete still takes new segments. */
static int archive(chronik_log *log, int64_t end, chronik_error *err) {
    const look now = look_at(log, 0);
    if (!atomic_load(&log->store))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the log has no store; call chronik_log_store_set first");
    if (end > now.end)
        return cnk_error(err, CHRONIK_EOFFSETRANGE, 0, "offset %lld: the log's durable end is %lld", (long long)end,
                         (long long)now.end);
    int rc = chronik_wal_sync(log->wal, err);
    if (rc) return rc;
    const int not_removed = remove_first(log, now.trimmed, err);
    rc = move_all(log, end, err);
    return rc ? rc : not_removed;
}

int chronik_log_archive(chronik_log *log, int64_t offset, chronik_error *err) {
    CNK_DEFER_CANCEL();
    int64_t end = 0;
    int rc = chronik_log_find(log, offset, err, &end);
    if (rc) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    pthread_mutex_lock(&log->archiving);
    rc = archive(log, end, &why);
    pthread_mutex_unlock(&log->archiving);
    return cnk_error_if_failed(err, rc, &why);
}

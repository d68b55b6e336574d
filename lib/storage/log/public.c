/* chronik/log.h: logs on the streams of a chronik_wal. Their entries are committed once they are durable.
 *
 * A log is the owner of its stream (wal/public.h). It lives on the WAL's thread from the first chronik_log_open until the
 * WAL is closed, so that a closed log keeps its state, and checkpoints have it. Functions on that thread are named run_…;
 * what they are given is the caller's, who waits. */
#include <time.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "storage/log/internal.h"
#include "storage/record/given.h"

enum { SOURCES_MAX = 24000 }; /* of each log; an eighth goes at once, and 20,000 are promised */

/* ---- the owner of a stream ------------------------------------------------------------------------------------------ */

static void on_durable(cnk_wal_owner *owner, uint64_t durable_index) {
    chronik_log *l = CNK_CONTAINER(owner, chronik_log, owner);
    cnk_log_committed(l->log, durable_index);
    if (l->unsynced_row_index > 0 && l->unsynced_row_index <= durable_index) {
        cnk_log_segments_add(&l->segments, &l->unsynced_row);
        l->unsynced_row_index = 0;
    }
    cnk_wal_waits_advance(&owner->waits, (uint64_t)cnk_log_high_watermark(l->log));
}

static int on_snapshot(cnk_wal_owner *owner, cnk_writer *out, uint64_t *ret_applied_index) {
    const cnk_log *log = CNK_CONTAINER(owner, chronik_log, owner)->log;
    *ret_applied_index = cnk_log_commit_index(log);
    return cnk_log_snapshot(log, out);
}

static void on_free(cnk_wal_owner *owner) {
    chronik_log *l = CNK_CONTAINER(owner, chronik_log, owner);
    cnk_log_free(l->log);
    cnk_free(l->segments.rows);
    pthread_mutex_destroy(&l->archiving);
    cnk_free(l);
}

/* ---- opening and closing -------------------------------------------------------------------------------------------- */

typedef struct opening {
    chronik_wal *wal;
    uint64_t stream;
    chronik_error *err;
    chronik_log *log;
} opening;

static int refuse(const opening *o, int code, const char *why) {
    return cnk_error(o->err, code, 0, "stream %llu%s", (unsigned long long)o->stream, why);
}

/* Everything that the WAL has recovered is durable. Where a repair has lost the log's state, the log goes on without its
 * sources from the first entry that is left. */
static int restore(chronik_log *l, cnk_wal_stream *s, chronik_error *err) {
    const cnk_wal_state *st = cnk_wal_stream_state(s);
    const uint8_t *blob;
    size_t len;
    uint64_t applied;
    cnk_wal_stream_blob(s, &blob, &len, &applied);
    cnk_log_bind(l->log, s);
    l->log->segments = &l->segments;
    if (len == 0) {
        l->log->commit_index = st->released_index;
        l->log->high_watermark = st->released_offset;
    }
    return cnk_log_restore(l->log, blob, len, applied, st->last_index, err);
}

static int find_stream(const opening *o, cnk_wal_stream **ret_stream) {
    int rc = cnk_wal_stream_get(o->wal, o->stream, ret_stream);
    if (rc == CHRONIK_EEXIST) return refuse(o, rc, " was deleted; its id is not used again");
    if (rc) return cnk_error(o->err, rc, 0, "stream %llu: %s", (unsigned long long)o->stream, chronik_strerror(rc));
    const cnk_wal_state *st = cnk_wal_stream_state(*ret_stream);
    if (st->last_term != 0 && st->last_term != CNK_WAL_TERM_OWNED)
        return refuse(o, CHRONIK_EINVAL, " holds entries of chronik_wal_append; a log needs a stream of its own");
    if (st->damaged) return refuse(o, CHRONIK_ECORRUPT, ": synced entries are damaged; see chronik_wal_fsck");
    return 0;
}

static int run_open(void *arg) {
    opening *o = arg;
    cnk_wal_owner *owner = cnk_wal_owner_get(o->wal, o->stream);
    if (owner && owner->in_use) return refuse(o, CHRONIK_EBUSY, ": its log is open already");
    if (owner) {
        owner->in_use = true;
        o->log = CNK_CONTAINER(owner, chronik_log, owner);
        return 0;
    }
    cnk_wal_stream *s;
    int rc = find_stream(o, &s);
    chronik_log *l = rc ? NULL : cnk_calloc(1, sizeof *l);
    if (rc) return rc;
    if (!l) return refuse(o, CHRONIK_ENOMEM, ": no memory for its log");
    *l = (chronik_log){
        .owner = {.durable = on_durable, .snapshot = on_snapshot, .free = on_free, .in_use = true},
        .wal = o->wal,
        .stream = s,
        .shard = {.wal = cnk_wal_inside(o->wal), .producers_per_log_max = SOURCES_MAX, .producers_max = UINT32_MAX}};
    pthread_mutex_init(&l->archiving, NULL);
    l->log = cnk_log_new_empty(&l->shard);
    rc = l->log ? restore(l, s, o->err) : CHRONIK_ENOMEM;
    if (rc == 0) rc = cnk_wal_owner_set(o->wal, o->stream, &l->owner);
    if (rc) {
        on_free(&l->owner);
        return rc == CHRONIK_ENOMEM ? refuse(o, rc, ": no memory for its log") : rc;
    }
    cnk_wal_waits_advance(&l->owner.waits, (uint64_t)cnk_log_high_watermark(l->log));
    cnk_wal_stream_blob_forget(s);
    cnk_wal_stream_release(s, cnk_wal_stream_state(s)->first_index - 1); /* was kept for the state, which has it now */
    o->log = l;
    return 0;
}

int chronik_log_open(chronik_wal *wal, uint64_t stream, chronik_error *err, chronik_log **ret_log) {
    if (!wal || !ret_log) return cnk_error(err, CHRONIK_EINVAL, 0, "no WAL is given, or no place for the log");
    if (stream == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "stream 0: ids are above 0");
    opening o = {.wal = wal, .stream = stream, .err = err};
    int rc = cnk_wal_forked(wal, err);
    if (!rc) rc = cnk_wal_run(wal, run_open, &o);
    if (rc) return rc;
    cnk_wal_hold(wal);
    *ret_log = o.log;
    return 0;
}

static int run_close(void *arg) {
    chronik_log *l = arg;
    cnk_wal_waits_cancel(&l->owner.waits);
    l->owner.in_use = false;
    return 0;
}

void chronik_log_close(chronik_log *log) {
    if (!log) return;
    chronik_wal *wal = log->wal;
    if (!cnk_wal_forked(wal, NULL)) {
        cnk_log_store_free(atomic_exchange(&log->store, NULL));
        (void)cnk_wal_run(wal, run_close, log);
    }
    cnk_wal_let_go(wal);
}

int chronik_log_close_sync(chronik_log *log, chronik_error *err) {
    const int code = log ? chronik_wal_sync(log->wal, err) : 0;
    chronik_log_close(log);
    return code;
}

/* ---- appending ------------------------------------------------------------------------------------------------------ */

typedef struct appending {
    chronik_log *log;
    const chronik_log_source *source;
    chronik_error *err;
    cnk_writer batch;
    size_t from;   /* its first record, of those of the call */
    size_t known;  /* so many records from there on the log has already, and nothing was appended */
    bool is_guess; /* `known` rests on the lower bits of the number alone */
    int64_t offset;
} appending;

static uint64_t number_of(const appending *a) { return (uint64_t)a->source->sequence + a->from; }

static int32_t sequence_of(const appending *a) { return (int32_t)(number_of(a) & INT32_MAX); }

/* Finds the records that the log has from this source. A number that is further back than the log is long is no repeat, unless it
 * is near: a source may have begun here in the middle of its records. */
static int compare(appending *a) {
    const cnk_log *log = a->log->log;
    const uint64_t number = number_of(a);
    uint64_t next = 0;
    if (!cnk_log_source_next(log, a->source->id, number, &next)) return 0;

    const uint64_t behind = next - number;
    if (behind <= LOG_SEQUENCES_BEHIND_MAX || behind <= (uint64_t)cnk_log_end(log)) {
        a->known = behind < SIZE_MAX ? (size_t)behind : SIZE_MAX;
        a->is_guess = !cnk_log_source_is_sure(log, a->source->id, next);
        return 0;
    }
    return cnk_error(a->err, CHRONIK_EOUTOFORDER, 0,
                     "source %lld sends record %llu, and the log has its records up to %lld. Go on from there, or "
                     "give the source a new id",
                     (long long)a->source->id, (unsigned long long)number, (long long)(next - 1));
}

static int run_append(void *arg) {
    appending *a = arg;
    cnk_log *log = a->log->log;
    cnk_batch batch;
    cnk_log_append append;
    uint64_t index;
    a->offset = cnk_log_end(log);
    int rc = a->source ? compare(a) : 0;
    if (rc || a->known) return rc;
    if (a->source && (rc = cnk_log_source_admit(a->log, a->source->id)) != 0)
        return cnk_error(a->err, rc, 0,
                         "the log has too many sources that may still repeat records. Reuse their ids, or try again in "
                         "ten minutes");

    rc = cnk_batch_parse(a->batch.data, a->batch.len, &batch);
    CNK_ASSERT(rc == 0);
    rc = cnk_log_check(log, &batch, CNK_WAL_TERM_OWNED, -1, false, &append, &index, &a->offset);
    append.entry.index = cnk_wal_stream_state(a->log->stream)->last_index + 1;
    append.entry.term = CNK_WAL_TERM_OWNED;
    const uint64_t next = a->source ? number_of(a) + (uint64_t)batch.last_offset_delta + 1 : 0;
    if (rc == 0 && a->source) cnk_log_source_stamp(next, &append.entry);
    if (rc == 0) rc = cnk_wal_append(a->log->stream, &append.entry, &append.payload);
    if (rc) return rc == CHRONIK_EAGAIN ? rc : cnk_wal_explain(a->log->wal, cnk_log_stream_id(log), rc, a->err);

    cnk_log_appended(log, &append.entry);
    if (a->source) {
        cnk_log_source_appended(log, &append.entry);
        cnk_log_source_record(log, a->source->id, next);
    }
    return 0;
}

static int64_t wall_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Makes the batch of the records from a->from on. */
static int build(appending *a, const chronik_record *records, size_t record_count, int64_t now_ms) {
    const uint64_t wal_max = cnk_wal_entry_bytes_max(a->log->wal);
    const size_t bytes_max = wal_max < LOG_BATCH_BYTES_MAX ? (size_t)wal_max : LOG_BATCH_BYTES_MAX;
    cnk_batch_builder builder;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, bytes_max);
    if (a->source) cnk_batch_builder_producer(&builder, a->source->id, 0, sequence_of(a));
    a->batch.len = 0;
    int rc = cnk_batch_builder_take(&builder, records, a->from, record_count, now_ms);
    if (!rc) rc = cnk_batch_builder_finish(&builder, &a->batch);
    cnk_batch_builder_free(&builder);
    if (rc == CHRONIK_ETOOLARGE)
        return cnk_error(a->err, CHRONIK_EMESSAGETOOLARGE, 0,
                         "the batch is larger than %zu bytes; append fewer at once", bytes_max);
    const char *mistake = rc == CHRONIK_EINVAL ? cnk_records_mistake(records, record_count) : NULL;
    if (mistake) return cnk_error(a->err, rc, 0, "%s", mistake);
    return rc ? cnk_error(a->err, rc, 0, "the records cannot be encoded: %s", chronik_strerror(rc)) : 0;
}

static int check_guess(const appending *a) {
    const int rc = cnk_log_has_repeat(a->log, a->source->id, sequence_of(a), &a->batch, a->err);
    if (rc != 0) return rc < 0 ? rc : 0;

    return cnk_error(a->err, CHRONIK_EOUTOFORDER, 0,
                     "source %lld sends record %llu, which repeats none of its stored records. Go on behind its last "
                     "record, or give the source a new id",
                     (long long)a->source->id, (unsigned long long)number_of(a));
}

int chronik_log_append(chronik_log *log, const chronik_record *records, size_t record_count,
                       const chronik_log_source *source, chronik_error *err, int64_t *ret_offset) {
    if (!log || !records || record_count == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given, or no record");
    if (source && (source->id < 0 || source->sequence < 0))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the source's id or sequence is below 0");
    int rc = cnk_wal_forked(log->wal, err);
    if (rc) return rc;
    appending a = {.log = log, .source = source, .err = err};
    cnk_writer_growing(&a.batch, 0);
    const int64_t now_ms = wall_ms();
    do {
        a.from += a.known;
        a.known = 0;
        rc = build(&a, records, record_count, now_ms);
        if (!rc) rc = cnk_wal_run_append(log->wal, run_append, &a, err);
        if (!rc && a.known && a.is_guess) rc = check_guess(&a);
    } while (!rc && a.known && a.known < record_count - a.from);
    cnk_writer_free(&a.batch);
    if (!rc && ret_offset) *ret_offset = a.offset;
    return rc;
}

/* ---- trimming ------------------------------------------------------------------------------------------------------- */

typedef struct trimming {
    chronik_log *log;
    int64_t offset;
    chronik_error *err;
} trimming;

/* A batch that holds the new start stays whole. */
static int run_trim(void *arg) {
    const trimming *t = arg;
    cnk_wal_stream *s = t->log->stream;
    const int64_t end = cnk_log_high_watermark(t->log->log);
    cnk_wal_place place;
    if (t->offset > end)
        return cnk_error(t->err, CHRONIK_EOFFSETRANGE, 0, "offset %lld: the log's durable end is %lld",
                         (long long)t->offset, (long long)end);
    if (t->offset <= cnk_log_start(t->log->log)) return 0;
    uint64_t first = cnk_log_commit_index(t->log->log) + 1;
    if (cnk_wal_find_offset(s, t->offset, &place) == 0 && place.entry.index < first) first = place.entry.index;
    if (t->offset < cnk_log_cold_end(t->log->log)) first = cnk_wal_stream_state(s)->first_index; /* in the archive */
    int rc = cnk_wal_trim(s, first, t->offset);
    if (rc) return cnk_wal_explain(t->log->wal, cnk_log_stream_id(t->log->log), rc, t->err);
    cnk_wal_kick(cnk_wal_port_inside(t->log->wal)); /* the space is wanted soon */
    return 0;
}

int chronik_log_trim(chronik_log *log, int64_t offset, chronik_error *err) {
    trimming t = {.log = log, .err = err};
    int rc = chronik_log_find(log, offset, err, &t.offset);
    return rc ? rc : cnk_wal_run(log->wal, run_trim, &t);
}

/* ---- waiting -------------------------------------------------------------------------------------------------------- */

typedef struct waiting {
    chronik_log *log;
    int64_t offset;
    int timeout_ms;
    cnk_wal_wait *wait;
} waiting;

static int run_wait(void *arg) {
    const waiting *w = arg;
    return cnk_wal_waits_add(&w->log->owner.waits, w->wait, (uint64_t)w->offset + 1, w->timeout_ms);
}

int cnk_log_wait_start(chronik_log *log, int64_t offset, int timeout_ms, cnk_wal_wait *wait) {
    waiting w = {.log = log, .timeout_ms = timeout_ms, .wait = wait};
    const int rc = timeout_ms < -1 ? CHRONIK_EINVAL : chronik_log_find(log, offset, NULL, &w.offset);
    return rc ? rc : cnk_wal_run_once(log->wal, run_wait, &w);
}

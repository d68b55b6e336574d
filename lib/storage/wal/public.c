/* chronik/wal.h: the log for programs that need nothing else of the library.
 *
 * One thread runs a loop that owns the only port. A call borrows that loop if it is idle. Otherwise the call is a message to
 * it, and waits on a bell for the answer. chronik_wal_sync waits until all rows are durable that were appended before it began. */
#include <chronik/io_posix.h>
#include <chronik/wal.h>

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/logger.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/io/bell.h"
#include "platform/io/event.h"
#include "platform/io/file_limits.h"
#include "platform/io/lossy.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/io/threads.h"
#include "storage/wal/full.h"
#include "storage/wal/internal.h"
#include "storage/wal/lock.h"
#include "storage/wal/read_cache.h"
#include "storage/wal/refusal.h"
#include "storage/wal/public.h"
#include "storage/wal/used.h"

enum { WAIT_MS = 50, SMALL_FILES_MAX = 64, SMALL_FILES_KEPT = 16, TRIM_PATIENCE_MS = 30000 };

struct chronik_wal {
    uint32_t process;
    chronik_io *io, *lossy;
    bool no_wait;
    uint64_t trim_patience_ns; /* how long a full log waits for a trim; UINT64_MAX: for ever */
    cnk_event_loop *loop;
    chronik_file *lock;
    cnk_wal *wal;
    cnk_wal_port *port;
    cnk_wal_read_cache *read_cache;
    pthread_t thread;
    bool thread_runs;
    cnk_map streams;       /* the loop's thread */
    cnk_map owners;        /* the loop's thread: of streams, where they have one */
    bool dense;            /* the loop's thread: no file was worth compacting, and no commit has changed that since */
    cnk_wal_waits flushes; /* the loop's thread */
    bool moves_failed; /* the loop's thread: likewise, but a file was worth it, and there was no room for its entries */
    cnk_wal_fullness fullness; /* the loop's thread */
    cnk_wal_waits rooms;       /* the loop's thread: chronik_wal_room, each until the room that it needs */
    chronik_timer *room_timer; /* the loop's thread; NULL: not needed so far */
    uint64_t rooms_full_ns;    /* the loop's thread: since when `rooms` waits for a trim; 0: it does not */
    uint64_t room_told_rows;   /* the loop's thread: the rows when room was last announced, plus 1 */
    uint64_t *sorted_ids;      /* the loop's thread: of all streams, and of some deleted ones; NULL: not sorted */
    size_t sorted_count;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint64_t appended, durable; /* [mutex] rows */
    uint64_t writable;          /* [mutex] times that appends may have become possible again */
    bool fenced, drained;       /* [mutex] */
    bool kick_posted;           /* [mutex] */
    chronik_post kick_post;     /* shared by all callers of chronik_wal_sync */
    bool merging;               /* [mutex] */
    unsigned holders;           /* [mutex] the caller that opened it, and the modules above */
    int merge_code;             /* [mutex] */
    uint64_t entry_bytes_max;
    chronik_error why; /* [mutex] */
};

typedef struct call {
    chronik_post post;
    chronik_wal *wal;
    int (*run)(struct call *call);
    uint64_t stream, index, last;
    const void *data;
    void *buf;
    size_t len;
    cnk_wal_file *file;
    uint64_t file_pos;
    uint32_t crc;
    chronik_error *err;
    int (*run_above)(void *arg); /* a module above: see public.h */
    void *arg;
    int (*append)(struct call *call); /* of run_attempt */
    bool is_data;                     /* it appends, or asks for room; reads and trims are never put off */
    bool full;                        /* its EAGAIN stays until a trim */
    int code;
    bool done; /* [mutex] */
    cnk_bell answered;
} call;

/* ---- calls -------------------------------------------------------------------------------------------------------- */

static void call_run(chronik_post *post) {
    call *c = CNK_CONTAINER(post, call, post);
    c->code = c->run(c);
}

static void call_run_and_answer(chronik_post *post) {
    call *c = CNK_CONTAINER(post, call, post);
    chronik_wal *w = c->wal;
    call_run(post);
    pthread_mutex_lock(&w->mutex);
    c->done = true;
    cnk_bell_ring_and_unlock(&c->answered, &w->mutex);
}

static int call_wait(chronik_wal *w, call *c, int (*run)(call *)) {
    const chronik_loop *loop = cnk_event_loop_get(w->loop);
    c->post.run = call_run;
    c->wal = w;
    c->run = run;
    if (cnk_event_loop_borrow(loop, &c->post)) return c->code;

    c->post.run = call_run_and_answer;
    c->done = false;
    (void)cnk_bell_init(&c->answered); /* fails on no system that we know */
    loop->ops->post(loop->self, &c->post);
    pthread_mutex_lock(&w->mutex);
    while (!c->done) cnk_bell_wait(&c->answered, &w->mutex, UINT64_MAX);
    pthread_mutex_unlock(&w->mutex);
    cnk_bell_free(&c->answered);
    return c->code;
}

static cnk_wal_stream *stream_of(call *c) { return cnk_map_get(&c->wal->streams, c->stream); }

static int missing(call *c) {
    return cnk_error(c->err, CHRONIK_ENOTFOUND, 0, "stream %llu: there is none of this id",
                     (unsigned long long)c->stream);
}

int cnk_wal_explain(chronik_wal *wal, uint64_t stream, int code, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (code == 0) return 0;
    code = cnk_wal_refusal(wal->wal, code, &why);
    return cnk_error(err, code, 0, "stream %llu: %s", (unsigned long long)stream, why.text);
}

static int explain(call *c, int code) { return cnk_wal_explain(c->wal, c->stream, code, c->err); }

/* Rows have been appended. The WAL's own count, since moves are rows, too. */
static void count_rows(chronik_wal *w) {
    pthread_mutex_lock(&w->mutex);
    w->appended = cnk_wal_port_appended(w->port);
    pthread_mutex_unlock(&w->mutex);
}

/* Room in the map comes first: the id of a stream that is made cannot be used again. */
static int create(chronik_wal *w, uint64_t id, cnk_wal_stream **ret_stream) {
    const bool there = cnk_map_get(&w->streams, id) != NULL;
    int code = there ? 0 : cnk_map_put(&w->streams, id, w);
    if (code) return code;
    cnk_free(w->sorted_ids);
    w->sorted_ids = NULL;
    code = cnk_wal_stream_new(w->port, id, w, ret_stream);
    if (code == 0)
        (void)cnk_map_put(&w->streams, id, *ret_stream);
    else if (!there)
        cnk_map_remove(&w->streams, id);
    count_rows(w);
    return code;
}

static int run_create(call *c) {
    cnk_wal_stream *s;
    if (c->stream == 0) return cnk_error(c->err, CHRONIK_EINVAL, 0, "stream 0: ids are above 0");
    return explain(c, create(c->wal, c->stream, &s));
}

static int run_delete(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    cnk_wal_owner *owner = cnk_wal_owner_get(c->wal, c->stream);
    if (owner && owner->in_use)
        return cnk_error(c->err, CHRONIK_EBUSY, 0, "stream %llu: its log is open; close it first",
                         (unsigned long long)c->stream);
    int code = cnk_wal_stream_drop(s);
    if (code) return explain(c, code);
    count_rows(c->wal);
    cnk_map_remove(&c->wal->streams, c->stream);
    cnk_map_remove(&c->wal->owners, c->stream);
    if (owner) owner->free(owner);
    cnk_wal_kick(c->wal->port);
    return 0;
}

static int run_range(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    const cnk_wal_state *st = cnk_wal_stream_state(s);
    /* Only a repair of a log whose checkpoints were lost leaves a stream that begins later than it should. */
    c->index = st->first_index > st->released_index ? st->first_index : st->released_index + 1;
    c->last = st->last_index;
    return 0;
}

static int by_id(const void *a, const void *b) {
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static int sort_ids(chronik_wal *w) {
    size_t it = 0;
    w->sorted_count = 0;
    w->sorted_ids = cnk_calloc(w->streams.count + 1, sizeof *w->sorted_ids);
    if (!w->sorted_ids) return CHRONIK_ENOMEM;
    for (const cnk_wal_stream *s; (s = cnk_map_next(&w->streams, &it));)
        w->sorted_ids[w->sorted_count++] = cnk_wal_stream_state(s)->id;
    qsort(w->sorted_ids, w->sorted_count, sizeof *w->sorted_ids, by_id);
    return 0;
}

static int run_next(call *c) {
    chronik_wal *w = c->wal;
    if (!w->sorted_ids && sort_ids(w)) return cnk_error(c->err, CHRONIK_ENOMEM, 0, "no memory to list the streams");
    size_t at = 0;
    for (size_t high = w->sorted_count; at < high;) {
        const size_t mid = at + (high - at) / 2;
        if (w->sorted_ids[mid] <= c->stream)
            at = mid + 1;
        else
            high = mid;
    }
    while (at < w->sorted_count && !cnk_map_get(&w->streams, w->sorted_ids[at])) at++;
    if (at == w->sorted_count)
        return cnk_error(c->err, CHRONIK_ENOTFOUND, 0, "no stream has an id above %llu", (unsigned long long)c->stream);
    c->stream = w->sorted_ids[at];
    return 0;
}

static void compacted(void *arg, int code) {
    chronik_wal *w = arg;
    w->moves_failed = code != 0 && cnk_wal_is_at_rest(w->port); /* whoever waits for room asks again */
    count_rows(w);
}

/* The budget is spent, and data waits: a file in which little is wanted can be emptied. */
static void compact(chronik_wal *w) {
    if (w->dense || !cnk_wal_spent(w->wal)) return;
    bool under_way = w->port->rewrite.done != NULL;
    w->dense = !under_way && !cnk_wal_compact(w->port, compacted, w);
}

static void merged(void *arg, int code) {
    chronik_wal *w = arg;
    count_rows(w);
    pthread_mutex_lock(&w->mutex);
    w->merging = false;
    w->merge_code = code;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

static int run_merge(call *c) {
    chronik_wal *w = c->wal;
    w->merging = true; /* whoever waits for it waits for this call first */
    if (cnk_wal_merge(w->port, (unsigned)c->index, merged, w)) return 0;
    w->merging = false;
    return CHRONIK_ENOTFOUND;
}

/* Each life leaves a file, which takes a descriptor in all that follow: where there are many small ones, most become one.
 * What is left for lack of room, say, is the next life's. */
static void merge_small_files(chronik_wal *w) {
    call c = {.index = SMALL_FILES_MAX};
    for (int code = 0; code == 0 && call_wait(w, &c, run_merge) == 0; c.index = SMALL_FILES_KEPT) {
        pthread_mutex_lock(&w->mutex);
        while (w->merging) pthread_cond_wait(&w->changed, &w->mutex);
        code = w->merge_code;
        pthread_mutex_unlock(&w->mutex);
    }
}

static bool owned(const cnk_wal_state *state) { return state->last_term == CNK_WAL_TERM_OWNED; }

/* The entries of a log are the log's business. */
static int refuse_log(const call *c, const cnk_wal_state *state) {
    if (!owned(state) && !cnk_wal_owner_get(c->wal, c->stream)) return 0;
    return cnk_error(c->err, CHRONIK_EBUSY, 0, "stream %llu holds a log; use chronik_log_append and chronik_log_trim",
                     (unsigned long long)c->stream);
}

static void no_room(chronik_wal *w) {
    cnk_wal_kick(w->port);
    compact(w);
}

/* Runs c->append, and finds out what its EAGAIN means. */
static int run_attempt(call *c) {
    chronik_wal *w = c->wal;
    c->full = false;
    if (!cnk_wal_fullness_begin(&w->fullness, w->port, w->dense || w->moves_failed) && c->is_data)
        return CHRONIK_EAGAIN;
    const int code = c->append(c);
    c->full = code == CHRONIK_EAGAIN && cnk_wal_fullness_refused(&w->fullness, w->port);
    return code;
}

static int say_full(const chronik_wal *w, chronik_error *err) {
    return cnk_error(err, CHRONIK_EFULL, 0,
                     "the log is full: its budget of %llu bytes is spent. Trim or archive it, or raise budget_bytes",
                     (unsigned long long)w->wal->options.budget_bytes);
}

/* Notes an attempt's outcome in *since_ns, and returns whether the wait for a trim has lasted too long. */
static bool is_out_of_patience(const call *c, uint64_t *since_ns) {
    const uint64_t now_ns = cnk_posix_now_ns();
    if (!c->full) return false;

    if (*since_ns == 0) *since_ns = now_ns;
    return now_ns - *since_ns >= c->wal->trim_patience_ns;
}

static int run_ask(call *c) {
    const int code = cnk_wal_port_room(c->wal->port, c->index);
    if (code == CHRONIK_EAGAIN) no_room(c->wal);
    return code;
}

static void look_for_room_in(chronik_wal *w, uint64_t ms) {
    const chronik_loop *loop = w->rooms.loop;
    if (w->rooms.count > 0)
        loop->ops->timer_set(loop->self, w->room_timer, loop->ops->now_ns(loop->self) + ms * 1000000);
}

/* The smallest entry comes first. The timer repeats the question, as wait_writable does. */
static void look_for_room(void *arg) {
    chronik_wal *w = arg;
    for (cnk_wal_wait *wait; (wait = cnk_wal_waits_first(&w->rooms));) {
        chronik_error why = CHRONIK_ERROR_INIT;
        call c = {.wal = w, .index = wait->until, .append = run_ask, .is_data = true};
        int code = run_attempt(&c);
        if (code == CHRONIK_EAGAIN && !is_out_of_patience(&c, &w->rooms_full_ns)) break;
        if (code) code = c.full ? say_full(w, &why) : cnk_wal_refusal(w->wal, code, &why);
        w->room_told_rows = cnk_wal_port_appended(w->port) + 1;
        cnk_wal_wait_finish(wait, code, why.text);
    }
    if (w->rooms.count == 0) w->rooms_full_ns = 0;
    look_for_room_in(w, WAIT_MS);
}

/* If nothing was appended since room was announced, the host may ask for too few bytes. The pause keeps it from spinning.
 * For the records of a log, the caller adds 32 bytes each, and a record may need only 7. So five times an entry's bytes may still fit. */
static int run_room(call *c) {
    chronik_wal *w = c->wal;
    const chronik_loop *loop = w->rooms.loop;
    if (c->len > w->entry_bytes_max * (w->owners.count > 0 ? 5 : 1)) return CHRONIK_ETOOLARGE;
    if (c->len > w->entry_bytes_max) c->len = (size_t)w->entry_bytes_max;
    if (!w->room_timer && loop->ops->timer_new(loop->self, look_for_room, w, &w->room_timer)) return CHRONIK_ENOMEM;
    const int code = cnk_wal_waits_add(&w->rooms, c->arg, cnk_wal_entry_charge(w->wal, c->len), -1);
    if (w->room_told_rows != cnk_wal_port_appended(w->port) + 1)
        look_for_room(w);
    else if (w->rooms.count == 1)
        look_for_room_in(w, WAIT_MS);
    return code;
}

static int run_append(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    const cnk_wal_state *st = cnk_wal_stream_state(s);
    int code = refuse_log(c, st);
    if (code) return code;
    cnk_wal_entry e = {.index = st->last_index + 1, .term = 1, .kind = CNK_ENTRY_DATA, .count = 1, .max_timestamp = -1};
    e.base_offset = st->next_offset;
    e.len = (uint32_t)c->len;
    cnk_wal_payload p = {.iov_count = c->len ? 1 : 0, .crc = c->crc};
    p.iov[0] = (struct iovec){(void *)(uintptr_t)c->data, c->len};
    code = cnk_wal_append(s, &e, &p);
    if (code == CHRONIK_EAGAIN) no_room(c->wal);
    if (code) return code == CHRONIK_EAGAIN ? code : explain(c, code);
    c->index = e.index;
    count_rows(c->wal);
    return 0;
}

static void run_kick(chronik_post *post) {
    chronik_wal *w = CNK_CONTAINER(post, chronik_wal, kick_post);
    pthread_mutex_lock(&w->mutex);
    w->kick_posted = false;
    pthread_mutex_unlock(&w->mutex);
    cnk_wal_kick(w->port);
}

static int run_flush(call *c) {
    cnk_wal_kick(c->wal->port);
    return cnk_wal_waits_add(&c->wal->flushes, c->arg, cnk_wal_port_appended(c->wal->port), -1);
}

/* From memory at once; else the caller's thread reads the file. */
static int run_find(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    cnk_wal_place p;
    if (c->index < cnk_wal_stream_state(s)->first_index || cnk_wal_find_index(s, c->index, &p))
        return cnk_error(c->err, CHRONIK_ENOTFOUND, 0, "stream %llu: no entry %llu", (unsigned long long)c->stream,
                         (unsigned long long)c->index);
    if (p.entry.kind != CNK_ENTRY_DATA) /* fsck's, in its place */
        return cnk_error(c->err, CHRONIK_ECORRUPT, 0, "stream %llu: entry %llu was lost to damage",
                         (unsigned long long)c->stream, (unsigned long long)c->index);
    c->last = p.entry.len;
    if (p.data || p.entry.len == 0) {
        size_t n = p.entry.len < c->len ? p.entry.len : c->len;
        if (n) memcpy(c->buf, p.data, n);
        return 0;
    }
    c->file = cnk_wal_file_pin(c->wal->wal, p.file_seq);
    c->file_pos = p.file_pos;
    c->crc = p.crc;
    return c->file ? 0 : explain(c, CHRONIK_ENOTFOUND);
}

static int run_trim(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    int code = refuse_log(c, cnk_wal_stream_state(s));
    if (code || c->index <= cnk_wal_stream_state(s)->first_index) return code;
    if (c->index - 1 <= cnk_wal_stream_state(s)->durable_index) cnk_wal_stream_commit_set(s, c->index - 1);
    code = cnk_wal_trim(s, c->index, (int64_t)c->index - 1);
    if (code == CHRONIK_EINVAL)
        return cnk_error(c->err, code, 0,
                         "stream %llu: entry %llu is not durable yet, or does not exist. Sync before you trim",
                         (unsigned long long)c->stream, (unsigned long long)c->index - 1);
    if (code) return explain(c, code);
    count_rows(c->wal);
    cnk_wal_kick(c->wal->port);
    return 0;
}

static int run_truncate(call *c) {
    cnk_wal_stream *s = stream_of(c);
    if (!s) return missing(c);
    const cnk_wal_state *st = cnk_wal_stream_state(s);
    int code = refuse_log(c, st);
    if (code || c->index >= st->last_index) return code;

    code = cnk_wal_truncate(s, c->index);
    if (code == CHRONIK_EINVAL)
        return cnk_error(c->err, code, 0, "stream %llu: entry %llu is trimmed, so its index cannot be used again",
                         (unsigned long long)c->stream, (unsigned long long)c->index + 1);
    if (code) return explain(c, code);

    count_rows(c->wal);
    cnk_wal_kick(c->wal->port);
    return 0;
}

/* ---- what the WAL tells; the loop's thread -------------------------------------------------------------------------- */

/* A committed entry cannot be truncated. So a stream without an owner commits only what it trims. */
static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    cnk_wal_owner *owner = cnk_wal_owner_get(arg, cnk_wal_stream_state(s)->id);
    if (!owner) return;

    cnk_wal_stream_commit_set(s, index);
    owner->durable(owner, index);
}

static void on_durable_end(void *arg) {
    chronik_wal *w = arg;
    w->dense = w->moves_failed = false;
    cnk_wal_waits_advance(&w->flushes, cnk_wal_port_durable(w->port));
    pthread_mutex_lock(&w->mutex);
    w->durable = cnk_wal_port_durable(w->port);
    pthread_mutex_unlock(&w->mutex);
    pthread_cond_broadcast(&w->changed); /* the woken threads find the mutex free; the log outlives this thread */
}

static void on_fenced(void *arg, const chronik_error *why) {
    chronik_wal *w = arg;
    size_t it = 0;
    cnk_logger_tell(CHRONIK_LOG_ERROR, w->wal->dir, why->text);
    cnk_wal_waits_fence(&w->flushes, why);
    cnk_wal_waits_fence(&w->rooms, why);
    for (cnk_wal_owner *owner; (owner = cnk_map_next(&w->owners, &it));) cnk_wal_waits_fence(&owner->waits, why);
    pthread_mutex_lock(&w->mutex);
    w->fenced = true;
    w->why = *why;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

static void on_writable(void *arg) {
    chronik_wal *w = arg;
    look_for_room_in(w, 0);
    pthread_mutex_lock(&w->mutex);
    w->writable++;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

/* Nothing is converted here: a file goes when all in it has been trimmed. */
static void on_sealed(void *arg, uint32_t file_seq) {
    (void)arg;
    (void)file_seq;
}

/* What an owner that has not come yet left behind stays as it is. */
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    const cnk_wal_state *st = cnk_wal_stream_state(s);
    cnk_wal_owner *owner = cnk_wal_owner_get(arg, st->id);
    if (owner) return owner->snapshot(owner, out, ret_applied_index);
    *ret_applied_index = st->durable_index;
    if (!owned(st)) return 0;
    const uint8_t *blob;
    size_t len;
    cnk_wal_stream_blob(s, &blob, &len, ret_applied_index);
    if (*ret_applied_index < st->released_index) *ret_applied_index = st->released_index;
    cnk_write_bytes(out, blob, len);
    return out->error;
}

static void on_drained(void *arg, int code) {
    (void)code;
    chronik_wal *w = arg;
    cnk_wal_waits_cancel(&w->flushes);
    pthread_mutex_lock(&w->mutex);
    w->drained = true;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

static const cnk_wal_port_events events = {on_durable, on_durable_end, on_fenced, on_writable, on_sealed, on_snapshot};

/* ---- the interface -------------------------------------------------------------------------------------------------- */

/* Every call waits for the loop. So the loop leaves all commits to the writer's thread if the host must never wait for the disk. */
static void *thread_main(void *arg) {
    const chronik_wal *w = arg;
    cnk_thread_name_set("chronik-log");
    cnk_event_loop_lend(w->loop, true);
    if (w->no_wait)
        cnk_event_loop_run(w->loop);
    else
        cnk_event_loop_run_with_jobs(w->loop);
    return NULL;
}

/* A checkpoint from here would lack the state of the node's partitions. */
static int refuse_nodes(const char *dir, chronik_error *err) {
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s holds a node's data, which only a node may open; use another directory", dir);
}

static int take_lock(const chronik_io *io, const char *dir, chronik_error *err, chronik_file **ret_lock) {
    int code = cnk_wal_lock_node(io, dir, err, ret_lock);
    if (code) return code < 0 ? code : refuse_nodes(dir, err);
    code = io->disk_ops->mkdir(io->disk, dir, err);
    return code && code != CHRONIK_EEXIST ? code : cnk_wal_lock(io, dir, true, err, ret_lock);
}

/* A node's log on a volume of its own is known by its streams: only a node has votes, and terms that rise. */
static bool is_of_a_node(cnk_wal *wal) {
    size_t it = 0;
    for (cnk_wal_stream *s; (s = cnk_wal_recovered_next(wal, &it));) {
        const cnk_wal_state *st = cnk_wal_stream_state(s);
        if (st->voted_for != 0 || (st->last_term > 1 && !owned(st))) return true;
    }
    return false;
}

static int attach_all(chronik_wal *w) {
    size_t it = 0;
    for (cnk_wal_stream *s; (s = cnk_wal_recovered_next(w->wal, &it));) {
        const cnk_wal_state *st = cnk_wal_stream_state(s);
        if (cnk_map_put(&w->streams, st->id, s)) return CHRONIK_ENOMEM;
        cnk_wal_stream_attach(w->port, s, w);
        cnk_wal_stream_commit_set(s, owned(st) ? st->last_index : st->first_index - 1);
        if (!owned(st)) /* there is no state that would need what was trimmed */
            cnk_wal_stream_release(s, st->first_index - 1);
    }
    return 0;
}

static int start_thread(chronik_wal *w, chronik_error *err) {
    w->thread_runs = cnk_thread_start(&w->thread, CNK_LOOP_STACK_BYTES, thread_main, w);
    return w->thread_runs ? 0 : cnk_thread_refusal(err);
}

/* A program that lowers only the budget gets files that fit into it. */
static uint64_t file_bytes_of(const chronik_wal_options *o) {
    const chronik_wal_options defaults = CHRONIK_WAL_OPTIONS_INIT;
    const uint64_t bytes = cnk_file_bytes_within_limit(o->file_bytes), quarter = o->budget_bytes / 4;

    const bool shrinks = o->file_bytes == defaults.file_bytes && quarter < bytes;
    if (!shrinks) return bytes;
    return quarter > CNK_WAL_FILE_BYTES_MIN ? quarter : CNK_WAL_FILE_BYTES_MIN;
}

static int open_wal(const char *dir, const chronik_wal_options *options, bool lossy, chronik_error *err,
                    chronik_wal **ret_wal) {
    CNK_DEFER_CANCEL();
    chronik_wal_options o = CHRONIK_WAL_OPTIONS_INIT;
    if (options) memcpy(&o, options, options->size < sizeof o ? options->size : sizeof o);
    if (o.flags & ~(uint64_t)(CHRONIK_WAL_NO_WAIT | CHRONIK_WAL_SAY_FULL | CHRONIK_WAL_WAIT_FOR_TRIM))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the options have unknown flags; begin with CHRONIK_WAL_OPTIONS_INIT");
    cnk_wal_options inner = CNK_WAL_OPTIONS_INIT;
    inner.dir = dir;
    inner.file_bytes = file_bytes_of(&o);
    inner.budget_bytes = o.budget_bytes;
    inner.linger_us = o.linger_us;
    inner.cache_bytes = 8 << 20;
    /* An append that may not wait for the next file needs its room beforehand. Files of 1 MiB are small enough. */
    if (!(o.flags & CHRONIK_WAL_NO_WAIT) && inner.file_bytes > 1 << 20)
        inner.first_file_bytes = CNK_WAL_SMALL_FILE_BYTES;
    /* Nothing converts a library's files, so one that is sealed before it is full would only take up the budget. */
    inner.seal_after_ms = 0;
    chronik_wal *w = cnk_calloc(1, sizeof *w);
    if (!w) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory to open %s", dir);
    w->holders = 1;
    w->kick_post.run = run_kick;
    w->no_wait = o.flags & CHRONIK_WAL_NO_WAIT;
    w->trim_patience_ns = o.flags & CHRONIK_WAL_SAY_FULL        ? 0
                          : o.flags & CHRONIK_WAL_WAIT_FOR_TRIM ? UINT64_MAX
                                                                : TRIM_PATIENCE_MS * UINT64_C(1000000);
    w->entry_bytes_max = o.budget_bytes / 4 < CNK_WAL_PAYLOAD_MAX ? o.budget_bytes / 4 : CNK_WAL_PAYLOAD_MAX;
    w->process = cnk_process();
    pthread_mutex_init(&w->mutex, NULL);
    (void)cnk_condition_init(&w->changed); /* fails on no system that we know */
    w->read_cache = cnk_wal_read_cache_new();
    int code = w->read_cache ? chronik_io_posix_new(NULL, err, &w->io) : CHRONIK_ENOMEM;
    if (code == 0) cnk_posix_close_at_fork(w->io);
    if (code == 0) code = cnk_jobs_reserve(w->io, 1u << CHRONIK_LANE_WAL | 1u << CHRONIK_LANE_BACKGROUND, err);
    if (code == 0) code = cnk_event_loop_new(NULL, err, &w->loop);
    if (code == 0) code = take_lock(w->io, dir, err, &w->lock);
    if (code == 0) cnk_wal_waits_init(&w->flushes, cnk_event_loop_get(w->loop), 0);
    if (code == 0) cnk_wal_waits_init(&w->rooms, cnk_event_loop_get(w->loop), 0);
    if (code == 0 && lossy) code = cnk_lossy_new(w->io, 0, err, &w->lossy);
    if (code == 0) code = cnk_wal_open(lossy ? w->lossy : w->io, &inner, NULL, NULL, err, &w->wal);
    if (code == 0 && is_of_a_node(w->wal)) code = refuse_nodes(dir, err);
    if (code == 0) code = cnk_wal_port_open(w->wal, cnk_event_loop_get(w->loop), &events, w, &w->port);
    if (code == 0 && cnk_wal_end_was_dropped(w->wal)) cnk_logger_tell(CHRONIK_LOG_WARN, dir, CNK_WAL_DROPPED_TEXT);
    if (code == 0) code = attach_all(w);
    if (code == 0) code = start_thread(w, err);
    if (code == 0) merge_small_files(w);
    if (code) {
        if (err && err->code != code) (void)cnk_error(err, code, 0, "%s: %s", dir, chronik_strerror(code));
        chronik_wal_close(w);
        return code;
    }
    *ret_wal = w;
    return 0;
}

int chronik_wal_open(const char *dir, const chronik_wal_options *options, chronik_error *err, chronik_wal **ret_wal) {
    if (!dir || !ret_wal) return cnk_error(err, CHRONIK_EINVAL, 0, "no directory is given, or no place for the log");

    chronik_error why = CHRONIK_ERROR_INIT;
    return cnk_error_if_failed(err, open_wal(dir, options, false, &why, ret_wal), &why);
}

int cnk_wal_open_lossy(const char *dir, const chronik_wal_options *options, chronik_error *err, chronik_wal **ret_wal) {
    return open_wal(dir, options, true, err, ret_wal);
}

static int run_drain(call *c) {
    const chronik_loop *loop = c->wal->rooms.loop;
    cnk_wal_waits_cancel(&c->wal->rooms);
    loop->ops->timer_free(loop->self, c->wal->room_timer);
    cnk_wal_drain(c->wal->port, on_drained, c->wal);
    return 0;
}

static void close_now(chronik_wal *wal) {
    CNK_DEFER_CANCEL();
    if (wal->thread_runs) {
        call c = {0};
        (void)call_wait(wal, &c, run_drain);
        pthread_mutex_lock(&wal->mutex);
        while (!wal->drained) pthread_cond_wait(&wal->changed, &wal->mutex);
        pthread_mutex_unlock(&wal->mutex);
        cnk_event_loop_stop(wal->loop);
        pthread_join(wal->thread, NULL);
    }
    size_t it = 0;
    for (cnk_wal_owner *owner; (owner = cnk_map_next(&wal->owners, &it));) owner->free(owner);
    cnk_map_free(&wal->owners);
    cnk_wal_port_close(wal->port);
    cnk_wal_free(wal->wal);
    cnk_lossy_free(wal->lossy);
    cnk_wal_read_cache_free(wal->read_cache);
    cnk_free(wal->sorted_ids);
    if (wal->lock) wal->io->disk_ops->close(wal->io->disk, wal->lock);
    cnk_event_loop_free(wal->loop);
    chronik_io_posix_free(wal->io);
    cnk_map_free(&wal->streams);
    pthread_cond_destroy(&wal->changed);
    pthread_mutex_destroy(&wal->mutex);
    cnk_free(wal);
}

void cnk_wal_hold(chronik_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    wal->holders++;
    pthread_mutex_unlock(&wal->mutex);
}

/* No call works in a forked child, so whoever lets go there first may close all of the child's copies. */
void cnk_wal_let_go(chronik_wal *wal) {
    if (cnk_forked(wal->process)) {
        cnk_event_loop_free(wal->loop);
        chronik_io_posix_free(wal->io);
        return;
    }
    pthread_mutex_lock(&wal->mutex);
    const bool last = --wal->holders == 0;
    pthread_mutex_unlock(&wal->mutex);
    if (last) close_now(wal);
}

void chronik_wal_close(chronik_wal *wal) {
    if (!wal) return;
    if (!cnk_forked(wal->process)) {
        pthread_mutex_lock(&wal->mutex);
        const bool stays = wal->holders > 1;
        pthread_mutex_unlock(&wal->mutex);
        if (stays) (void)chronik_wal_sync(wal, NULL); /* what closing it makes sure of */
    }
    cnk_wal_let_go(wal);
}

int chronik_wal_close_sync(chronik_wal *wal, chronik_error *err) {
    const int code = wal ? chronik_wal_sync(wal, err) : 0;
    chronik_wal_close(wal);
    return code;
}

static int refuse(const chronik_wal *wal, chronik_error *err) {
    if (!wal) return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given");
    return cnk_error(err, CHRONIK_EFORKED, 0, "%s: open one here", chronik_strerror(CHRONIK_EFORKED));
}

int chronik_wal_stream_create(chronik_wal *wal, uint64_t stream, chronik_error *err) {
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);
    call c = {.stream = stream, .err = err};
    return call_wait(wal, &c, run_create);
}

int chronik_wal_stream_delete(chronik_wal *wal, uint64_t stream, chronik_error *err) {
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);
    call c = {.stream = stream, .err = err};
    return call_wait(wal, &c, run_delete);
}

int chronik_wal_stream_range(chronik_wal *wal, uint64_t stream, chronik_error *err, uint64_t *ret_first,
                             uint64_t *ret_last) {
    if (!wal || !ret_first || !ret_last)
        return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given, or no place for the answer");
    if (cnk_forked(wal->process)) return refuse(wal, err);
    call c = {.stream = stream, .err = err};
    int code = call_wait(wal, &c, run_range);
    if (code) return code;
    *ret_first = c.index;
    *ret_last = c.last;
    return 0;
}

int chronik_wal_stream_next(chronik_wal *wal, uint64_t after, chronik_error *err, uint64_t *ret_stream) {
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);
    if (!ret_stream) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_stream must not be NULL");
    call c = {.stream = after, .err = err};
    const int code = call_wait(wal, &c, run_next);
    if (code == 0) *ret_stream = c.stream;
    return code;
}

/* Until appends may have become possible; or for a while, since compacting one file may not have been enough. */
static void wait_writable(chronik_wal *wal, uint64_t seen) {
    CNK_DEFER_CANCEL();
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += WAIT_MS * 1000000L;
    until.tv_sec += until.tv_nsec / 1000000000L;
    until.tv_nsec %= 1000000000L;
    pthread_mutex_lock(&wal->mutex);
    for (int rc = 0; wal->writable == seen && !wal->fenced && rc == 0;)
        rc = cnk_condition_wait(&wal->changed, &wal->mutex, &until);
    pthread_mutex_unlock(&wal->mutex);
}

/* Another thread may have trimmed just before it ended. So the attempt that counts comes after the look at the threads. */
static int call_with_room(chronik_wal *wal, call *c, int (*run)(call *)) {
    c->append = run;
    uint64_t full_ns = 0;

    for (bool is_alone = false;;) {
        pthread_mutex_lock(&wal->mutex);
        uint64_t seen = wal->writable;
        pthread_mutex_unlock(&wal->mutex);
        int code = call_wait(wal, c, run_attempt);
        if (code != CHRONIK_EAGAIN) return code;
        if ((c->full && is_alone) || is_out_of_patience(c, &full_ns)) return say_full(wal, c->err);

        is_alone = c->full && cnk_thread_is_alone();
        if (!is_alone) wait_writable(wal, seen);
    }
}

static int call_append(chronik_wal *wal, call *c, int (*run)(call *)) {
    c->is_data = true;
    if (!wal->no_wait) return call_with_room(wal, c, run);
    c->append = run;
    const int code = call_wait(wal, c, run_attempt);
    if (code != CHRONIK_EAGAIN) return code;
    if (c->full && wal->trim_patience_ns == 0) return say_full(wal, c->err);
    return cnk_error(c->err, code, 0,
                     "the write-ahead log has no room; try again soon, and trim if its budget is spent");
}

int chronik_wal_append(chronik_wal *wal, uint64_t stream, const void *data, size_t len, chronik_error *err,
                       uint64_t *ret_index) {
    if (!wal || (len && !data)) return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given, or no entry");
    if (cnk_forked(wal->process)) return refuse(wal, err);
    if (len > wal->entry_bytes_max)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "entry of %zu bytes: at most %llu", len,
                         (unsigned long long)wal->entry_bytes_max);
    call c = {.stream = stream, .data = data, .len = len, .crc = cnk_crc32c(0, data, len), .err = err};
    int code = call_append(wal, &c, run_append);
    if (code == 0 && ret_index) *ret_index = c.index;
    return code;
}

int chronik_wal_sync(chronik_wal *wal, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);
    pthread_mutex_lock(&wal->mutex);
    uint64_t want = wal->appended;
    const bool kicks = wal->durable < want && !wal->kick_posted;
    wal->kick_posted |= kicks;
    pthread_mutex_unlock(&wal->mutex);
    const chronik_loop *loop = cnk_event_loop_get(wal->loop);
    if (kicks) loop->ops->post(loop->self, &wal->kick_post);
    int code = 0;
    pthread_mutex_lock(&wal->mutex);
    while (wal->durable < want && !wal->fenced) pthread_cond_wait(&wal->changed, &wal->mutex);
    if (wal->durable < want) code = cnk_error_because(err, CHRONIK_EFENCED, &wal->why);
    pthread_mutex_unlock(&wal->mutex);
    return code;
}

int chronik_wal_read(chronik_wal *wal, uint64_t stream, uint64_t index, void *buf, size_t size, chronik_error *err,
                     size_t *ret_len) {
    if (!wal || (size && !buf)) return cnk_error(err, CHRONIK_EINVAL, 0, "no log is given, or no buffer");
    if (!ret_len) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_len must not be NULL");
    if (cnk_forked(wal->process)) return refuse(wal, err);
    call c = {.stream = stream, .index = index, .buf = buf, .len = size, .err = err};
    int code = call_wait(wal, &c, run_find);
    if (code == 0 && c.file) {
        uint8_t *whole = size >= c.last ? buf : cnk_malloc((size_t)c.last);
        code = whole ? cnk_wal_read_cache_read(wal->read_cache, c.file, c.file_pos, (uint32_t)c.last, c.crc, whole, err)
                     : cnk_error(err, CHRONIK_ENOMEM, 0, "no memory to read %llu bytes", (unsigned long long)c.last);
        if (code == 0 && whole != buf && size > 0) memcpy(buf, whole, size);
        if (whole != buf) cnk_free(whole);
        cnk_wal_file_unpin(c.file);
    }
    if (code == 0) *ret_len = (size_t)c.last;
    return code;
}

int chronik_wal_trim(chronik_wal *wal, uint64_t stream, uint64_t first_index, chronik_error *err) {
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);
    call c = {.stream = stream, .index = first_index, .err = err};
    return call_wait(wal, &c, run_trim);
}

int chronik_wal_truncate(chronik_wal *wal, uint64_t stream, uint64_t last_index, chronik_error *err) {
    if (!wal || cnk_forked(wal->process)) return refuse(wal, err);

    call c = {.stream = stream, .index = last_index, .err = err};
    const int code = call_wait(wal, &c, run_truncate);
    return code || wal->no_wait ? code : chronik_wal_sync(wal, err);
}

/* ---- for the modules above: public.h ---------------------------------------------------------------------------------- */

static int run_above(call *c) {
    int code = c->run_above(c->arg);
    if (code == CHRONIK_EAGAIN) no_room(c->wal);
    count_rows(c->wal);
    return code;
}

int cnk_wal_run(chronik_wal *wal, int (*run)(void *arg), void *arg) {
    call c = {.run_above = run, .arg = arg};
    return call_with_room(wal, &c, run_above);
}

int cnk_wal_run_once(chronik_wal *wal, int (*run)(void *arg), void *arg) {
    call c = {.run_above = run, .arg = arg};
    return call_wait(wal, &c, run_above);
}

int cnk_wal_run_append(chronik_wal *wal, int (*run)(void *arg), void *arg, chronik_error *err) {
    call c = {.run_above = run, .arg = arg, .err = err};
    return call_append(wal, &c, run_above);
}

int cnk_wal_flush_start(chronik_wal *wal, cnk_wal_wait *wait) {
    call c = {.arg = wait};
    return cnk_forked(wal->process) ? CHRONIK_EFORKED : call_wait(wal, &c, run_flush);
}

int cnk_wal_room_start(chronik_wal *wal, size_t len, cnk_wal_wait *wait) {
    call c = {.arg = wait, .len = len};
    return cnk_forked(wal->process) ? CHRONIK_EFORKED : call_wait(wal, &c, run_room);
}

int cnk_wal_forked(const chronik_wal *wal, chronik_error *err) {
    return cnk_forked(wal->process) ? refuse(wal, err) : 0;
}

void cnk_wal_trim_patience_set(chronik_wal *wal, uint64_t ms) { wal->trim_patience_ns = ms * 1000000; }
uint64_t cnk_wal_entry_bytes_max(const chronik_wal *wal) { return wal->entry_bytes_max; }
cnk_wal *cnk_wal_inside(const chronik_wal *wal) { return wal->wal; }
const chronik_io *cnk_wal_io_inside(const chronik_wal *wal) { return wal->io; }
cnk_wal_port *cnk_wal_port_inside(const chronik_wal *wal) { return wal->port; }

int cnk_wal_stream_get(chronik_wal *wal, uint64_t id, cnk_wal_stream **ret_stream) {
    cnk_wal_stream *s = cnk_map_get(&wal->streams, id);
    if (!s) return create(wal, id, ret_stream);
    *ret_stream = s;
    return 0;
}

cnk_wal_owner *cnk_wal_owner_get(const chronik_wal *wal, uint64_t id) { return cnk_map_get(&wal->owners, id); }

int cnk_wal_owner_set(chronik_wal *wal, uint64_t id, cnk_wal_owner *owner) {
    cnk_wal_waits_init(&owner->waits, wal->flushes.loop, 0);
    owner->waits.failure = wal->flushes.failure;
    return cnk_map_put(&wal->owners, id, owner);
}

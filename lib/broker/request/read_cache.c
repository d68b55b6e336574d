/* Extents: data of one partition that was read from files in one piece, for all readers on the shard.
 *
 *   a fetch finds no extent at its offset ──► READING ──► READY: answers this fetch, and all others that come to it
 *
 * Reading ahead: when a fetch begins where another one ended, the data behind its answer is read while the answer is on
 * its way.
 *
 * Lifetime: answers and the reading job pin an extent. Without a pin it stays while a reader is behind its end, for
 * CNK_COLD_KEEP_MS at most. Readers are known by the offsets at which they will continue. So the memory of a single
 * reader is reused at once. Several readers of the same data read it once, if the slower ones are not further behind
 * than the limit allows.
 *
 * Visibility: an extent holds committed data only, and each request decides how much of it its reader may see. The
 * reader gets whole batches that fit, from the one with its offset on, and none that ends beyond the visible end.
 * An extent from before a step of compaction serves no later fetch. It would bring back removed records, even aborted
 * ones that the log no longer names.
 *
 * Memory: all extents count against one limit. Pinned ones stay. A fetch that needs room drops others, the least
 * recently used first. Reading ahead drops only extents that are not pinned and have been used.
 *
 * Turns: a commit waits for all reads that are under way on its disk. So while producers wait for that disk
 * (cnk_wal_busy), a shard begins no large read beside another one, unless the pace has room for it. Large reads wait in
 * order. While any waits, one is under way, and its `done` begins the next. Reads that skip through a WAL file always take
 * turns, a few at a time. Those that have queued up for one stride are read together (read_stride.c).
 *
 * Owner: the connection's shard. An extent's `read` belongs to the job until `done`. */
#include "broker/request/read_cache.h"
#include "broker/request/read_stride.h"
#include "broker/request/state.h"
#include "broker/shard/damage.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/wal/pace.h"

enum {
    SKIPPING_READS_MAX = 4,    /* under way, each by itself */
    TOGETHER_SKIPS_MIN = 128,  /* fewer lie too far apart in a stride to share reads */
    TOGETHER_READS_MAX = 1024, /* of the waiting ones, so many are looked at for these skips */
    TINY_BYTES = 2048          /* a read of fewer wastes most of its page */
};

typedef struct reader { /* someone will go on here */
    int64_t offset;
    uint64_t at_ns;
    uint32_t count;
} reader;

typedef struct cnk_cold_stream {
    cnk_list node; /* in home->request->cold.streams */
    uint64_t id;
    cnk_list extents;
    reader *readers;
    size_t reader_count, reader_capacity;
} cnk_cold_stream;

struct cnk_extent {
    const cnk_cold_client *client; /* of who was the first to want it */
    cnk_list node;                 /* in home->request->cold.extents, the least recently used first */
    cnk_list of_stream;            /* in stream->extents */
    cnk_list wants;                /* who wait for it */
    cnk_list turn;                 /* in home->request->cold.waiting */
    cnk_shard *home;               /* NULL: the broker is gone */
    cnk_cold_stream *stream;       /* NULL: nobody finds it */
    cnk_cold_want *asked_by;       /* while it is read: who began it; NULL: it is read ahead */
    uint64_t version;              /* of the want that began it */
    uint32_t pins;
    uint32_t skips; /* skips_of */
    bool ready;
    bool ahead;             /* nobody has been given any of it */
    uint64_t at_ns;         /* unpinned */
    uint64_t bytes;         /* that count */
    cnk_file_piece *pieces; /* of what is read ahead */
    cnk_cold_read read;
};

static void want_end(cnk_cold_want *w, int code);
static void done(chronik_job *job);
static int result(const cnk_extent *e);
static void expire(cnk_deadline *deadline);

/* ---- streams and their readers ---------------------------------------------------------------------------------- */

static cnk_cold_stream *stream_get(const cnk_shard *home, uint64_t id) {
    return cnk_map_get(&home->request->cold.stream_of, id);
}

static cnk_cold_stream *stream_make(cnk_shard *home, uint64_t id) {
    cnk_cold_stream *s = stream_get(home, id);
    if (s || home->request->cold.stream_of.count >= CNK_COLD_STREAMS_MAX) return s;
    s = cnk_calloc(1, sizeof *s);
    if (!s || cnk_map_put(&home->request->cold.stream_of, id, s) != 0) {
        cnk_free(s);
        return NULL;
    }
    s->id = id;
    cnk_list_init(&s->extents);
    cnk_list_push_back(&home->request->cold.streams, &s->node);
    return s;
}

static void stream_drop_empty(cnk_shard *home, cnk_cold_stream *s) {
    if (s->reader_count > 0 || !cnk_list_empty(&s->extents)) return;
    cnk_list_remove(&s->node);
    cnk_map_remove(&home->request->cold.stream_of, s->id);
    cnk_free(s->readers);
    cnk_free(s);
}

static reader *reader_at(cnk_cold_stream *s, int64_t offset) {
    for (size_t i = 0; i < s->reader_count; i++)
        if (s->readers[i].offset == offset) return &s->readers[i];
    return NULL;
}

/* One of those who were to go on at the offset does; false: there is none. */
static bool reader_leave(cnk_cold_stream *s, int64_t offset) {
    reader *r = s ? reader_at(s, offset) : NULL;
    if (r && --r->count == 0) *r = s->readers[--s->reader_count];
    return r != NULL;
}

static void expire_later(cnk_shard *home) {
    if (home->request->cold.expire.slot != 0 || home->stopping) return;
    home->request->cold.expire.fire = expire; /* without memory: with the next one */
    (void)cnk_shard_deadline_set(home, &home->request->cold.expire,
                                 cnk_shard_now_ns(home) + CNK_COLD_KEEP_MS * UINT64_C(1000000));
}

/* Someone will go on at the offset. Without memory or room that is forgotten. */
static void reader_note(cnk_shard *home, uint64_t stream, int64_t offset) {
    cnk_cold_stream *s = stream_make(home, stream);
    reader *r = s ? reader_at(s, offset) : NULL;
    if (!s) return;
    if (!r && s->reader_count < CNK_COLD_READERS_MAX &&
        cnk_array_reserve((void **)&s->readers, &s->reader_capacity, s->reader_count + 1, sizeof *s->readers) == 0) {
        r = &s->readers[s->reader_count++];
        *r = (reader){.offset = offset};
    }
    if (r) {
        r->count++;
        r->at_ns = cnk_shard_now_ns(home);
        expire_later(home);
    }
    stream_drop_empty(home, s);
}

/* He was to go on at the offset, or begin there, and still is. */
static void reader_stay(cnk_shard *home, uint64_t stream, int64_t offset) {
    (void)reader_leave(stream_get(home, stream), offset);
    reader_note(home, stream, offset);
}

/* ---- the life of an extent -------------------------------------------------------------------------------------- */

static void count(cnk_extent *e, uint64_t bytes) {
    cnk_shard *home = e->home;
    uint64_t *const sums[] = {&home->request->cold.bytes, e->pins > 0 ? &home->request->cold.pinned : NULL,
                              e->ahead ? &home->request->cold.ahead : NULL};
    for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++)
        if (sums[i]) *sums[i] = *sums[i] - e->bytes + bytes;
    cnk_counter_sub(&home->request->stats.cold_bytes, e->bytes);
    cnk_counter_add(&home->request->stats.cold_bytes, bytes);
    e->bytes = bytes;
}

static void drop(cnk_extent *e) {
    cnk_shard *home = e->home;
    CNK_ASSERT(e->pins == 0);
    count(e, 0);
    cnk_list_remove(&e->node);
    cnk_list_remove(&e->of_stream);
    if (e->stream) stream_drop_empty(home, e->stream);
    cnk_rope_release(&e->read.rope);
    cnk_shard_memory_freed(home);
    cnk_free(e->pieces);
    cnk_free(e);
}

static void pin(cnk_extent *e) {
    if (e->pins++ == 0) e->home->request->cold.pinned += e->bytes;
}

static bool is_wanted(const cnk_extent *e) {
    if (!e->stream || e->home->stopping || e->read.code != 0 || e->read.rope.len == 0) return false;
    for (size_t i = 0; i < e->stream->reader_count; i++)
        if (e->stream->readers[i].offset < e->read.next) return true;
    return false;
}

/* Of a broker that is gone. */
static void free_kept(cnk_extent *e) {
    cnk_rope_pool *pool = e->read.rope.pool;
    cnk_rope_release(&e->read.rope);
    cnk_rope_pool_free(pool);
    cnk_free(e->pieces);
    cnk_free(e);
}

static void unpin(cnk_extent *e) {
    if (--e->pins > 0) return;
    if (!e->home) {
        free_kept(e);
        return;
    }
    e->home->request->cold.pinned -= e->bytes;
    e->at_ns = cnk_shard_now_ns(e->home);
    cnk_list_remove(&e->node);
    cnk_list_push_back(&e->home->request->cold.extents, &e->node);
    expire_later(e->home);
    if (!is_wanted(e)) drop(e);
}

/* Drops what nobody holds until `bytes` more fit, the least recently used first; what is read ahead only where it may. */
static void evict(cnk_shard *home, uint64_t bytes, bool also_ahead) {
    CNK_LIST_EACH (node, &home->request->cold.extents) {
        cnk_extent *e = CNK_CONTAINER(node, cnk_extent, node);
        if (home->request->cold.bytes + bytes <= home->broker->options.fetch_cold_bytes_max) return;
        if (e->pins == 0 && (also_ahead || !e->ahead)) drop(e);
    }
}

bool cnk_cold_room(cnk_shard *home, uint64_t bytes) {
    uint64_t limit = home->broker->options.fetch_cold_bytes_max;
    if (bytes > 0 && home->request->cold.pinned > 0 && home->request->cold.pinned + bytes > limit) return false;
    evict(home, bytes, true);
    return true;
}

void cnk_cold_reserve(cnk_shard *home, uint64_t bytes) {
    home->request->cold.bytes += bytes;
    home->request->cold.pinned += bytes;
    cnk_counter_add(&home->request->stats.cold_bytes, bytes);
}

void cnk_cold_unreserve(cnk_shard *home, uint64_t bytes) {
    home->request->cold.bytes -= bytes;
    home->request->cold.pinned -= bytes;
    cnk_counter_sub(&home->request->stats.cold_bytes, bytes);
}

static cnk_extent *extent_new(const cnk_cold_want *w, bool ahead) {
    cnk_shard *home = w->home;
    cnk_extent *e = cnk_calloc(1, sizeof *e);
    if (!e) return NULL;
    e->client = w->client;
    e->home = home;
    e->ahead = ahead;
    e->version = w->version;
    cnk_list_init(&e->wants);
    cnk_list_init(&e->of_stream);
    e->stream = stream_make(home, w->stream);
    if (e->stream) cnk_list_push_back(&e->stream->extents, &e->of_stream);
    cnk_list_push_back(&home->request->cold.extents, &e->node);
    e->read =
        (cnk_cold_read){.broker = home->broker, .stream = w->stream, .rope = CNK_ROPE_INIT(home->request->read_pool)};
    return e;
}

/* So much that it keeps the disk busy. */
static bool is_large(const cnk_extent *e) {
    return e->skips > 0 || (!e->read.far && e->read.bytes_max > CNK_COLD_SMALL_BYTES);
}

/* Chains the waiting reads of the same stride to this one, if they are enough. */
static void take_company(cnk_extent *e) {
    size_t seen = 0, skips = e->skips;
    CNK_LIST_EACH (node, &e->home->request->cold.waiting) {
        const cnk_extent *other = CNK_CONTAINER(node, cnk_extent, turn);
        if (seen++ == TOGETHER_READS_MAX || skips >= TOGETHER_SKIPS_MIN) break;
        if (other->skips > 0 && cnk_stride_is_shared(&e->read, &other->read)) skips += other->skips;
    }
    if (skips < TOGETHER_SKIPS_MIN) return;

    cnk_cold_read *last = &e->read;
    CNK_LIST_EACH (node, &e->home->request->cold.waiting) {
        cnk_extent *other = CNK_CONTAINER(node, cnk_extent, turn);
        if (other->skips == 0 || !cnk_stride_is_shared(&e->read, &other->read)) continue;

        cnk_list_remove(&other->turn);
        last->with = &other->read;
        last = last->with;
        e->home->request->cold.large++;
    }
}

/* Among many partitions, a tiny read counts as a skip, so that it shares its page with the others. */
static uint32_t skips_of(const cnk_extent *e) {
    const uint32_t skips = cnk_stride_skips(&e->read);
    if (skips > 0 || !e->read.pieces || e->home->request->cold.stream_of.count < TOGETHER_SKIPS_MIN) return skips;

    size_t bytes;
    (void)cnk_stride_count_fitting(&e->read, &bytes);
    return bytes < TINY_BYTES;
}

static void read_begin(cnk_extent *e) {
    if (is_large(e)) e->home->request->cold.large++;
    if (e->skips > 0) take_company(e);
    cnk_cold_read_start(&e->read, e->home->loop, done);
}

static bool claim_turn(cnk_shard *home, const cnk_extent *e) {
    cnk_wal *wal = home->broker->wal;
    if (e->skips > 0 && home->request->cold.large >= SKIPPING_READS_MAX) return false;
    return home->request->cold.large == 0 || !cnk_wal_busy(wal) ||
           cnk_wal_pace_try(wal, CNK_WORK_READ, e->read.bytes_max);
}

/* Begins those whose turn it is. */
static void reads_go_on(cnk_shard *home) {
    while (!cnk_list_empty(&home->request->cold.waiting) &&
           claim_turn(home, CNK_CONTAINER(home->request->cold.waiting.next, cnk_extent, turn)))
        read_begin(CNK_CONTAINER(cnk_list_pop_front(&home->request->cold.waiting), cnk_extent, turn));
}

static void extent_read(cnk_extent *e, uint32_t bytes_max) {
    const cnk_log_cold *cold = e->home->broker->options.cold;
    e->read.bytes_max = bytes_max;
    e->read.far = !e->read.pieces && cold && cold->is_far && cold->is_far(cold->self, e->read.stream, e->read.offset);
    e->skips = skips_of(e);
    pin(e); /* its job's */
    count(e, bytes_max);
    cnk_shard_hold(e->home);
    if (!is_large(e)) {
        read_begin(e);
        return;
    }
    cnk_list_push_back(&e->home->request->cold.waiting, &e->turn);
    reads_go_on(e->home);
}

/* ---- giving ----------------------------------------------------------------------------------------------------- */

/* The place in the extent of the batch that holds the want's offset, and how many bytes from there fit; *ret_next: the
 * offset behind them. 0: none. */
static size_t find_batches(const cnk_extent *e, const cnk_cold_want *w, cnk_slices *ret_from, int64_t *ret_next) {
    enum { HEAD = 27 }; /* up to lastOffsetDelta (KIP-98) */
    cnk_slices at = {e->read.rope.slices, 0, e->read.rope.len};
    size_t taken = 0;
    if (e->read.offset == w->offset) {
        *ret_from = at;
        *ret_next = e->read.next;
        if (at.left <= w->allotted && e->read.next <= w->end) return at.left;
    }
    while (at.left >= HEAD) {
        uint8_t head[HEAD];
        cnk_slices look = at;
        cnk_slices_copy(&look, head, HEAD);
        size_t len = 12u + (size_t)cnk_load_be32(head + 8);
        int64_t next = (int64_t)(cnk_load_be64(head) + cnk_load_be32(head + 23) + 1);
        CNK_ASSERT(len <= at.left); /* the job that read it has checked that */
        if (next > w->offset) {
            bool fits = taken + len <= w->allotted || (taken == 0 && w->one_always);
            if (!fits || next > w->end) return taken;
            if (taken == 0) *ret_from = at;
            taken += len;
            *ret_next = next;
        }
        cnk_slices_copy(&at, NULL, len);
    }
    return taken;
}

/* Answers the want from the extent, and pins it for that; false: there is nothing in it for him. */
static bool give(cnk_extent *e, cnk_cold_want *w) {
    cnk_slices from;
    if (e->read.code != 0 || e->read.rope.len == 0) return false;
    size_t len = find_batches(e, w, &from, &w->next);
    if (len == 0) return false;
    if (len == e->read.rope.len) {
        w->slices = e->read.rope.slices;
        w->slice_count = e->read.rope.slice_count;
    } else {
        w->slices = w->cut = cnk_malloc(e->read.rope.slice_count * sizeof *w->cut);
        if (!w->cut) return false;
        w->slice_count = cnk_slices_cut(&from, len, w->cut);
    }
    pin(e);
    w->extent = e;
    w->len = (uint32_t)len;
    w->is_sparse = e->read.is_sparse;
    w->may_need_rewrite = e->read.may_need_rewrite;
    if (e->ahead) {
        e->home->request->cold.ahead -= e->bytes;
        e->ahead = false;
    }
    cnk_counter_add(&e->home->request->stats.fetch_cold_bytes, len);
    if (e->asked_by != w) cnk_counter_add(&e->home->request->stats.fetch_ahead_bytes, len);
    return true;
}

void cnk_cold_give_back(cnk_cold_want *w) {
    cnk_free(w->cut);
    if (w->extent) unpin(w->extent);
    w->extent = NULL;
    w->slices = w->cut = NULL;
    w->slice_count = w->len = 0;
    w->code = 0;
}

void cnk_cold_keep(cnk_cold_want *w) {
    cnk_extent *e = w->extent;
    if (!e || !e->home) return;
    count(e, 0);
    cnk_list_remove(&e->node);
    cnk_list_remove(&e->of_stream);
    cnk_rope_pool_ref(e->read.rope.pool);
    e->home = NULL;
}

/* One that is small for what the want asks is left to those who ask for little. But if the tier has ended it early,
 * another read would bring no more. */
static cnk_extent *find(const cnk_cold_want *w) {
    const cnk_cold_stream *s = stream_get(w->home, w->stream);
    if (!s) return NULL;
    CNK_LIST_EACH (node, &s->extents) {
        cnk_extent *e = CNK_CONTAINER(node, cnk_extent, of_stream);
        const cnk_cold_read *r = &e->read;
        if (e->version < w->version) continue;
        const bool same = r->offset == w->offset && r->bytes_max >= w->allotted / 2;
        if (same && (!e->ready || (r->code == 0 && r->piece_count == 0 && r->rope.len > 0 && r->next < r->end)))
            return e;
        if (e->ready && r->code == 0 && r->offset <= w->offset && w->offset < r->next &&
            (r->rope.len >= w->allotted / 2 || r->next >= w->end))
            return e;
    }
    return NULL;
}

bool cnk_cold_known(const cnk_cold_want *w) { return find(w) != NULL; }

/* ---- reading ahead ---------------------------------------------------------------------------------------------- */

/* The want's pieces from the offset on, as far as they fit; a copy, for the group's go with its fetch. */
static size_t pieces_from(const cnk_cold_want *w, int64_t offset, uint32_t limit, cnk_file_piece **ret_pieces) {
    const cnk_file_piece *pieces = w->pieces;
    size_t all = w->piece_count + w->behind_count, first = 0, n = 0;
    uint64_t bytes = 0;
    while (first < all && pieces[first].end_offset <= offset) first++;
    while (first + n < all && bytes + pieces[first + n].bytes <= limit) bytes += pieces[first + n++].bytes;
    *ret_pieces = n > 0 ? cnk_memdup(pieces + first, n * sizeof *pieces) : NULL;
    return *ret_pieces ? n : 0;
}

static uint32_t stride_limit_from(const cnk_cold_want *w, int64_t offset, uint32_t limit) {
    size_t all = w->piece_count + w->behind_count, first = 0;
    while (first < all && w->pieces[first].end_offset <= offset) first++;
    return cnk_stride_limit(w->pieces + first, all - first, limit);
}

static bool is_there(const cnk_shard *home, uint64_t stream, int64_t offset) {
    const cnk_cold_stream *s = stream_get(home, stream);
    if (!s) return false;
    CNK_LIST_EACH (node, &s->extents) {
        const cnk_extent *e = CNK_CONTAINER(node, cnk_extent, of_stream);
        if (e->read.offset == offset || (e->ready && e->read.offset < offset && offset < e->read.next)) return true;
    }
    return false;
}

/* What will be asked for next, of which there is no more than `bytes`; for each fetch no more than an answer may have. */
static void read_ahead(const cnk_cold_want *w, int64_t offset, uint32_t bytes) {
    cnk_shard *home = w->home;
    const cnk_broker_options *o = &home->broker->options;
    uint32_t limit = w->ahead_max;
    if (limit > o->fetch_cold_answer_max) limit = o->fetch_cold_answer_max;
    if (limit > bytes) limit = bytes;
    if (w->pieces) limit = stride_limit_from(w, offset, limit);
    bool fits = limit <= *w->ahead_left;
    *w->ahead_left = fits ? *w->ahead_left - limit : 0;
    if (!fits) return;
    if (home->request->cold.ahead + limit > o->fetch_ahead_bytes_max || is_there(home, w->stream, offset)) return;
    evict(home, limit, false);
    if (home->request->cold.bytes + limit > o->fetch_cold_bytes_max) return;
    cnk_file_piece *pieces = NULL;
    size_t n = w->pieces ? pieces_from(w, offset, limit, &pieces) : 0;
    cnk_extent *e = w->pieces == NULL || n > 0 ? extent_new(w, true) : NULL;
    if (!e) {
        cnk_free(pieces);
        return;
    }
    e->pieces = pieces;
    e->read.pieces = pieces;
    e->read.piece_count = n;
    e->read.offset = offset;
    e->read.end = w->end;
    extent_read(e, limit);
}

/* ---- wants ------------------------------------------------------------------------------------------------------ */

static bool want_begin(cnk_cold_want *w) {
    cnk_extent *e = find(w);
    if (e && e->ready && give(e, w)) {
        want_end(w, 0);
        return true;
    }
    if (!e || e->ready) {
        e = extent_new(w, false);
        if (!e) {
            want_end(w, CHRONIK_ENOMEM);
            return true;
        }
        e->asked_by = w;
        e->read.offset = w->offset;
        e->read.end = w->end;
        e->read.pieces = w->pieces;
        e->read.piece_count = w->piece_count;
        e->read.one_always = w->one_always;
        extent_read(e, w->allotted);
    }
    cnk_list_push_back(&e->wants, &w->node);
    return false;
}

static void want_end(cnk_cold_want *w, int code) {
    cnk_shard *home = w->home;
    w->code = code;
    if (w->len == 0 || w->next >= w->end || home->stopping) return;
    reader_note(home, w->stream, w->next);
    if (w->sequential) read_ahead(w, w->next, UINT32_MAX);
}

bool cnk_cold_begin(cnk_cold_want *w) {
    w->sequential |= reader_leave(stream_get(w->home, w->stream), w->offset);
    return want_begin(w);
}

void cnk_cold_ahead(const cnk_cold_want *w, uint32_t bytes) {
    reader_stay(w->home, w->stream, w->offset);
    read_ahead(w, w->offset, bytes);
}

/* Who gets nothing from what another one asked for, or what was read ahead, reads for himself. */
static void done(chronik_job *job) {
    cnk_extent *e = CNK_CONTAINER(job, cnk_extent, read.job);
    cnk_shard *home = e->home;
    const cnk_cold_client *client = e->client;
    e->ready = true;
    e->read.pieces = NULL;
    if (is_large(e)) home->request->cold.large--;
    reads_go_on(home);
    count(e, e->read.rope.len);
    for (cnk_list *node; (node = cnk_list_pop_front(&e->wants)) != NULL;) {
        cnk_cold_want *w = CNK_CONTAINER(node, cnk_cold_want, node);
        const bool given = give(e, w);
        if (given || e->asked_by == w) {
            if (!given) w->next = e->read.rope.len > 0 ? w->offset : e->read.next < w->end ? e->read.next : w->end;
            want_end(w, result(e));
            w->client->read(w);
        } else if (want_begin(w)) {
            w->client->read(w);
        }
    }
    e->asked_by = NULL;
    unpin(e);
    client->room(home);
    cnk_shard_release(home);
}

/* Told where somebody has asked for it: what is read ahead may never be. */
static int result(const cnk_extent *e) {
    const cnk_cold_read *r = &e->read;
    if (r->code == 0 || r->code == CHRONIK_ENOTFOUND) return r->code;
    return cnk_shard_damaged(e->home, r->stream, r->offset, &r->why);
}

/* ---- time ------------------------------------------------------------------------------------------------------- */

static void expire(cnk_deadline *deadline) {
    cnk_shard *home = CNK_CONTAINER(deadline, cnk_request_shard, cold.expire)->shard;
    uint64_t now = cnk_shard_now_ns(home), keep_ns = CNK_COLD_KEEP_MS * UINT64_C(1000000);
    CNK_LIST_EACH (node, &home->request->cold.streams) {
        cnk_cold_stream *s = CNK_CONTAINER(node, cnk_cold_stream, node);
        for (size_t i = s->reader_count; i-- > 0;)
            if (s->readers[i].at_ns + keep_ns <= now) s->readers[i] = s->readers[--s->reader_count];
        stream_drop_empty(home, s);
    }
    CNK_LIST_EACH (node, &home->request->cold.extents) {
        cnk_extent *e = CNK_CONTAINER(node, cnk_extent, node);
        if (e->pins == 0 && (e->at_ns + keep_ns <= now || !is_wanted(e))) drop(e);
    }
    if (!cnk_list_empty(&home->request->cold.streams) || !cnk_list_empty(&home->request->cold.extents))
        expire_later(home);
}

/* What nobody holds goes; the rest with its answers. */
void cnk_cold_stop(cnk_shard *home) {
    CNK_LIST_EACH (node, &home->request->cold.extents) {
        cnk_extent *e = CNK_CONTAINER(node, cnk_extent, node);
        if (e->pins == 0) drop(e);
    }
}

/* The loops are at rest: so are the jobs. */
void cnk_cold_close(cnk_shard *home) {
    while (!cnk_list_empty(&home->request->cold.extents)) {
        cnk_extent *e = CNK_CONTAINER(home->request->cold.extents.next, cnk_extent, node);
        e->pins = 0;
        drop(e);
    }
    while (!cnk_list_empty(&home->request->cold.streams)) {
        cnk_cold_stream *s = CNK_CONTAINER(home->request->cold.streams.next, cnk_cold_stream, node);
        s->reader_count = 0;
        stream_drop_empty(home, s);
    }
    cnk_map_free(&home->request->cold.stream_of);
}

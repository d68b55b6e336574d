/* Fetch on the shard that owns the partitions: finds and lends data, arms waiters. fetch.h draws the messages.
 *
 * Batches that are adjacent in memory become one slice. References to slabs are taken and dropped here. The bytes that
 * they pin are capped for each shard (T5). Above the cap, data in memory is read from its file, like cold data.
 *
 * Owner: the partition's shard. */
#include "broker/request/fetch.h"
#include "broker/request/fetch_shape.h"
#include "broker/request/rack_reads.h"
#include "broker/request/read_cache.h"
#include "broker/request/state.h"
#include "broker/request/watch.h"
#include "storage/record/rewrite.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/link.h"

static void clear(cnk_subfetch *g);
static void collect_want(cnk_subfetch *g, cnk_fetch_want *w);
static int list_aborted(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log);
static int check_want(cnk_subfetch *g, cnk_fetch_want *w, cnk_partition **ret_partition);
static int gather(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log);
static int add_hot(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log_piece *piece);
static int add_file(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log_piece *piece);
static void look_behind(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log, int64_t offset, uint32_t limit);
static void disarm(cnk_subfetch *g);

/* A fetch sees the batches that were acknowledged before it began. */
static bool hold_back(cnk_subfetch *g) {
    cnk_partition *p;
    for (size_t i = 0; !g->barrier.passed && i < g->want_count && cnk_shard_early_ack_any(g->owner); i++)
        if (cnk_shard_route_partition(g->owner, g->wants[i].read.stream, &p) == 0 &&
            cnk_shard_early_ack_hold(p, &g->barrier, &g->collect_post))
            return true;
    g->barrier.passed = true;
    return false;
}

/* The reader was at the end, and the partition has not moved since. So the last look still holds. */
static bool is_unmoved(const cnk_subfetch *g, const cnk_fetch_want *w) {
    return cnk_list_linked(&w->armed) && w->asked_offset == w->high_watermark && !g->rack && !g->any_replica;
}

void cnk_fetch_collect(chronik_post *post) {
    cnk_subfetch *g = CNK_CONTAINER(post, cnk_subfetch, collect_post);
    if (hold_back(g)) return;
    clear(g);
    for (size_t i = 0; i < g->want_count; i++) {
        cnk_fetch_want *w = &g->wants[i];
        if (is_unmoved(g, w)) continue;

        cnk_list_remove(&w->armed);
        collect_want(g, w);
        g->any_error |= w->error != 0;
        g->any_redirect |= w->read_replica >= 0;
        g->bytes += (uint64_t)w->hot_bytes + w->cold_bytes;
    }
    if (g->pinned > CNK_FETCH_SMALL_BYTES)
        g->counted = cnk_share_add(&g->owner->request->fetch.pinned_shares, g->tenant, g->pinned);
    post->run = cnk_fetch_collected;
    cnk_shard_post(g->owner, g->home, post);
}

void cnk_fetch_release(chronik_post *post) {
    cnk_subfetch *g = CNK_CONTAINER(post, cnk_subfetch, release_post);
    for (size_t i = 0; i < g->want_count; i++) {
        cnk_partition *p = g->wants[i].given > 0 ? cnk_shard_partition(g->owner, g->wants[i].read.stream) : NULL;
        if (p) cnk_counter_add(&p->leader->bytes_out, g->wants[i].given);
    }
    disarm(g);
    clear(g);
    post->run = cnk_fetch_released;
    cnk_shard_post(g->owner, g->home, post);
}

/* New data, or the partition is gone: whoever waits asks again, once. */
void cnk_fetch_moved(cnk_partition *p) {
    for (cnk_list *node; (node = cnk_list_pop_front(&p->fetch.waiting)) != NULL;) {
        cnk_subfetch *g = CNK_CONTAINER(node, cnk_fetch_want, armed)->sub;
        if (g->woken) continue;
        g->woken = true;
        g->wakes_sent++;
        if (g->owner == g->home) {
            cnk_list_push_back(&g->home->request->fetch.woken, &g->woken_node);
            cnk_shard_flush(g->home);
        } else {
            g->wake_post.run = cnk_fetch_wake;
            g->home->loop->ops->post(g->home->loop->self, &g->wake_post);
        }
    }
    cnk_watch_moved(p);
}

static void share_return(cnk_subfetch *g) {
    cnk_share_sub(&g->owner->request->fetch.pinned_shares, g->tenant, g->counted);
    g->counted = 0;
}

void cnk_fetch_owner_keep(cnk_subfetch *g) {
    share_return(g);
    disarm(g);
    for (size_t i = 0; i < g->slab_count; i++) cnk_wal_slab_keep(g->slabs[i]);
}

static void clear(cnk_subfetch *g) {
    for (size_t i = 0; i < g->slab_count; i++) cnk_wal_slab_unref(g->slabs[i]);
    if (g->counted) share_return(g);
    cnk_counter_sub(&g->owner->request->stats.pinned_bytes, g->pinned);
    g->slab_count = g->slice_count = g->piece_count = g->aborted_count = 0;
    g->pinned = g->bytes = 0;
    g->any_error = g->any_redirect = g->any_doubt = g->any_short = false;
    g->woken = g->wakes_sent != atomic_load_explicit(&g->wakes_seen, memory_order_relaxed);
}

static void disarm(cnk_subfetch *g) {
    for (size_t i = 0; i < g->want_count; i++) cnk_list_remove(&g->wants[i].armed);
}

static void collect_want(cnk_subfetch *g, cnk_fetch_want *w) {
    cnk_partition *p;
    w->high_watermark = w->last_stable = w->log_start = -1;
    w->leader = (cnk_leader){-1, -1};
    w->slice_first = g->slice_count;
    w->piece_first = g->piece_count;
    w->slice_count = w->read.piece_count = w->read.behind_count = 0;
    w->aborted_count = 0;
    w->hot_bytes = w->cold_bytes = w->first_bytes = 0;
    w->from_tier = w->from_follower = w->is_hot_sparse = w->may_hot_need_rewrite = w->is_full = false;
    w->hot_attributes = 0;
    w->boundary = 0;
    w->read_replica = -1;
    w->error = check_want(g, w, &p);
    if (w->error != 0 && w->error != CHRONIK_EOFFSETRANGE) return;
    const cnk_log *log = cnk_replica_log(p->replica);
    w->high_watermark = cnk_log_high_watermark(log);
    w->last_stable = cnk_log_last_stable(log);
    w->log_start = cnk_log_start(log);
    if (w->error != 0) return;
    if (g->rack && !g->continues) w->read_replica = cnk_request_rack_choose(p, g->rack, g->listener, w->read.offset);
    if (w->read_replica >= 0) return;
    if (w->asked_offset < w->read.offset || w->read.offset < p->request->gap.end) cnk_fetch_shape_skip_gap(p, w);
    w->read.end = g->read_committed ? w->last_stable : w->high_watermark;
    if (g->continues && w->end < w->read.end) w->read.end = w->end;
    if (g->read_committed || g->lists_keys) w->error = list_aborted(g, w, log);
    w->end = w->read.end;
    if (w->error == 0) w->error = gather(g, w, log);
    if ((w->hot_attributes & CNK_BATCH_CODEC_BITS) && g->portable) cnk_fetch_rewrite_check_hot(p, log, w);
    w->read.version = w->from_tier ? cnk_replica_dirt(p->replica, 0).version : 0;
    cnk_list_push_back(&p->fetch.waiting, &w->armed);
}

static size_t rows_in(const cnk_subfetch *g, const cnk_log *log, int64_t from, int64_t end, cnk_log_aborted *rows,
                      size_t max) {
    return (g->lists_keys ? cnk_log_keys_in : cnk_log_aborted_in)(log, from, end, rows, max);
}

/* Returns the greatest end that keeps the limit. A transaction begins there, so no batch spans it. */
static int64_t end_with_fewer_aborted(const cnk_subfetch *g, const cnk_log *log, int64_t offset, int64_t end) {
    int64_t low = offset < end ? offset + 1 : end;
    while (end - low > 1) {
        const int64_t middle = low + (end - low) / 2;
        if (rows_in(g, log, offset, middle, NULL, 0) > CNK_FETCH_ABORTED_MAX)
            end = middle;
        else
            low = middle;
    }
    return low;
}

/* Whoever reads committed records is told which of them are aborted. Where that are too many, the answer ends earlier. */
static int list_aborted(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log) {
    size_t count = rows_in(g, log, w->read.offset, w->read.end, NULL, 0);
    if (count > CNK_FETCH_ABORTED_MAX) {
        g->any_short = true;
        w->read.end = end_with_fewer_aborted(g, log, w->read.offset, w->read.end);
        count = rows_in(g, log, w->read.offset, w->read.end, NULL, 0);
    }
    w->aborted_first = g->aborted_count;
    if (count == 0) return 0;
    if (cnk_array_reserve((void **)&g->aborted, &g->aborted_capacity, g->aborted_count + count, sizeof *g->aborted))
        return CHRONIK_ENOMEM;
    (void)rows_in(g, log, w->read.offset, w->read.end, g->aborted + g->aborted_count, count);
    w->aborted_count = count;
    g->aborted_count += count;
    return 0;
}

static int check_want(cnk_subfetch *g, cnk_fetch_want *w, cnk_partition **ret_partition) {
    const cnk_shard *shard = g->owner;
    int rc = cnk_shard_route_partition(shard, w->read.stream, ret_partition);
    if (rc == 0 && shard->stopping) rc = CHRONIK_ESHUTDOWN;
    if (rc == 0 && !g->any_replica) rc = cnk_shard_route_leads(*ret_partition, w->leader_epoch, &w->leader);
    if (rc == CHRONIK_ENOTLEADER && g->rack) {
        w->from_follower = true;
        return cnk_request_rack_admit(*ret_partition, g->rack, w->leader_epoch, w->read.offset);
    }
    if (rc != 0) return rc;
    if (g->any_replica) cnk_request_follower_read(*ret_partition);
    const cnk_log *log = cnk_replica_log((*ret_partition)->replica);
    if (w->read.offset < cnk_log_start(log)) return CHRONIK_EOFFSETRANGE;
    if (w->read.offset <= cnk_log_end(log)) return 0; /* R7: between the watermark and the end is fine */
    if (g->any_replica || !cnk_shard_route_raise_doubt(*ret_partition, &w->doubt)) return CHRONIK_EOFFSETRANGE;

    g->any_doubt |= (*ret_partition)->confirm.busy;
    return 0;
}

/* Small answers that nobody reads hold little, but much of the WAL's memory with it, and that is capped too. The last part of
 * both is given in small answers only: large ones that nobody takes do not send whoever reads at the end to the files. */
static bool is_over(const cnk_subfetch *g, uint32_t more) {
    const cnk_broker_options *o = &g->owner->broker->options;
    uint64_t pinned_max = o->fetch_pinned_bytes_max, held_max = o->fetch_held_bytes_max;
    if (g->pinned + more > CNK_FETCH_SMALL_BYTES) {
        pinned_max -= pinned_max / CNK_FETCH_SMALL_PART;
        held_max -= held_max / CNK_FETCH_SMALL_PART;
        if (cnk_share_is_full(&g->owner->request->fetch.pinned_shares, g->tenant, g->pinned, pinned_max)) return true;
    }
    return cnk_counter_get(&g->owner->request->stats.pinned_bytes) + more > pinned_max ||
           cnk_wal_port_held_bytes(cnk_shard_port(g->owner)) >= held_max;
}

/* Batches from other nodes are not validated. One with a wrong length is read from its file, which reports the damage. */
static bool has_right_length(const cnk_log_piece *piece) {
    return piece->bytes >= CNK_BATCH_HEADER_BYTES && cnk_load_be32(piece->data + 8) == piece->bytes - 12;
}

/* No record is left between the reader and the end. A made-up batch takes it there; else it would wait before the end. */
static __attribute__((cold, noinline)) int add_ending(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log) {
    if (g->continues) return 0; /* the response has batches already */
    if (!g->endings) g->endings = cnk_calloc(g->want_count, sizeof *g->endings);
    if (!g->endings ||
        cnk_array_reserve((void **)&g->slices, &g->slice_capacity, g->slice_count + 1, sizeof *g->slices) != 0)
        return CHRONIK_ENOMEM;

    uint8_t *bytes = g->endings[w - g->wants];
    const uint32_t len = cnk_fetch_shape_ending(w, log, bytes);
    if (len == 0) return 0;

    g->slices[g->slice_count++] = (struct iovec){bytes, len};
    w->slice_count = 1;
    w->hot_bytes = w->first_bytes = len;
    return 0;
}

/* The next batch does not fit. Kafka would send a part of it, so the whole limit counts toward min_bytes. */
static void stop_full(cnk_subfetch *g, cnk_fetch_want *w, uint32_t taken, uint32_t limit) {
    w->is_full = true;
    if (taken < limit) g->bytes += limit - taken;
}

/* More data follows than this read can bring. `boundary`: where another read may go on, or 0. */
static int stop_short(cnk_subfetch *g, cnk_fetch_want *w, int64_t boundary) {
    g->any_short = true;
    w->boundary = boundary;
    return 0;
}

static int add_tier(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log_piece *piece, uint32_t limit) {
    w->from_tier = true;
    w->cold_bytes = piece->bytes ? piece->bytes : 1;
    w->is_full = w->cold_bytes >= limit;
    w->read.end = piece->end_offset;
    return w->read.end < w->end ? stop_short(g, w, w->read.end) : 0;
}

/* Hot data up to the first batch that is not in memory; or, where the first one is not, what lies in files; or a hint
 * of what the cold tier has. The first batch is taken whatever its size: the caller's shard decides about it. */
static int gather(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log) {
    uint32_t limit = w->bytes_max < g->bytes_max ? w->bytes_max : g->bytes_max;
    for (int64_t offset = w->read.offset;;) {
        cnk_log_piece piece;
        uint32_t taken = w->hot_bytes + w->cold_bytes;
        if (offset >= w->read.end) return taken == 0 && w->asked_offset < w->read.end ? add_ending(g, w, log) : 0;

        cnk_log_find(log, offset, w->read.end, limit, &piece);
        if (piece.where == CNK_LOG_NOWHERE && taken == 0) return add_ending(g, w, log);
        if (piece.where == CNK_LOG_NOWHERE || (taken > 0 && (taken >= limit || piece.bytes > limit - taken))) {
            if (piece.where != CNK_LOG_NOWHERE) stop_full(g, w, taken, limit);
            if (w->read.piece_count > 0) look_behind(g, w, log, offset, limit);
            return 0;
        }
        if (piece.where == CNK_LOG_COLD) return taken == 0 ? add_tier(g, w, &piece, limit) : stop_short(g, w, offset);

        bool over = is_over(g, piece.bytes);
        bool hot =
            piece.where == CNK_LOG_HOT && !over && g->slice_count < CNK_FETCH_SLICES_MAX && has_right_length(&piece);
        if (piece.where == CNK_LOG_HOT && over) cnk_counter_add(&g->owner->request->stats.pinned_refused, 1);
        if (taken > 0 && hot != (w->hot_bytes > 0))
            return stop_short(g, w, hot || piece.where == CNK_LOG_FILE ? offset : 0); /* a cap is no boundary */
        if (!hot && w->read.piece_count == CNK_FETCH_FILE_PIECES_MAX) return stop_short(g, w, 0);

        int rc = hot ? add_hot(g, w, &piece) : add_file(g, w, &piece);
        if (rc != 0) return taken > 0 ? stop_short(g, w, 0) : rc;
        if (taken == 0) w->first_bytes = piece.bytes;
        offset = piece.end_offset;
    }
}

static int add_hot(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log_piece *piece) {
    const bool same_slab = g->slab_count > 0 && g->slabs[g->slab_count - 1] == piece->slab;
    if (cnk_array_reserve((void **)&g->slices, &g->slice_capacity, g->slice_count + 1, sizeof *g->slices) != 0 ||
        (!same_slab && cnk_array_reserve((void **)&g->slabs, &g->slab_capacity, g->slab_count + 1, sizeof *g->slabs)))
        return CHRONIK_ENOMEM;

    struct iovec *last = w->slice_count > 0 ? &g->slices[g->slice_count - 1] : NULL;
    if (last && same_slab && (const uint8_t *)last->iov_base + last->iov_len == piece->data) {
        last->iov_len += piece->bytes;
    } else {
        g->slices[g->slice_count++] = (struct iovec){(void *)(uintptr_t)piece->data, piece->bytes};
        w->slice_count++;
    }
    if (!same_slab) {
        cnk_wal_slab_ref(piece->slab);
        g->slabs[g->slab_count++] = piece->slab;
    }
    if (cnk_load_be32(piece->data + 57) != piece->end_offset - piece->base_offset) w->is_hot_sparse = true;
    w->hot_attributes |= piece->data[22];
    w->hot_bytes += piece->bytes;
    g->pinned += piece->bytes;
    cnk_counter_add(&g->owner->request->stats.pinned_bytes, piece->bytes);
    return 0;
}

static cnk_file_piece file_piece_of(const cnk_log_piece *piece) {
    return (cnk_file_piece){.pos = piece->file_pos,
                            .end_offset = piece->end_offset,
                            .file_seq = piece->file_seq,
                            .bytes = piece->bytes,
                            .crc = piece->crc,
                            .count = (uint32_t)(piece->end_offset - piece->base_offset)};
}

static int add_file(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log_piece *piece) {
    if (cnk_array_reserve((void **)&g->pieces, &g->piece_capacity, g->piece_count + 1, sizeof *g->pieces) != 0)
        return CHRONIK_ENOMEM;
    g->pieces[g->piece_count++] = file_piece_of(piece);
    w->read.piece_count++;
    w->cold_bytes += piece->bytes;
    return 0;
}

/* What a reader that goes on will ask for next, as far as it lies in WAL files alone. */
static void look_behind(cnk_subfetch *g, cnk_fetch_want *w, const cnk_log *log, int64_t offset, uint32_t limit) {
    for (uint32_t taken = 0; taken < limit && w->read.behind_count < CNK_FETCH_FILE_PIECES_MAX;) {
        cnk_log_piece piece;
        cnk_log_find(log, offset, w->read.end, limit, &piece);
        if (piece.where != CNK_LOG_FILE || piece.bytes > limit - taken ||
            cnk_array_reserve((void **)&g->pieces, &g->piece_capacity, g->piece_count + 1, sizeof *g->pieces) != 0)
            return;
        g->pieces[g->piece_count++] = file_piece_of(&piece);
        w->read.behind_count++;
        taken += piece.bytes;
        offset = piece.end_offset;
    }
}

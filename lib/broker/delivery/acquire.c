/* See acquire.h, and the rule J4 in README.md. */
#include "broker/delivery/acquire.h"

#include <stdio.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

enum {
    COLD_BYTES_MIN = 1 << 20, /* of a read from a file or the object store */
    READ_BYTES_MAX = 16 << 20,
    DAMAGED_MS = 15000,                           /* a damaged range waits between one and two times as long */
    DAMAGED_SPANS_MAX = CNK_SHARE_RANGES_MAX / 2, /* a window with so many spans takes no more damage */
    CAREFUL_OFFSETS = 1000 /* are read batch by batch after a larger read has met a malformed one */
};

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static uint32_t bytes_between(const cnk_log *log, int64_t from, int64_t end, uint32_t most) {
    int64_t bytes = 0;
    for (cnk_log_piece piece; from < end && bytes < most; from = piece.end_offset) {
        cnk_log_find(log, from, end, most, &piece);
        if (piece.where == CNK_LOG_NOWHERE) break;
        bytes += piece.bytes;
    }
    return (uint32_t)least(bytes, most);
}

uint32_t cnk_delivery_bytes_available(const cnk_share_queue *q, uint32_t most) {
    return bytes_between(cnk_delivery_log(q), cnk_delivery_next(q), cnk_delivery_end(q), most);
}

/* A failing disk may recover, and in a cluster another replica may take over. So the queue first waits a moment. */
static bool is_damage(const cnk_share_queue *q, const cnk_block *b) {
    if (b->error != CHRONIK_ESTORAGE || b->part.damage_end == 0) return b->error == CHRONIK_ECORRUPTMESSAGE;
    if (cnk_delivery_keeps_failing(&q->read.retry) || b->from + 1 == q->scan.damage_end) return true;
    return cnk_delivery_window_available(&q->window, b->from).damaged;
}

/* Puts the whole unreadable range off. Returns 0 if the queue can go on at once. */
static int pass_damage(cnk_share_queue *q, const cnk_block *b) {
    cnk_delivery_window *w = &q->window;
    int64_t end = b->part.damage_end;
    if (end == 0 && b->bytes_max > 1) {
        q->read.careful_until = b->from + CAREFUL_OFFSETS;
        return 0;
    }
    if (w->rules.ordered && b->from >= q->order.end) { /* its keys are unknown, so no later job may pass (J23) */
        q->scan.damage_end = b->from + 1;
        q->scan.retry_ms = w->now_ms + DAMAGED_MS;
        return 0;
    }
    if (end == 0) { /* the checksum is right, and the header is not */
        cnk_log_piece piece;
        cnk_log_find(cnk_delivery_log(q), b->from, cnk_delivery_end(q), 1, &piece);
        end = piece.where == CNK_LOG_FILE || piece.where == CNK_LOG_HOT ? piece.end_offset : b->from + 1;
    }
    int rc = 0;
    for (cnk_window_span s = {.last = b->from - 1};
         rc == 0 && (s = cnk_delivery_window_available(w, s.last + 1)).first < end;) {
        if (!s.damaged && w->count >= DAMAGED_SPANS_MAX) return CHRONIK_ESTORAGE;
        s.last = least(s.last, end - 1);
        rc = cnk_delivery_window_postpone(w, s.first, s.last, DAMAGED_MS);
    }
    return rc;
}

bool cnk_delivery_read_end(cnk_share_queue *q, const cnk_block *b) {
    q->read.busy = false;
    if (!cnk_delivery_unref(q)) return false;

    cnk_delivery_refresh(q);
    const int error = is_damage(q, b) ? pass_damage(q, b) : b->error;
    q->read.failed = error == CHRONIK_ESTORAGE;
    if (error == 0)
        q->read.retry = (cnk_queue_retry){0};
    else
        cnk_delivery_retry_later(q, &q->read.retry);

    cnk_delivery_wake_all(&q->blocked);
    cnk_delivery_changed(q);
    return b->error == 0;
}

int cnk_delivery_read_begin(cnk_share_queue *q, cnk_block asked) {
    CNK_ASSERT(!q->read.busy);
    asked.read_committed = q->read_committed;
    asked.arg = q;
    q->read.busy = true;
    q->refs++;
    if (cnk_delivery_block_read(q->p, &asked) == 0) return 0;

    q->read.busy = false;
    q->refs--;
    return CHRONIK_ENOMEM;
}

static void on_read(cnk_block *b) {
    if (cnk_delivery_read_end(b->arg, b))
        cnk_delivery_keep(b->arg, b);
    else
        cnk_delivery_block_unref(b->shard, b);
}

/* From memory, a read takes just the wanted records. From a file it takes more, for the next fetches. */
static uint32_t read_bytes(const cnk_share_queue *q, int64_t records) {
    const cnk_log *log = cnk_delivery_log(q);
    const int64_t from = cnk_delivery_next(q), end = cnk_delivery_end(q);
    int64_t until = from;
    cnk_log_piece first;
    if (from < q->read.careful_until) return 1;
    while (records > 0 && until < end) {
        const cnk_window_span s = cnk_delivery_window_available(&q->window, until);
        const int64_t count = least(records, s.last - s.first + 1);
        until = s.first + count;
        records -= count;
    }
    const uint32_t bytes = bytes_between(log, from, least(until, end), READ_BYTES_MAX);
    cnk_log_find(log, from, end, 1, &first);
    return first.where != CNK_LOG_HOT && bytes < COLD_BYTES_MIN ? COLD_BYTES_MIN : bytes;
}

static int read_next(cnk_share_queue *q, const cnk_delivery_call *c) {
    const uint32_t most = c->op->bytes_max > COLD_BYTES_MIN ? c->op->bytes_max : COLD_BYTES_MIN;
    const int64_t records = least(c->op->records_max - c->records, cnk_delivery_lock_room(q));
    const cnk_block asked = {.from = cnk_delivery_next(q),
                             .bytes_max = (uint32_t)least(read_bytes(q, records), most),
                             .tenant = c->tenant,
                             .done = on_read};
    return cnk_delivery_read_begin(q, asked);
}

static bool block_has_next(const cnk_share_queue *q) {
    const cnk_block *b = q->read.block;
    const int64_t next = cnk_delivery_next(q);
    return b && b->read_committed == q->read_committed && b->from <= next && next < b->end;
}

/* A recovery that finds no replica begins the partition at a far offset. The offsets that it has left out are no
 * records, and nobody knows where the old log ended. Returns the number of those that the window has not reached. */
static int64_t tell_emptied(const cnk_share_queue *q, int64_t start) {
    const int64_t begin = start >> CNK_META_EMPTY_OFFSET_BITS << CNK_META_EMPTY_OFFSET_BITS;
    char text[200];
    if (q->shard->image->dismissed.recoveries == 0 || begin <= q->window.end) return 0;
    snprintf(text, sizeof text,
             "a recovery has begun the partition empty, at offset %lld; the group had finished all below offset "
             "%lld, and any later record of the old partition is lost",
             (long long)begin, (long long)q->window.start);
    cnk_delivery_notice(q, CHRONIK_EOFFSETRANGE, text);
    return begin - q->window.end;
}

/* Locked records stay, since their holders have them. */
int cnk_delivery_skip_deleted(cnk_share_queue *q) {
    cnk_delivery_window *w = &q->window;
    const int64_t start = cnk_log_start(cnk_delivery_log(q));
    int rc = 0;
    char text[200];
    if (w->totals.next >= start) return 0;
    const int64_t left_out = tell_emptied(q, start);
    int64_t count = -left_out;
    for (cnk_window_span s = {.last = -1};
         rc == 0 && (s = cnk_delivery_window_available(w, s.last + 1)).first < start;) {
        s.last = least(s.last, start - 1);
        rc = cnk_delivery_window_skip(w, s.first, s.last);
        if (rc == 0) count += s.last - s.first + 1;
    }
    if (count > 0) cnk_counter_add(&w->stats[CNK_QUEUE_DELETED], (uint64_t)count);
    if (count > 0 && w->rules.ordered) cnk_counter_add(&w->stats[CNK_QUEUE_BREAKS], (uint64_t)count);
    cnk_delivery_changed(q);
    if (left_out > 0 || (q->read.told_ms != 0 && w->now_ms < q->read.told_ms + CNK_DELIVERY_NOTICE_MS)) return rc;
    q->read.told_ms = w->now_ms;
    snprintf(text, sizeof text,
             "%lld offsets below %lld were deleted before the group finished them; raise the topic's "
             "retention, or add consumers",
             (long long)count, (long long)start);
    cnk_delivery_notice(q, CHRONIK_EOFFSETRANGE, text);
    return rc;
}

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static int make_room(cnk_delivery_part *part, const cnk_block *b) {
    cnk_share_part *a = part->asked;
    const int rc =
        cnk_array_reserve((void **)&a->acquired, &part->acquired_capacity, a->acquired_count + 1, sizeof *a->acquired);
    if (rc != 0) return rc;
    return cnk_array_reserve((void **)&a->slices, &part->slice_capacity, a->slice_count + b->part.slice_count,
                             sizeof *a->slices);
}

static void add_batch(cnk_delivery_part *part, cnk_block *b, const cnk_block_batch *batch) {
    cnk_share_part *a = part->asked;
    cnk_slices at = batch->at;
    if (part->block_count == 0 || part->blocks[part->block_count - 1] != b) {
        cnk_delivery_block_ref(b);
        part->blocks[part->block_count++] = b;
    }
    a->slice_count += cnk_slices_cut(&at, batch->bytes, a->slices + a->slice_count);
    a->bytes += batch->bytes;
    part->call->bytes += batch->bytes;
    part->lent_end = batch->last + 1;
}

void cnk_delivery_add_range(cnk_delivery_part *part, const cnk_window_span *s) {
    cnk_share_part *a = part->asked;
    const int32_t most = part->call->op->range_records;
    const cnk_share_acquired range = {s->first, s->last, (int16_t)(s->count + 1)};
    cnk_share_acquired *last = a->acquired_count > 0 ? &a->acquired[a->acquired_count - 1] : NULL;
    if (last && last->last + 1 == range.first && last->deliveries == range.deliveries &&
        (most <= 0 || range.first - last->first < most))
        last->last = range.last;
    else
        a->acquired[a->acquired_count++] = range;
    part->call->records += s->last - s->first + 1;
}

/* ---- locking ---------------------------------------------------------------------------------------------------- */

/* From half the limit on, failing records come without others, and in halves. The last attempt is a single record. */
bool cnk_delivery_is_suspect(const cnk_delivery_window *w, const cnk_window_span *s) {
    return 2 * s->count >= w->rules.deliveries_max || (s->cause & CNK_MARK_ALONE);
}

/* As in Kafka, an attempt halves a set once, so the second half comes whole. If it is forgotten, it is only halved again. */
static int64_t suspects_end(cnk_share_queue *q, const cnk_window_span *s) {
    if ((s->cause & CNK_MARK_ALONE) || s->count + 1 >= q->window.rules.deliveries_max || s->first == s->last)
        return s->first + 1;

    cnk_queue_half *second = &q->read.halves[s->count % CNK_DELIVERY_HALVES];
    if (second->first == s->first && second->end > s->first) return least(second->end, s->last + 1);

    *second = (cnk_queue_half){s->first + (s->last - s->first + 1) / 2, s->last + 1};
    return second->first;
}

/* How many offsets of the span the limits allow, in this batch. */
static int64_t allowance(const cnk_delivery_part *part, const cnk_window_span *s, const cnk_block_batch *batch) {
    const cnk_delivery_call *c = part->call;
    const cnk_share_queue *q = part->queue;
    const int64_t wanted = least(c->op->records_max - c->records, cnk_delivery_lock_room(q));
    int64_t count = least(s->last, batch->last) - s->first + 1;
    if (c->op->exact || (wanted <= 0 && batch->last >= part->lent_end)) count = least(count, wanted);
    return cnk_delivery_window_is_delivered(s) ? count : least(count, cnk_delivery_new_room(q));
}

/* Locks the span's first offsets, and shortens it to these. Returns 1; 0 at a limit; or ENOMEM. */
static int take_span(cnk_delivery_part *part, cnk_window_span *s, const cnk_block_batch *batch) {
    cnk_delivery_call *c = part->call;
    cnk_share_queue *q = part->queue;
    const bool is_lent = batch->last < part->lent_end;
    const int64_t count = allowance(part, s, batch);
    if (count <= 0 || (!is_lent && c->bytes > 0 && c->bytes + batch->bytes > c->op->bytes_max)) return 0;
    s->last = s->first + count - 1;
    uint8_t counted = c->op->remote ? CNK_COUNTED_REMOTE : CNK_COUNTED;
    if (!c->op->count_first) counted = CNK_UNCOUNTED;
    if (make_room(part, q->read.block) != 0 ||
        cnk_delivery_window_lock(&q->window, s->first, s->last, c->op->holder, counted) != 0)
        return CHRONIK_ENOMEM;
    if (!is_lent) add_batch(part, q->read.block, batch);
    cnk_delivery_add_range(part, s);
    return 1;
}

/* Returns 1 if the answer has room for another block's records; 0; or ENOMEM. */
static int take_block(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    cnk_delivery_window *w = &part->queue->window;
    const cnk_block *b = part->queue->read.block;
    int64_t end = b->end;
    int rc = 1;
    for (cnk_window_span s = {.last = cnk_delivery_next(part->queue) - 1};
         rc == 1 && (s = cnk_delivery_window_available(w, s.last + 1)).first < end;) {
        const cnk_block_batch *batch = cnk_delivery_block_find(b, s.first);
        if (batch == NULL || s.first < batch->first) {
            s.last = least(s.last, (batch ? batch->first : b->end) - 1);
            if (cnk_delivery_window_skip(w, s.first, s.last) != 0) return CHRONIK_ENOMEM;
            continue;
        }
        if (cnk_delivery_is_suspect(w, &s) && !c->full) {
            if (c->records > 0) return 0;
            end = least(end, suspects_end(part->queue, &s));
            c->full = true;
        }
        s.last = least(s.last, end - 1);
        rc = take_span(part, &s, batch);
    }
    return rc;
}

void cnk_delivery_acquire(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    cnk_share_queue *q = part->queue;
    int rc = cnk_delivery_skip_deleted(q) == 0 ? 1 : CHRONIK_ENOMEM;
    for (int i = 0; i < CNK_DELIVERY_BLOCKS_MAX && rc == 1 && !c->full && cnk_delivery_has_records(q); i++) {
        if (!block_has_next(q) && !q->read.busy && read_next(q, c) != 0) rc = CHRONIK_ENOMEM;
        if (!block_has_next(q)) break;
        rc = take_block(part);
        c->full = c->records > 0 && (c->full || c->records >= c->op->records_max || c->bytes >= c->op->bytes_max);
        cnk_delivery_changed(q);
        q->read.used_ms = q->window.now_ms;
        if (!block_has_next(q)) cnk_delivery_keep(q, NULL);
    }
    if (rc < 0) cnk_delivery_retry_later(q, &q->read.retry);
}

/* See heads.h. */
#include "broker/delivery/heads.h"

#include "broker/delivery/acquire.h"
#include "broker/delivery/key_scan.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

enum { ANSWER_BYTES_MAX = 4 << 20 }; /* of the copies in one answer; its first job may be larger */

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

static int64_t waiting_fetches(const cnk_share_queue *q) {
    int64_t count = 0;
    CNK_LIST_EACH (node, &q->waiting) count++;
    CNK_LIST_EACH (node, &q->blocked) count++;
    return count;
}

void cnk_delivery_heads_note_fetch(const cnk_delivery_part *part) {
    cnk_share_queue *q = part->queue;
    const cnk_delivery_window *w = &q->window;
    if (!w->rules.ordered || !part->call->op->connected) return;

    if (w->now_ms >= q->fetchers.end_ms) {
        memcpy(q->fetchers.bits[1], q->fetchers.bits[0], sizeof q->fetchers.bits[0]);
        memset(q->fetchers.bits[0], 0, sizeof q->fetchers.bits[0]);
        q->fetchers.end_ms = w->now_ms + w->rules.lock_ms;
    }

    const uint8_t bit = (uint8_t)cnk_hash_u64(part->call->op->holder);
    q->fetchers.bits[0][bit / 64] |= UINT64_C(1) << bit % 64;
}

/* About so many holders share the keys with this one. Only Kafka's clients ask for more jobs than they can soon run. */
static int64_t recent_fetchers(const cnk_delivery_part *part) {
    const cnk_share_queue *q = part->queue;
    int64_t count = 0;
    for (size_t i = 0; i < sizeof q->fetchers.bits[0] / sizeof(uint64_t); i++)
        count += __builtin_popcountll(q->fetchers.bits[0][i] | q->fetchers.bits[1][i]);
    return part->call->op->connected && count > 0 ? count : 1;
}

static int64_t share_of(int64_t heads, int64_t holders) { return (heads + holders - 1) / holders; }

static int make_room(cnk_delivery_part *part, const cnk_plain_record *record) {
    cnk_share_part *a = part->asked;
    if (cnk_array_reserve((void **)&a->acquired, &part->acquired_capacity, a->acquired_count + 1,
                          sizeof *a->acquired) ||
        cnk_array_reserve((void **)&a->slices, &part->slice_capacity, 1, sizeof *a->slices))
        return CHRONIK_ENOMEM;
    return cnk_delivery_cut_reserve(&part->cut, record);
}

static uint8_t counted_as(const cnk_share_op *op) {
    return op->connected ? CNK_COUNTED_CONNECTED : op->remote ? CNK_COUNTED_REMOTE : CNK_COUNTED;
}

/* Locks the lowest free head. Returns 1; 0 if the answer has no room for it; or ENOMEM. */
static int take_head(cnk_delivery_part *part, const cnk_plain *plain, const cnk_plain_record *record) {
    cnk_delivery_call *c = part->call;
    cnk_delivery_window *w = &part->queue->window;
    cnk_window_span s = cnk_delivery_window_available(w, record->offset);
    CNK_ASSERT(s.first == record->offset);
    s.last = s.first;

    const bool comes_alone = cnk_delivery_is_suspect(w, &s);
    if (c->records > 0 && (comes_alone || c->bytes + record->len > least(c->op->bytes_max, ANSWER_BYTES_MAX))) return 0;
    if (make_room(part, record) != 0 || cnk_delivery_window_lock(w, s.first, s.last, c->op->holder, counted_as(c->op)))
        return CHRONIK_ENOMEM;

    const size_t before = part->cut.out.len;
    cnk_delivery_cut_add(&part->cut, plain, record);
    cnk_delivery_add_range(part, &s);
    c->bytes += (int64_t)(part->cut.out.len - before);
    c->full = comes_alone || c->records >= c->op->records_max;
    return 1;
}

/* Compaction or an erasure has deleted the head's record since it was indexed. */
static int pass_head(cnk_share_queue *q, int64_t offset) {
    if (cnk_delivery_window_skip(&q->window, offset, offset) != 0) return CHRONIK_ENOMEM;

    cnk_counter_add(&q->window.stats[CNK_QUEUE_BREAKS], 1);
    return 1;
}

/* Returns 0 or ENOMEM. */
static int take_heads(cnk_delivery_part *part, int64_t count) {
    cnk_share_queue *q = part->queue;
    int rc = 1;

    for (int64_t head; rc == 1 && count-- > 0 && !part->call->full &&
                       (head = cnk_delivery_order_next(&q->order, &q->window)) != CNK_WINDOW_NEVER;) {
        const cnk_plain *plain = cnk_delivery_scan_block(q, head, part->call->tenant);
        if (plain == NULL || head != cnk_delivery_order_next(&q->order, &q->window)) break;

        const cnk_plain_record *record = cnk_delivery_plain_record(plain, head);
        rc = record ? take_head(part, plain, record) : pass_head(q, head);
        cnk_delivery_order_advance(&q->order, &q->window);
    }

    cnk_delivery_changed(q);
    return rc < 0 ? rc : 0;
}

static void finish_answer(cnk_delivery_part *part) {
    cnk_share_part *a = part->asked;
    cnk_delivery_cut_finish(&part->cut);
    a->slices[0] = (struct iovec){part->cut.out.data, part->cut.out.len};
    a->slice_count = 1;
    a->bytes = (uint32_t)part->cut.out.len;
}

void cnk_delivery_acquire_heads(cnk_delivery_part *part) {
    const cnk_delivery_call *c = part->call;
    cnk_share_queue *q = part->queue;
    CNK_ASSERT(q->window.rules.ordered && part->asked->acquired_count == 0);
    cnk_writer_free(&part->cut.out);
    cnk_writer_growing(&part->cut.out, 0);
    int rc = cnk_delivery_skip_deleted(q);

    /* One read is under way at a time, and that of a head comes first. */
    const int64_t head = cnk_delivery_order_next(&q->order, &q->window);
    if (rc == 0 && head != CNK_WINDOW_NEVER && cnk_delivery_scan_block(q, head, c->tenant) == NULL) return;

    const int64_t wanted = least(c->op->records_max - c->records, cnk_delivery_lock_room(q));
    const int64_t fetches = waiting_fetches(q) + 1, holders = recent_fetchers(part);
    const int64_t all_wanted = wanted * (fetches > holders ? fetches : holders);
    if (rc == 0) rc = cnk_delivery_scan(q, least(all_wanted, cnk_delivery_lock_room(q)), 0, c->tenant);

    const int64_t heads = least((int64_t)q->order.free.count, cnk_delivery_lock_room(q));
    const int64_t share = least(share_of(heads, fetches), share_of(heads + q->window.totals.locked, holders));
    if (rc == 0) rc = take_heads(part, least(wanted, share));

    if (part->asked->acquired_count > 0) finish_answer(part);
    if (rc != 0) cnk_delivery_retry_later(q, &q->read.retry);
}

/* See keys.h. An operation first extends the index, so it also works in a queue that no fetch has loaded.
 *
 *   index ──┬── LIST: choose the keys ──► read each one's record ──┬─► done
 *           ├── RETRY, INDEX ──────────────────────────────────────┤
 *           └── SKIP: mark the key ──► its dead letter is written ──┘ */
#include "broker/delivery/keys.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/delivery/acquire.h"
#include "broker/delivery/dead_letters.h"
#include "broker/delivery/key_scan.h"
#include "broker/delivery/reasons.h"
#include "platform/base/mem.h"

enum {
    LIST_SCANS_MAX = 256, /* beyond the delivered records, only to count the jobs behind each key */
    KEY_READS_MAX = 3     /* for one listed key */
};

/* A stopped job beyond the index may be the one that is asked for (J23). */
static bool may_have_missed(const cnk_delivery_part *part) {
    const cnk_share_keys *asked = &part->call->op->keys;
    if (asked->action != CNK_KEYS_RETRY && !asked->key.p && !asked->has_offset) return false;
    return part->asked->keys_found == 0 && cnk_delivery_stopped(part->queue) > part->queue->order.stopped;
}

static cnk_list *done(cnk_delivery_part *part, int error) {
    part->asked->error = error == 0 && may_have_missed(part) ? CHRONIK_EAGAIN : error;
    part->keys.is_done = part->call->news = true;
    return NULL;
}

/* The answer waits for the commit. */
static cnk_list *done_durably(cnk_delivery_part *part, int error) {
    part->ack_version = part->waiter.version = part->queue->window.version;
    return done(part, error);
}

/* Waits for the read or the pause that is under way. Without one, the next turn follows the events at hand. */
static cnk_list *go_on_later(cnk_delivery_part *part) {
    cnk_share_queue *q = part->queue;
    if (q->read.busy || q->window.now_ms < q->read.retry.at_ms) return &q->blocked;

    part->waiter.wake(&part->waiter);
    return NULL;
}

static bool is_asked_for(const cnk_delivery_part *part, const cnk_order_head *head, uint64_t hash) {
    const cnk_share_keys *asked = &part->call->op->keys;
    if (head->key->kind != CNK_ORDER_KEYED || (asked->key.p && head->key->hash != hash)) return false;
    return !asked->has_offset || head->offset == asked->offset;
}

static bool has_failed(const cnk_order_head *head) {
    return head->state == CNK_KEY_STOPPED || head->state == CNK_KEY_LEAVING;
}

/* ---- LIST ------------------------------------------------------------------------------------------------------- */

static int by_urgency(const void *a, const void *b) {
    const cnk_order_head *x = a, *y = b;
    if (has_failed(x) != has_failed(y)) return has_failed(x) ? -1 : 1;
    if (x->key->jobs != y->key->jobs) return x->key->jobs > y->key->jobs ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static int copy_text(cnk_text text, size_t most, cnk_text *ret_copy) {
    const size_t len = text.len < most ? text.len : most;
    char *copy = text.p ? cnk_malloc(len + 1) : NULL;
    if (copy) *ret_copy = (cnk_text){memcpy(copy, text.p, len), len};
    return copy || text.p == NULL ? 0 : CHRONIK_ENOMEM;
}

static int describe_head(const cnk_share_queue *q, const cnk_order_head *head, cnk_share_key *ret) {
    const cnk_window_span *s = cnk_delivery_window_span_at(&q->window, head->offset);
    *ret = (cnk_share_key){.offset = head->offset,
                           .behind = head->key->jobs - 1,
                           .timestamp_ms = -1,
                           .deliveries = (int16_t)(s ? s->count : 0),
                           .state = (uint8_t)head->state};
    return copy_text(cnk_delivery_reason_find(q, head->offset), CNK_SHARE_REASON_BYTES_MAX, &ret->reason);
}

static int choose(cnk_delivery_part *part, uint64_t hash) {
    const cnk_order *order = &part->queue->order;
    cnk_share_part *a = part->asked;
    cnk_order_head *heads = cnk_malloc((order->held.count + order->free.count + 1) * sizeof *heads);
    a->keys = cnk_calloc(CNK_SHARE_KEYS_MAX, sizeof *a->keys);
    int rc = heads && a->keys ? 0 : CHRONIK_ENOMEM;

    size_t count = 0;
    for (size_t i = 0; rc == 0 && i < order->held.count + order->free.count; i++) {
        const cnk_order_head *head =
            i < order->held.count ? &order->held.at[i] : &order->free.at[i - order->held.count];
        if (is_asked_for(part, head, hash)) heads[count++] = *head;
    }
    if (count > 1) qsort(heads, count, sizeof *heads, by_urgency);

    a->keys_found = (int64_t)count;
    for (; rc == 0 && a->key_count < count && a->key_count < CNK_SHARE_KEYS_MAX; a->key_count++)
        rc = describe_head(part->queue, &heads[a->key_count], &a->keys[a->key_count]);

    cnk_free(heads);
    return rc;
}

static int take_key(cnk_share_key *key, const cnk_plain *plain) {
    const cnk_plain_record *record = cnk_delivery_plain_record(plain, key->offset);
    if (record == NULL) return 0;

    key->timestamp_ms = record->timestamp;
    key->key_bytes = record->key_len;
    return copy_text(cnk_delivery_plain_key(plain, record), CNK_SHARE_KEY_BYTES_MAX, &key->key);
}

static cnk_list *read_keys(cnk_delivery_part *part) {
    cnk_share_queue *q = part->queue;

    for (; part->keys.read < part->asked->key_count; part->keys.read++, part->keys.tries = 0) {
        cnk_share_key *key = &part->asked->keys[part->keys.read];
        const cnk_plain *plain = cnk_delivery_kept_plain(q, key->offset);
        if (plain == NULL && (part->keys.tries == KEY_READS_MAX || key->offset < cnk_log_start(cnk_delivery_log(q))))
            continue;

        if (plain == NULL && !q->read.busy && q->window.now_ms >= q->read.retry.at_ms) {
            part->keys.tries++;
            plain = cnk_delivery_scan_block(q, key->offset, part->call->tenant);
        }
        if (plain == NULL) return go_on_later(part);
        if (take_key(key, plain) != 0) return done(part, CHRONIK_ENOMEM);
    }
    return done(part, 0);
}

void cnk_delivery_keys_free(cnk_share_part *part) {
    for (size_t i = 0; i < part->key_count; i++) {
        cnk_free((void *)(uintptr_t)part->keys[i].key.p);
        cnk_free((void *)(uintptr_t)part->keys[i].reason.p);
    }
    cnk_free(part->keys);
}

/* ---- RETRY and SKIP --------------------------------------------------------------------------------------------- */

static cnk_list *retry(cnk_delivery_part *part, uint64_t hash) {
    cnk_share_queue *q = part->queue;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < q->order.held.count; i++) {
        const cnk_order_head *head = &q->order.held.at[i];
        if (head->offset < cnk_log_start(cnk_delivery_log(q))) continue;
        if (!has_failed(head) || !is_asked_for(part, head, hash) || cnk_delivery_letters_have(q, head->offset))
            continue;

        rc = cnk_delivery_window_retry(&q->window, head->offset);
        if (rc == 0) cnk_delivery_reason_forget(q, head->offset);
        part->asked->keys_found += rc == 0;
    }

    cnk_delivery_changed(q);
    return done_durably(part, rc);
}

/* Each turn marks the job again, since the queue may have been loaded anew. A later job of the key is never marked. */
static cnk_list *skip(cnk_delivery_part *part, uint64_t hash) {
    cnk_share_queue *q = part->queue;

    for (size_t i = 0; i < q->order.held.count; i++) {
        const cnk_order_head head = q->order.held.at[i];
        if (!has_failed(&head) || !is_asked_for(part, &head, hash)) continue;
        if (part->keys.skipped_end != 0 && part->keys.skipped_end != head.offset + 1) continue;

        part->keys.skipped_end = head.offset + 1;
        head.key->skipped = true;
        cnk_delivery_order_review(&q->order, &q->window, (cnk_window_range){head.offset, head.offset});
        cnk_delivery_work_soon(q);
        return &q->blocked;
    }

    const int64_t offset = part->keys.skipped_end - 1;
    part->asked->keys_found = offset >= 0 && cnk_delivery_window_is_finished(&q->window, offset);
    return done_durably(part, 0);
}

void cnk_delivery_keys_skip_deleted(cnk_share_queue *q) {
    const int64_t start = cnk_log_start(cnk_delivery_log(q));
    if (q->order.stopped == 0 || q->window.start >= start) return;
    if (cnk_delivery_order_skip_below(&q->order, &q->window, start) == 0) return;

    char text[160];
    snprintf(text, sizeof text, "stopped jobs below offset %lld have been deleted, so their keys go on without them",
             (long long)start);
    cnk_delivery_notice(q, CHRONIK_EOFFSETRANGE, text);
    cnk_delivery_work_soon(q);
}

/* ---- a turn ----------------------------------------------------------------------------------------------------- */

/* Counting leaves a part of the group's memory free, so that it never holds a fetch back. */
static int64_t wanted_end(const cnk_delivery_part *part) {
    const cnk_share_queue *q = part->queue;
    const uint8_t action = part->call->op->keys.action;
    const bool counts_backlog =
        (action == CNK_KEYS_LIST || action == CNK_KEYS_INDEX) && part->keys.scans < LIST_SCANS_MAX &&
        !cnk_delivery_memory_full(q->shard, q->tenant, q->group_key, CNK_DELIVERY_BYTES_MAX / 2);
    return counts_backlog ? cnk_delivery_end(q) : q->window.end;
}

cnk_list *cnk_delivery_keys_turn(cnk_delivery_part *part) {
    cnk_share_queue *q = part->queue;
    const cnk_share_keys *asked = &part->call->op->keys;
    if (part->keys.is_done) return NULL;
    if (!q->window.rules.ordered) return done(part, CHRONIK_EINVALIDCONFIG);
    if (part->asked->keys) return read_keys(part);

    const int64_t end = wanted_end(part);
    part->keys.scans++;
    if (cnk_delivery_skip_deleted(q) != 0 || cnk_delivery_scan(q, 0, end, part->call->tenant) != 0)
        return done(part, CHRONIK_ENOMEM);
    if (q->order.end < end && cnk_delivery_may_scan(q)) return go_on_later(part);

    cnk_delivery_keys_skip_deleted(q);
    if (asked->action == CNK_KEYS_INDEX) return done(part, 0);

    const uint64_t hash = asked->key.p ? cnk_delivery_order_hash(&q->order, asked->key) : 0;
    if (asked->action == CNK_KEYS_RETRY) return retry(part, hash);
    if (asked->action == CNK_KEYS_SKIP) return skip(part, hash);
    return choose(part, hash) == 0 ? read_keys(part) : done(part, CHRONIK_ENOMEM);
}

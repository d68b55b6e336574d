/* See queue.h. */
#include "broker/delivery/queue.h"

#include <stdio.h>

#include "broker/delivery/reasons.h"
#include "broker/shard/hand_over.h"
#include "platform/base/backoff.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "replication/meta/group_settings.h"

enum { PAUSE_MIN_MS = 5, PAUSE_MAX_MS = 500, GROUP_SHOWN_MAX = 100 };

int64_t cnk_delivery_end(const cnk_share_queue *q) {
    return q->read_committed ? cnk_log_last_stable(cnk_delivery_log(q)) : cnk_log_high_watermark(cnk_delivery_log(q));
}

int64_t cnk_delivery_lag(const cnk_share_queue *q) {
    const int64_t end = cnk_log_high_watermark(cnk_delivery_log(q));
    return q->window.totals.unfinished + (end > q->window.end ? end - q->window.end : 0);
}

const char *cnk_delivery_topic_name(const cnk_share_queue *q) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(q->shard->image, &q->p->topic_id);
    return topic ? topic->name : "";
}

uint64_t cnk_delivery_group_key(cnk_text group) {
    static const uint64_t key[2] = {0, 0};
    return cnk_siphash_of(key, group.p, group.len).part[0] | 1u;
}

int cnk_delivery_shown(cnk_text group) { return group.len < GROUP_SHOWN_MAX ? (int)group.len : GROUP_SHOWN_MAX; }

void cnk_delivery_notice(const cnk_share_queue *q, int code, const char *text) {
    const int shown = cnk_delivery_shown(q->group);
    cnk_shard_notice(q->shard, code, "share group %.*s, partition %d of topic %s: %s", shown, q->group.p,
                     (int)q->p->number, cnk_delivery_topic_name(q), text);
}

static void tell(const cnk_share_queue *q, cnk_window_news *news, const char *what) {
    char text[400];
    if (news->count == 1)
        snprintf(text, sizeof text, "the record at offset %lld was %s", (long long)news->lowest, what);
    else
        snprintf(text, sizeof text, "%lld records between offsets %lld and %lld were %s", (long long)news->count,
                 (long long)news->lowest, (long long)news->highest, what);

    if (news->count > 0) cnk_delivery_notice(q, CHRONIK_ERECORDSTATE, text);
    news->count = 0;
}

void cnk_delivery_tell_news(cnk_share_queue *q) {
    tell(q, &q->window.dropped,
         "given up without a dead letter, after a rejection or the last attempt; to keep such records, set the "
         "group's errors.deadletterqueue.topic.name to another topic");
    tell(q, &q->window.doubts,
         "unlocked without an acknowledgement, so a worker that still runs such a job overlaps its key's next run. "
         "That is harmless if the worker has ended; otherwise raise share.record.lock.duration.ms");
    q->news_due_ms = q->window.now_ms + CNK_DELIVERY_NOTICE_MS;
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

static void account(cnk_share_queue *q, uint64_t bytes) {
    cnk_shard *shard = q->shard;
    const uint64_t before = q->tenant_bytes, group_before = q->group_bytes;
    if (bytes == q->bytes) return;
    cnk_counter_add(&shard->delivery->stats[CNK_QUEUE_BYTES], bytes);
    cnk_counter_sub(&shard->delivery->stats[CNK_QUEUE_BYTES], q->bytes);
    q->tenant_bytes = cnk_share_add(&shard->delivery->shares, q->tenant, bytes);
    cnk_share_sub(&shard->delivery->shares, q->tenant, before);
    q->group_bytes = cnk_share_add(&shard->delivery->group_shares, q->group_key, bytes);
    cnk_share_sub(&shard->delivery->group_shares, q->group_key, group_before);
    q->bytes = bytes;
}

void cnk_delivery_account(cnk_share_queue *q) {
    account(q, sizeof *q + q->group.len + q->window.capacity * sizeof *q->window.spans + q->letters.reason_bytes +
                   cnk_delivery_order_bytes(&q->order));
}

static void set_gauge(cnk_share_queue *q, int stat, int64_t records) {
    int64_t *own = &q->gauges[stat - CNK_QUEUE_WAITING];
    if (records > *own) cnk_counter_add(&q->shard->delivery->stats[stat], (uint64_t)(records - *own));
    if (records < *own) cnk_counter_sub(&q->shard->delivery->stats[stat], (uint64_t)(*own - records));
    *own = records;
}

void cnk_delivery_gauge(cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    if (!q->ready) return;
    set_gauge(q, CNK_QUEUE_WAITING, cnk_delivery_lag(q) - w->totals.locked - w->totals.delayed - w->totals.archiving);
    set_gauge(q, CNK_QUEUE_LOCKED, w->totals.locked);
    set_gauge(q, CNK_QUEUE_DELAYED, w->totals.delayed);
    set_gauge(q, CNK_QUEUE_ARCHIVING, w->totals.archiving);
    set_gauge(q, CNK_QUEUE_STOPPED, cnk_delivery_stopped(q));
}

bool cnk_delivery_unref(cnk_share_queue *q) {
    if (--q->refs > 0) return q->p != NULL;
    account(q, 0);
    cnk_delivery_window_free(&q->window);
    cnk_delivery_order_free(&q->order);
    cnk_delivery_reasons_free(q);
    cnk_free(q->letters.why);
    cnk_shard_release(q->shard);
    cnk_free(q);
    return false;
}

void cnk_delivery_drop(cnk_share_queue *q) {
    cnk_map *queues = &q->p->queues;
    cnk_delivery_tell_news(q);
    cnk_delivery_work_soon(q); /* cancels its calls, and holds a reference until then */
    if (q->letters.pins_lead) cnk_shard_lead_abandon(q->p);
    q->refs--;
    q->p = NULL;
    for (int stat = CNK_QUEUE_WAITING; stat <= CNK_QUEUE_STOPPED; stat++) set_gauge(q, stat, 0);
    cnk_map_remove_bytes(queues, q->group.p, q->group.len);
    if (queues->count == 0) cnk_map_free(queues);
    cnk_list_remove(&q->node);
    cnk_shard_deadline_clear(q->shard, &q->timer);
    cnk_delivery_keep_none(q);
    cnk_delivery_wake_all(&q->waiting);
    cnk_delivery_wake_all(&q->blocked);
    cnk_delivery_wake_all(&q->committing);
}

static void begin_order(cnk_share_queue *q) {
    char text[100];
    snprintf(text, sizeof text, "jobs keep the order of their keys from offset %lld on", (long long)q->window.end);
    cnk_delivery_notice(q, 0, text);
    cnk_delivery_window_count_locks(&q->window);
}

/* The index is built again by the next fetches (J24, J27). */
static void restart_index(cnk_share_queue *q) {
    const chronik_io *io = q->shard->broker->io;
    cnk_delivery_keep_none(q);
    cnk_delivery_order_free(&q->order);
    memset(&q->scan, 0, sizeof q->scan);
    if (q->window.rules.ordered) io->entropy(io->entropy_self, q->order.secret, sizeof q->order.secret);
}

static void read_options(cnk_share_queue *q) {
    const cnk_group_settings s = cnk_meta_group_settings(q->shard->image, q->group);
    const bool has_letters =
        s.dead_letter_topic[0] != 0 && strcmp(s.dead_letter_topic, cnk_delivery_topic_name(q)) != 0;
    const bool was_ordered = q->window.rules.ordered, was_read_committed = q->read_committed;

    q->image_version = q->shard->image->version;
    q->locks_max = s.locks_max;
    q->read_committed = s.read_committed;
    q->window.rules = (cnk_window_rules){.lock_ms = s.lock_ms,
                                         .deliveries_max = s.deliveries_max,
                                         .delay_ms = s.delay_ms,
                                         .delay_max_ms = s.delay_max_ms > s.delay_ms ? s.delay_max_ms : s.delay_ms,
                                         .renew = s.renew,
                                         .dead_letters = has_letters,
                                         .ordered = s.ordered,
                                         .skips_failed = s.skips_failed && has_letters};
    if (!s.ordered && !was_ordered) return;

    if (s.ordered != was_ordered || s.read_committed != was_read_committed) restart_index(q);
    if (!q->loaded) return;

    if (!was_ordered) begin_order(q);
    cnk_delivery_order_review(&q->order, &q->window,
                              (cnk_window_range){0, CNK_WINDOW_NEVER}); /* for the rule on failures */
    cnk_delivery_changed(q);
}

void cnk_delivery_refresh(cnk_share_queue *q) {
    const uint64_t now_ns = cnk_shard_now_ns(q->shard);
    const uint64_t paused_ns = now_ns - cnk_run_clock_at(cnk_shard_run_clock(q->shard), now_ns);
    cnk_delivery_window_time_set(&q->window, (int64_t)(now_ns / 1000000), (int64_t)(paused_ns / 1000000));

    const _Atomic bool *in_grace = q->shard->broker->options.groups.in_grace;
    q->window.in_grace = in_grace && *in_grace;

    if (q->image_version != q->shard->image->version) read_options(q);
}

void cnk_delivery_changed(cnk_share_queue *q) {
    const cnk_window_range changed = cnk_delivery_window_settle(&q->window);
    if (q->window.rules.ordered) cnk_delivery_order_review(&q->order, &q->window, changed);
    cnk_delivery_account(q);
    cnk_delivery_work_soon(q);
}

void cnk_delivery_work_soon(cnk_share_queue *q) {
    if (q->work_due) return;
    q->work_due = true;
    q->refs++;
    q->shard->loop->ops->defer(q->shard->loop->self, &q->work);
}

void cnk_delivery_retry_later(cnk_share_queue *q, cnk_queue_retry *retry) {
    retry->pause_ms = (int32_t)cnk_backoff_next((uint64_t)retry->pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS);
    retry->at_ms = q->window.now_ms + retry->pause_ms;
    cnk_delivery_work_soon(q);
}

bool cnk_delivery_keeps_failing(const cnk_queue_retry *retry) { return retry->pause_ms == PAUSE_MAX_MS; }

/* ---- limits ----------------------------------------------------------------------------------------------------- */

bool cnk_delivery_memory_full(const cnk_shard *shard, uint64_t tenant, uint64_t group_key, uint64_t limit) {
    const uint64_t all = cnk_counter_get(&shard->delivery->stats[CNK_QUEUE_BYTES]);
    if (all < limit / 4) return false;
    const uint64_t *held = cnk_map_get(&shard->delivery->group_shares.held, group_key), own = held ? *held : 0;
    return all + own >= limit || cnk_share_is_full(&shard->delivery->shares, tenant, own, limit);
}

int64_t cnk_delivery_lock_room(const cnk_share_queue *q) {
    return q->locks_max - q->window.totals.locked - (q->window.finished - q->state.finished_committed);
}

/* Windows leave the last quarter of the memory to new queues. A queue that finishes its records never stands still. */
int64_t cnk_delivery_new_room(const cnk_share_queue *q) {
    const bool full = cnk_delivery_memory_full(q->shard, q->tenant, q->group_key, CNK_DELIVERY_BYTES_MAX / 4 * 3);
    if (q->window.rules.ordered) return (full ? CNK_DELIVERY_UNFINISHED_MIN : CNK_DELIVERY_RUNS_MAX) - q->order.runs;
    return (full ? CNK_DELIVERY_UNFINISHED_MIN : CNK_DELIVERY_UNFINISHED_MAX) - q->window.totals.delivered;
}

bool cnk_delivery_scan_ends_at_damage(const cnk_share_queue *q) {
    return q->window.rules.ordered && q->order.end + 1 == q->scan.damage_end;
}

bool cnk_delivery_scan_ends_at_lock(const cnk_share_queue *q) {
    const int64_t end = q->order.end + 1;
    const cnk_window_span *s = end == q->scan.lost_lock_end ? cnk_delivery_window_span_at(&q->window, end - 1) : NULL;
    return s && s->state == CNK_SHARE_ACQUIRED;
}

bool cnk_delivery_scan_is_held_up(const cnk_share_queue *q) {
    const bool awaits_read = cnk_delivery_scan_ends_at_damage(q) && q->window.now_ms < q->scan.retry_ms;
    return awaits_read || cnk_delivery_scan_ends_at_lock(q);
}

bool cnk_delivery_may_scan(const cnk_share_queue *q) {
    return q->order.end < cnk_delivery_end(q) && !cnk_delivery_scan_is_held_up(q) && cnk_delivery_new_room(q) > 0;
}

int64_t cnk_delivery_stopped(const cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    return w->rules.ordered && !w->rules.skips_failed ? w->totals.archiving - q->order.leaving : 0;
}

int64_t cnk_delivery_next(const cnk_share_queue *q) {
    if (!q->window.rules.ordered)
        return cnk_delivery_new_room(q) > 0 ? q->window.totals.next : q->window.totals.next_again;

    const int64_t head = cnk_delivery_order_next(&q->order, &q->window);
    return head == CNK_WINDOW_NEVER && cnk_delivery_may_scan(q) ? q->order.end : head;
}

bool cnk_delivery_has_records(const cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    if (!q->ready || w->now_ms < q->read.retry.at_ms) return false;
    if (!w->rules.ordered && w->totals.next >= cnk_delivery_end(q)) return false;
    return cnk_delivery_lock_room(q) > 0 && cnk_delivery_next(q) < cnk_delivery_end(q);
}

/* ---- waiters ---------------------------------------------------------------------------------------------------- */

static cnk_queue_waiter *wake(cnk_list *node) {
    cnk_queue_waiter *waiter = CNK_CONTAINER(node, cnk_queue_waiter, node);
    cnk_list_remove(node);
    waiter->wake(waiter);
    return waiter;
}

void cnk_delivery_wake_next(cnk_share_queue *q) {
    if (q->woken || cnk_list_empty(&q->waiting) || q->read.busy || !cnk_delivery_has_records(q)) return;
    q->woken = wake(q->waiting.next);
}

void cnk_delivery_wake_all(cnk_list *waiters) {
    CNK_LIST_EACH (node, waiters) (void)wake(node);
}

void cnk_delivery_wake_committed(cnk_share_queue *q) {
    CNK_LIST_EACH (node, &q->committing)
        if (CNK_CONTAINER(node, cnk_queue_waiter, node)->version <= q->state.committed) (void)wake(node);
}

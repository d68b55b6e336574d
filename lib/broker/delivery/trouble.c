/* See trouble.h. A lack of memory concerns a whole group, so the shard remembers these notices by group. */
#include "broker/delivery/trouble.h"

#include <stdio.h>

#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/problem/list.h"

#define NO_QUEUE "Its queues cannot be loaded, because the shard's memory for queues is used up. " REMEDY
#define REMEDY "Finish or delete the groups that have many unfinished records, or add shards or nodes."

enum { REFUSED = 2, CROWDED = 4 }; /* bits that make a group's key that of a notice */
enum { RAISE_MS = 10000 };         /* well within the life of the problem */

static int64_t now_ms_of(const cnk_shard *shard) { return (int64_t)(cnk_shard_now_ns(shard) / 1000000); }

static cnk_queue_notice *notice_of(cnk_shard *shard, uint64_t key) {
    return &shard->delivery.notices[cnk_hash_u64(key) % CNK_QUEUE_NOTICES];
}

static void tell_group(cnk_shard *shard, cnk_text group, uint64_t key, const char *text) {
    cnk_queue_notice *last = notice_of(shard, key);
    if (last->key != 0 && now_ms_of(shard) < last->at_ms + CNK_DELIVERY_NOTICE_MS) return;
    *last = (cnk_queue_notice){key, now_ms_of(shard)};
    cnk_shard_notice(shard, CHRONIK_EAGAIN, "share group %.*s: %s", cnk_delivery_shown(group), group.p, text);
}

static void raise_problem(const cnk_shard *shard, cnk_text group, const char *why) {
    char name[256];
    snprintf(name, sizeof name, "%.*s", (int)group.len, group.p);
    cnk_problem_raise(shard->broker->options.problems, CNK_PROBLEM_QUEUE_BLOCKED, name,
                      "share group %s holds records back: %s", name, why);
}

void cnk_delivery_trouble_refused(cnk_shard *shard, cnk_text group) {
    raise_problem(shard, group, "the memory for queues is used up");
    tell_group(shard, group, cnk_delivery_group_key(group) ^ REFUSED, NO_QUEUE);
}

static bool was_refused(cnk_shard *shard, cnk_text group) {
    const uint64_t key = cnk_delivery_group_key(group) ^ REFUSED;
    const cnk_queue_notice *last = notice_of(shard, key);
    return last->key == key && now_ms_of(shard) < last->at_ms + 2 * (int64_t)CNK_DELIVERY_NOTICE_MS;
}

/* A member that holds a lock is at work, and a fetch may wait long for its min_bytes. */
bool cnk_delivery_trouble_is_unfetched(cnk_shard *shard, cnk_text group, const cnk_share_queue *q) {
    if (q == NULL) return !was_refused(shard, group);
    if (q->window.totals.locked > 0 || q->woken || !cnk_list_empty(&q->waiting) || !cnk_list_empty(&q->blocked))
        return false;
    return cnk_delivery_has_records(q) && now_ms_of(shard) >= q->used_ms + q->window.rules.lock_ms;
}

/* NULL: no limit holds records back. */
static const char *limit_of(const cnk_share_queue *q) {
    if (!q->ready || q->window.totals.next >= cnk_delivery_end(q)) return NULL;
    if (cnk_delivery_new_room(q) > 0)
        return cnk_delivery_lock_room(q) > 0 ? NULL
                                             : "All locks are taken. Acknowledge sooner, or raise "
                                               "share.partition.max.record.locks.";
    if (q->window.totals.delivered >= CNK_DELIVERY_UNFINISHED_MAX)
        return "New records wait, because 10,000 delivered ones are unfinished.";
    return "New records wait, because the group has used up its share of the shard's memory for queues. " REMEDY;
}

int64_t cnk_delivery_trouble_log(cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    if (w->totals.delivered < CNK_DELIVERY_UNFINISHED_MAX && cnk_delivery_new_room(q) <= 0 && limit_of(q))
        tell_group(q->shard, q->group, q->group_key ^ CROWDED, limit_of(q));
    if (w->dropped.count > 0 && w->now_ms >= q->drops_due_ms) cnk_delivery_tell_dropped(q);
    return w->dropped.count > 0 ? q->drops_due_ms : 0;
}

/* Taken locks are the usual back pressure, and damage is a problem of its own. */
static const char *why_blocked(const cnk_share_queue *q) {
    if (cnk_delivery_keeps_failing(&q->state.retry)) return "its state cannot be loaded or stored";
    if (q->read.failed) return "they cannot be read";
    if (q->letters.why) return "its dead letters cannot be written";
    if (cnk_delivery_new_room(q) <= 0 && limit_of(q)) return "too many delivered ones are delayed or unfinished";
    return NULL;
}

int64_t cnk_delivery_trouble_raise(const cnk_share_queue *q) {
    const char *why = q->shard->broker->options.problems ? why_blocked(q) : NULL;
    if (why == NULL) return 0;

    raise_problem(q->shard, q->group, why);
    return q->window.now_ms + RAISE_MS;
}

static void put_damage(cnk_writer *out, const cnk_delivery_window *w) {
    const cnk_window_span *first = NULL;
    int64_t count = 0;
    for (size_t i = 0; i < w->count; i++) {
        if (!w->spans[i].damaged) continue;
        if (first == NULL) first = &w->spans[i];
        count += w->spans[i].last - w->spans[i].first + 1;
    }
    if (first == NULL) return;
    const int64_t more = count - (first->last - first->first + 1);
    cnk_putf(out, " Offsets %lld to %lld", (long long)first->first, (long long)first->last);
    if (more > 0) cnk_putf(out, " and %lld later ones", (long long)more);
    cnk_put(out,
            " are damaged, and cannot be read. Other records go on. The broker's log has the cause and the remedy.");
}

static void put_queue(cnk_writer *out, const cnk_share_queue *q) {
    if (cnk_delivery_keeps_failing(&q->state.retry))
        cnk_putf(out, " The group's state cannot be %s: %s.", q->ready ? "stored" : "loaded",
                 chronik_strerror(q->state.error));
    if (q->read.failed) cnk_put(out, " The next records cannot be read. Check the disk and the object store.");
    if (limit_of(q)) cnk_putf(out, " %s", limit_of(q));
    if (q->letters.why) cnk_putf(out, " The %s.", q->letters.why);
    put_damage(out, &q->window);
}

int cnk_delivery_trouble_describe(cnk_shard *shard, cnk_text group, const cnk_share_queue *q, cnk_text *ret_text) {
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    if (q)
        put_queue(&out, q);
    else if (was_refused(shard, group))
        cnk_put(&out, " " NO_QUEUE);
    int rc = out.error;
    if (rc == 0 && out.len > 0) {
        const char *text = cnk_memdup(out.data + 1, out.len - 1); /* without the first space */
        if (text) *ret_text = (cnk_text){text, out.len - 1};
        rc = text ? 0 : CHRONIK_ENOMEM;
    }
    cnk_writer_free(&out);
    return rc;
}

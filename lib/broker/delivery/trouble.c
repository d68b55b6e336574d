/* See trouble.h. A lack of memory concerns a whole group, so the shard remembers these notices by group. */
#include "broker/delivery/trouble.h"

#include <stdio.h>

#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/problem/list.h"
#include "storage/record/client_hashes.h"

#define NO_QUEUE "Its queues cannot be loaded, because the shard's memory for queues is used up. " REMEDY
#define REMEDY "Finish or delete the groups that have many unfinished records, or add shards or nodes."

enum { REFUSED = 2, CROWDED = 4 };                  /* bits that make a group's key that of a notice */
enum { RAISE_MS = 10000, RAISE_STOPPED_MS = 1000 }; /* well within the lives of the problems */

static int64_t now_ms_of(const cnk_shard *shard) { return (int64_t)(cnk_shard_now_ns(shard) / 1000000); }

static cnk_queue_notice *notice_of(cnk_shard *shard, uint64_t key) {
    return &shard->delivery->notices[cnk_hash_u64(key) % CNK_QUEUE_NOTICES];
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

/* No job waits for a full index while it has free heads. */
static bool lacks_new_room(const cnk_share_queue *q) {
    if (!q->ready || cnk_delivery_new_room(q) > 0) return false;
    if (!q->window.rules.ordered) return q->window.totals.next < cnk_delivery_end(q);
    return q->order.end < cnk_delivery_end(q) && q->order.free.count == 0;
}

/* A full index is the usual back pressure while its keys are at work. */
static bool stalls_for_room(const cnk_share_queue *q) {
    return lacks_new_room(q) && (!q->window.rules.ordered || q->window.totals.locked == 0);
}

/* NULL: no limit holds records back. */
static const char *limit_of(const cnk_share_queue *q) {
    if (!q->ready || q->window.totals.next >= cnk_delivery_end(q)) return NULL;
    if (!lacks_new_room(q))
        return cnk_delivery_lock_room(q) > 0 ? NULL
                                             : "All locks are taken. Acknowledge sooner, or raise "
                                               "share.partition.max.record.locks.";
    if (q->order.runs >= CNK_DELIVERY_RUNS_MAX)
        return "Later jobs of any key wait, because 25,000 jobs stand behind running, delayed or stopped ones. "
               "'chronik-ctl group keys' lists their keys.";
    if (q->window.totals.delivered >= CNK_DELIVERY_UNFINISHED_MAX)
        return "New records wait, because 10,000 delivered ones are unfinished.";
    return "New records wait, because the group has used up its share of the shard's memory for queues. " REMEDY;
}

int64_t cnk_delivery_trouble_log(cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    if (w->totals.delivered < CNK_DELIVERY_UNFINISHED_MAX && stalls_for_room(q) && limit_of(q))
        tell_group(q->shard, q->group, q->group_key ^ CROWDED, limit_of(q));
    if (w->dropped.count + w->doubts.count > 0 && w->now_ms >= q->news_due_ms) cnk_delivery_tell_news(q);
    return w->dropped.count + w->doubts.count > 0 ? q->news_due_ms : 0;
}

/* Taken locks are the usual back pressure, and damage is a problem of its own. */
static const char *why_blocked(const cnk_share_queue *q) {
    if (cnk_delivery_keeps_failing(&q->state.retry)) return "its state cannot be loaded or stored";
    if (q->read.failed) return "they cannot be read";
    if (q->letters.why) return "its dead letters cannot be written";
    if (cnk_delivery_scan_ends_at_damage(q)) return "the keys of damaged ones are unknown";
    if (cnk_delivery_scan_ends_at_lock(q)) return "the key of a deleted job is unknown, and that job may still run";
    if (!stalls_for_room(q)) return NULL;
    return q->window.rules.ordered ? "too many stand behind stopped or delayed keys"
                                   : "too many delivered ones are delayed or unfinished";
}

static int64_t first_stopped(const cnk_share_queue *q) {
    int64_t first = CNK_WINDOW_NEVER;
    for (size_t i = 0; i < q->order.held.count; i++)
        if (q->order.held.at[i].state == CNK_KEY_STOPPED && q->order.held.at[i].offset < first)
            first = q->order.held.at[i].offset;
    return first;
}

/* It names no key, since that is a part of the record. */
static void raise_stopped(cnk_share_queue *q) {
    char name[256];
    snprintf(name, sizeof name, "%.*s", (int)q->group.len, q->group.p);
    cnk_problem_raise(q->shard->broker->options.problems, CNK_PROBLEM_QUEUE_KEY_STOPPED, name,
                      "share group %s has a job that has failed for good, at offset %lld of partition %d. The later "
                      "jobs of its key wait",
                      name, (long long)first_stopped(q), (int)q->p->number);
    q->raised_ms = q->window.now_ms;
}

int64_t cnk_delivery_trouble_raise(cnk_share_queue *q) {
    if (q->shard->broker->options.problems == NULL) return 0;

    const char *why = why_blocked(q);
    if (why) raise_problem(q->shard, q->group, why);
    if (q->order.stopped == 0) return why ? q->window.now_ms + RAISE_MS : 0;

    if (q->raised_ms == 0 || q->window.now_ms >= q->raised_ms + RAISE_STOPPED_MS) raise_stopped(q);
    return q->raised_ms + RAISE_STOPPED_MS;
}

static void put_order(cnk_writer *out, const cnk_share_queue *q) {
    if (q->order.stopped == 1)
        cnk_putf(out, " The job at offset %lld has failed for good, and stops its key.", (long long)first_stopped(q));
    if (q->order.stopped > 1)
        cnk_putf(out, " %lld jobs have failed for good, and stop their keys; the first is at offset %lld.",
                 (long long)q->order.stopped, (long long)first_stopped(q));
    if (q->order.stopped > 0) cnk_put(out, " " CNK_KEY_STOPPED_REMEDY);

    if (cnk_delivery_scan_ends_at_damage(q))
        cnk_putf(out,
                 " Offset %lld is damaged. Its key is unknown, so all later jobs wait. The broker's log has the cause "
                 "and the remedy.",
                 (long long)q->order.end);
    if (cnk_delivery_scan_ends_at_lock(q))
        cnk_putf(out,
                 " The job at offset %lld is deleted, and may still run. Its key is unknown, so all later jobs wait "
                 "until its lock ends.",
                 (long long)q->order.end);
    if (q->scan.ruled_out == CNK_PARTITIONERS_CLIENTS) cnk_put(out, " " CNK_DELIVERY_KEYS_STRAY);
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
    put_order(out, q);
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

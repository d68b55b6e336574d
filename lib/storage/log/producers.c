/* Idempotent producers (KIP-98; K6, R9): which batches a producer has written, so that a retry is recognised.
 *
 * Invariants
 *  - `committed` is a pure function of the committed entries; checkpoints store it alone.
 *  - `head` exists where a producer has pending entries, and is `committed` with those entries put to it in order, an
 *    entry that forgets idle producers among them; `expiring` is the head that such an entry alone has made.
 *  - The list `idle` is in the order of the last committed batch.
 *  - Only an entry forgets a producer, so all replicas forget the same (R10).
 *
 * Owner: the thread of the stream's shard. */
#include <limits.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"
#include "storage/log/restored.h"

#define CLOCKS_APART_MS 1000   /* a client's clock is taken to be at most so far ahead of the leader's */
#define TIMES_AHEAD_MS 3600000 /* the default of message.timestamp.after.max.ms */

static const producer_window nothing = {
    .epoch = NO_EPOCH, .coordinator_epoch = -1, .open = -1, .offset = -1, .timestamp = NO_TIMESTAMP};

static const producer_window *newest(const producer *p);
static bool expires(const producer_window *w, const pending_entry *e);
static void expire_head(producer *p, const pending_entry *e);
static void head_settle(producer *p);
static void uncommit(cnk_log *log, producer *p);
static const seen_batch *find_seen(const producer_window *w, const cnk_batch *batch, int32_t last);
static void window_put(producer_window *w, const pending_entry *e);
static int check_sequence(cnk_log *log, const producer_window *w, const cnk_batch *batch);
static void forget(cnk_log *log, producer *p);
static void drop_tentative(cnk_log *log);
static void refused_remove(cnk_log *log, refused *r);

int32_t cnk_log_sequence_add(int32_t sequence, int32_t n) {
    uint32_t sum = (uint32_t)sequence + (uint32_t)n; /* both at most 2^31 - 1 */
    return (int32_t)(sum & INT32_MAX);               /* 2^31 - 1 is followed by 0 */
}

/* Sequences wrap, so the half that follows `other` counts as later. */
static bool is_later(int32_t sequence, int32_t other) {
    const uint32_t ahead = ((uint32_t)sequence - (uint32_t)other) & INT32_MAX;
    return ahead > 0 && ahead <= INT32_MAX / 2;
}

/* Returns whether the batch begins with a sequence that an ended transaction has used (K6). Such a batch is no retry:
 * librdkafka gives the sequences of an aborted, unacknowledged batch to other records, in the same epoch. */
static bool reuses_ended_sequence(const producer_window *w, const cnk_batch *batch) {
    if (!cnk_batch_transactional(batch)) return false;

    for (size_t i = w->count; i-- > 0;)
        if (w->open < 0 || w->batch[i].base_offset < w->open)
            return !is_later(batch->base_sequence, w->batch[i].last_sequence);
    return false;
}

/* 0: append it. EDUPLICATE: *ret_duplicate says which one it is. */
int cnk_log_producer_check(cnk_log *log, const cnk_batch *batch, bool claimed, const seen_batch **ret_duplicate) {
    drop_tentative(log);
    const producer_window *w = cnk_log_producer_newest(log, batch->producer_id);
    if (batch->base_sequence < 0) /* a coordinator's, which repeats nothing */
        return batch->producer_epoch < w->epoch ? CHRONIK_EPRODUCEREPOCH : 0;
    if (w->epoch == batch->producer_epoch) {
        if (reuses_ended_sequence(w, batch)) return CHRONIK_EUNKNOWNPRODUCER;

        int32_t last = cnk_log_sequence_add(batch->base_sequence, batch->last_offset_delta);
        const seen_batch *seen = find_seen(w, batch, last);
        if (seen) {
            *ret_duplicate = seen;
            return CHRONIK_EDUPLICATE;
        }
    }
    int rc = check_sequence(log, w, batch);
    return rc != 0 ? rc : cnk_log_window_admits(w, batch, claimed);
}

int cnk_log_window_admits(const producer_window *w, const cnk_batch *batch, bool claimed) {
    /* Also in a higher epoch, which would fence the transaction's marker. */
    if (!cnk_batch_transactional(batch)) return w->open >= 0 ? CHRONIK_ETXNSTATE : 0;
    const bool open = w->open >= 0 && w->epoch == batch->producer_epoch;
    return open || claimed ? 0 : CHRONIK_ECLAIM;
}

/* A retry has the timestamps of its first try. With LogAppendTime the log has the leader's time instead, before which
 * the retried batch was made. A batch without timestamps counts as a retry. */
static bool is_retry(const seen_batch *seen, const cnk_batch *batch, bool append_time) {
    if (batch->base_timestamp < 0) return true;
    return append_time ? batch->base_timestamp - CLOCKS_APART_MS <= seen->timestamp : batch->latest == seen->timestamp;
}

/* A gap is the work of another topic of the name. Without one, a producer can only have begun again, and a late retry of
 * its very first batch must not pass for that. */
static bool may_resume(const producer_window *w, const cnk_batch *batch, bool looks_seen,
                       cnk_log_restore_point restore) {
    const seen_batch *last = w->count > 0 ? &w->batch[w->count - 1] : NULL;
    if ((last ? last->base_offset : w->offset) < restore.end_offset) return true;
    if (last == NULL || last->timestamp > restore.time_ms + TIMES_AHEAD_MS) return false;
    return looks_seen || (batch->base_sequence == 0 && batch->base_timestamp > last->timestamp);
}

int cnk_log_producer_resume(const cnk_log *log, const cnk_batch *batch, int verdict, cnk_log_restore_point restore) {
    const producer_window *w = cnk_log_producer_newest(log, batch->producer_id);
    const int32_t last = cnk_log_sequence_add(batch->base_sequence, batch->last_offset_delta);
    const seen_batch *seen = verdict != CHRONIK_EOUTOFORDER ? find_seen(w, batch, last) : NULL;
    if (w->epoch == NO_EPOCH || (seen && is_retry(seen, batch, restore.append_time)) ||
        !may_resume(w, batch, seen != NULL, restore))
        return verdict;
    const refused *r = cnk_map_get(&log->refused_by_id, (uint64_t)batch->producer_id);
    const bool overtakes = r && r->epoch == batch->producer_epoch && is_later(batch->base_sequence, r->sequence);
    return overtakes ? CHRONIK_EOUTOFORDER : 0;
}

const producer_window *cnk_log_producer_newest(const cnk_log *log, int64_t id) {
    const producer *p = cnk_map_get(&log->producers, (uint64_t)id);
    return p ? newest(p) : &nothing;
}

static int32_t sequence_next(const producer_window *w) {
    return w->count == 0 ? 0 : cnk_log_sequence_add(w->batch[w->count - 1].last_sequence, 1);
}

int32_t cnk_log_sequence_next(const cnk_log *log, int64_t producer_id) {
    const producer_window *w = cnk_log_producer_newest(log, producer_id);
    return w->epoch == NO_EPOCH ? -1 : sequence_next(w);
}

/* KIP-98, as Kafka has it: a lower epoch is fenced; a higher one starts at 0; else the sequence goes on, wrapping from
 * 2^31 - 1 to 0. Where nothing is known, any sequence may be the first, unless an earlier one was turned away and is on
 * its way back (KAFKA-14884): taking a later one first would turn the earlier into a false duplicate or a gap. */
static int check_sequence(cnk_log *log, const producer_window *w, const cnk_batch *batch) {
    if (w->epoch == NO_EPOCH) {
        const refused *r = cnk_map_get(&log->refused_by_id, (uint64_t)batch->producer_id);
        bool later =
            r && r->unknown && r->epoch == batch->producer_epoch && is_later(batch->base_sequence, r->sequence);
        return later ? CHRONIK_EOUTOFORDER : 0;
    }
    if (batch->producer_epoch < w->epoch) return CHRONIK_EPRODUCEREPOCH;
    if (batch->producer_epoch > w->epoch) return batch->base_sequence == 0 ? 0 : CHRONIK_EOUTOFORDER;
    return batch->base_sequence == sequence_next(w) ? 0 : CHRONIK_EOUTOFORDER;
}

int cnk_log_producer_ready(cnk_log *log, int64_t id) {
    if (log->tentative && log->tentative->id != id) drop_tentative(log);
    producer *p = cnk_map_get(&log->producers, (uint64_t)id);
    if (p == NULL) {
        p = cnk_calloc(1, sizeof *p);
        if (p == NULL) return CHRONIK_ENOMEM;
        p->id = id;
        p->committed = nothing;
        if (cnk_map_put(&log->producers, (uint64_t)id, p) != 0) {
            cnk_free(p);
            return CHRONIK_ENOMEM;
        }
        log->tentative = p;
    }
    if (p->head == NULL) {
        producer_window *head = cnk_malloc(sizeof *head);
        if (head == NULL) {
            drop_tentative(log);
            return CHRONIK_ENOMEM;
        }
        *head = *newest(p);
        p->head = head;
    }
    return 0;
}

void cnk_log_producer_append(cnk_log *log, int64_t id, pending_entry *e) {
    producer *p = cnk_map_get(&log->producers, (uint64_t)id);
    CNK_ASSERT(p != NULL && p->head != NULL); /* cnk_log_producer_ready came before */
    window_put(p->head, e);
    p->pending++;
    refused *r = cnk_map_get(&log->refused_by_id, (uint64_t)id);
    if (r) refused_remove(log, r);
    e->producer = p;
}

void cnk_log_producer_commit(cnk_log *log, const pending_entry *e) {
    producer *p = e->producer;
    CNK_ASSERT(p->pending > 0);
    if (p->committed.epoch == NO_EPOCH) {
        log->known++;
        log->shard->producers++;
    }
    const int64_t open = p->committed.open;
    window_put(&p->committed, e);
    if (open < 0 && p->committed.open >= 0) cnk_log_transaction_begun(log, p);
    if (open >= 0 && p->committed.open < 0) cnk_log_transaction_ended(log, p, open, e);
    cnk_list_remove(&p->lru);
    cnk_list_push_back(&log->idle, &p->lru);
    if (--p->pending == 0) {
        CNK_ASSERT(p->head->epoch == NO_EPOCH || cnk_log_windows_equal(&p->committed, p->head));
        head_settle(p);
    }
}

bool cnk_log_producers_exceed(const cnk_log *log, unsigned factor) {
    const cnk_log_shard *shard = log->shard;
    return log->known >= (uint64_t)shard->producers_per_log_max * factor ||
           shard->producers >= (uint64_t)shard->producers_max * factor;
}

bool cnk_log_takes_producer(const cnk_log *log, int64_t id) {
    return id < 0 || cnk_log_producer_newest(log, id)->epoch != NO_EPOCH ||
           !cnk_log_producers_exceed(log, CNK_LOG_LIMIT_FACTOR);
}

uint32_t cnk_log_expirable(const cnk_log *log, int64_t cutoff_ms, int64_t before_offset) {
    const pending_entry e = {.seen = {.timestamp = cutoff_ms, .base_offset = before_offset}};
    uint32_t count = 0;
    for (const cnk_list *it = log->idle.next; it != &log->idle; it = it->next)
        count += expires(newest(CNK_CONTAINER(it, producer, lru)), &e);
    return count;
}

void cnk_log_producers_expire_head(cnk_log *log, const pending_entry *e) {
    producer *p;
    for (size_t it = 0; (p = cnk_map_next(&log->producers, &it)) != NULL;) expire_head(p, e);
}

/* The same producers as when it was appended: all entries before this one are committed by now. */
void cnk_log_producers_expire_commit(cnk_log *log, const pending_entry *e) {
    CNK_LIST_EACH (node, &log->idle) {
        producer *p = CNK_CONTAINER(node, producer, lru);
        if (!expires(&p->committed, e)) continue;
        uncommit(log, p);
        if (p->pending > 0) continue;
        cnk_free(p->head);
        p->head = NULL;
        forget(log, p);
    }
}

void cnk_log_producers_rebuild(cnk_log *log) {
    producer *p;
    for (size_t it = 0; (p = cnk_map_next(&log->producers, &it)) != NULL;) {
        p->pending = 0;
        p->expiring = false;
        if (p->head) *p->head = p->committed;
    }
    for (size_t i = 0; i < log->pending_count; i++) {
        pending_entry *e = pending_at(log, i);
        if (e->command == LOG_COMMAND_EXPIRE) cnk_log_producers_expire_head(log, e);
        if (e->producer) {
            window_put(e->producer->head, e);
            e->producer->pending++;
        }
    }
    /* The map must not change while it is walked: one at a time, from the start. */
    for (size_t it = 0; (p = cnk_map_next(&log->producers, &it)) != NULL;) {
        if (p->pending > 0 || (p->head == NULL && p->committed.epoch != NO_EPOCH)) continue;
        head_settle(p);
        if (p->committed.epoch == NO_EPOCH) {
            forget(log, p);
            it = 0;
        }
    }
}

int cnk_log_producers_list(const cnk_log *log, cnk_log_producer **ret_producers, size_t *ret_count) {
    size_t n = 0;
    cnk_log_producer *rows = cnk_calloc(log->known ? log->known : 1, sizeof *rows);
    if (rows == NULL) return CHRONIK_ENOMEM;
    for (const cnk_list *it = log->idle.next; it != &log->idle; it = it->next, n++) {
        const producer *p = CNK_CONTAINER(it, producer, lru);
        const producer_window *w = &p->committed;
        CNK_ASSERT(n < log->known);
        rows[n] = (cnk_log_producer){.id = p->id,
                                     .last_timestamp = w->timestamp,
                                     .open_offset = w->open,
                                     .last_sequence = w->count > 0 ? w->batch[w->count - 1].last_sequence : -1,
                                     .coordinator_epoch = w->coordinator_epoch,
                                     .epoch = w->epoch};
    }
    *ret_producers = rows;
    *ret_count = n;
    return 0;
}

int cnk_log_producer_restore(cnk_log *log, int64_t id, const producer_window *window) {
    if (cnk_map_get(&log->producers, (uint64_t)id)) return CHRONIK_ECORRUPT;
    producer *p = cnk_calloc(1, sizeof *p);
    if (p == NULL) return CHRONIK_ENOMEM;
    p->id = id;
    p->committed = *window;
    if (cnk_map_put(&log->producers, (uint64_t)id, p) != 0) {
        cnk_free(p);
        return CHRONIK_ENOMEM;
    }
    log->known++;
    log->shard->producers++;
    cnk_list_push_back(&log->idle, &p->lru);
    if (window->open >= 0) cnk_log_transaction_begun(log, p);
    return 0;
}

void cnk_log_producers_free(cnk_log *log) {
    producer *p;
    for (size_t it = 0; (p = cnk_map_next(&log->producers, &it)) != NULL;) {
        cnk_free(p->head);
        cnk_free(p);
    }
    log->shard->producers -= log->known;
    cnk_map_free(&log->producers);
    CNK_LIST_EACH (node, &log->refused) cnk_free(CNK_CONTAINER(node, refused, node));
    cnk_map_free(&log->refused_by_id);
}

/* NULL: no memory. */
static refused *refused_new(cnk_log *log, int64_t id) {
    if (log->refused_count >= CNK_LOG_REFUSED_MAX) refused_remove(log, CNK_CONTAINER(log->refused.next, refused, node));
    refused *r = cnk_calloc(1, sizeof *r);
    if (r == NULL || cnk_map_put(&log->refused_by_id, (uint64_t)id, r) != 0) {
        cnk_free(r);
        return NULL;
    }
    *r = (refused){.id = id, .epoch = NO_EPOCH};
    cnk_list_push_back(&log->refused, &r->node);
    log->refused_count++;
    return r;
}

/* Best effort: without memory the rejection is not remembered, and the producer runs into Kafka's old behaviour. */
void cnk_log_refused(cnk_log *log, const cnk_batch *batch, int code) {
    if (batch->producer_id < 0) return;
    drop_tentative(log);
    refused *r = cnk_map_get(&log->refused_by_id, (uint64_t)batch->producer_id);
    if (r == NULL && (r = refused_new(log, batch->producer_id)) == NULL) return;
    const bool unknown = cnk_log_producer_newest(log, r->id)->epoch == NO_EPOCH;
    const bool behind = batch->producer_epoch < r->epoch ||
                        (batch->producer_epoch == r->epoch && is_later(batch->base_sequence, r->sequence));
    if (code != 0) r->code = code;
    if (behind && unknown == r->unknown) return;
    r->epoch = batch->producer_epoch;
    r->sequence = batch->base_sequence;
    r->unknown = unknown;
    r->repeats = CNK_LOG_REFUSAL_REPEATS;
}

int cnk_log_refusal(cnk_log *log, const cnk_batch *batch) {
    refused *r = cnk_map_get(&log->refused_by_id, (uint64_t)batch->producer_id);
    if (r == NULL || r->code == 0 || r->repeats == 0 || r->epoch != batch->producer_epoch) return CHRONIK_EOUTOFORDER;
    r->repeats--;
    return r->code;
}

bool cnk_log_windows_equal(const producer_window *a, const producer_window *b) {
    if (a->epoch != b->epoch || a->count != b->count || a->open != b->open || a->offset != b->offset ||
        a->coordinator_epoch != b->coordinator_epoch)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (a->batch[i].base_offset != b->batch[i].base_offset ||
            a->batch[i].first_sequence != b->batch[i].first_sequence ||
            a->batch[i].last_sequence != b->batch[i].last_sequence)
            return false;
    return true;
}

static const producer_window *newest(const producer *p) {
    return p->head ? p->head : p->expiring ? &nothing : &p->committed;
}

static bool expires(const producer_window *w, const pending_entry *e) {
    if (w->epoch == NO_EPOCH || w->open >= 0) return false;
    return w->timestamp <= e->seen.timestamp && w->offset < e->seen.base_offset;
}

static void expire_head(producer *p, const pending_entry *e) {
    if (!expires(newest(p), e)) return;
    if (p->head)
        *p->head = nothing;
    else
        p->expiring = true;
}

/* No entry of the producer is pending: what its head says is the committed state, or that it is to be forgotten. */
static void head_settle(producer *p) {
    if (p->head) p->expiring = p->head->epoch == NO_EPOCH && p->committed.epoch != NO_EPOCH;
    cnk_free(p->head);
    p->head = NULL;
}

/* Nothing is known of it any more, but for what its pending entries will leave. */
static void uncommit(cnk_log *log, producer *p) {
    cnk_list_remove(&p->lru);
    cnk_list_remove(&p->open);
    log->known--;
    log->shard->producers--;
    p->committed = nothing;
    p->expiring = false;
}

static const seen_batch *find_seen(const producer_window *w, const cnk_batch *batch, int32_t last) {
    for (size_t i = w->count; i-- > 0;)
        if (w->batch[i].first_sequence == batch->base_sequence && w->batch[i].last_sequence == last)
            return &w->batch[i];
    return NULL;
}

static void window_put(producer_window *w, const pending_entry *e) {
    if (w->epoch != e->epoch) {
        w->epoch = e->epoch;
        w->count = 0;
    }
    w->offset = e->seen.base_offset;
    w->timestamp = e->seen.timestamp;
    if (e->part >= PART_COMMIT) {
        w->coordinator_epoch = e->coordinator_epoch;
        w->open = -1;
        return;
    }
    if (e->part == PART_RECORDS && w->open < 0) w->open = e->seen.base_offset;
    if (e->seen.first_sequence < 0) return;
    if (w->count > 0 && !is_later(e->seen.first_sequence, w->batch[w->count - 1].last_sequence))
        w->count = 0; /* it has begun again after a restore, so its next batches are no duplicates of these */
    if (w->count == CNK_LOG_PRODUCER_BATCHES) {
        memmove(&w->batch[0], &w->batch[1], (CNK_LOG_PRODUCER_BATCHES - 1) * sizeof w->batch[0]);
        w->count--;
    }
    w->batch[w->count++] = e->seen;
}

static void forget(cnk_log *log, producer *p) {
    CNK_ASSERT(p->pending == 0 && p->head == NULL && p->committed.epoch == NO_EPOCH);
    cnk_map_remove(&log->producers, (uint64_t)p->id);
    if (log->tentative == p) log->tentative = NULL;
    cnk_free(p);
}

static void drop_tentative(cnk_log *log) {
    producer *p = log->tentative;
    log->tentative = NULL;
    if (p == NULL || p->pending > 0 || p->committed.epoch != NO_EPOCH) return;
    cnk_free(p->head);
    p->head = NULL;
    forget(log, p);
}

static void refused_remove(cnk_log *log, refused *r) {
    cnk_list_remove(&r->node);
    cnk_map_remove(&log->refused_by_id, (uint64_t)r->id);
    log->refused_count--;
    cnk_free(r);
}

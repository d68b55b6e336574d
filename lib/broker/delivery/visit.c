/* See visit.h, and the rules J1 to J3 in README.md. */
#include "broker/delivery/visit.h"

#include "broker/delivery/acquire.h"
#include "broker/delivery/heads.h"
#include "broker/delivery/keys.h"
#include "broker/delivery/queues.h"
#include "broker/delivery/reasons.h"
#include "broker/delivery/trouble.h"
#include "broker/shard/route.h"
#include "platform/base/mem.h"

/* ---- a part and its queue --------------------------------------------------------------------------------------- */

static int find_partition(const cnk_delivery_part *part, cnk_partition **ret_partition) {
    cnk_route *route = &part->asked->route;
    if (part->owner->stopping) return CHRONIK_ESHUTDOWN;
    if (part->owner->fenced) return CHRONIK_ESTORAGE;
    int rc = cnk_shard_route_partition(part->owner, route->stream, ret_partition);
    if (rc == 0) rc = cnk_shard_route_leads(*ret_partition, -1, &route->leader);
    if (rc != 0) return rc;
    /* Before its first commit, a leader does not know the high watermark. */
    return cnk_replica_role_of((*ret_partition)->replica) == CNK_ROLE_LEADER ? 0 : CHRONIK_ENOTLEADER;
}

/* Only a fetch makes a queue. NULL: there is none, or the part has an error. */
static cnk_share_queue *attach(cnk_delivery_part *part, bool make) {
    cnk_delivery_call *c = part->call;
    const cnk_text group = c->op->group;
    cnk_partition *p = NULL;
    int rc = find_partition(part, &p);
    cnk_share_queue *q = rc == 0 ? cnk_map_get_bytes(&p->queues, group.p, group.len) : NULL;
    if (rc == 0 && q == NULL && make) rc = cnk_delivery_queue_new(p, group, c->tenant, &q);
    part->asked->error = rc;
    c->news |= rc != 0 && rc != part->asked->known_error;
    if (q == NULL) return NULL;
    q->refs++;
    part->queue = q;
    part->doubt = p->confirm.asked + 1; /* any question from now on serves it */
    part->verify = q->state.calls + 1;
    return q;
}

static void stop_waiting(cnk_delivery_part *part) {
    cnk_list_remove(&part->waiter.node);
    if (part->queue->woken == &part->waiter) part->queue->woken = NULL;
}

/* `error` is for acknowledgements that are not committed. */
static void detach(cnk_delivery_part *part, int error) {
    cnk_share_queue *q = part->queue;
    if (q->state.committed < part->ack_version) part->asked->ack_error = error;
    part->queue = NULL;
    part->ack_version = part->waiter.version = 0;
    (void)cnk_delivery_unref(q);
}

/* ---- BEGIN ------------------------------------------------------------------------------------------------------ */

static int describe(const cnk_share_queue *q, cnk_share_counts *ret) {
    const cnk_delivery_window *w = &q->window;
    *ret = (cnk_share_counts){.loaded = true,
                              .start = w->start,
                              .lag = cnk_delivery_lag(q),
                              .locked = w->totals.locked,
                              .delayed = w->totals.delayed,
                              .archiving = w->totals.archiving,
                              .behind = q->order.jobs - (int64_t)(q->order.free.count + q->order.held.count),
                              .stopped = cnk_delivery_stopped(q),
                              .keyless = q->order.keyless,
                              .failing_offset = -1,
                              .full = cnk_delivery_lock_room(q) <= 0 || cnk_delivery_new_room(q) <= 0};
    ret->waiting = ret->lag - ret->locked - ret->delayed - ret->archiving;
    if (ret->behind > ret->waiting) ret->behind = ret->waiting; /* a run may have finished offsets */
    for (size_t i = 0; i < w->count; i++) {
        if (w->spans[i].count <= ret->failing_deliveries || w->spans[i].state == CNK_SHARE_ARCHIVING) continue;
        ret->failing_deliveries = w->spans[i].count;
        ret->failing_offset = w->spans[i].first;
    }
    if (q->letters.why == NULL) return 0;
    const char *why = cnk_strdup(q->letters.why);
    if (why) ret->letter_why = cnk_text_of(why);
    return why ? 0 : CHRONIK_ENOMEM;
}

/* In a cluster, a newer leader may have delivered it. */
static bool cannot_exist(const cnk_share_queue *q, int64_t offset) {
    return q->shard->broker->nodes == NULL && offset >= cnk_log_end(cnk_delivery_log(q));
}

static void acknowledge(cnk_delivery_part *part) {
    cnk_share_part *asked = part->asked;
    cnk_delivery_window *w = &part->queue->window;
    const uint64_t holder = part->call->op->holder;
    cnk_delivery_refresh(part->queue);
    asked->ack_error = cnk_delivery_window_acknowledge(w, holder, asked->acks, asked->ack_count);
    if (asked->ack_error != 0 && cannot_exist(part->queue, asked->acks[asked->ack_count - 1].last))
        asked->ack_error = CHRONIK_EINVALIDREQUEST;
    for (size_t i = 0; asked->ack_error == 0 && i < asked->ack_count; i++)
        cnk_delivery_reason_keep(part->queue, &asked->acks[i]);
    if (asked->release) cnk_delivery_window_release(w, holder);
    cnk_delivery_changed(part->queue);
    if (asked->ack_error != 0) return;
    part->ack_version = part->waiter.version = w->version;
}

static void begin(cnk_delivery_part *part) {
    cnk_share_part *asked = part->asked;
    const cnk_share_queue *q = attach(part, false);
    if (q == NULL || !q->ready) {
        if (asked->ack_count > 0) asked->ack_error = asked->error != 0 ? asked->error : CHRONIK_ERECORDSTATE;
    } else if (part->call->op->describe) {
        asked->error = describe(q, &asked->counts);
    } else if (asked->ack_count > 0 || asked->release) {
        acknowledge(part);
    }
    if (!part->call->op->describe || asked->error != 0) return;

    asked->counts.unfetched = cnk_delivery_trouble_is_unfetched(part->owner, part->call->op->group, q);
    asked->error = cnk_delivery_trouble_describe(part->owner, part->call->op->group, q, &asked->counts.trouble);
}

/* ---- TAKE ------------------------------------------------------------------------------------------------------- */

static bool raise_doubt(cnk_delivery_part *part) { return cnk_shard_route_raise_doubt(part->queue->p, &part->doubt); }

/* Starts all that the part needs before its turn, so that the parts wait side by side. */
static void prepare(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    if (!part->asked->fetch || part->asked->error != 0) return;
    if (part->queue) stop_waiting(part);
    if (part->queue && part->queue->p == NULL) detach(part, CHRONIK_ENOTLEADER);
    cnk_share_queue *q = part->queue ? part->queue : attach(part, true);
    if (q == NULL) return;
    cnk_delivery_refresh(q);
    if (!c->op->keys.action) q->used_ms = q->window.now_ms;
    cnk_delivery_heads_note_fetch(part);
    if (q->state.verified >= part->verify) part->asked->fresh = false;
    if (part->asked->fresh && q->state.wanted < part->verify) {
        q->state.wanted = part->verify;
        cnk_delivery_work_soon(q);
    }
    if (!cnk_delivery_has_records(q) || c->op->watch || c->op->keys.action) return;
    (void)raise_doubt(part);
    c->tour.seen_bytes += c->op->min_bytes > 1 ? cnk_delivery_bytes_available(q, c->op->min_bytes) : 1;
}

/* The part keeps its turn for a while. Otherwise a partition in memory would starve one that needs a read. */
static cnk_list *keep_turn(const cnk_delivery_part *part) {
    part->call->tour.blocked = !part->call->tour.impatient;
    return &part->queue->blocked;
}

/* Returns the list in which the part must wait. NULL: none. */
static cnk_list *take_turn(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    cnk_share_queue *q = part->queue;
    if (!q->ready || part->asked->fresh) return q->state.retry.pause_ms == 0 ? keep_turn(part) : &q->blocked;
    if (c->op->keys.action) return cnk_delivery_keys_turn(part);
    if (cnk_delivery_lock_room(q) <= 0 && q->state.committed < part->ack_version) return keep_turn(part);
    part->asked->has_reserved = q->window.totals.has_reserved;
    if (!cnk_delivery_has_records(q)) return &q->waiting;
    if (c->op->watch) {
        part->asked->available = c->news = true;
        return NULL;
    }
    if (c->tour.seen_bytes < c->op->min_bytes && !c->tour.expired) return &q->blocked;
    if (raise_doubt(part)) return keep_turn(part);

    (q->window.rules.ordered ? cnk_delivery_acquire_heads : cnk_delivery_acquire)(part);
    if (part->asked->acquired_count == 0) return q->read.busy ? keep_turn(part) : &q->waiting;

    part->counts_first = c->op->count_first || q->window.rules.ordered; /* J12 */
    if (part->counts_first) part->waiter.version = q->window.version;
    return NULL;
}

/* The next fetch begins behind the first part that was served, or at an earlier one whose shard comes later in the tour. */
static size_t next_turn(const cnk_delivery_part *served) {
    const cnk_delivery_call *c = served->call;
    const size_t shards = c->shard->broker->shard_count;
    for (const cnk_delivery_part *part = c->parts; part < served; part++)
        if (part->owner && (part->owner->index + shards - c->first_owner) % shards > c->tour.visited)
            return (size_t)(part->asked - c->op->parts);
    return (size_t)(served->asked - c->op->parts) + 1;
}

static void take(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    if (!part->asked->fetch || part->queue == NULL) return;
    const bool is_first = c->records == 0;
    cnk_list *list = c->full || c->tour.blocked ? NULL : take_turn(part);
    if (list) cnk_list_push_back(list, &part->waiter.node);
    if (is_first && c->records > 0) c->op->next = next_turn(part);
    cnk_delivery_wake_next(part->queue);
}

/* ---- SETTLE ----------------------------------------------------------------------------------------------------- */

/* The member will not see its records, so their delivery does not count. */
static void withhold(cnk_delivery_part *part, int error) {
    cnk_share_part *asked = part->asked;
    cnk_share_queue *q = part->queue;
    for (size_t i = 0; q->p && i < asked->acquired_count; i++) {
        const cnk_share_ack ack = {
            .first = asked->acquired[i].first, .last = asked->acquired[i].last, .type = CNK_ACK_UNTAKEN};
        (void)cnk_delivery_window_acknowledge(&q->window, part->call->op->holder, &ack,
                                              1); /* the lock may have expired */
    }
    if (q->p) cnk_delivery_changed(q);
    asked->acquired_count = asked->slice_count = asked->bytes = 0;
    asked->error = error;
}

static void end_keys(cnk_delivery_part *part, int error) {
    cnk_share_part *asked = part->asked;
    const cnk_share_queue *q = part->queue;
    if (asked->error == 0 && (!part->keys.is_done || q->state.committed < part->ack_version))
        asked->error = error != 0 ? error : CHRONIK_ETIMEDOUT;
    if (q->p == NULL || !q->ready) return;

    (void)describe(q, &asked->counts); /* without memory, it only lacks a text */
    (void)cnk_delivery_trouble_describe(part->owner, part->call->op->group, q, &asked->counts.trouble);
}

static void settle(cnk_delivery_part *part) {
    cnk_delivery_call *c = part->call;
    cnk_share_part *asked = part->asked;
    cnk_share_queue *q = part->queue;
    if (q == NULL) return;
    stop_waiting(part);
    if (q->p) cnk_delivery_wake_next(q);
    const int error = q->p ? c->tour.give_up : CHRONIK_ENOTLEADER;
    const bool committed = q->state.committed >= part->waiter.version;
    if (!committed && error == 0) {
        cnk_list_push_back(&q->committing, &part->waiter.node);
        c->tour.blocked = true;
        return;
    }
    const bool deliverable = error == 0 || (error == CHRONIK_ETIMEDOUT && (committed || !part->counts_first));
    if (c->op->keys.action)
        end_keys(part, error);
    else if (asked->acquired_count > 0 && !deliverable)
        withhold(part, error);
    else if (asked->acquired_count == 0 && asked->fetch && q->read.failed)
        asked->error = CHRONIK_ESTORAGE;
    detach(part, error);
}

static void each_part(cnk_delivery_call *c, void (*step)(cnk_delivery_part *part)) {
    for (size_t i = 0; i < c->op->part_count; i++)
        if (c->parts[i].owner == c->tour.at) step(&c->parts[i]);
}

void cnk_delivery_visit(cnk_delivery_call *c) {
    if (c->step == CNK_DELIVERY_TAKE) each_part(c, prepare);
    each_part(c, c->step == CNK_DELIVERY_BEGIN ? begin : c->step == CNK_DELIVERY_TAKE ? take : settle);
}

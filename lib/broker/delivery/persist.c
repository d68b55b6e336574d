/* See persist.h, and the rule J5 in README.md.
 *
 *   OPEN ──the state has no start──► share.auto.offset.reset ──► WRITE ──┐
 *     └──────────────────────────────────────────────────────────────────┴─► ready: WRITE or READ, one at a time
 *
 * Changes during a WRITE share the next one. Nothing is rolled back: after an unknown outcome, the next WRITE is a
 * snapshot with a higher number. Another opener means a new leader or a reset, so the queue is dropped. Nobody tells
 * it of a reset or a deletion, so a queue that has unfinished records and nothing to write asks with a READ. */
#include "broker/delivery/persist.h"

#include "broker/request/op_offsets.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/group_settings.h"

typedef struct seek {
    cnk_list_offsets op;
    cnk_list_offsets_part part;
    int64_t end; /* of the log, before the search */
} seek;

static void step_ended(cnk_share_queue *q, int error) {
    q->state.error = error;
    if (error == 0)
        q->state.retry = (cnk_queue_retry){0};
    else
        cnk_delivery_retry_later(q, &q->state.retry);
    cnk_delivery_wake_all(&q->blocked);
    cnk_delivery_work_soon(q);
}

/* ---- the first start -------------------------------------------------------------------------------------------- */

static void set_start(cnk_share_queue *q, int64_t start) {
    (void)cnk_delivery_window_load(&q->window, start, NULL, 0, 0); /* needs no memory */
    q->loaded = true;
    q->window.version++;
    cnk_delivery_changed(q); /* an ordered queue's index begins there too */
    step_ended(q, 0);
}

static void sought(cnk_list_offsets *op) {
    seek *s = CNK_CONTAINER(op, seek, op);
    cnk_share_queue *q = op->arg;
    q->state.seeking = false;
    if (cnk_delivery_unref(q)) {
        cnk_delivery_refresh(q);
        if (s->part.error == 0)
            set_start(q, s->part.offset >= 0 ? s->part.offset : s->end);
        else
            step_ended(q, s->part.error);
    }
    cnk_free(s);
}

static void seek_age(cnk_share_queue *q, int64_t age_ms) {
    const int64_t now_ms = cnk_shard_wall_ms(q->shard);
    seek *s = cnk_malloc(sizeof *s);
    if (s == NULL) {
        step_ended(q, CHRONIK_ENOMEM);
        return;
    }
    *s = (seek){.op = {.parts = &s->part, .part_count = 1, .done = sought, .arg = q},
                .part = {.route = {.topic_id = q->p->topic_id, .partition = q->p->number},
                         .leader_epoch = -1,
                         .timestamp = now_ms > age_ms ? now_ms - age_ms : 0},
                .end = cnk_delivery_end(q)};
    q->state.seeking = true;
    q->refs++;
    const int rc = cnk_broker_list_offsets(q->shard, &s->op);
    if (rc < 0) s->part.error = rc;
    if (rc != CNK_PENDING) sought(&s->op);
}

static void find_start(cnk_share_queue *q) {
    const int64_t reset = cnk_meta_group_settings(q->shard->image, q->group).reset;
    if (reset >= 0)
        seek_age(q, reset);
    else
        set_start(q, reset == CNK_SHARE_RESET_LATEST ? cnk_delivery_end(q) : cnk_log_start(cnk_delivery_log(q)));
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static int opened(cnk_share_queue *q, const cnk_share_stored *s) {
    if (s->start >= 0) {
        const int rc =
            cnk_delivery_window_load(&q->window, s->start, s->ranges, s->range_count, cnk_shard_wall_ms(q->shard));
        if (rc != 0) return rc;
        q->loaded = q->ready = true;
        cnk_delivery_changed(q);
    }
    q->state.opened = true;
    q->state.number = s->number;
    return 0;
}

static void written(cnk_share_queue *q) {
    CNK_ASSERT(q->loaded && q->state.committed < q->state.sent);
    q->state.unknown = false;
    q->state.committed = q->state.sent;
    q->state.finished_committed = q->state.finished_sent;
    q->ready = true;
    cnk_counter_add(&q->shard->delivery->stats[CNK_QUEUE_WRITES], 1);
    cnk_delivery_wake_committed(q);
}

static bool is_fenced(const cnk_share_queue *q, const cnk_share_state_request *call) {
    const int error = call->head.error;
    if (call->head.kind == CNK_SHARE_STATE_WRITE) return error == CHRONIK_EFENCED;
    if (call->head.kind == CNK_SHARE_STATE_OPEN) return false; /* a new queue would ask again without a pause */
    return error == CHRONIK_ENOTFOUND || (error == 0 && call->ret.opener != q->state.opener);
}

static void take_answer(cnk_share_queue *q, const cnk_share_state_request *call) {
    int error = call->head.error;
    cnk_delivery_refresh(q);
    if (error == 0 && call->head.kind == CNK_SHARE_STATE_OPEN) error = opened(q, &call->ret);
    if (error == 0 && call->head.kind == CNK_SHARE_STATE_WRITE) written(q);
    if (error == 0) q->state.verified = q->state.calls;
    step_ended(q, error);
}

static void call_end(cnk_share_queue *q) {
    cnk_free((void *)(uintptr_t)q->state.op.call.ranges);
    q->state.calling = false;
    (void)cnk_delivery_unref(q);
}

static void answered(cnk_share_state_call *op) {
    cnk_share_queue *q = op->arg;
    if (q->p && is_fenced(q, &op->call)) cnk_delivery_drop(q);
    if (q->p) take_answer(q, &op->call);
    cnk_broker_share_state_end(op);
    call_end(q);
}

static void call(cnk_share_queue *q, cnk_share_state_request request) {
    CNK_ASSERT(!q->state.calling && !q->state.seeking);
    request.head.key = q->group;
    request.topic_id = q->p->topic_id;
    request.partition = q->p->number;
    request.leader_epoch = (int32_t)cnk_replica_term(q->p->replica);
    request.opener = q->state.opener;
    q->state.op = (cnk_share_state_call){.call = request, .done = answered, .arg = q};
    q->state.calling = true;
    q->state.calls++;
    q->state.called_ms = q->window.now_ms;
    q->refs++;
    const int rc = cnk_broker_share_state(q->shard, &q->state.op);
    if (rc == CNK_DONE) {
        answered(&q->state.op);
    } else if (rc < 0) {
        step_ended(q, rc);
        call_end(q);
    }
}

static void open_state(cnk_share_queue *q) {
    const chronik_io *io = q->shard->broker->io;
    io->entropy(io->entropy_self, &q->state.opener, sizeof q->state.opener);
    q->state.opener |= 1;
    call(q, (cnk_share_state_request){.head.kind = CNK_SHARE_STATE_OPEN});
}

static void write_state(cnk_share_queue *q) {
    cnk_delivery_window *w = &q->window;
    cnk_share_range *ranges = cnk_malloc((w->count + 1) * sizeof *ranges);
    if (ranges == NULL) {
        step_ended(q, CHRONIK_ENOMEM);
        return;
    }
    const bool snapshot = q->state.unknown || w->totals.changed > CNK_SHARE_UPDATE_RANGES_MAX;
    const size_t count = cnk_delivery_window_store(w, snapshot, cnk_shard_wall_ms(q->shard), ranges);
    q->state.unknown = true;
    q->state.sent = w->version;
    q->state.finished_sent = w->finished;
    call(q, (cnk_share_state_request){.head.kind = CNK_SHARE_STATE_WRITE,
                                      .number = ++q->state.number,
                                      .snapshot = snapshot,
                                      .start = w->start,
                                      .ranges = ranges,
                                      .range_count = count});
}

int64_t cnk_delivery_check_ms(const cnk_share_queue *q) {
    return q->window.totals.unfinished > 0 ? q->state.called_ms + CNK_DELIVERY_CHECK_MS : CNK_WINDOW_NEVER;
}

void cnk_delivery_persist(cnk_share_queue *q) {
    if (q->state.calling || q->state.seeking || q->window.now_ms < q->state.retry.at_ms) return;
    if (!q->state.opened)
        open_state(q);
    else if (!q->loaded)
        find_start(q);
    else if (q->state.committed < q->window.version)
        write_state(q);
    else if (q->state.verified < q->state.wanted || cnk_delivery_check_ms(q) <= q->window.now_ms)
        call(q, (cnk_share_state_request){.head.kind = CNK_SHARE_STATE_READ});
}

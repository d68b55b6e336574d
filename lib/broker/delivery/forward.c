/* See forward.h. */
#include "broker/delivery/forward.h"

#include "broker/delivery/call.h"
#include "broker/shard/slowness.h"
#include "platform/base/mem.h"

enum { ANSWER_BYTES_MAX = 4 << 20, LINK_MS = 2000, REFUSALS_MS = 3000 };

typedef struct args {
    cnk_share_op op;
    cnk_share_part part;
} args;

typedef struct far_share {
    cnk_forward call;
    cnk_forward_pause leader_changed;
    bool abandoned;
    cnk_share_op *op;
    args question, answer;
} far_share;

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

static void answered(cnk_forward *call) {
    far_share *f = CNK_CONTAINER(call, far_share, call);
    cnk_share_part *part = f->op->parts;
    cnk_request_forward_pause_clear(&f->leader_changed);
    if (call->error == 0) {
        f->answer.part.route = part->route;
        *part = f->answer.part;
        part->slices = &call->ret_payload;
        part->bytes = (uint32_t)call->ret_payload.iov_len;
        part->slice_count = part->bytes > 0;
    } else {
        part->error = f->abandoned ? CHRONIK_ELEADERUNAVAILABLE : call->error;
        if (part->ack_count > 0) part->ack_error = part->error;
    }
    f->op->done(f->op);
}

static void abandon(cnk_forward_pause *pause) {
    far_share *f = CNK_CONTAINER(pause, far_share, leader_changed);
    f->abandoned = true;
    cnk_request_forward_cancel(&f->call);
}

int cnk_delivery_forward(cnk_shard *shard, cnk_share_op *op) {
    const uint64_t most_ms = (uint64_t)(op->max_wait_ms > 0 ? op->max_wait_ms : 0) + CNK_SHARE_COMMIT_MS + LINK_MS +
                             2 * cnk_shard_slowness_ms(shard);
    far_share *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    f->op = op;
    f->question = f->answer = (args){*op, *op->parts};
    f->leader_changed.over = abandon;
    f->call = (cnk_forward){.row = &cnk_delivery_row,
                            .context = op->context,
                            .route = &op->parts->route,
                            .question = &f->question,
                            .answer = &f->answer,
                            .refusals_ms = op->parts->ack_count > 0 || !op->parts->fetch ? REFUSALS_MS : 0,
                            .deadline_ns = op->context->deadline_ns ? 0 : cnk_shard_now_ns(shard) + most_ms * 1000000,
                            .done = answered};
    const int rc = cnk_request_forward(shard, &f->call);
    if (rc != 0) {
        cnk_free(f);
        return rc;
    }
    if (f->call.route->leader.id >= 0) (void)cnk_request_forward_await_leader(shard, &f->leader_changed, f->call.route);
    op->forward = &f->call;
    return CNK_PENDING;
}

void cnk_delivery_forward_end(cnk_share_op *op) {
    cnk_request_forward_end(op->forward);
    cnk_free(CNK_CONTAINER(op->forward, far_share, call));
    op->forward = NULL;
}

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

static int may(const cnk_context *context, const cnk_meta_topic *topic, const void *asked) {
    const cnk_share_op *op = &((const args *)asked)->op;
    const cnk_right right = cnk_delivery_right(op);
    if (op->group.p == NULL) return CHRONIK_EINVALIDGROUP;
    const int rc = cnk_request_forward_needs(context, right, CNK_RESOURCE_GROUP, op->group);
    return rc != 0 ? rc
                   : cnk_request_forward_needs(context, right, CNK_RESOURCE_TOPIC,
                                               (cnk_text){topic->name, topic->name_len});
}

static void served(cnk_share_op *op) {
    cnk_share_part *part = op->parts;
    if (part->error == CHRONIK_ESHUTDOWN) part->error = CHRONIK_ENOTLEADER; /* the caller's node goes on */
    if (part->ack_error == CHRONIK_ESHUTDOWN) part->ack_error = CHRONIK_ENOTLEADER;
    cnk_request_forward_answer(op->arg, 0, part->slices, part->slice_count);
}

static void serve(cnk_forwarded *call) {
    args *a = call->args;
    a->part.route = call->route;
    a->op.context = &call->context;
    a->op.parts = &a->part;
    a->op.part_count = 1;
    a->op.remote = true;
    a->op.done = served;
    a->op.arg = call;
    if (a->op.bytes_max > ANSWER_BYTES_MAX) a->op.bytes_max = ANSWER_BYTES_MAX;
    const int rc = cnk_broker_share(call->shard, &a->op);
    if (rc == CNK_DONE) served(&a->op);
    if (rc < 0) cnk_request_forward_answer(call, rc, NULL, 0);
}

static void cancel(cnk_forwarded *call) { cnk_broker_share_cancel(&((args *)call->args)->op); }
static void end(cnk_forwarded *call) { cnk_broker_share_end(&((args *)call->args)->op); }

static const cnk_field ack_fields[] = {
    {CNK_FIELD(1, INT, cnk_share_ack, first)},    {CNK_FIELD(2, INT, cnk_share_ack, last)},
    {CNK_FIELD(3, UINT, cnk_share_ack, type)},    {CNK_FIELD(4, BOOL, cnk_share_ack, own_delay)},
    {CNK_FIELD(5, INT, cnk_share_ack, delay_ms)}, {CNK_FIELD(6, BOOL, cnk_share_ack, begun)},
    {CNK_FIELD(7, BOOL, cnk_share_ack, strict)},  {CNK_FIELD(8, TEXT, cnk_share_ack, reason)},
    {CNK_FIELD(9, INT, cnk_share_ack, claim)},    {0},
};

static const cnk_field asked_fields[] = {
    {CNK_FIELD(1, TEXT, args, op.group)},
    {CNK_FIELD(2, UINT, args, op.holder)},
    {CNK_FIELD(3, INT, args, op.max_wait_ms)},
    {CNK_FIELD(4, UINT, args, op.min_bytes)},
    {CNK_FIELD(5, UINT, args, op.bytes_max)},
    {CNK_FIELD(6, INT, args, op.records_max)},
    {CNK_FIELD(7, INT, args, op.range_records)},
    {CNK_FIELD(8, BOOL, args, op.exact)},
    {CNK_FIELD(9, BOOL, args, op.count_first)},
    {CNK_FIELD(10, BOOL, args, op.watch)},
    {CNK_FIELD(11, BOOL, args, op.describe)},
    {CNK_FIELD_ITEMS(12, args, part.acks, part.ack_count, ack_fields)},
    {CNK_FIELD(13, BOOL, args, part.release)},
    {CNK_FIELD(14, BOOL, args, part.fetch)},
    {CNK_FIELD(15, BOOL, args, part.fresh)},
    {CNK_FIELD(16, UINT, args, op.keys.action), .must = true, .limit = CNK_KEYS_ACTIONS},
    {CNK_FIELD(17, TEXT, args, op.keys.key)},
    {CNK_FIELD(18, BOOL, args, op.keys.has_offset)},
    {CNK_FIELD(19, INT, args, op.keys.offset)},
    {0},
};

static const cnk_field acquired_fields[] = {
    {CNK_FIELD(1, INT, cnk_share_acquired, first)},
    {CNK_FIELD(2, INT, cnk_share_acquired, last)},
    {CNK_FIELD(3, INT, cnk_share_acquired, deliveries)},
    {0},
};

static const cnk_field key_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_share_key, key)},
    {CNK_FIELD(2, INT, cnk_share_key, key_bytes)},
    {CNK_FIELD(3, INT, cnk_share_key, offset)},
    {CNK_FIELD(4, INT, cnk_share_key, timestamp_ms)},
    {CNK_FIELD(5, INT, cnk_share_key, behind)},
    {CNK_FIELD(6, INT, cnk_share_key, deliveries)},
    {CNK_FIELD(7, UINT, cnk_share_key, state), .limit = CNK_KEY_STATES},
    {CNK_FIELD(8, TEXT, cnk_share_key, reason)},
    {0},
};

static const cnk_field answered_fields[] = {
    {CNK_FIELD(1, ERROR, args, part.error)},
    {CNK_FIELD(2, ERROR, args, part.ack_error)},
    {CNK_FIELD_ITEMS(3, args, part.acquired, part.acquired_count, acquired_fields)},
    {CNK_FIELD(4, BOOL, args, part.fresh)},
    {CNK_FIELD(5, BOOL, args, part.available)},
    {CNK_FIELD(6, BOOL, args, part.counts.loaded)},
    {CNK_FIELD(7, INT, args, part.counts.start)},
    {CNK_FIELD(8, INT, args, part.counts.lag)},
    {CNK_FIELD(9, INT, args, part.counts.waiting)},
    {CNK_FIELD(10, INT, args, part.counts.locked)},
    {CNK_FIELD(11, INT, args, part.counts.delayed)},
    {CNK_FIELD(12, INT, args, part.counts.archiving)},
    {CNK_FIELD(13, INT, args, part.counts.failing_offset)},
    {CNK_FIELD(14, INT, args, part.counts.failing_deliveries)},
    {CNK_FIELD(15, BOOL, args, part.counts.full)},
    {CNK_FIELD(16, TEXT, args, part.counts.letter_why)},
    {CNK_FIELD(17, TEXT, args, part.counts.trouble)},
    {CNK_FIELD(18, BOOL, args, part.counts.unfetched)},
    {CNK_FIELD(19, INT, args, part.counts.behind)},
    {CNK_FIELD(20, INT, args, part.counts.stopped)},
    {CNK_FIELD(21, INT, args, part.counts.keyless)},
    {CNK_FIELD_ITEMS(22, args, part.keys, part.key_count, key_fields)},
    {CNK_FIELD(23, INT, args, part.keys_found)},
    {0},
};

const cnk_forward_row cnk_delivery_row = {.kind = CNK_FORWARD_SHARE,
                                          .asked = asked_fields,
                                          .answered = answered_fields,
                                          .args_size = sizeof(args),
                                          .may = may,
                                          .serve = serve,
                                          .cancel = cancel,
                                          .end = end};

/* The rows of ListOffsets, Describe, DeleteRecords and measuring. Each part is a call of its own, and the leader runs it as an
 * operation with one part.
 *
 * Owner: the operation's home shard; at the leader, the shard that serves the call. */
#include "broker/request/forward_partitions.h"

#include "broker/request/measure.h"

typedef struct offsets_args {
    cnk_list_offsets op;
    cnk_list_offsets_part part;
} offsets_args;

typedef struct describe_args {
    cnk_describe op;
    cnk_describe_part part;
} describe_args;

typedef struct delete_args {
    cnk_delete_records op;
    cnk_delete_records_part part;
} delete_args;

typedef struct measure_args {
    cnk_measure op;
    cnk_measure_part part;
} measure_args;

typedef struct far_part {
    cnk_forward call;
    cnk_list node; /* in op->forwarded */
    cnk_op *op;
    int *error;                            /* the part's */
    int (*take)(const struct far_part *f); /* copies a good answer into the part; returns its error */
    union {
        offsets_args offsets;
        describe_args describe;
        delete_args delete_;
        measure_args measure;
    } args;
} far_part;

/* ---- any part --------------------------------------------------------------------------------------------------- */

static void part_done(cnk_forward *call) {
    far_part *f = CNK_CONTAINER(call, far_part, call);
    *f->error = call->error != 0 ? call->error : f->take(f);
    cnk_list_remove(&f->node);
    cnk_request_forward_end(call);
    cnk_op_part_home(f->op);
    cnk_free(f);
}

/* NULL: the part is not forwarded, and *error is its answer. */
static far_part *part_new(cnk_op *op, const cnk_context *context, cnk_route *route, int *error) {
    if (!cnk_request_forwards(op->home, context) || !cnk_request_forward_mends(*error)) return NULL;
    far_part *f = op->canceled ? NULL : cnk_calloc(1, sizeof *f);
    if (f == NULL) {
        *error = op->canceled ? CHRONIK_ECANCELED : CHRONIK_ENOMEM;
        return NULL;
    }
    f->call =
        (cnk_forward){.context = context, .route = route, .question = &f->args, .answer = &f->args, .done = part_done};
    f->op = op;
    f->error = error;
    return f;
}

static void part_send(far_part *f, const cnk_forward_row *row, int (*take)(const far_part *f)) {
    f->call.row = row;
    f->take = take;
    *f->error = cnk_request_forward(f->op->home, &f->call);
    if (*f->error != 0) {
        cnk_free(f);
        return;
    }
    f->op->open++;
    cnk_list_push_back(&f->op->forwarded, &f->node);
}

void cnk_request_forward_parts_cancel(cnk_op *op) {
    op->canceled = true;
    if (!cnk_list_linked(&op->forwarded)) return;
    CNK_LIST_EACH (node, &op->forwarded) cnk_request_forward_cancel(&CNK_CONTAINER(node, far_part, node)->call);
}

/* At the leader: `rc` is the result of starting the operation. */
static void started(cnk_forwarded *call, int rc, const int *error) {
    if (rc != CNK_PENDING) cnk_request_forward_answer(call, rc < 0 ? rc : *error, NULL, 0);
}

/* ---- offsets ---------------------------------------------------------------------------------------------------- */

static int offsets_take(const far_part *f) {
    cnk_list_offsets_part *part = CNK_CONTAINER(f->error, cnk_list_offsets_part, error);
    const cnk_list_offsets_part *from = &f->args.offsets.part;
    part->offset = from->offset;
    part->record_timestamp = from->record_timestamp;
    part->start = from->start;
    part->offset_epoch = from->offset_epoch;
    part->behind_ms = from->behind_ms;
    part->link_lag = from->link_lag;
    return 0;
}

void cnk_request_forward_offsets(cnk_list_offsets_part *part) {
    far_part *f = part_new(&part->op->head, part->op->context, &part->route, &part->error);
    if (f == NULL) return;
    f->args.offsets = (offsets_args){*part->op, *part};
    part_send(f, &cnk_request_offsets_row, offsets_take);
}

static void offsets_done(cnk_list_offsets *op) { cnk_request_forward_answer(op->arg, op->parts->error, NULL, 0); }

static void offsets_serve(cnk_forwarded *call) {
    offsets_args *a = call->args;
    a->part.route = call->route;
    a->part.leader_epoch = call->leader_epoch;
    a->op.context = &call->context;
    a->op.parts = &a->part;
    a->op.part_count = 1;
    a->op.done = offsets_done;
    a->op.arg = call;
    started(call, cnk_broker_list_offsets(call->shard, &a->op), &a->part.error);
}

static const cnk_field offsets_asked[] = {
    {CNK_FIELD(1, INT, offsets_args, part.timestamp)},
    {CNK_FIELD(2, INT, offsets_args, part.asked_epoch)},
    {CNK_FIELD(3, BOOL, offsets_args, op.read_committed)},
    {CNK_FIELD(4, BOOL, offsets_args, op.current)},
    {0},
};

static const cnk_field offsets_answered[] = {
    {CNK_FIELD(1, INT, offsets_args, part.offset)},
    {CNK_FIELD(2, INT, offsets_args, part.record_timestamp)},
    {CNK_FIELD(3, INT, offsets_args, part.start)},
    {CNK_FIELD(4, INT, offsets_args, part.offset_epoch)},
    {CNK_FIELD(5, INT, offsets_args, part.behind_ms)},
    {CNK_FIELD(6, INT, offsets_args, part.link_lag)},
    {0},
};

const cnk_forward_row cnk_request_offsets_row = {.kind = CNK_FORWARD_OFFSETS,
                                                 .asked = offsets_asked,
                                                 .answered = offsets_answered,
                                                 .args_size = sizeof(offsets_args),
                                                 .repeats = true,
                                                 .right = CNK_RIGHT_DESCRIBE,
                                                 .serve = offsets_serve};

/* ---- describing ------------------------------------------------------------------------------------------------- */

static int describe_take(const far_part *f) {
    cnk_describe_part *part = CNK_CONTAINER(f->error, cnk_describe_part, error);
    const cnk_describe_part *from = &f->args.describe.part;
    if (from->producer_count > 0) {
        part->producers = cnk_memdup(from->producers, from->producer_count * sizeof *from->producers);
        if (part->producers == NULL) return CHRONIK_ENOMEM;
    }
    part->producer_count = from->producer_count;
    part->bytes = from->bytes;
    return 0;
}

void cnk_request_forward_describe(cnk_describe_part *part) {
    far_part *f = part_new(&part->op->head, part->op->context, &part->route, &part->error);
    if (f == NULL) return;
    f->args.describe.op.producers = part->op->producers;
    part_send(f, &cnk_request_describe_row, describe_take);
}

static int describe_may(const cnk_context *context, const cnk_meta_topic *topic, const void *args) {
    if (!((const describe_args *)args)->op.producers) return 0;
    return cnk_request_forward_needs(context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC,
                                     (cnk_text){topic->name, topic->name_len});
}

static void describe_done(cnk_describe *op) { cnk_request_forward_answer(op->arg, op->parts->error, NULL, 0); }

static void describe_serve(cnk_forwarded *call) {
    describe_args *a = call->args;
    a->part.route = call->route;
    a->op.context = &call->context;
    a->op.parts = &a->part;
    a->op.part_count = 1;
    a->op.done = describe_done;
    a->op.arg = call;
    started(call, cnk_broker_describe(call->shard, &a->op), &a->part.error);
}

static void describe_end(cnk_forwarded *call) { cnk_broker_describe_end(&((describe_args *)call->args)->op); }

static const cnk_field producer_fields[] = {
    {CNK_FIELD(1, INT, cnk_log_producer, id)},
    {CNK_FIELD(2, INT, cnk_log_producer, epoch)},
    {CNK_FIELD(3, INT, cnk_log_producer, last_timestamp)},
    {CNK_FIELD(4, INT, cnk_log_producer, last_sequence)},
    {CNK_FIELD(5, INT, cnk_log_producer, open_offset)},
    {CNK_FIELD(6, INT, cnk_log_producer, coordinator_epoch)},
    {0},
};

static const cnk_field describe_asked[] = {{CNK_FIELD(1, BOOL, describe_args, op.producers)}, {0}};

static const cnk_field describe_answered[] = {
    {CNK_FIELD(1, UINT, describe_args, part.bytes)},
    {CNK_FIELD_ITEMS(2, describe_args, part.producers, part.producer_count, producer_fields)},
    {0},
};

const cnk_forward_row cnk_request_describe_row = {.kind = CNK_FORWARD_DESCRIBE,
                                                  .asked = describe_asked,
                                                  .answered = describe_answered,
                                                  .args_size = sizeof(describe_args),
                                                  .repeats = true,
                                                  .right = CNK_RIGHT_DESCRIBE,
                                                  .may = describe_may,
                                                  .serve = describe_serve,
                                                  .end = describe_end};

/* ---- deleting records ------------------------------------------------------------------------------------------- */

static int delete_take(const far_part *f) {
    CNK_CONTAINER(f->error, cnk_delete_records_part, error)->low_watermark = f->args.delete_.part.low_watermark;
    return 0;
}

void cnk_request_forward_delete_records(cnk_delete_records_part *part) {
    far_part *f = part_new(&part->op->head, part->op->context, &part->route, &part->error);
    if (f == NULL) return;
    f->args.delete_.part.offset = part->offset;
    part_send(f, &cnk_request_delete_records_row, delete_take);
}

static void delete_done(cnk_delete_records *op) { cnk_request_forward_answer(op->arg, op->parts->error, NULL, 0); }

static void delete_serve(cnk_forwarded *call) {
    delete_args *a = call->args;
    a->part.route = call->route;
    a->op = (cnk_delete_records){
        .context = &call->context, .parts = &a->part, .part_count = 1, .done = delete_done, .arg = call};
    started(call, cnk_broker_delete_records(call->shard, &a->op), &a->part.error);
}

static const cnk_field delete_asked[] = {{CNK_FIELD(1, INT, delete_args, part.offset)}, {0}};
static const cnk_field delete_answered[] = {{CNK_FIELD(1, INT, delete_args, part.low_watermark)}, {0}};

const cnk_forward_row cnk_request_delete_records_row = {.kind = CNK_FORWARD_DELETE_RECORDS,
                                                        .asked = delete_asked,
                                                        .answered = delete_answered,
                                                        .args_size = sizeof(delete_args),
                                                        .repeats = true,
                                                        .right = CNK_RIGHT_DELETE,
                                                        .serve = delete_serve};

/* ---- measuring -------------------------------------------------------------------------------------------------- */

static int measure_take(const far_part *f) {
    cnk_measure_part *part = CNK_CONTAINER(f->error, cnk_measure_part, error);
    const cnk_measure_part *from = &f->args.measure.part;
    part->start = from->start;
    part->offsets = from->offsets;
    part->bytes = from->bytes;
    part->expiring_offsets = from->expiring_offsets;
    part->expiring_bytes = from->expiring_bytes;
    return 0;
}

void cnk_request_forward_measure(cnk_measure_part *part) {
    far_part *f = part_new(&part->op->head, part->op->context, &part->route, &part->error);
    if (f == NULL) return;
    f->args.measure.part = *part;
    part_send(f, &cnk_request_measure_row, measure_take);
}

static void measure_done(cnk_measure *op) { cnk_request_forward_answer(op->arg, op->parts->error, NULL, 0); }

static void measure_serve(cnk_forwarded *call) {
    measure_args *a = call->args;
    a->part.route = call->route;
    a->op =
        (cnk_measure){.context = &call->context, .parts = &a->part, .part_count = 1, .done = measure_done, .arg = call};
    started(call, cnk_broker_measure(call->shard, &a->op), &a->part.error);
}

static const cnk_field measure_asked[] = {
    {CNK_FIELD(1, INT, measure_args, part.retention_ms)},
    {CNK_FIELD(2, INT, measure_args, part.retention_bytes)},
    {0},
};

static const cnk_field measure_answered[] = {
    {CNK_FIELD(1, INT, measure_args, part.offsets)},
    {CNK_FIELD(2, UINT, measure_args, part.bytes)},
    {CNK_FIELD(3, INT, measure_args, part.expiring_offsets)},
    {CNK_FIELD(4, UINT, measure_args, part.expiring_bytes)},
    {CNK_FIELD(5, INT, measure_args, part.start)},
    {0},
};

const cnk_forward_row cnk_request_measure_row = {.kind = CNK_FORWARD_MEASURE,
                                                 .asked = measure_asked,
                                                 .answered = measure_answered,
                                                 .args_size = sizeof(measure_args),
                                                 .repeats = true,
                                                 .right = CNK_RIGHT_DESCRIBE,
                                                 .find = cnk_request_measure_find,
                                                 .serve = measure_serve};

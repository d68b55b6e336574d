/* The leader's end of a forwarded batch. produce_flight.c is the other end. Owner: the shard that got the call. */
#include "broker/request/forward_produce.h"

#include "broker/request/op_produce.h"

enum { FAULTS_MAX = 1000 }; /* in one answer */

typedef struct served {
    cnk_produce_args args; /* first, for the tables */
    cnk_produce op;
    cnk_produce_part part;
} served;

static const cnk_field asked[] = {{CNK_FIELD(1, TEXT, cnk_produce_args, transactional_id), .must = true},
                                  {CNK_FIELD(2, BOOL, cnk_produce_args, sequenced), .must = true},
                                  {CNK_FIELD(3, BOOL, cnk_produce_args, compares), .must = true},
                                  {CNK_FIELD(4, INT, cnk_produce_args, expected_end), .must = true},
                                  {CNK_FIELD(5, UINT, cnk_produce_args, key), .must = true},
                                  {CNK_FIELD(6, UINT, cnk_produce_args, key_tag), .must = true},
                                  {CNK_FIELD(7, BOOL, cnk_produce_args, only_looks), .must = true},
                                  {CNK_FIELD(8, UINT, cnk_produce_args, key_body)},
                                  {CNK_FIELD(9, INT, cnk_produce_args, key_partitions)},
                                  {0}};

static const cnk_field fault[] = {
    {CNK_FIELD(1, INT, cnk_record_verdict, record)}, {CNK_FIELD(2, TEXT, cnk_record_verdict, text)}, {0}};

static const cnk_field answered[] = {{CNK_FIELD(1, BOOL, cnk_produce_args, appended), .must = true},
                                     {CNK_FIELD(2, INT, cnk_produce_args, base_offset)},
                                     {CNK_FIELD(3, INT, cnk_produce_args, append_time_ms)},
                                     {CNK_FIELD(4, INT, cnk_produce_args, start_offset)},
                                     {CNK_FIELD(5, INT, cnk_produce_args, end_offset)},
                                     {CNK_FIELD(6, INT, cnk_produce_args, duplicate_count), .must = true},
                                     {CNK_FIELD(7, TEXT, cnk_produce_args, why)},
                                     {CNK_FIELD_ITEMS(8, cnk_produce_args, faults, fault_count, fault)},
                                     {CNK_FIELD(9, UINT, cnk_produce_args, duplicate_body)},
                                     {0}};

static int may(const cnk_context *context, const cnk_meta_topic *topic, const void *args) {
    const cnk_text id = ((const cnk_produce_args *)args)->transactional_id;
    (void)topic;
    return id.p ? cnk_request_forward_needs(context, CNK_RIGHT_WRITE, CNK_RESOURCE_TXN_ID, id) : 0;
}

/* Without memory the answer only has the first fault's sentence. */
static void list_faults(served *s) {
    const cnk_produce_part *part = &s->part;
    cnk_produce_args *args = &s->args;
    args->why = cnk_text_of(part->error_text);
    args->faults = cnk_calloc(part->fault_count + 1, sizeof *args->faults);
    for (; args->faults && args->fault_count < part->fault_count && args->fault_count < FAULTS_MAX;
         args->fault_count++) {
        const cnk_record_fault *f = &part->faults[args->fault_count];
        args->faults[args->fault_count] = (cnk_record_verdict){f->record, cnk_text_of(f->text)};
    }
}

static void on_done(cnk_produce *op) {
    served *s = CNK_CONTAINER(op, served, op);
    const cnk_produce_part *part = &s->part;
    s->args.appended = part->index != 0;
    s->args.base_offset = part->base_offset;
    s->args.append_time_ms = part->append_time ? part->log_append_time_ms : -1; /* a duplicate has one on any topic */
    s->args.start_offset = part->log_start_offset;
    s->args.end_offset = part->end_offset;
    s->args.duplicate_count = part->duplicate_count;
    s->args.duplicate_body = part->duplicate_body;
    if (part->faults) list_faults(s);
    cnk_request_forward_answer(op->arg, part->error, NULL, 0);
}

static void end(cnk_forwarded *call) {
    served *s = call->args;
    cnk_free(s->args.faults);
    cnk_free(s->part.faults);
}

static void serve(cnk_forwarded *call) {
    served *s = call->args;
    s->part = (cnk_produce_part){.route = call->route,
                                 .data = call->payload.iov_base,
                                 .len = (uint32_t)call->payload.iov_len,
                                 .compares = s->args.compares,
                                 .expected_end = s->args.expected_end,
                                 .pinned = true,
                                 .leader_epoch = call->leader_epoch};
    s->op = (cnk_produce){.context = &call->context,
                          .acks = -1,
                          .timeout_ms = CNK_FORWARD_TIMEOUT_MS,
                          .version = CNK_PRODUCE_VERSION_INTERNAL,
                          .transactional_id = s->args.transactional_id,
                          .key = s->args.key,
                          .key_tag = s->args.key_tag,
                          .key_body = s->args.key_body,
                          .key_partitions = s->args.key_partitions,
                          .only_looks = s->args.only_looks,
                          .list_faults = true,
                          .forwarded = true,
                          .sequenced = s->args.sequenced,
                          .parts = &s->part,
                          .part_count = 1,
                          .done = on_done,
                          .arg = call};
    const int rc = cnk_broker_produce(call->shard, &s->op);
    if (rc < 0) s->part.error = rc;
    if (rc != CNK_PENDING) on_done(&s->op);
}

static void cancel(cnk_forwarded *call) { cnk_broker_produce_cancel(&((served *)call->args)->op); }

const cnk_forward_row cnk_request_produce_row = {.kind = CNK_FORWARD_PRODUCE,
                                                 .asked = asked,
                                                 .answered = answered,
                                                 .args_size = sizeof(served),
                                                 .right = CNK_RIGHT_WRITE,
                                                 .may = may,
                                                 .serve = serve,
                                                 .cancel = cancel,
                                                 .end = end};

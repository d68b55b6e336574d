/* The row of calls to the coordinators of transactions (E7), with the rights that Kafka's requests need (E8). The
 * coordinator's node supplies a new producer id where one is needed.
 *
 * Owner: the caller's shard; at the leader, the shard that serves the call. */
#include "broker/request/forward_txns.h"

typedef struct far_txn {
    cnk_forward call;
    cnk_route route;
    cnk_txn_call *op;
    cnk_txn_call answer;
} far_txn;

/* ---- rights ----------------------------------------------------------------------------------------------------- */

static int may(const cnk_context *context, const cnk_meta_topic *topic, const void *args) {
    const cnk_txn_request *r = &((const cnk_txn_call *)args)->call;
    const cnk_right right = r->head.kind == CNK_TXN_DESCRIBE ? CNK_RIGHT_DESCRIBE : CNK_RIGHT_WRITE;
    (void)topic;
    if (r->head.kind == CNK_TXN_LIST) return 0; /* see hide */
    int rc = cnk_request_forward_needs(context, right, CNK_RESOURCE_TXN_ID, r->head.key);
    for (size_t i = 0; rc == 0 && i < r->partition_count; i++)
        if (!cnk_text_is(r->partitions[i].topic, CNK_COORD_GROUPS_TOPIC)) /* the commit needs the right to its group */
            rc = cnk_request_forward_needs(context, right, CNK_RESOURCE_TOPIC, r->partitions[i].topic);
    return rc;
}

/* Removes from an answer the ids and topics that the asker may not describe. */
static void hide(const cnk_context *context, cnk_txn_request *r) {
    size_t kept = 0;
    if (r->head.kind == CNK_TXN_DESCRIBE) {
        for (size_t i = 0; i < r->partition_count; i++)
            if (cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, r->partitions[i].topic))
                r->partitions[kept++] =
                    (cnk_txn_partition){.topic = r->partitions[i].topic, .partition = r->partitions[i].partition};
        r->partition_count = kept;
    } else if (r->head.kind == CNK_TXN_LIST) {
        for (size_t i = 0; i < r->ret_listed_count; i++)
            if (cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TXN_ID, r->ret_listed[i].id))
                r->ret_listed[kept++] = r->ret_listed[i];
        r->ret_listed_count = kept;
    }
}

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

static int take(far_txn *f) {
    cnk_txn_request *to = &f->op->call;
    const cnk_txn_request *from = &f->answer.call;
    to->head.arena = cnk_request_forward_take_arena(&f->call);
    to->ret_producer_id = from->ret_producer_id;
    to->ret_producer_epoch = from->ret_producer_epoch;
    to->ret_state = from->ret_state;
    to->ret_timeout_ms = from->ret_timeout_ms;
    to->ret_start_ms = from->ret_start_ms;
    to->ret_listed = from->ret_listed;
    to->ret_listed_count = from->ret_listed_count;
    if (to->head.kind == CNK_TXN_DESCRIBE) {
        to->partitions = from->partitions;
        to->partition_count = from->partition_count;
    } else if (to->head.kind == CNK_TXN_VERIFY) {
        if (from->partition_count != to->partition_count) return CHRONIK_EPROTO;
        for (size_t i = 0; i < to->partition_count; i++) to->partitions[i].error = from->partitions[i].error;
    }
    hide(f->op->context, to);
    return 0;
}

static void on_answer(cnk_forward *call) {
    far_txn *f = CNK_CONTAINER(call, far_txn, call);
    cnk_txn_call *op = f->op;
    op->call.head.error = call->error != 0 ? call->error : take(f);
    op->node = f->route.leader.id;
    op->forward = NULL;
    cnk_request_forward_end(call);
    cnk_free(f);
    op->done(op);
}

int cnk_request_forward_txn(cnk_shard *shard, cnk_txn_call *op) {
    far_txn *f = cnk_calloc(1, sizeof *f);
    if (f == NULL) return CHRONIK_ENOMEM;
    f->op = op;
    f->route = (cnk_route){.topic = cnk_text_of(CNK_COORD_TXN_TOPIC), .partition = op->trip.partition};
    f->call = (cnk_forward){.row = &cnk_request_txn_row,
                            .context = op->context,
                            .route = &f->route,
                            .question = op,
                            .answer = &f->answer,
                            .done = on_answer};
    const int rc = cnk_request_forward(shard, &f->call);
    if (rc != 0) {
        cnk_free(f);
        return rc;
    }
    op->forward = &f->call;
    return CNK_PENDING;
}

/* ---- the leader's end ------------------------------------------------------------------------------------------- */

static void served(cnk_txn_call *op) {
    cnk_txn_request *r = &op->call;
    if (r->head.error != 0) r->partition_count = r->ret_listed_count = 0;
    hide(op->context, r);
    cnk_request_forward_answer(op->arg, r->head.error, NULL, 0);
}

static void serve(cnk_forwarded *call) {
    cnk_txn_call *op = call->args;
    op->context = &call->context;
    op->partition = call->route.partition;
    op->done = served;
    op->arg = call;
    const int rc = cnk_broker_txn(call->shard, op);
    if (rc < 0) op->call.head.error = rc;
    if (rc != CNK_PENDING) served(op);
}

static void cancel(cnk_forwarded *call) { cnk_broker_txn_cancel(call->args); }
static void end(cnk_forwarded *call) { cnk_broker_txn_end(call->args); }

/* ---- the row ---------------------------------------------------------------------------------------------------- */

static const cnk_field partition_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_txn_partition, topic)},
    {CNK_FIELD(2, INT, cnk_txn_partition, partition)},
    {CNK_FIELD(3, ERROR, cnk_txn_partition, error)},
    {0},
};

static const cnk_field listed_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_txn_listed, id)},
    {CNK_FIELD(2, INT, cnk_txn_listed, producer_id)},
    {CNK_FIELD(3, INT, cnk_txn_listed, start_ms)},
    {CNK_FIELD(4, UINT, cnk_txn_listed, state), .limit = CNK_TXN_STATES},
    {0},
};

static const cnk_field asked[] = {
    {CNK_FIELD(1, UINT, cnk_txn_call, call.head.kind), .limit = CNK_TXN_KINDS},
    {CNK_FIELD(2, TEXT, cnk_txn_call, call.head.key)},
    {CNK_FIELD(3, INT, cnk_txn_call, call.client_version)},
    {CNK_FIELD(4, INT, cnk_txn_call, call.producer_id)},
    {CNK_FIELD(5, INT, cnk_txn_call, call.producer_epoch)},
    {CNK_FIELD(6, INT, cnk_txn_call, call.timeout_ms)},
    {CNK_FIELD(7, BOOL, cnk_txn_call, call.commit)},
    {CNK_FIELD_ITEMS(8, cnk_txn_call, call.partitions, call.partition_count, partition_fields)},
    {0},
};

static const cnk_field answered[] = {
    {CNK_FIELD_ITEMS(1, cnk_txn_call, call.partitions, call.partition_count, partition_fields)},
    {CNK_FIELD(2, INT, cnk_txn_call, call.ret_producer_id)},
    {CNK_FIELD(3, INT, cnk_txn_call, call.ret_producer_epoch)},
    {CNK_FIELD(4, UINT, cnk_txn_call, call.ret_state), .limit = CNK_TXN_STATES},
    {CNK_FIELD(5, INT, cnk_txn_call, call.ret_timeout_ms)},
    {CNK_FIELD(6, INT, cnk_txn_call, call.ret_start_ms)},
    {CNK_FIELD_ITEMS(7, cnk_txn_call, call.ret_listed, call.ret_listed_count, listed_fields)},
    {0},
};

const cnk_forward_row cnk_request_txn_row = {.kind = CNK_FORWARD_TXN,
                                             .asked = asked,
                                             .answered = answered,
                                             .args_size = sizeof(cnk_txn_call),
                                             .coordinator = true,
                                             .repeats = true,
                                             .may = may,
                                             .serve = serve,
                                             .cancel = cancel,
                                             .end = end};

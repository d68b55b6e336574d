/* InitProducerId: an id for an idempotent producer; with a transactional id, that of the one producer that may use it from now on. */
#include "broker/kafka/internal.h"

typedef struct init_state {
    cnk_kafka_txns txns; /* with a transactional id */
    cnk_init_producer op;
} init_state;

static int answer(cnk_kafka_request *r, int16_t error, int64_t producer_id, int16_t epoch) {
    cnk_init_producer_id_response out;
    cnk_kafka_defaults(cnk_init_producer_id_response_message.root, &out);
    out.error_code = error;
    out.producer_id = error ? -1 : producer_id;
    out.producer_epoch = error ? -1 : epoch;
    return cnk_kafka_answer(r, &out);
}

static int answer_op(cnk_kafka_request *r, const cnk_init_producer *op) {
    return answer(r, cnk_kafka_error(op->error), op->ret_producer_id, op->ret_producer_epoch);
}

static int answer_txn(cnk_kafka_request *r) {
    const cnk_txn_request *call = &((const init_state *)r->op)->txns.calls[0].call;
    return answer(r, cnk_kafka_txn_error(call->head.error, r->version >= 4), call->ret_producer_id,
                  call->ret_producer_epoch);
}

static void initialized(cnk_init_producer *op) {
    cnk_kafka_request *r = op->arg;
    cnk_kafka_request_finish(r, answer_op(r, op));
}

static void cancel(cnk_kafka_request *r) { cnk_broker_init_producer_cancel(&((init_state *)r->op)->op); }

static int with_transactions(cnk_kafka_request *r, init_state *s, const cnk_init_producer_id_request *in) {
    const int code = cnk_kafka_txns_alloc(r, &s->txns, 1, CNK_TXN_INIT, answer_txn);
    if (code) return code;
    cnk_txn_request *call = &s->txns.calls[0].call;
    call->head.key = cnk_kafka_text_of(in->transactional_id);
    call->timeout_ms = in->transaction_timeout_ms;
    call->producer_id = in->producer_id;
    call->producer_epoch = in->producer_epoch;
    return cnk_kafka_txns_start(r, &s->txns);
}

int cnk_kafka_handle_init_producer_id(cnk_kafka_request *r) {
    cnk_init_producer_id_request in;
    init_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (in.transactional_id.len == 0 || (in.producer_id == -1) != (in.producer_epoch == -1)) {
        code = answer(r, CNK_KAFKA_INVALID_REQUEST, -1, -1);
        return code ? code : CNK_DONE;
    }
    if (in.transactional_id.len > 0) return with_transactions(r, s, &in);
    if (!cnk_kafka_may_see(r, CNK_RIGHT_IDEMPOTENT_WRITE, CNK_RESOURCE_CLUSTER, CNK_KAFKA_STRING(CNK_CLUSTER_NAME)) &&
        !cnk_shard_may_use_any(&r->context, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC)) {
        (void)cnk_kafka_may_all(r, CNK_RIGHT_IDEMPOTENT_WRITE); /* which is written down */
        code = answer(r, CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED, -1, -1);
        return code ? code : CNK_DONE;
    }
    s->op.context = &r->context;
    /* Without a transactional id the client always gets a new producer id, whatever it had. */
    s->op.producer_id = s->op.producer_epoch = -1;
    s->op.done = initialized;
    s->op.arg = r;
    r->op = s;
    r->cancel = cancel;
    code = cnk_broker_init_producer(cnk_kafka_request_shard(r), &s->op);
    if (code == CNK_PENDING) return CNK_PENDING;
    if (code < 0) s->op.error = code;
    code = answer_op(r, &s->op);
    return code ? code : CNK_DONE;
}

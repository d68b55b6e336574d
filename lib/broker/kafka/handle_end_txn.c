/* EndTxn: a transaction is committed or aborted. From version 5 on the answer has the epoch of the next one (KIP-890). */
#include "broker/kafka/internal.h"

static int answer(cnk_kafka_request *r) {
    const cnk_txn_request *call = &((const cnk_kafka_txns *)r->op)->calls[0].call;
    cnk_end_txn_response out;
    cnk_kafka_defaults(cnk_end_txn_response_message.root, &out);
    out.error_code = cnk_kafka_txn_error(call->head.error, r->version >= 2);
    out.producer_id = out.error_code ? -1 : call->ret_producer_id;
    out.producer_epoch = out.error_code ? -1 : call->ret_producer_epoch;
    return cnk_kafka_answer(r, &out);
}

int cnk_kafka_handle_end_txn(cnk_kafka_request *r) {
    cnk_end_txn_request in;
    cnk_kafka_txns *t = cnk_kafka_request_alloc(r, 1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &in);
    if (code == 0) code = cnk_kafka_txns_alloc(r, t, 1, CNK_TXN_END, answer);
    if (code) return code;
    cnk_txn_request *call = &t->calls[0].call;
    call->head.key = cnk_kafka_text_of(in.transactional_id);
    call->client_version = r->version >= 5 ? CNK_TXN_VERSION_2 : 0;
    call->producer_id = in.producer_id;
    call->producer_epoch = in.producer_epoch;
    call->commit = in.committed;
    if (call->head.key.len == 0) call->head.error = CHRONIK_EINVALIDREQUEST;
    return cnk_kafka_txns_start(r, t);
}

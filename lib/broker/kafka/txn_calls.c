/* Requests to coordinators of transactions: the calls of one request are started together, and answered when all have come back. */
#include "broker/kafka/internal.h"

/* Lists of transactions ask for each that they find, and brokers for their clients. */
bool cnk_kafka_may_txn(const cnk_kafka_request *r, cnk_text id) {
    if (!r->context.asker || r->api->key == CNK_KAFKA_API_LIST_TRANSACTIONS) return true;
    if (r->api->key == CNK_KAFKA_API_ADD_PARTITIONS_TO_TXN && r->version >= 4) return true;
    return cnk_kafka_may(r, r->api->key == CNK_KAFKA_API_DESCRIBE_TRANSACTIONS ? CNK_RIGHT_DESCRIBE : CNK_RIGHT_WRITE,
                         CNK_RESOURCE_TXN_ID, cnk_kafka_string_from(id));
}

static void over(cnk_kafka_txns *t) {
    if (--t->open > 0) return;
    cnk_kafka_request_finish(t->request, t->answer(t->request));
}

static void finish(cnk_txn_call *op) { over(op->arg); }

static void cancel(cnk_kafka_request *r) {
    cnk_kafka_txns *t = r->op;
    t->open++; /* held while they are cancelled: the last one that ends takes the request with it */
    for (size_t i = 0; i < t->count; i++)
        if (t->calls[i].done) cnk_broker_txn_cancel(&t->calls[i]);
    over(t);
}

static void release(cnk_kafka_request *r) {
    cnk_kafka_txns *t = r->op;
    for (size_t i = 0; i < t->count; i++)
        if (t->calls[i].done) cnk_broker_txn_end(&t->calls[i]);
}

int cnk_kafka_txns_alloc(cnk_kafka_request *r, cnk_kafka_txns *t, size_t count, int kind,
                         int (*answer)(cnk_kafka_request *r)) {
    t->request = r;
    t->answer = answer;
    t->count = count;
    t->calls = cnk_kafka_request_alloc(r, count ? count : 1, sizeof *t->calls);
    if (!t->calls) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        t->calls[i].context = &r->context;
        t->calls[i].partition = -1;
        t->calls[i].call.head.kind = kind;
        t->calls[i].call.producer_id = t->calls[i].call.producer_epoch = -1;
    }
    r->op = t;
    return 0;
}

int cnk_kafka_txns_start(cnk_kafka_request *r, cnk_kafka_txns *t) {
    t->open = 1; /* held while they are started */
    r->cancel = cancel;
    r->release = release;
    for (size_t i = 0; i < t->count; i++) {
        cnk_txn_call *op = &t->calls[i];
        if (op->call.head.error) continue; /* refused already */
        if (!cnk_kafka_may_txn(r, op->call.head.key)) {
            op->call.head.error = CHRONIK_ETXNIDAUTH;
            continue;
        }
        op->done = finish;
        op->arg = t;
        const int code = cnk_broker_txn(cnk_kafka_request_shard(r), op);
        if (code < 0) {
            op->call.head.error = code == CHRONIK_ESHUTDOWN ? CHRONIK_ENOTCOORDINATOR : code;
            op->done = NULL; /* it has no memory to give back */
        }
        if (code == CNK_PENDING) t->open++;
    }
    if (--t->open > 0) return CNK_PENDING;
    const int code = t->answer(r);
    return code ? code : CNK_DONE;
}

/* Clients of the first versions know one word for a producer that has lost its id. */
int16_t cnk_kafka_txn_error(int code, bool knows_fenced) {
    if (code == CHRONIK_EPRODUCERFENCED && !knows_fenced) return CNK_KAFKA_INVALID_PRODUCER_EPOCH;
    return cnk_kafka_group_error(code);
}

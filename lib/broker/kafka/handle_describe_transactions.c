/* DescribeTransactions (KIP-664): state, producer and partitions of transactional ids. */
#include "broker/kafka/internal.h"

typedef cnk_describe_transactions_response_transaction_state state_out;
typedef cnk_describe_transactions_response_topic_data topic_out;

typedef struct describe_state {
    cnk_kafka_txns txns;
    cnk_describe_transactions_request in;
} describe_state;

/* Partitions come in the order of their topics. */
static int fill_topics(cnk_kafka_request *r, const cnk_txn_request *call, state_out *to) {
    const cnk_txn_partition *p = call->partitions;
    const size_t count = call->partition_count;
    to->topics.items = cnk_kafka_request_alloc(r, count, sizeof(topic_out));
    if (!to->topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0, end; i < count; i = end) {
        topic_out *topic = &to->topics.items[to->topics.count];
        for (end = i + 1; end < count && cnk_text_equal(p[end].topic, p[i].topic);) end++;
        if (!cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, cnk_kafka_string_from(p[i].topic))) continue;
        to->topics.count++;
        topic->topic = cnk_kafka_string_from(p[i].topic);
        topic->partitions.items = cnk_kafka_request_alloc(r, end - i, sizeof *topic->partitions.items);
        if (!topic->partitions.items) return CHRONIK_ENOMEM;
        for (size_t n = i; n < end; n++) topic->partitions.items[topic->partitions.count++] = p[n].partition;
    }
    return 0;
}

static int answer(cnk_kafka_request *r) {
    const describe_state *s = r->op;
    cnk_describe_transactions_response out;
    cnk_kafka_defaults(cnk_describe_transactions_response_message.root, &out);
    out.transaction_states.items = cnk_kafka_request_alloc(r, s->txns.count, sizeof(state_out));
    if (!out.transaction_states.items) return CHRONIK_ENOMEM;
    for (size_t n = 0; n < s->txns.count; n++) {
        const cnk_txn_request *call = &s->txns.calls[n].call;
        state_out *to = &out.transaction_states.items[out.transaction_states.count++];
        to->transactional_id = s->in.transactional_ids.items[n];
        to->error_code = cnk_kafka_txn_error(call->head.error, true);
        to->transaction_state = CNK_KAFKA_STRING("");
        if (to->error_code) continue;
        to->transaction_state = cnk_kafka_string_of(cnk_txn_state_names[call->ret_state]);
        to->transaction_timeout_ms = call->ret_timeout_ms;
        to->transaction_start_time_ms = call->ret_start_ms;
        to->producer_id = call->ret_producer_id;
        to->producer_epoch = call->ret_producer_epoch;
        const int code = fill_topics(r, call, to);
        if (code) return code;
    }
    return cnk_kafka_answer(r, &out);
}

int cnk_kafka_handle_describe_transactions(cnk_kafka_request *r) {
    describe_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code) return code;
    const size_t count = s->in.transactional_ids.count > 0 ? (size_t)s->in.transactional_ids.count : 0;
    if (count > CNK_KAFKA_GROUPS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_GROUPS_MAX);
    code = cnk_kafka_txns_alloc(r, &s->txns, count, CNK_TXN_DESCRIBE, answer);
    if (code) return code;
    for (size_t n = 0; n < count; n++) {
        cnk_coord_call *head = &s->txns.calls[n].call.head;
        head->key = cnk_kafka_text_of(s->in.transactional_ids.items[n]);
        if (head->key.len == 0) head->error = CHRONIK_EINVALIDREQUEST;
    }
    return cnk_kafka_txns_start(r, &s->txns);
}

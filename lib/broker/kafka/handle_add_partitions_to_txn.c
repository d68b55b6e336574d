/* AddPartitionsToTxn: a transaction includes partitions. Up to version 3 from clients, for one transaction; from 4 on between brokers, for
 * several, also to ask whether they do (KIP-890). Where one partition does not exist, none is added. */
#include "broker/kafka/internal.h"

typedef cnk_add_partitions_to_txn_request_add_partitions_to_txn_topic topic_in;
typedef cnk_add_partitions_to_txn_response_add_partitions_to_txn_topic_result topic_out;
typedef cnk_add_partitions_to_txn_response_add_partitions_to_txn_partition_result part_out;

typedef struct add_state {
    cnk_kafka_txns txns;
    cnk_add_partitions_to_txn_request in;
    cnk_add_partitions_to_txn_request_add_partitions_to_txn_transaction *asked;
} add_state;

static int fill_topics(cnk_kafka_request *r, const add_state *s, size_t n, topic_out **ret_topics, int32_t *ret_count) {
    const cnk_txn_request *call = &s->txns.calls[n].call;
    const int32_t count = s->asked[n].topics.count > 0 ? s->asked[n].topics.count : 0;
    const cnk_txn_partition *p = call->partitions;
    topic_out *topics = cnk_kafka_request_alloc(r, (size_t)count, sizeof *topics);
    if (!topics) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < count; t++) {
        const topic_in *from = &s->asked[n].topics.items[t];
        topics[t].name = from->name;
        topics[t].results_by_partition.items =
            cnk_kafka_request_alloc(r, (size_t)from->partitions.count, sizeof(part_out));
        if (!topics[t].results_by_partition.items) return CHRONIK_ENOMEM;
        topics[t].results_by_partition.count = from->partitions.count;
        for (int32_t i = 0; i < from->partitions.count; i++, p++) {
            /* Of partitions that do not exist each has its own error; the whole has none then. */
            const int error = p->error ? p->error : call->head.error;
            const int16_t code = error == CHRONIK_ECANCELED ? CNK_KAFKA_OPERATION_NOT_ATTEMPTED
                                 : error == CHRONIK_ECLAIM  ? CNK_KAFKA_TRANSACTION_ABORTABLE
                                                            : cnk_kafka_txn_error(error, r->version >= 2);
            topics[t].results_by_partition.items[i] = (part_out){from->partitions.items[i], code};
        }
    }
    *ret_topics = topics;
    *ret_count = count;
    return 0;
}

static int answer(cnk_kafka_request *r) {
    const add_state *s = r->op;
    cnk_add_partitions_to_txn_response out;
    topic_out *topics = NULL;
    cnk_kafka_defaults(cnk_add_partitions_to_txn_response_message.root, &out);
    if (r->version < 4) {
        const int code = fill_topics(r, s, 0, &topics, &out.results_by_topic_v3_and_below.count);
        out.results_by_topic_v3_and_below.items = topics;
        return code ? code : cnk_kafka_answer(r, &out);
    }
    out.results_by_transaction.items =
        cnk_kafka_request_alloc(r, s->txns.count, sizeof *out.results_by_transaction.items);
    if (!out.results_by_transaction.items) return CHRONIK_ENOMEM;
    out.results_by_transaction.count = (int32_t)s->txns.count;
    for (size_t n = 0; n < s->txns.count; n++) {
        out.results_by_transaction.items[n].transactional_id = s->asked[n].transactional_id;
        const int code = fill_topics(r, s, n, &out.results_by_transaction.items[n].topic_results.items,
                                     &out.results_by_transaction.items[n].topic_results.count);
        if (code) return code;
    }
    return cnk_kafka_answer(r, &out);
}

static int collect(cnk_kafka_request *r, add_state *s, size_t n) {
    const cnk_view view = cnk_kafka_request_view(r);
    cnk_txn_request *call = &s->txns.calls[n].call;
    size_t count = 0, missing = 0;
    for (int32_t t = 0; t < s->asked[n].topics.count; t++)
        count += (size_t)s->asked[n].topics.items[t].partitions.count;
    if (count > CNK_KAFKA_OFFSETS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_OFFSETS_MAX);
    call->partitions = cnk_kafka_request_alloc(r, count, sizeof *call->partitions);
    if (!call->partitions) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < s->asked[n].topics.count; t++) {
        const topic_in *in = &s->asked[n].topics.items[t];
        const cnk_text name = cnk_kafka_text_of(in->name);
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, name, &(cnk_uuid){{0}});
        const int why = topic || r->version >= 4 ? CHRONIK_EUNKNOWNTOPIC : cnk_shard_view_missing(&view, name, NULL);
        for (int32_t i = 0; i < in->partitions.count; i++) {
            const int32_t partition = in->partitions.items[i];
            const bool there = topic && partition >= 0 && partition < topic->partition_count;
            missing += !there;
            call->partitions[call->partition_count++] =
                (cnk_txn_partition){.topic = name, .partition = partition, .error = there ? 0 : why};
        }
    }
    for (size_t i = 0; i < count && missing > 0; i++)
        if (!call->partitions[i].error) call->partitions[i].error = CHRONIK_ECANCELED;
    if (missing > 0) call->head.error = CHRONIK_ECANCELED;
    if (cnk_kafka_may_txn(r, call->head.key)) return 0;
    for (size_t i = 0; i < count; i++) call->partitions[i].error = CHRONIK_ETXNIDAUTH;
    call->head.error = CHRONIK_ETXNIDAUTH;
    return 0;
}

/* Version 3 asks for one, with the members of the message itself. */
static int take_asked(cnk_kafka_request *r, add_state *s, size_t *ret_count) {
    cnk_add_partitions_to_txn_request *in = &s->in;
    s->asked = in->transactions.items;
    *ret_count = in->transactions.count > 0 ? (size_t)in->transactions.count : 0;
    if (r->version >= 4)
        return *ret_count > CNK_KAFKA_COORDINATOR_KEYS_MAX ? cnk_kafka_too_many(r, CNK_KAFKA_COORDINATOR_KEYS_MAX) : 0;
    s->asked = cnk_kafka_request_alloc(r, 1, sizeof *s->asked);
    if (!s->asked) return CHRONIK_ENOMEM;
    *ret_count = 1;
    s->asked->transactional_id = in->v3_and_below_transactional_id;
    s->asked->producer_id = in->v3_and_below_producer_id;
    s->asked->producer_epoch = in->v3_and_below_producer_epoch;
    s->asked->topics.items = in->v3_and_below_topics.items;
    s->asked->topics.count = in->v3_and_below_topics.count;
    return 0;
}

int cnk_kafka_handle_add_partitions_to_txn(cnk_kafka_request *r) {
    add_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    size_t count = 0;
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code == 0 && r->version >= 4 && !cnk_kafka_may_all(r, CNK_RIGHT_CLUSTER_ACTION))
        return cnk_kafka_handle_denied(r);
    if (code == 0) code = take_asked(r, s, &count);
    if (code == 0) code = cnk_kafka_txns_alloc(r, &s->txns, count, CNK_TXN_ADD, answer);
    for (size_t n = 0; n < count && code == 0; n++) {
        cnk_txn_request *call = &s->txns.calls[n].call;
        call->head.key = cnk_kafka_text_of(s->asked[n].transactional_id);
        call->head.kind = s->asked[n].verify_only ? CNK_TXN_VERIFY : CNK_TXN_ADD;
        call->client_version = r->version >= 5 ? CNK_TXN_VERSION_2 : 0;
        call->producer_id = s->asked[n].producer_id;
        call->producer_epoch = s->asked[n].producer_epoch;
        code = collect(r, s, n);
        if (call->head.key.len == 0) call->head.error = CHRONIK_EINVALIDREQUEST;
    }
    return code ? code : cnk_kafka_txns_start(r, &s->txns);
}

/* AddOffsetsToTxn: the transaction includes the partition of __consumer_offsets that the group's offsets live in. */
#include "broker/kafka/internal.h"

typedef struct offsets_state {
    cnk_kafka_txns txns;
    cnk_add_offsets_to_txn_request in;
    cnk_ensure_topic create;
    cnk_txn_partition partition;
} offsets_state;

static int answer(cnk_kafka_request *r) {
    cnk_add_offsets_to_txn_response out;
    cnk_kafka_defaults(cnk_add_offsets_to_txn_response_message.root, &out);
    out.error_code =
        cnk_kafka_txn_error(((const offsets_state *)r->op)->txns.calls[0].call.head.error, r->version >= 2);
    return cnk_kafka_answer(r, &out);
}

static void created(cnk_ensure_topic *op) { cnk_kafka_request_finish(op->arg, answer(op->arg)); }

static void cancel(cnk_kafka_request *r) { cnk_broker_ensure_topic_cancel(&((offsets_state *)r->op)->create); }

int cnk_kafka_handle_add_offsets_to_txn(cnk_kafka_request *r) {
    offsets_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    if (code == 0) code = cnk_kafka_txns_alloc(r, &s->txns, 1, CNK_TXN_ADD, answer);
    if (code) return code;
    const bool may_write = cnk_kafka_may_txn(r, cnk_kafka_text_of(s->in.transactional_id));
    if (!may_write || !cnk_kafka_may(r, CNK_RIGHT_READ, CNK_RESOURCE_GROUP, s->in.group_id)) {
        s->txns.calls[0].call.head.error = may_write ? CHRONIK_EGROUPAUTH : CHRONIK_ETXNIDAUTH;
        code = answer(r);
        return code ? code : CNK_DONE;
    }
    const int32_t partitions = cnk_broker_group_partitions(cnk_kafka_request_shard(r));
    if (partitions == 0) {
        s->txns.calls[0].call.head.error = CHRONIK_ECOORDINATORUNAVAILABLE; /* the client asks again */
        r->cancel = cancel;
        s->create = (cnk_ensure_topic){.context = &r->context,
                                       .purpose = CNK_FOR_INTERNAL,
                                       .topic.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC),
                                       .timeout_ms = CNK_KAFKA_AUTO_CREATE_MS,
                                       .done = created,
                                       .arg = r};
        if (cnk_broker_ensure_topic(cnk_kafka_request_shard(r), &s->create) == CNK_PENDING) return CNK_PENDING;
        code = answer(r);
        return code ? code : CNK_DONE;
    }
    cnk_txn_request *call = &s->txns.calls[0].call;
    s->partition.topic = (cnk_text){CNK_COORD_GROUPS_TOPIC, sizeof CNK_COORD_GROUPS_TOPIC - 1};
    s->partition.partition = cnk_coord_partition_of(cnk_kafka_text_of(s->in.group_id), partitions);
    call->head.key = cnk_kafka_text_of(s->in.transactional_id);
    call->producer_id = s->in.producer_id;
    call->producer_epoch = s->in.producer_epoch;
    call->partitions = &s->partition;
    call->partition_count = 1;
    if (call->head.key.len == 0) call->head.error = CHRONIK_EINVALIDREQUEST;
    return cnk_kafka_txns_start(r, &s->txns);
}

/* WriteTxnMarkers: ends transactions in partitions, whatever their coordinator thinks of them. That is how an administrator
 * ends one that nobody else does (KIP-664). */
#include "broker/kafka/internal.h"

typedef cnk_write_txn_markers_request_writable_txn_marker marker_in;

typedef struct markers_state {
    cnk_write_txn_markers_request in;
    cnk_write_marker *ops; /* one for each marker */
    size_t open;
} markers_state;

static void audit(cnk_kafka_request *r, const marker_in *in, cnk_kafka_string topic, int32_t partition) {
    const cnk_kafka_string detail =
        cnk_kafka_request_print(r, "%s producer %lld in partition %d", in->transaction_result ? "commit" : "abort",
                                (long long)in->producer_id, (int)partition);
    cnk_kafka_changed(r, CNK_RESOURCE_TOPIC, cnk_kafka_text_of(topic), cnk_kafka_text_of(detail));
}

static int fill_result(cnk_kafka_request *r, const marker_in *in, const int *errors,
                       cnk_write_txn_markers_response_writable_txn_marker_result *out) {
    out->producer_id = in->producer_id;
    out->topics.items = cnk_kafka_request_alloc(r, (size_t)in->topics.count, sizeof *out->topics.items);
    if (!out->topics.items) return CHRONIK_ENOMEM;
    for (; out->topics.count < in->topics.count; out->topics.count++) {
        const cnk_write_txn_markers_request_writable_txn_marker_topic *from = &in->topics.items[out->topics.count];
        cnk_write_txn_markers_response_writable_txn_marker_topic_result *to = &out->topics.items[out->topics.count];
        const size_t count = (size_t)from->partition_indexes.count;
        to->name = from->name;
        to->partitions.items = cnk_kafka_request_alloc(r, count, sizeof *to->partitions.items);
        if (!to->partitions.items) return CHRONIK_ENOMEM;
        for (size_t i = 0; i < count && r->context.asker; i++)
            if (errors[i] == 0) audit(r, in, from->name, from->partition_indexes.items[i]);
        for (size_t i = 0; i < count; i++)
            to->partitions.items[to->partitions.count++] =
                (cnk_write_txn_markers_response_writable_txn_marker_partition_result){from->partition_indexes.items[i],
                                                                                      cnk_kafka_error(*errors++)};
    }
    return 0;
}

static int answer(cnk_kafka_request *r, const markers_state *s) {
    cnk_write_txn_markers_response out;
    const size_t count = (size_t)s->in.markers.count;
    int code = 0;
    cnk_kafka_defaults(cnk_write_txn_markers_response_message.root, &out);
    out.markers.items = cnk_kafka_request_alloc(r, count, sizeof *out.markers.items);
    if (!out.markers.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count && code == 0; i++)
        code = fill_result(r, &s->in.markers.items[i], s->ops[i].errors, &out.markers.items[out.markers.count++]);
    return code ? code : cnk_kafka_answer(r, &out);
}

static void written(cnk_write_marker *op) {
    cnk_kafka_request *r = op->arg;
    markers_state *s = r->op;
    if (--s->open == 0) cnk_kafka_request_finish(r, answer(r, s));
}

static void cancel(cnk_kafka_request *r) {
    const markers_state *s = r->op;
    size_t open = s->open; /* the request ends with the last of them */
    for (cnk_write_marker *op = s->ops; open > 0; op++) {
        if (op->marks == NULL) continue;
        open--;
        cnk_broker_write_marker_cancel(op);
    }
}

static int fill_op(cnk_kafka_request *r, const marker_in *in, cnk_write_marker *op) {
    size_t count = 0;
    for (int32_t t = 0; t < in->topics.count; t++) count += (size_t)in->topics.items[t].partition_indexes.count;
    if (count > CNK_KAFKA_LIST_PARTS_MAX) return cnk_kafka_too_many(r, CNK_KAFKA_LIST_PARTS_MAX);
    cnk_txn_partition *partitions = cnk_kafka_request_alloc(r, count, sizeof *partitions);
    op->errors = cnk_kafka_request_alloc(r, count, sizeof *op->errors);
    if (!partitions || !op->errors) return CHRONIK_ENOMEM;
    op->marker = (cnk_marker){.producer_id = in->producer_id,
                              .producer_epoch = in->producer_epoch,
                              .coordinator_epoch = in->coordinator_epoch,
                              .commit = in->transaction_result,
                              .bumped = in->transaction_version >= 2};
    op->partitions = partitions;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const cnk_write_txn_markers_request_writable_txn_marker_topic *topic = &in->topics.items[t];
        for (int32_t i = 0; i < topic->partition_indexes.count; i++)
            partitions[op->count++] = (cnk_txn_partition){.topic = cnk_kafka_text_of(topic->name),
                                                          .partition = topic->partition_indexes.items[i]};
    }
    op->done = written;
    op->arg = r;
    return 0;
}

int cnk_kafka_handle_write_txn_markers(cnk_kafka_request *r) {
    markers_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    const size_t count = code ? 0 : (size_t)s->in.markers.count;
    s->ops = cnk_kafka_request_alloc(r, count, sizeof *s->ops);
    if (!s->ops) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count && code == 0; i++) code = fill_op(r, &s->in.markers.items[i], &s->ops[i]);
    if (code) return code;
    r->op = s;
    r->cancel = cancel;
    for (size_t i = 0; i < count; i++) {
        code = cnk_broker_write_marker(cnk_kafka_request_shard(r), &s->ops[i]);
        if (code == CNK_PENDING) s->open++;
        for (size_t p = 0; p < s->ops[i].count && code < 0; p++) s->ops[i].errors[p] = code;
    }
    if (s->open) return CNK_PENDING;
    code = answer(r, s);
    return code ? code : CNK_DONE;
}

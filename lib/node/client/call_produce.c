/* Appending to a partition that the caller names. call_keyed.c chooses partitions itself. */
#include <string.h>

#include <chronik/producer.h>

#include "node/client/call.h"
#include "node/client/call_keyed.h"
#include "node/client/proxy.h"
#include "platform/codec/codec.h"
#include "platform/io/system.h"
#include "storage/record/forwarded.h"

static void produce_done(cnk_produce *op) {
    client_call *call = op->arg;
    cnk_produce_part *p = &call->u.produce.part;
    const char *text = cnk_client_produce_why(call, p);
    call->event.a = p->base_offset;
    call->event.b = p->log_append_time_ms;
    call->one.offset = p->base_offset;
    call->one.time_ms = p->log_append_time_ms;
    if (p->error == CHRONIK_ECONFLICT) call->one.end = p->end_offset;
    if (p->compares && !p->error) call->one.end = p->base_offset + p->batch.count;
    call->rows = &call->one;
    call->row_count = 1;
    cnk_call_answer(call, cnk_client_produce_error(p), text);
}

static void produce_run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (!cnk_call_begin(call)) return;

    const int rc = cnk_broker_produce(call->shard->broker, &call->u.produce.op);
    if (rc == CNK_DONE) produce_done(&call->u.produce.op);
    if (rc < 0) cnk_call_answer(call, rc, NULL);
}

static void produce_cancel(client_call *call) { cnk_broker_produce_cancel(&call->u.produce.op); }

static void produce_free(client_call *call) { cnk_writer_free(&call->u.produce.batch); }

static int produce_send(client_call *call, int32_t partition, const void *data, size_t len, bool joinable) {
    cnk_produce_part *part = &call->u.produce.part;
    part->route.topic = cnk_text_of(call->topic);
    part->route.partition = partition;
    part->data = data;
    part->len = (uint32_t)len;
    call->u.produce.op = (cnk_produce){.context = &call->context,
                                       .refuses_expired = true,
                                       .acks = -1,
                                       .timeout_ms = CALL_TIMEOUT_MS,
                                       .version = CNK_PRODUCE_VERSION_INTERNAL,
                                       .list_faults = true,
                                       .joinable = joinable,
                                       .parts = part,
                                       .part_count = 1,
                                       .done = produce_done,
                                       .arg = call};
    call->cancel = produce_cancel;
    return cnk_call_send(call, produce_run);
}

/* A program may pass a fetched batch on. With the producer id that forwarding gave it, a log would take it for a retry. */
static int send_without_producer(client_call *call, int32_t partition, const cnk_batch *batch, size_t len) {
    cnk_writer *copy = &call->u.produce.batch;
    const int rc = cnk_call_admit(call, CHRONIK_ROOM_RECORDS);
    if (rc) return rc;
    call->free = produce_free;
    cnk_call_charge(call, len);
    cnk_writer_growing(copy, 0);
    cnk_write_bytes(copy, batch->data, len);
    if (copy->error) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }
    cnk_batch_stamp_producer(batch, -1, -1, -1, copy->data);
    return produce_send(call, partition, copy->data, copy->len, false);
}

int chronik_produce_batch(chronik_node *node, const char *topic, int32_t partition, const void *batch, size_t batch_len,
                          chronik_queue *queue, void *opaque) {
    if (!topic || !batch || batch_len > UINT32_MAX) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, PRODUCE_BATCH, {topic}, {.n = partition}, {batch}, {.n = (int64_t)batch_len});
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_PRODUCED, topic, partition, queue, opaque, &call);
    if (rc) return rc;
    cnk_batch parsed;
    if (cnk_batch_parse(batch, batch_len, &parsed) == 0 && cnk_batch_was_forwarded(&parsed))
        return send_without_producer(call, partition, &parsed, batch_len);
    return produce_send(call, partition, batch, batch_len, false);
}

/* `expected` -1: at any offset. */
static int produce_records(chronik_node *node, const char *topic, int32_t partition, int64_t expected,
                           const chronik_record *records, size_t record_count, chronik_queue *queue, void *opaque) {
    client_call *call;
    int rc = cnk_call_new(node, CHRONIK_EVENT_PRODUCED, topic, partition, queue, opaque, &call);
    if (!rc) rc = cnk_call_admit(call, CHRONIK_ROOM_RECORDS);
    if (rc) return rc;
    call->free = produce_free;
    call->u.produce.part.compares = expected >= 0;
    call->u.produce.part.expected_end = expected;
    cnk_batch_builder builder;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&builder, -1, -1, -1);
    cnk_writer_growing(&call->u.produce.batch, 0);
    rc = cnk_batch_builder_take(&builder, records, 0, record_count, cnk_wall_ms());
    if (!rc) rc = cnk_batch_builder_finish(&builder, &call->u.produce.batch);
    cnk_batch_builder_free(&builder);
    if (rc) {
        cnk_call_free(call);
        return rc == CHRONIK_ETOOLARGE ? CHRONIK_EMESSAGETOOLARGE : rc;
    }
    cnk_call_charge(call, call->u.produce.batch.len);
    return produce_send(call, partition, call->u.produce.batch.data, call->u.produce.batch.len, true);
}

int chronik_produce(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                    size_t record_count, chronik_queue *queue, void *opaque) {
    if (!topic || !records || !record_count) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, PRODUCE, {topic}, {.n = partition}, {records}, {.n = (int64_t)record_count});
    if (partition == -1) return cnk_client_produce_keyed(node, NULL, topic, records, record_count, queue, opaque);
    return produce_records(node, topic, partition, -1, records, record_count, queue, opaque);
}

int chronik_produce_at(chronik_node *node, const char *topic, int32_t partition, int64_t expected,
                       const chronik_record *records, size_t record_count, chronik_queue *queue, void *opaque) {
    if (!topic || !records || !record_count || partition < 0 || expected < 0) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, PRODUCE_AT, {topic}, {.n = partition}, {.n = expected}, {records},
                   {.n = (int64_t)record_count});
    return produce_records(node, topic, partition, expected, records, record_count, queue, opaque);
}

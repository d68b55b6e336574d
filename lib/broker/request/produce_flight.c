/* Makes a flight's batch, and sends it. produce_queue.c decides when. Owner: the caller's shard. */
#include "broker/request/produce_flight.h"

#include "platform/base/assert.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

/* The leader checks the rights of one asker for the whole batch. */
static bool same_asker(const cnk_context *a, const cnk_context *b) {
    if (a == b) return true;
    if (a->anywhere != b->anywhere || a->tenant != b->tenant || !cnk_text_equal(a->principal, b->principal))
        return false;
    if (a->asker && b->asker) return cnk_text_equal(a->asker->host, b->asker->host);
    return a->asker == b->asker && a->anywhere != CNK_ANYWHERE_USER;
}

/* Returns how many parts from the first on fit one batch, and a bound on its size. */
static size_t count_joining(const cnk_list *waiting, size_t *ret_bytes) {
    const cnk_produce_part *first = cnk_produce_first(waiting);
    const size_t bytes_max =
        first->bytes_max < CNK_PRODUCE_JOINED_BYTES_MAX ? first->bytes_max : CNK_PRODUCE_JOINED_BYTES_MAX;
    size_t count = 0, bytes = CNK_BATCH_HEADER_BYTES;
    for (const cnk_list *node = waiting->next; node != waiting; node = node->next, count++) {
        const cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, queue_node);
        if (!part->joins || !same_asker(first->op->context, part->op->context)) break;
        const size_t more = cnk_batch_joined_bytes_max(&part->batch);
        if (bytes + more > bytes_max) break;
        bytes += more;
    }
    *ret_bytes = bytes;
    return count;
}

static int join(cnk_flight *flight, const cnk_list *waiting, size_t count, size_t bytes) {
    cnk_batch_builder builder;
    int rc = 0;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_expect(&builder, 0, bytes);
    for (const cnk_list *node = waiting->next; rc == 0 && count-- > 0; node = node->next)
        rc = cnk_batch_builder_join(&builder, &CNK_CONTAINER(node, cnk_produce_part, queue_node)->batch);
    if (rc == 0) rc = cnk_batch_builder_finish(&builder, &flight->joined);
    if (rc == 0) rc = cnk_batch_parse(flight->joined.data, flight->joined.len, &flight->batch);
    cnk_batch_builder_free(&builder);
    return rc;
}

cnk_flight *cnk_produce_flight_new(cnk_list *waiting) {
    const cnk_produce_part *first = cnk_produce_first(waiting);
    cnk_flight *flight = cnk_calloc(1, sizeof *flight);
    if (flight == NULL) return NULL;
    cnk_list_init(&flight->parts);
    cnk_writer_growing(&flight->joined, 0);
    size_t bytes, count = count_joining(waiting, &bytes);
    if (count < 2 || join(flight, waiting, count, bytes) != 0) {
        count = 1;
        flight->batch = first->batch;
    }
    while (count-- > 0) cnk_list_push_back(&flight->parts, cnk_list_pop_front(waiting));
    flight->route = first->route;
    flight->args = (cnk_produce_args){.transactional_id = first->op->transactional_id,
                                      .compares = first->compares,
                                      .expected_end = first->compares ? first->expected_end : 0,
                                      .key = first->op->key,
                                      .key_tag = first->op->key_tag,
                                      .key_body = first->op->key_body,
                                      .key_partitions = first->op->key_partitions,
                                      .only_looks = first->op->only_looks};
    /* All of a caller's bytes go, so that the leader sees a second batch behind the first. */
    const size_t len = flight->batch.data == first->data ? first->len : flight->batch.len;
    memcpy(flight->header, flight->batch.data, sizeof flight->header);
    flight->payload[0] = (struct iovec){flight->header, sizeof flight->header};
    flight->payload[1] =
        (struct iovec){(void *)(uintptr_t)(flight->batch.data + sizeof flight->header), len - sizeof flight->header};
    return flight;
}

void cnk_produce_flight_sequence(cnk_flight *flight, int64_t producer_id, int16_t epoch, int32_t sequence) {
    cnk_batch_stamp_producer(&flight->batch, producer_id, epoch, sequence, flight->header);
    flight->args.sequenced = true;
}

static void on_done(cnk_forward *call) {
    cnk_flight *flight = CNK_CONTAINER(call, cnk_flight, call);
    flight->busy = false;
    flight->error = call->error;
    flight->cause = call->cause;
    flight->uncertain |= call->uncertain || (call->answered && flight->args.appended);
    /* The leader has looked for the batch in its committed log (E13). */
    if (call->error == CHRONIK_ECONFLICT) flight->uncertain = false;
    cnk_free(flight->fault.records);
    flight->fault.records = NULL;
    if (call->answered && flight->args.why.p)
        (void)cnk_batch_fault_copy(flight->args.why, flight->args.faults, flight->args.fault_count, &flight->fault);
    cnk_request_forward_end(call);
    flight->landed(flight);
}

void cnk_produce_flight_send(cnk_shard *shard, cnk_flight *flight) {
    flight->call = (cnk_forward){.row = &cnk_request_produce_row,
                                 .context = cnk_produce_first(&flight->parts)->op->context,
                                 .route = &flight->route,
                                 .question = &flight->args,
                                 .answer = &flight->args,
                                 .payload = flight->payload,
                                 .payload_count = 2,
                                 .deadline_ns = CNK_FORWARD_NEVER, /* each part has its own */
                                 .done = on_done};
    flight->error = cnk_request_forward(shard, &flight->call);
    flight->busy = flight->error == 0;
}

/* The indexes of a joined batch mean nothing to its parts. Such a batch gets here only with a fault of the whole. */
static void report_fault(cnk_flight *flight, cnk_produce_part *part) {
    cnk_batch_fault fault = flight->fault;
    if (flight->joined.len == 0)
        flight->fault.records = NULL;
    else if (cnk_batch_fault_copy(cnk_text_of(fault.text), NULL, 0, &fault) != 0)
        return;
    part->fault_record = fault.record;
    part->error_text = fault.text;
    part->faults = fault.records;
    part->fault_count = fault.record_count;
}

void cnk_produce_flight_report(cnk_flight *flight) {
    const cnk_produce_args *args = &flight->args;
    uint64_t offset = (uint64_t)args->base_offset;
    for (cnk_list *node = flight->parts.next; node != &flight->parts; node = node->next) {
        cnk_produce_part *part = CNK_CONTAINER(node, cnk_produce_part, queue_node);
        cnk_batch_fault fault;
        if (flight->error == 0) {
            part->base_offset = (int64_t)offset;
            part->log_append_time_ms = args->append_time_ms;
            part->log_start_offset = args->start_offset;
            part->duplicate_count = args->duplicate_count;
            part->duplicate_body = args->duplicate_body;
            offset += (uint64_t)part->batch.count;
        } else if (flight->error == CHRONIK_ECONFLICT) {
            part->end_offset = args->end_offset;
        } else if (flight->error == CHRONIK_ECORRUPTMESSAGE && cnk_batch_check_crc(&part->batch, &fault) != 0) {
            part->error_text = fault.text;
        } else if (flight->fault.records && part->op->list_faults) {
            report_fault(flight, part);
        }
    }
}

void cnk_produce_flight_free(cnk_flight *flight) {
    CNK_ASSERT(!flight->busy && cnk_list_empty(&flight->parts));
    cnk_free(flight->fault.records);
    cnk_writer_free(&flight->joined);
    cnk_free(flight);
}

/* Sends the chunks of a round. A batch counts as acknowledged only if the response names its partition without an error.
 * A chunk stays, without its bytes, until all its requests are answered. Owner: the partition's shard. */
#include "links/link/forward.h"

enum { VERSION_MIN = 7, VERSION_MAX = 11 }; /* the first with zstd; the last before KIP-890's transactions */

typedef cnk_produce_response_partition_produce_response answer;

typedef struct request {
    cnk_kclient_call call;
    cnk_list node;
    cnk_forward_chunk *chunk;
    bool has_receipt;
    int32_t count;
    uint32_t batches[]; /* their places in the chunk */
} request;

const answer *cnk_forward_produced(const cnk_produce_response *response, const char *topic, int32_t partition) {
    for (int32_t i = 0; i < response->responses.count && i < 2; i++) {
        const cnk_produce_response_topic_produce_response *t = &response->responses.items[i];
        if (!cnk_text_is((cnk_text){t->name.data, (size_t)t->name.len}, topic)) continue;
        for (int32_t j = 0; j < t->partition_responses.count && j < CNK_FORWARD_TARGETS_MAX; j++)
            if (t->partition_responses.items[j].index == partition) return &t->partition_responses.items[j];
    }
    return NULL;
}

static void take_batch_answer(cnk_forward *f, const cnk_forward_chunk *chunk, const cnk_forward_batch *batch,
                              const answer *a) {
    cnk_forward_target *target = &f->targets[batch->partition];
    if (!a) cnk_forward_fail(f, CNK_LINK_WAITING, "the target's response to Produce lacks a partition");
    if (a && a->error_code) cnk_forward_fail_batch(f, chunk, batch, a);
    if (!a || a->error_code) target->failed = true;
    if (target->failed || f->exactly_once) return;
    target->acknowledged = true;
    f->acknowledged[batch->partition] = chunk->to;
    cnk_link_worker_count(f->worker, CNK_LINK_RECORDS, (uint64_t)batch->count);
    if (chunk->to <= f->state.recovered_end) cnk_forward_count_resent(f, batch->count);
}

static void take_receipt_answer(cnk_forward *f, const answer *a) {
    if (a && a->error_code)
        cnk_forward_fail_code(f, "Produce", CNK_LINK_RECEIPTS, a->error_code);
    else if (!a || a->base_offset < 0)
        cnk_forward_fail(f, CNK_LINK_WAITING, "the target's response to Produce lacks the receipt's offset");
    else
        f->round.receipt.offset = a->base_offset;
}

static void release_if_answered(cnk_forward *f, cnk_forward_chunk *chunk) {
    if (chunk->requests) return;
    f->sent_count--;
    cnk_forward_release(f, chunk);
}

static void end_request(cnk_forward *f, request *r) {
    r->chunk->requests--;
    release_if_answered(f, r->chunk);
    cnk_list_remove(&r->node);
    cnk_free(r);
}

static void on_produced(cnk_kclient_call *call) {
    request *r = CNK_CONTAINER(call, request, call);
    cnk_forward *f = call->arg;
    const cnk_produce_response *response = cnk_forward_take_response(call);
    for (int32_t i = 0; i < r->count; i++) {
        const cnk_forward_batch *batch = &r->chunk->batches[r->batches[i]];
        const answer *a = response ? cnk_forward_produced(response, f->to, batch->partition) : NULL;
        if (a && !a->error_code) cnk_forward_tail_move(f, call, batch, a->base_offset);
        take_batch_answer(f, r->chunk, batch, a);
    }
    if (response && r->has_receipt)
        take_receipt_answer(f, cnk_forward_produced(response, CNK_LINK_RECEIPTS, f->round.receipt.partition));
    end_request(f, r);
}

void cnk_forward_produce_cancel(cnk_forward *f) {
    CNK_LIST_EACH (l, &f->requests) {
        request *r = CNK_CONTAINER(l, request, node);
        cnk_kclient_cancel(f->link->client, &r->call);
        end_request(f, r);
    }
}

static int32_t sequence_after(int32_t sequence, int32_t count) {
    return (int32_t)(((uint32_t)sequence + (uint32_t)count) & INT32_MAX);
}

/* Adds the unsent batches that belong to the request's node. With at-least-once, they also share its connection. */
static void gather(cnk_forward *f, request *r, cnk_produce_request_partition_produce_data *parts) {
    for (uint32_t i = 0; i < r->chunk->batch_count; i++) {
        cnk_forward_batch *batch = &r->chunk->batches[i];
        cnk_forward_target *target = &f->targets[batch->partition];
        if (!batch->data || cnk_forward_need_leader(f, f->to, batch->partition) != r->call.node) continue;
        if (r->count && target->producer.connection != r->call.only_connection) continue;
        const cnk_forward_producer *producer = f->exactly_once ? &f->producer : &target->producer;
        cnk_forward_batch_stamp(batch, producer->id, producer->epoch, target->sequence);
        target->sequence = sequence_after(target->sequence, batch->count);
        target->written = true;
        batch->least_base = f->target_ends[batch->partition];
        r->call.only_connection = target->producer.connection;
        parts[r->count] =
            (cnk_produce_request_partition_produce_data){batch->partition, {batch->data, (int32_t)batch->len}};
        r->batches[r->count++] = i;
    }
}

static void submit(cnk_forward *f, request *r, cnk_produce_request_partition_produce_data *parts,
                   cnk_kafka_bytes receipt) {
    cnk_produce_request_partition_produce_data receipt_part = {f->round.receipt.partition, receipt};
    cnk_produce_request_topic_produce_data topics[] = {
        {.name = CNK_KAFKA_STRING(CNK_LINK_RECEIPTS), .partition_data = {&receipt_part, 1}},
        {.name = cnk_kafka_string_of(f->to), .partition_data = {parts, r->count}}};
    const cnk_produce_request body = {.transactional_id =
                                          f->exactly_once ? cnk_kafka_string_of(f->state.id) : CNK_KAFKA_STRING_NULL,
                                      .acks = -1,
                                      .timeout_ms = CNK_FORWARD_TIMEOUT_MS / 2,
                                      .topic_data = {topics + !r->has_receipt, r->has_receipt + (r->count > 0)}};
    cnk_kclient_send(f->link->client, &r->call, &cnk_produce_request_message, &body);
    cnk_list_push_back(&f->requests, &r->node);
    r->chunk->requests++;
    for (int32_t i = 0; i < r->count; i++) {
        cnk_forward_batch *batch = &r->chunk->batches[r->batches[i]];
        cnk_free(batch->data);
        batch->data = NULL;
    }
}

static void send_to(cnk_forward *f, int32_t node, cnk_forward_chunk *chunk, cnk_kafka_bytes receipt) {
    if (node < 0) return;
    request *r = cnk_calloc(1, sizeof *r + chunk->batch_count * sizeof *r->batches);
    cnk_produce_request_partition_produce_data *parts = cnk_calloc(chunk->batch_count, sizeof *parts);
    if (r && parts) {
        r->call = (cnk_kclient_call){.node = node,
                                     .lane = f->lane + CNK_FORWARD_LANES,
                                     .version_min = VERSION_MIN,
                                     .version_max = VERSION_MAX,
                                     .timeout_ms = f->pace.timeout_ms,
                                     .done = on_produced,
                                     .arg = f};
        r->chunk = chunk;
        r->has_receipt = receipt.len > 0;
        gather(f, r, parts);
        submit(f, r, parts, receipt);
    } else {
        cnk_free(r);
        cnk_forward_fail_memory(f);
    }
    cnk_free(parts);
}

static void send_with_receipt(cnk_forward *f, cnk_forward_chunk *chunk) {
    uint8_t bytes[CNK_LINK_RECEIPT_BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    const int count =
        cnk_link_receipt_write(&f->round.receipt, &f->state.last, f->receipt_sequence, cnk_forward_receipt_ms(f), &w);
    if (count < 0) {
        cnk_forward_fail_memory(f);
        return;
    }
    f->receipt_sequence = sequence_after(f->receipt_sequence, count);
    send_to(f, cnk_forward_need_leader(f, CNK_LINK_RECEIPTS, f->round.receipt.partition), chunk,
            (cnk_kafka_bytes){bytes, (int32_t)w.len});
}

void cnk_forward_produce(cnk_forward *f, cnk_forward_chunk *chunk) {
    cnk_list_remove(&chunk->node);
    f->sent_count++;
    if (f->exactly_once && f->round.records == 0) send_with_receipt(f, chunk);
    for (size_t i = 0; i < chunk->batch_count && !f->failed; i++)
        if (chunk->batches[i].data)
            send_to(f, cnk_forward_need_leader(f, f->to, chunk->batches[i].partition), chunk, (cnk_kafka_bytes){0});
    f->round.end = chunk->to;
    f->round.records += chunk->records;
    f->round.plain_bytes += chunk->plain_bytes;
    cnk_link_worker_count(f->worker, CNK_LINK_BYTES, chunk->bytes);
    if (cnk_link_throttle(f->link, chunk->bytes) > 0) f->round.closing = true;
    release_if_answered(f, chunk);
}

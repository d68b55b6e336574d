/* Settles a range in doubt by its receipt (L11). A new epoch has ended the range's transaction before.
 *
 * A log that seems too short may be that of a deposed leader, or of a new one that is catching up. So only a probe's
 * offset proves that the log has lost the receipt. Owner: the partition's shard. */
#include <inttypes.h>

#include "links/link/bugs.h"
#include "links/link/forward.h"

enum { FETCH_VERSION_MAX = 12, PRODUCE_VERSION_MAX = 11, READ_COMMITTED = 1 }; /* these versions name their topics */

static void send_again(cnk_forward *f) {
    f->state.doubt = (cnk_forward_range){0};
    f->store_by_ns = 0;
    f->repeats = 0;
    cnk_forward_wake(f);
}

static void receipt_missing(cnk_forward *f) {
    const cnk_forward_range range = f->state.doubt;
    if (LINK_BUG(MISSING_IS_SENT)) {
        cnk_forward_confirm(f, range);
        return;
    }
    cnk_link_log(f->link, true,
                 "partition %d of topic %s: the target has no receipt for offsets %" PRId64 " to %" PRId64
                 ". They are sent again, so it may have them twice",
                 (int)f->worker->partition->number, f->worker->topic, f->state.confirmed, range.end - 1);
    cnk_forward_count_resent(f, range.records);
    send_again(f);
}

static void on_probed(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_link_receipt *receipt = &f->state.doubt.receipt;
    const cnk_produce_response *response = cnk_forward_take_response(call);
    if (!response) return;
    const cnk_produce_response_partition_produce_response *a =
        cnk_forward_produced(response, CNK_LINK_RECEIPTS, receipt->partition);
    if (a && a->error_code)
        cnk_forward_fail_code(f, "Produce", CNK_LINK_RECEIPTS, a->error_code);
    else if (!a || a->base_offset < 0)
        cnk_forward_fail(f, CNK_LINK_WAITING, "the target's response to Produce lacks an offset");
    else if (a->base_offset <= receipt->offset || a->log_start_offset > receipt->offset)
        receipt_missing(f);
}

static void probe(cnk_forward *f, int32_t leader) {
    uint8_t bytes[CNK_LINK_RECEIPT_BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    if (cnk_link_receipt_write_probe(cnk_forward_receipt_ms(f), &w) != 0) {
        cnk_forward_fail_memory(f);
        return;
    }
    cnk_produce_request_partition_produce_data part = {f->state.doubt.receipt.partition, {bytes, (int32_t)w.len}};
    cnk_produce_request_topic_produce_data topic = {.name = CNK_KAFKA_STRING(CNK_LINK_RECEIPTS),
                                                    .partition_data = {&part, 1}};
    const cnk_produce_request request = {CNK_KAFKA_STRING_NULL, -1, CNK_FORWARD_TIMEOUT_MS / 2, {&topic, 1}};
    cnk_kclient_call *call = cnk_forward_call(f, leader, on_probed);
    call->version_max = PRODUCE_VERSION_MAX;
    f->probed = true;
    cnk_kclient_send(f->link->client, call, &cnk_produce_request_message, &request);
}

static void act(cnk_forward *f, cnk_link_verdict verdict) {
    if (verdict == CNK_RECEIPT_COMMITTED) {
        cnk_forward_confirm(f, f->state.doubt);
    } else if (verdict == CNK_RECEIPT_ABORTED) {
        send_again(f);
    } else if (verdict == CNK_RECEIPT_MISSING) {
        receipt_missing(f);
    } else if (verdict == CNK_RECEIPT_EMPTY && !f->probed) {
        probe(f, f->call.node);
    } else if (verdict == CNK_RECEIPT_UNREADABLE || !cnk_forward_repeat(f)) {
        cnk_forward_fail(f, CNK_LINK_WAITING, "the receipt at offset %" PRId64 " of partition %d of %s %s",
                         f->state.doubt.receipt.offset, (int)f->state.doubt.receipt.partition, CNK_LINK_RECEIPTS,
                         verdict == CNK_RECEIPT_UNSTABLE ? "waits behind an open transaction, until that times out"
                                                         : "cannot be read from the target");
    }
}

static void on_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_link_receipt *receipt = &f->state.doubt.receipt;
    const cnk_fetch_response *r = cnk_forward_take_response(call);
    if (!r) return;
    const bool whole = r->responses.count == 1 && r->responses.items->partitions.count == 1;
    const cnk_fetch_response_partition_data *a = whole ? r->responses.items->partitions.items : NULL;
    if (r->error_code) {
        cnk_forward_fail_code(f, "Fetch", CNK_LINK_RECEIPTS, r->error_code);
    } else if (!a || a->partition_index != receipt->partition) { /* as under a quota */
        if (!cnk_forward_repeat(f)) cnk_forward_fail(f, CNK_LINK_WAITING, "the target's responses to Fetch are empty");
    } else if (a->error_code && a->error_code != CNK_KAFKA_OFFSET_OUT_OF_RANGE) {
        cnk_forward_fail_code(f, "Fetch", CNK_LINK_RECEIPTS, a->error_code);
    } else {
        f->may_read = true;
        if (f->state.doubt.end) act(f, a->error_code ? CNK_RECEIPT_EMPTY : cnk_link_receipt_judge(receipt, a));
    }
}

/* A limit of one byte gives the first batch whole, and no other (KIP-74). */
static void fetch(cnk_forward *f, const cnk_link_receipt *receipt, int32_t leader) {
    cnk_fetch_request_fetch_partition part = {.partition = receipt->partition,
                                              .current_leader_epoch = -1,
                                              .fetch_offset = receipt->offset,
                                              .last_fetched_epoch = -1,
                                              .log_start_offset = -1,
                                              .partition_max_bytes = 1,
                                              .high_watermark = INT64_MAX};
    cnk_fetch_request_fetch_topic topic = {.topic = CNK_KAFKA_STRING(CNK_LINK_RECEIPTS), .partitions = {&part, 1}};
    cnk_fetch_request request;
    cnk_kafka_defaults(cnk_fetch_request_message.root, &request);
    request.isolation_level = READ_COMMITTED;
    request.topics.items = &topic;
    request.topics.count = 1;
    cnk_kclient_call *call = cnk_forward_call(f, leader, on_fetched);
    call->version_max = FETCH_VERSION_MAX;
    cnk_kclient_send(f->link->client, call, &cnk_fetch_request_message, &request);
}

void cnk_forward_settle(cnk_forward *f) {
    const cnk_link_receipt *receipt = &f->state.doubt.receipt;
    if (LINK_BUG(DOUBT_RESENT) && f->state.doubt.end) {
        send_again(f);
    } else if (f->state.doubt.end && receipt->partition >= f->receipt_partitions) {
        receipt_missing(f);
    } else {
        const int32_t leader = cnk_forward_need_leader(f, CNK_LINK_RECEIPTS, receipt->partition);
        if (leader >= 0) fetch(f, receipt, leader);
    }
}

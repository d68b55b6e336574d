/* Settles a range in doubt by its receipt (L11). A new epoch has ended the range's transaction before.
 * Without a receipt, as at a promoted mirror of the earlier target, or after a loss, the range's own records decide.
 * The same steps check that the target still has the last confirmed receipt (L18).
 *
 * A log that seems too short may be that of a deposed leader, or of a new one that is catching up. So only a probe's
 * offset proves that the log has lost the receipt. Owner: the partition's shard. */
#include <inttypes.h>

#include "links/link/forward.h"

enum { PRODUCE_VERSION_MAX = 11 }; /* it names its topics */
enum { SEARCHES_MAX = 8 };         /* a bad network may never carry the records back */

static bool checks_last(const cnk_forward *f) { return f->check != CNK_FORWARD_CHECKED; }
static const cnk_link_receipt *wanted(const cnk_forward *f) {
    return checks_last(f) ? &f->state.last : &f->state.doubt.receipt;
}

static void end_check(cnk_forward *f, bool lost) {
    f->check = CNK_FORWARD_CHECKED;
    f->probed = false;
    f->repeats = 0;
    if (lost) cnk_forward_diverge(f, "it lacks the last confirmed transaction");
    cnk_forward_wake(f);
}

static void send_again(cnk_forward *f) {
    f->state.doubt = (cnk_forward_range){0};
    f->store_by_ns = 0;
    f->repeats = 0;
    cnk_forward_wake(f);
}

static void send_again_unsettled(cnk_forward *f, const char *why) {
    const cnk_forward_range range = f->state.doubt;
    cnk_link_log(f->link, true,
                 "partition %d of topic %s: the target has no receipt for offsets %" PRId64 " to %" PRId64
                 ", and they are not all found there%s%s. They are sent again, so it may have them twice",
                 (int)f->worker->number, f->worker->topic, f->state.confirmed, range.end - 1, why ? ": " : "",
                 why ? why : "");
    cnk_forward_count_resent(f, range.records);
    send_again(f);
}

/* A forced promotion may have split the transaction, so the range counts as sent only if each of its records is found. */
static void settle_by_records(cnk_forward *f) {
    cnk_forward_range range = f->state.doubt;
    const bool has_all = f->search.doubt_committed == range.records;
    if (!has_all && !cnk_forward_search_step(f)) return;

    const cnk_forward_search search = f->search;
    f->search = (cnk_forward_search){0};
    f->doubt_searches = 0;
    range.receipt.nonce = 0; /* the target lacks the receipt, so no later check may miss it */

    if (has_all) {
        cnk_forward_confirm(f, range);
        cnk_forward_tail_adopt(f, search.found);
    } else if (!search.obstacle && search.doubt_committed == 0 && search.doubt_written > 0) {
        send_again(f);
    } else {
        send_again_unsettled(f, search.obstacle);
    }
}

/* After a recovery, the state does not say how many records the range has. */
static void receipt_missing(cnk_forward *f) {
    if (f->state.doubt.records == 0) {
        send_again_unsettled(f, NULL);
    } else {
        f->search = (cnk_forward_search){.seeks_doubt = true};
        if (++f->doubt_searches > SEARCHES_MAX) f->search.obstacle = "the target's records cannot be fetched";
        f->repeats = 0;
        cnk_forward_wake(f);
    }
}

static void on_probed(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_link_receipt *receipt = wanted(f);
    const cnk_produce_response *response = cnk_forward_take_response(call);
    if (!response) return;
    const cnk_produce_response_partition_produce_response *a =
        cnk_forward_produced(response, CNK_LINK_RECEIPTS, receipt->partition);
    if (a && a->error_code)
        cnk_forward_fail_code(f, "Produce", CNK_LINK_RECEIPTS, a->error_code);
    else if (!a || a->base_offset < 0)
        cnk_forward_fail(f, CNK_LINK_WAITING, "the target's response to Produce lacks an offset");
    else if (a->base_offset > receipt->offset && a->log_start_offset <= receipt->offset)
        return;
    else if (checks_last(f))
        end_check(f, a->base_offset <= receipt->offset);
    else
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
    cnk_produce_request_partition_produce_data part = {wanted(f)->partition, {bytes, (int32_t)w.len}};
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
                         wanted(f)->offset, (int)wanted(f)->partition, CNK_LINK_RECEIPTS,
                         verdict == CNK_RECEIPT_UNSTABLE ? "waits behind an open transaction, until that times out"
                                                         : "cannot be read from the target");
    }
}

/* A receipt that is merely gone is no sign of a loss, since compaction and retention remove receipts too. */
static void check_last(cnk_forward *f, cnk_fetch_response_partition_data answer) {
    if (f->check == CNK_FORWARD_CHECK_UNSTABLE_RECEIPT) answer.last_stable_offset = answer.high_watermark;
    const cnk_link_verdict verdict = cnk_link_receipt_judge(&f->state.last, &answer);

    if (verdict == CNK_RECEIPT_UNSTABLE)
        f->check = CNK_FORWARD_CHECK_UNSTABLE_RECEIPT;
    else if (verdict == CNK_RECEIPT_EMPTY || verdict == CNK_RECEIPT_UNREADABLE)
        act(f, verdict);
    else
        end_check(f, verdict == CNK_RECEIPT_ABORTED || cnk_link_receipt_is_replaced(&f->state.last, &answer));
}

static void on_fetched(cnk_kclient_call *call) {
    cnk_forward *f = call->arg;
    const cnk_fetch_response_partition_data *a =
        cnk_forward_take_fetched(call, CNK_LINK_RECEIPTS, wanted(f)->partition);
    if (!a) return;
    if (a->error_code && a->error_code != CNK_KAFKA_OFFSET_OUT_OF_RANGE) {
        cnk_forward_fail_code(f, "Fetch", CNK_LINK_RECEIPTS, a->error_code);
        return;
    }

    f->may_read = true;
    if (checks_last(f) && !a->error_code)
        check_last(f, *a);
    else if (checks_last(f) || f->state.doubt.end)
        act(f, a->error_code ? CNK_RECEIPT_EMPTY : cnk_link_receipt_judge(wanted(f), a));
}

static void fetch(cnk_forward *f) {
    cnk_forward_fetch(f, CNK_LINK_RECEIPTS, wanted(f)->partition, wanted(f)->offset, 1,
                      f->check != CNK_FORWARD_CHECK_UNSTABLE_RECEIPT, on_fetched);
}

void cnk_forward_settle(cnk_forward *f) {
    if (f->search.seeks_doubt)
        settle_by_records(f);
    else if (f->state.doubt.end && (!wanted(f)->nonce || wanted(f)->partition >= f->receipt_partitions))
        receipt_missing(f);
    else
        fetch(f);
}

void cnk_forward_check_receipt(cnk_forward *f) {
    const bool same_log = f->state.annex.tail.receipts == cnk_forward_topic_hash(f, CNK_LINK_RECEIPTS) &&
                          f->state.last.partition < f->receipt_partitions;
    if (cnk_forward_transacts(f) && f->state.last.nonce && same_log)
        fetch(f);
    else
        end_check(f, false);
}

/* See receipt.h. */
#include "links/link/receipt.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/codec/codec.h"
#include "storage/log/leap.h"
#include "storage/record/marker.h"
#include "storage/record/record.h"

enum { KEY_MAX = 64, VALUE_MAX = 17, OPENED_BYTES_MAX = 4096 };

static cnk_text key_of(const cnk_link_receipt *receipt, char text[KEY_MAX]) {
    char token[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&receipt->token, token);
    snprintf(text, KEY_MAX, "%s/%" PRId64 "/%d", token, receipt->producer_id, receipt->epoch);
    return cnk_text_of(text);
}

static cnk_text value_of(const cnk_link_receipt *receipt, char text[VALUE_MAX]) {
    snprintf(text, VALUE_MAX, "%016" PRIx64, receipt->nonce);
    return cnk_text_of(text);
}

static int add(cnk_batch_builder *builder, int64_t time_ms, cnk_text key, cnk_text value) {
    const cnk_record_spec record = {
        .timestamp = time_ms, .key = key.p, .key_len = key.len, .value = value.p, .value_len = value.len};
    return cnk_batch_builder_add(builder, &record);
}

int cnk_link_receipt_write(const cnk_link_receipt *receipt, const cnk_link_receipt *last, int32_t sequence,
                           int64_t time_ms, cnk_writer *out) {
    char key_text[KEY_MAX], last_text[KEY_MAX], value[VALUE_MAX];
    const cnk_text key = key_of(receipt, key_text), last_key = key_of(last, last_text);
    const bool deletes = !cnk_uuid_is_zero(&last->token) && !cnk_text_equal(key, last_key);
    cnk_batch_builder builder;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&builder, receipt->producer_id, receipt->epoch, sequence);
    builder.attributes = CNK_BATCH_TRANSACTIONAL;
    int rc = add(&builder, time_ms, key, value_of(receipt, value));
    if (!rc && deletes) rc = add(&builder, time_ms, last_key, cnk_text_of(NULL));
    if (!rc) rc = cnk_batch_builder_finish(&builder, out);
    cnk_batch_builder_free(&builder);
    return rc ? rc : 1 + deletes;
}

int cnk_link_receipt_write_probe(int64_t time_ms, cnk_writer *out) {
    cnk_batch_builder builder;
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    int rc = add(&builder, time_ms, cnk_text_of("probe"), cnk_text_of(NULL));
    if (!rc) rc = cnk_batch_builder_finish(&builder, out);
    cnk_batch_builder_free(&builder);
    return rc;
}

/* As for a consumer, an abort covers its producer's batches from its first offset to the next marker. That offset may
 * lie before the first batch. `marker` is the producer's last one before the receipt in the response, or -1. */
static bool is_aborted(const cnk_link_receipt *receipt, const cnk_fetch_response_partition_data *answer,
                       int64_t marker) {
    for (int32_t i = 0; i < answer->aborted_transactions.count; i++) {
        const cnk_fetch_response_aborted_transaction *a = &answer->aborted_transactions.items[i];
        const bool covers = a->first_offset <= receipt->offset && (marker < 0 || a->first_offset > marker);
        if (a->producer_id == receipt->producer_id && covers) return true;
    }
    return false;
}

static bool is_receipt(const cnk_link_receipt *receipt, const cnk_record *r) {
    char key[KEY_MAX], value[VALUE_MAX];
    return r->key && r->value &&
           cnk_text_equal((cnk_text){(const char *)r->key, (size_t)r->key_len}, key_of(receipt, key)) &&
           cnk_text_equal((cnk_text){(const char *)r->value, (size_t)r->value_len}, value_of(receipt, value));
}

/* The target may have compressed the batch, and its cleaner may have taken records out. */
static cnk_link_verdict judge_batch(const cnk_link_receipt *receipt, const cnk_batch *batch) {
    cnk_records records;
    cnk_record r;
    if (batch->base_offset != receipt->offset || batch->producer_id != receipt->producer_id ||
        batch->producer_epoch != receipt->epoch || cnk_batch_control(batch) || batch->count == 0)
        return CNK_RECEIPT_MISSING;
    if (cnk_records_open(batch, OPENED_BYTES_MAX, &records) != 0) return CNK_RECEIPT_UNREADABLE;
    const int rc = cnk_records_next(&records, &r);
    const bool same = rc == 1 && is_receipt(receipt, &r);
    cnk_records_close(&records);
    return same ? CNK_RECEIPT_COMMITTED : rc < 0 ? CNK_RECEIPT_UNREADABLE : CNK_RECEIPT_MISSING;
}

cnk_link_verdict cnk_link_receipt_judge(const cnk_link_receipt *receipt,
                                        const cnk_fetch_response_partition_data *answer) {
    const size_t len = answer->records.len > 0 ? (size_t)answer->records.len : 0;
    if (answer->last_stable_offset <= receipt->offset)
        return answer->high_watermark > receipt->offset ? CNK_RECEIPT_UNSTABLE : CNK_RECEIPT_EMPTY;

    cnk_batch batch;
    int64_t marker = -1;
    for (size_t at = 0; at < len; at += batch.len) {
        if (cnk_batch_parse(answer->records.data + at, len - at, &batch) != 0 || !cnk_batch_crc_valid(&batch) ||
            batch.base_offset < 0 || batch.last_offset_delta < 0)
            return CNK_RECEIPT_UNREADABLE;
        if (batch.producer_id == receipt->producer_id && cnk_marker_read(&batch, &(cnk_marker){0}))
            marker = batch.base_offset;
        if (batch.base_offset < receipt->offset - batch.last_offset_delta) continue;
        const cnk_link_verdict verdict = judge_batch(receipt, &batch);
        return verdict == CNK_RECEIPT_COMMITTED && is_aborted(receipt, answer, marker) ? CNK_RECEIPT_ABORTED : verdict;
    }
    return CNK_RECEIPT_EMPTY;
}

static bool has_other_record(const cnk_link_receipt *receipt, const cnk_batch *batch) {
    cnk_records records;
    cnk_record r;
    bool other = false;
    if (cnk_records_open(batch, OPENED_BYTES_MAX, &records) != 0) return false;

    while (cnk_records_next(&records, &r) == 1) other |= r.offset == receipt->offset && !is_receipt(receipt, &r);
    cnk_records_close(&records);
    return other;
}

bool cnk_link_receipt_is_replaced(const cnk_link_receipt *receipt, const cnk_fetch_response_partition_data *answer) {
    const size_t len = answer->records.len > 0 ? (size_t)answer->records.len : 0;
    cnk_batch batch;
    for (size_t at = 0; at < len; at += batch.len) {
        if (cnk_batch_parse(answer->records.data + at, len - at, &batch) != 0 || !cnk_batch_crc_valid(&batch) ||
            batch.base_offset < 0 || batch.last_offset_delta < 0 || batch.base_offset > receipt->offset)
            return false;
        if (batch.base_offset >= receipt->offset - batch.last_offset_delta)
            return cnk_log_is_leap(batch.data) || has_other_record(receipt, &batch);
    }
    return false;
}

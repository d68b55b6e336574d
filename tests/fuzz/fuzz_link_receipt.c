/* A forwarding link's receipts and state. The input is a stored state, the records of a target's response, and a list
 * of changes to a true response. A receipt counts as committed only if it is stable, is not listed as aborted, and
 * stands in the response. An accepted state is written again as it was, but for an annex. */
#include <stdlib.h>

#include "links/link/forward_state.h"
#include "platform/base/crc32c.h"
#include "storage/record/batch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const cnk_link_receipt receipt = {
    .token = {{7}}, .producer_id = 3, .epoch = 2, .offset = 5, .nonce = UINT64_C(0x0123456789abcdef)};

static void check(bool right) {
    if (!right) abort();
}

static void read_state(const uint8_t *data, size_t size) {
    cnk_forward_state state;
    uint8_t again[512];
    cnk_writer w;
    if (cnk_forward_state_read(5, data, size, &state) != 0) return;
    (void)cnk_forward_state_token(&state);
    cnk_writer_fixed(&w, again, sizeof again);
    cnk_forward_state_write(&state, &w);
    check(!w.error && cnk_forward_state_read(5, again, w.len, &state) == 0);
    check(state.annex.present || (w.len == size && memcmp(again, data, size) == 0));
}

/* A fuzzer cannot guess the CRC, so this corrects it. */
static void change_response(cnk_reader r) {
    cnk_fetch_response_aborted_transaction aborted;
    cnk_fetch_response_partition_data answer = {.aborted_transactions = {&aborted, 1}, .high_watermark = 15};
    cnk_writer w;
    answer.last_stable_offset = cnk_read_u8(&r) % 16;
    aborted.producer_id = cnk_read_u8(&r) % 4;
    aborted.first_offset = cnk_read_u8(&r) % 8;
    cnk_writer_growing(&w, 0);
    check(cnk_link_receipt_write(&receipt, &(cnk_link_receipt){.token = {{8}}}, 0, -1, &w) == 2);
    cnk_batch_place(w.data, receipt.offset, 0);
    const bool changed = cnk_reader_left(&r) > 0;
    while (cnk_reader_left(&r) > 0) {
        const size_t at = cnk_read_u8(&r) % w.len;
        w.data[at] = cnk_read_u8(&r);
    }
    cnk_store_be32(w.data + 17, cnk_crc32c(0, w.data + CNK_BATCH_CRC_FROM, w.len - CNK_BATCH_CRC_FROM));
    answer.records = (cnk_kafka_bytes){w.data, (int32_t)w.len};
    const bool may = answer.last_stable_offset > 5 && !(aborted.producer_id == 3 && aborted.first_offset <= 5);
    if (cnk_link_receipt_judge(&receipt, &answer) == CNK_RECEIPT_COMMITTED)
        check(may && cnk_load_be64(w.data) == 5 && ((w.data[22] & 7) || memmem(w.data, w.len, "0123456789abcdef", 16)));
    else
        check(changed || !may);
    cnk_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_fetch_response_partition_data answer = {.last_stable_offset = 9, .records = {data, (int32_t)size}};
    check(cnk_link_receipt_judge(&receipt, &answer) != CNK_RECEIPT_ABORTED);
    (void)cnk_link_receipt_is_replaced(&receipt, &answer);
    read_state(data, size);
    change_response(cnk_reader_of(data, size));
    return 0;
}

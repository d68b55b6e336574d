/* The receipts of jobs over HTTP. The input is an acknowledgement's body, and also the fields of a receipt. An accepted
 * text is the only text of its receipt, and no other user or group can use it. */
#include <stdlib.h>
#include <string.h>

#include <chronik/error.h>

#include "http/gateway/receipt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const cnk_gateway_owner owner = {{"mailers", 7}, {"User:ann", 8}};
static const cnk_gateway_owner others[] = {{{"mailers", 7}, {"User:bob", 8}}, {{"mailer", 6}, {"sUser:ann", 9}}};

static void check(bool right) {
    if (!right) abort();
}

static int parse(cnk_text word) {
    cnk_gateway_receipt receipt;
    char text[CNK_GATEWAY_RECEIPT_LEN];
    const int rc = cnk_gateway_receipt_parse(word, &owner, &receipt);
    if (rc != 0) return rc;
    check(receipt.partition >= 0 && receipt.offset >= 0 && receipt.offset < INT64_MAX);
    cnk_gateway_receipt_format(&receipt, &owner, text);
    check(cnk_text_equal(word, (cnk_text){text, sizeof text}));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        check(cnk_gateway_holder(&others[i], receipt.take) != cnk_gateway_holder(&owner, receipt.take));
        check(cnk_gateway_receipt_parse(word, &others[i], &receipt) == CHRONIK_EGROUPAUTH);
    }
    return 0;
}

/* A fuzzer cannot guess the hash, so this makes a receipt that has it, and then changes one character. */
static void make_and_change(const uint8_t *data, size_t size) {
    uint8_t bytes[38] = {0};
    char text[CNK_GATEWAY_RECEIPT_LEN];
    if (size > 0) memcpy(bytes, data, size < sizeof bytes ? size : sizeof bytes);
    cnk_gateway_receipt made = {.partition = (int32_t)cnk_load_be32(bytes),
                                .offset = (int64_t)cnk_load_be64(bytes + 4),
                                .take = cnk_load_be64(bytes + 12)};
    memcpy(&made.topic_id, bytes + 20, sizeof made.topic_id);
    cnk_gateway_receipt_format(&made, &owner, text);
    const bool valid = made.partition >= 0 && made.offset >= 0 && made.offset < INT64_MAX;
    check(parse((cnk_text){text, sizeof text}) == (valid ? 0 : CHRONIK_EINVAL));
    char *changed = &text[bytes[36] % sizeof text];
    if (*changed == (char)bytes[37]) return;
    *changed = (char)bytes[37];
    check(parse((cnk_text){text, sizeof text}) != 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_text list = {(const char *)data, size};
    for (cnk_text word; cnk_gateway_receipts_next(&list, &word);) {
        check(word.len > 0 && word.p + word.len == list.p);
        (void)parse(word);
    }
    make_and_change(data, size);
    return 0;
}

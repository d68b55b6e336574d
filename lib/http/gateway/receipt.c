/* Writes and reads receipts. receipt.h has the format. */
#include "http/gateway/receipt.h"

#include <string.h>

#include <chronik/error.h>

#include "broker/delivery/op_share.h"
#include "platform/base/base64.h"
#include "platform/base/siphash.h"

enum { VERSION = 1, AT_TOPIC = 1, AT_PARTITION = 17, AT_OFFSET = 21, AT_TAKE = 29, AT_HASH = 37, BYTES = 42 };

uint64_t cnk_gateway_holder(const cnk_gateway_owner *owner, uint64_t take) {
    return cnk_broker_share_holder(owner->group, cnk_text_of("HTTP"), owner->principal, take);
}

static void put_hash(const uint8_t bytes[AT_HASH], const cnk_gateway_owner *owner, uint8_t ret_hash[BYTES - AT_HASH]) {
    const uint64_t key[2] = {cnk_gateway_holder(owner, 0), 0};
    uint8_t hash[sizeof(uint64_t)];
    cnk_store_be64(hash, cnk_siphash_of(key, bytes, AT_HASH).part[0]);
    memcpy(ret_hash, hash, BYTES - AT_HASH);
}

void cnk_gateway_receipt_format(const cnk_gateway_receipt *receipt, const cnk_gateway_owner *owner,
                                char ret_text[CNK_GATEWAY_RECEIPT_LEN]) {
    uint8_t bytes[BYTES] = {VERSION};
    memcpy(bytes + AT_TOPIC, &receipt->topic_id, sizeof receipt->topic_id);
    cnk_store_be32(bytes + AT_PARTITION, (uint32_t)receipt->partition);
    cnk_store_be64(bytes + AT_OFFSET, (uint64_t)receipt->offset);
    cnk_store_be64(bytes + AT_TAKE, receipt->take);
    put_hash(bytes, owner, bytes + AT_HASH);
    (void)cnk_base64_encode(CNK_BASE64_URL, bytes, BYTES, ret_text);
}

int cnk_gateway_receipt_parse(cnk_text text, const cnk_gateway_owner *owner, cnk_gateway_receipt *ret_receipt) {
    uint8_t bytes[BYTES], hash[BYTES - AT_HASH];
    size_t len = 0;
    if (text.len != CNK_GATEWAY_RECEIPT_LEN || !cnk_base64_decode(CNK_BASE64_URL, text, bytes, &len) || len != BYTES)
        return CHRONIK_EINVAL;
    cnk_gateway_receipt receipt = {.partition = (int32_t)cnk_load_be32(bytes + AT_PARTITION),
                                   .offset = (int64_t)cnk_load_be64(bytes + AT_OFFSET),
                                   .take = cnk_load_be64(bytes + AT_TAKE)};
    if (bytes[0] != VERSION || receipt.partition < 0 || receipt.offset < 0 || receipt.offset == INT64_MAX)
        return CHRONIK_EINVAL;
    put_hash(bytes, owner, hash);
    if (memcmp(hash, bytes + AT_HASH, sizeof hash) != 0) return CHRONIK_EGROUPAUTH;
    memcpy(&receipt.topic_id, bytes + AT_TOPIC, sizeof receipt.topic_id);
    *ret_receipt = receipt;
    return 0;
}

static bool separates(char c) { return c != 0 && strchr(" \t\r\n,\"[]", c) != NULL; }

bool cnk_gateway_receipts_next(cnk_text *list, cnk_text *ret_word) {
    size_t first = 0;
    while (first < list->len && separates(list->p[first])) first++;
    size_t end = first;
    while (end < list->len && !separates(list->p[end])) end++;
    if (end == first) return false;
    *ret_word = (cnk_text){list->p + first, end - first};
    *list = (cnk_text){list->p + end, list->len - end};
    return true;
}

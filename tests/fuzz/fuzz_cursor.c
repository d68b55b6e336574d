/* The parameters `from` and `partition` of a reader over HTTP, with a newline between them. The input also serves as a
 * cursor's bytes, with a right checksum. An accepted cursor is in order, and its text gives the same cursor again. */
#include "http/gateway/cursor.h"
#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "platform/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(cnk_text from, cnk_text partitions) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_gateway_cursor c, again;
    char text[CNK_GATEWAY_CURSOR_TEXT_MAX];
    if (cnk_gateway_cursor_parse(from, partitions, INT64_C(1798133400000), &err, &c) != 0) {
        CNK_ASSERT(err.code == CHRONIK_EINVAL && err.text[0]);
        return;
    }
    CNK_ASSERT(c.count <= CNK_GATEWAY_CURSOR_PARTITIONS_MAX);
    CNK_ASSERT(c.count > 0 ? c.turn < c.count : c.whole && !c.has_offsets);
    for (uint32_t i = 0; i < c.count; i++) {
        CNK_ASSERT(c.offsets[i] >= 0 && c.partitions[i] > (i > 0 ? c.partitions[i - 1] : -1));
        CNK_ASSERT(!c.whole || c.partitions[i] == (int32_t)i);
    }
    if (!c.has_offsets) return;
    c.topic_id.bytes[0] |= 1;
    const size_t len = cnk_gateway_cursor_format(&c, text);
    CNK_ASSERT(cnk_gateway_cursor_parse((cnk_text){text, len}, (cnk_text){0}, 0, &err, &again) == 0);
    CNK_ASSERT(cnk_uuid_equal(&again.topic_id, &c.topic_id) && again.whole == c.whole && again.turn == c.turn);
    CNK_ASSERT(again.count == c.count && memcmp(again.partitions, c.partitions, c.count * sizeof *c.partitions) == 0);
    CNK_ASSERT(memcmp(again.offsets, c.offsets, c.count * sizeof *c.offsets) == 0);
    CNK_ASSERT(
        cnk_gateway_cursor_parse((cnk_text){text, len - 1 - c.turn % (len - 1)}, (cnk_text){0}, 0, &err, &again));
}

static void check_as_bytes(const uint8_t *data, size_t size) {
    cnk_writer bytes, text;
    cnk_writer_growing(&bytes, 0);
    cnk_writer_growing(&text, 0);
    cnk_write_bytes(&bytes, data, size);
    cnk_write_le32(&bytes, cnk_crc32c(0, data, size));
    cnk_write_u8(&text, 'c');
    cnk_base64_write(&text, CNK_BASE64_URL, bytes.data, bytes.len);
    check((cnk_text){(const char *)text.data, text.len}, (cnk_text){0});
    check((cnk_text){(const char *)text.data, text.len}, cnk_text_of("1-2"));
    cnk_writer_free(&bytes);
    cnk_writer_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    const char *text = (const char *)data, *line = memchr(text, '\n', size);
    const size_t len = line ? (size_t)(line - text) : size;
    check((cnk_text){text, len}, line ? (cnk_text){line + 1, size - len - 1} : (cnk_text){0});
    check_as_bytes(data, size);
    return 0;
}

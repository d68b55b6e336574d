#include "platform/base/base64.h"

#include <stdint.h>
#include <string.h>

static const char digits[][65] = {
    [CNK_BASE64_STANDARD] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    [CNK_BASE64_URL] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
};

static size_t encoded_len(cnk_base64_alphabet alphabet, size_t len) {
    return alphabet == CNK_BASE64_URL ? (len * 4 + 2) / 3 : (len + 2) / 3 * 4;
}

size_t cnk_base64_encode(cnk_base64_alphabet alphabet, const void *bytes, size_t len, char *ret_text) {
    const uint8_t *p = bytes;
    unsigned bits = 0, held = 0;
    size_t n = 0;
    for (size_t i = 0; i < len; i++) {
        bits = (bits << 8 | p[i]) & 0xFFFFu;
        for (held += 8; held >= 6; held -= 6) ret_text[n++] = digits[alphabet][bits >> (held - 6) & 63u];
    }
    if (held > 0) ret_text[n++] = digits[alphabet][bits << (6 - held) & 63u];
    while (n < encoded_len(alphabet, len)) ret_text[n++] = '=';
    return n;
}

void cnk_base64_write(cnk_writer *to, cnk_base64_alphabet alphabet, const void *bytes, size_t len) {
    if (len == 0) return;
    uint8_t *text = cnk_write_space(to, encoded_len(alphabet, len));
    if (text) (void)cnk_base64_encode(alphabet, bytes, len, (char *)text);
}

/* Returns -1 if the character is no digit. */
static int value_of(cnk_base64_alphabet alphabet, char c) {
    const char *at = memchr(digits[alphabet], c, 64);
    return at ? (int)(at - digits[alphabet]) : -1;
}

bool cnk_base64_decode(cnk_base64_alphabet alphabet, cnk_text text, void *ret_bytes, size_t *ret_len) {
    size_t count = 0;
    while (count < text.len && value_of(alphabet, text.p[count]) >= 0) count++;
    if (count % 4 == 1) return false;
    for (size_t i = count; i < text.len; i++)
        if (text.p[i] != '=' && text.p[i] != '\r' && text.p[i] != '\n') return false;

    uint8_t *to = ret_bytes;
    unsigned bits = 0, held = 0;
    size_t n = 0;
    for (size_t i = 0; i < count; i++) {
        bits = (bits << 6 | (unsigned)value_of(alphabet, text.p[i])) & 0x3FFFu;
        held += 6;
        if (held < 8) continue;
        held -= 8;
        to[n++] = (uint8_t)(bits >> held);
    }
    *ret_len = n;
    return true;
}

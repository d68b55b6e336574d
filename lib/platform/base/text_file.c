/* See text_file.h. */
#include "platform/base/text_file.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"

typedef enum encoding { UTF_8, UTF_16_LITTLE, UTF_16_BIG, UTF_32 } encoding;

/* By the byte-order mark. Without one, UTF-16 betrays itself by the zero in its first character, which no file has. */
static encoding encoding_of(const uint8_t *b, size_t len, size_t *ret_mark) {
    *ret_mark = 0;
    if (len >= 4 &&
        ((b[0] == 0xff && b[1] == 0xfe && !b[2] && !b[3]) || (!b[0] && !b[1] && b[2] == 0xfe && b[3] == 0xff)))
        return UTF_32;
    if (len >= 3 && b[0] == 0xef && b[1] == 0xbb && b[2] == 0xbf) *ret_mark = 3;
    if (len < 2 || *ret_mark) return UTF_8;
    if ((b[0] == 0xff && b[1] == 0xfe) || (b[0] == 0xfe && b[1] == 0xff)) *ret_mark = 2;
    if (*ret_mark) return b[0] == 0xff ? UTF_16_LITTLE : UTF_16_BIG;
    return b[0] && !b[1] ? UTF_16_LITTLE : !b[0] && b[1] ? UTF_16_BIG : UTF_8;
}

/* One character of UTF-16; -1: half of a pair, or of a unit. */
static int32_t char_of_utf16(const uint8_t *b, size_t len, bool big, size_t *ret_len) {
    *ret_len = len < 2 ? len : 2;
    if (len < 2) return -1;
    int32_t c = big ? b[0] << 8 | b[1] : b[1] << 8 | b[0];
    if (c < 0xd800 || c > 0xdfff) return c;
    if (c > 0xdbff || len < 4) return -1;
    int32_t low = big ? b[2] << 8 | b[3] : b[3] << 8 | b[2];
    if (low < 0xdc00 || low > 0xdfff) return -1;
    *ret_len = 4;
    return 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
}

/* One character of UTF-8, or one byte of the fallback; -1: neither. */
static int32_t char_of_bytes(const uint8_t *b, size_t len, cnk_text_fallback fallback, size_t *ret_len) {
    static const uint16_t windows[32] = {0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021,
                                         0x2c6,  0x2030, 0x160,  0x2039, 0x152,  0x8d,   0x17d,  0x8f,
                                         0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                         0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};
    const uint8_t *p = b;
    const int32_t c = cnk_utf8_next(&p, b + len);
    *ret_len = c < 0 ? 1 : (size_t)(p - b);
    if (c >= 0 || fallback == CNK_TEXT_REFUSED) return c;
    return fallback == CNK_TEXT_WINDOWS_1252 && *b >= 0x80 && *b < 0xa0 ? windows[*b - 0x80] : *b;
}

static int refuse(int32_t c, encoding from, uint8_t byte, const char *path, int line, chronik_error *err) {
    if (c == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: the file holds a NUL byte", path, line);
    if (from != UTF_8)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: the UTF-16 is damaged; save the file as UTF-8", path, line);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: the byte 0x%02x is not UTF-8; save the file as UTF-8", path, line,
                     byte);
}

size_t cnk_text_file_mark(cnk_text bytes) {
    size_t mark;
    (void)encoding_of((const uint8_t *)bytes.p, bytes.len, &mark);
    return mark;
}

int cnk_text_file_decode(cnk_text bytes, cnk_text_fallback fallback, const char *path, chronik_error *err,
                         char **ret_text, size_t *ret_len) {
    const uint8_t *b = (const uint8_t *)bytes.p;
    size_t at, n = 0, step;
    const encoding from = encoding_of(b, bytes.len, &at);
    if (from == UTF_32) return cnk_error(err, CHRONIK_EINVAL, 0, "%s:1: the file is UTF-32; save it as UTF-8", path);
    char *text = cnk_malloc((fallback == CNK_TEXT_WINDOWS_1252 ? 3 : 2) * bytes.len + 1);
    if (!text) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", path);
    int line = 1;
    for (bool after_cr = false; at < bytes.len; at += step) {
        int32_t c = from == UTF_8 ? char_of_bytes(b + at, bytes.len - at, fallback, &step)
                                  : char_of_utf16(b + at, bytes.len - at, from == UTF_16_BIG, &step);
        if (c <= 0) {
            cnk_free(text);
            return refuse(c, from, b[at], path, line, err);
        }
        const bool second = c == '\n' && after_cr;
        after_cr = c == '\r';
        if (second) continue;
        if (c == '\r') c = '\n';
        line += c == '\n';
        n += cnk_utf8_put(c, (uint8_t *)text + n);
    }
    text[n] = '\0';
    *ret_text = text;
    *ret_len = n;
    return 0;
}

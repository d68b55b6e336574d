/* See text_file.h. iconv(3) cannot do this work: glibc loads UTF-16 and Windows-1252 from shared modules, and the static
 * programs run on systems that lack them, such as the container image. */
#include "platform/base/text_file.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"

typedef enum encoding { UTF_8, UTF_16_LITTLE, UTF_16_BIG, UTF_32, LATIN_1, WINDOWS_1252 } encoding;

/* ---- the file's encoding ---------------------------------------------------------------------------------------- */

typedef struct mark {
    const char *bytes;
    size_t len;
    encoding of;
} mark;

/* Returns NULL if the file has no byte order mark. */
static const mark *mark_of(cnk_text file) {
    static const mark marks[] = {{"\xff\xfe\0\0", 4, UTF_32},
                                 {"\0\0\xfe\xff", 4, UTF_32},
                                 {CNK_TEXT_FILE_MARK, 3, UTF_8},
                                 {"\xff\xfe", 2, UTF_16_LITTLE},
                                 {"\xfe\xff", 2, UTF_16_BIG}};
    for (const mark *m = marks; m < marks + sizeof marks / sizeof *marks; m++)
        if (file.len >= m->len && memcmp(file.p, m->bytes, m->len) == 0) return m;
    return NULL;
}

size_t cnk_text_file_mark(cnk_text bytes) {
    const mark *m = mark_of(bytes);
    return m && m->of != UTF_32 ? m->len : 0;
}

/* One multi-byte character makes the file UTF-8. The fallback would garble that character if the file is only damaged. */
static encoding encoding_without_mark(const uint8_t *p, const uint8_t *end, cnk_text_fallback fallback) {
    if (fallback == CNK_TEXT_REFUSED) return UTF_8;

    while (p < end)
        if (cnk_utf8_next(&p, end) >= 0x80) return UTF_8;
    return fallback == CNK_TEXT_LATIN_1 ? LATIN_1 : WINDOWS_1252;
}

/* ---- characters ------------------------------------------------------------------------------------------------- */

/* Returns -1 for half of a surrogate pair, or half of a unit. */
static int32_t next_of_utf16(const uint8_t **p, const uint8_t *end, bool big) {
    const uint8_t *b = *p;
    if (end - b < 2) return -1;

    const int32_t c = big ? b[0] << 8 | b[1] : b[1] << 8 | b[0];
    *p += 2;
    if (c < 0xd800 || c > 0xdfff) return c;
    if (c > 0xdbff || end - b < 4) return -1;

    const int32_t low = big ? b[2] << 8 | b[3] : b[3] << 8 | b[2];
    *p += 2;
    return low < 0xdc00 || low > 0xdfff ? -1 : 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
}

/* Returns the next character and moves *p behind it, or returns -1. */
static int32_t next_of(encoding from, const uint8_t **p, const uint8_t *end) {
    static const uint16_t windows[32] = {0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021,
                                         0x2c6,  0x2030, 0x160,  0x2039, 0x152,  0x8d,   0x17d,  0x8f,
                                         0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                         0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};
    if (from == UTF_8) return cnk_utf8_next(p, end);
    if (from == UTF_16_LITTLE || from == UTF_16_BIG) return next_of_utf16(p, end, from == UTF_16_BIG);

    const uint8_t byte = *(*p)++;
    return from == WINDOWS_1252 && byte >= 0x80 && byte < 0xa0 ? windows[byte - 0x80] : byte;
}

/* ---- the conversion --------------------------------------------------------------------------------------------- */

static int refuse(int32_t c, encoding from, uint8_t byte, const char *path, int line, chronik_error *err) {
    if (c == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s:%d: the file holds a NUL byte, as UTF-16 without a byte order mark does; save the file "
                         "as UTF-8",
                         path, line);
    if (from != UTF_8)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: the UTF-16 is damaged; save the file as UTF-8", path, line);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s:%d: the byte 0x%02x is not UTF-8; save the file as UTF-8", path, line,
                     byte);
}

int cnk_text_file_decode(cnk_text bytes, cnk_text_fallback fallback, const char *path, chronik_error *err,
                         char **ret_text, size_t *ret_len) {
    const uint8_t *p = (const uint8_t *)(bytes.len > 0 ? bytes.p : ""), *end = p + bytes.len;
    const mark *m = mark_of(bytes);
    const encoding from = m ? m->of : encoding_without_mark(p, end, fallback);
    if (from == UTF_32) return cnk_error(err, CHRONIK_EINVAL, 0, "%s:1: the file is UTF-32; save it as UTF-8", path);
    if (m) p += m->len;

    char *text = cnk_malloc((from == UTF_8 ? 1 : from == WINDOWS_1252 ? 3 : 2) * bytes.len + 1);
    if (!text) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", path);

    size_t n = 0;
    int line = 1;
    for (bool after_cr = false; p < end;) {
        const uint8_t byte = *p;
        int32_t c = next_of(from, &p, end);
        if (c <= 0) {
            cnk_free(text);
            return refuse(c, from, byte, path, line, err);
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

/* Text as people, editors and shells hand it over. Pure functions; any thread. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/text_file.h"
#include "platform/base/utf8.h"
#include "platform/conf/text.h"

/* ---- files ----------------------------------------------------------------------------------------------------- */

int cnk_text_decode(const char *bytes, size_t len, bool latin1, const char *path, chronik_error *err, char **ret_text,
                    size_t *ret_len) {
    if (len > CNK_TEXT_FILE_BYTES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s:1: the file is larger than 1 MiB", path);
    return cnk_text_file_decode((cnk_text){bytes, len}, latin1 ? CNK_TEXT_LATIN_1 : CNK_TEXT_REFUSED, path, err,
                                ret_text, ret_len);
}

/* ---- values ---------------------------------------------------------------------------------------------------- */

/* Blanks of all kinds, control characters, and those that only direct others (Unicode's categories Z and Cf, in part). */
static bool is_unseen(int32_t c) {
    return c < 0x20 || (c >= 0x7f && c <= 0xa0) || c == 0xad || c == 0x1680 || c == 0x180e ||
           (c >= 0x2000 && c <= 0x200f) || (c >= 0x2028 && c <= 0x202f) || (c >= 0x205f && c <= 0x206f) ||
           c == 0x3000 || c == 0xfeff;
}

static size_t unseen_at_start(const char *p, const char *end) {
    if (p == end) return 0;

    const uint8_t *next = (const uint8_t *)p;
    const int32_t c = cnk_utf8_next(&next, (const uint8_t *)end);
    return c == ' ' || (c >= 0 && is_unseen(c)) ? (size_t)((const char *)next - p) : 0;
}

static size_t unseen_at_end(const char *p, const char *end) {
    const char *from = end;
    while (from > p && end - from < 4) {
        from--;
        if (((unsigned char)*from & 0xc0) != 0x80) break;
    }
    size_t len = from < end ? unseen_at_start(from, end) : 0;
    return from + len == end ? len : 0;
}

const char *cnk_text_trim(const char *text, bool quotes, size_t *ret_len) {
    const char *p = text, *end = text + strlen(text);
    for (size_t n;;) {
        while ((n = unseen_at_start(p, end))) p += n;
        while ((n = unseen_at_end(p, end))) end -= n;
        if (!quotes || end - p < 2 || *p != end[-1] || (*p != '"' && *p != '\'')) break;
        p++, end--;
    }
    *ret_len = (size_t)(end - p);
    return p;
}

const char *cnk_text_show(const char *text, size_t len, char buf[CNK_TEXT_SHOWN_MAX]) {
    enum { LONGEST = 8 }; /* \u10ffff */
    size_t n = 0, step;
    for (const char *p = text, *end = text + len; p < end; p += step) {
        if (n + LONGEST + sizeof "…" > CNK_TEXT_SHOWN_MAX) {
            memcpy(buf + n, "…", sizeof "…");
            return buf;
        }
        const uint8_t *next = (const uint8_t *)p;
        const int32_t c = cnk_utf8_next(&next, (const uint8_t *)end);
        step = (size_t)((const char *)next - p);
        if (c < 0 || (c < 0x80 && is_unseen(c)))
            n += (size_t)snprintf(buf + n, LONGEST + 1, "\\x%02x", (unsigned char)*p);
        else if (is_unseen(c))
            n += (size_t)snprintf(buf + n, LONGEST + 1, "\\u%04x", (unsigned)c);
        else
            memcpy(buf + n, p, step), n += step;
    }
    buf[n] = '\0';
    return buf;
}

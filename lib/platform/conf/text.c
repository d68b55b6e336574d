/* Text as people, editors and shells hand it over. Pure functions; any thread. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/text_file.h"
#include "platform/conf/text.h"

int32_t cnk_text_char(const char *p, const char *end, size_t *ret_len) {
    static const int32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    unsigned char lead = (unsigned char)*p;
    *ret_len = 1;
    if (lead < 0x80) return lead;
    size_t len = lead >= 0xf0 && lead < 0xf8 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (lead < 0xc2 || lead >= 0xf8 || (size_t)(end - p) < len) return -1;
    int32_t c = lead & (0xff >> (len + 1));
    for (size_t i = 1; i < len; i++) {
        if (((unsigned char)p[i] & 0xc0) != 0x80) return -1;
        c = c << 6 | ((unsigned char)p[i] & 0x3f);
    }
    if (c < least[len] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff)) return -1;
    *ret_len = len;
    return c;
}

size_t cnk_text_put(char *to, int32_t c) {
    if (c < 0x80) {
        to[0] = (char)c;
        return 1;
    }
    size_t len = c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = len - 1; i > 0; i--, c >>= 6) to[i] = (char)(0x80 | (c & 0x3f));
    to[0] = (char)((0xf00 >> len & 0xff) | c);
    return len;
}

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
    size_t len;
    if (p == end) return 0;
    int32_t c = cnk_text_char(p, end, &len);
    return c == ' ' || (c >= 0 && is_unseen(c)) ? len : 0;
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
        int32_t c = cnk_text_char(p, end, &step);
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

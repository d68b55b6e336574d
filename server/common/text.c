#include "text.h"

/* RFC 3629: no longer than need be, no surrogates, up to U+10FFFF. */
size_t text_char(const char *text, size_t left) {
    const unsigned char *p = (const unsigned char *)text;
    if (left == 0) return 0;
    const size_t len = *p < 0x80 ? 1 : *p > 0xf4 ? 0 : *p >= 0xf0 ? 4 : *p >= 0xe0 ? 3 : *p >= 0xc2 ? 2 : 0;
    if (len == 0 || len > left) return 0;
    for (size_t i = 1; i < len; i++)
        if ((p[i] & 0xc0) != 0x80) return 0;
    if ((*p == 0xe0 && p[1] < 0xa0) || (*p == 0xed && p[1] > 0x9f)) return 0;
    if ((*p == 0xf0 && p[1] < 0x90) || (*p == 0xf4 && p[1] > 0x8f)) return 0;
    return len;
}

size_t text_showable(const char *text, size_t left) {
    const unsigned char *p = (const unsigned char *)text;
    const size_t len = text_char(text, left);
    if (len == 0 || *p < 0x20 || *p == 0x7f || (*p == 0xc2 && p[1] < 0xa0)) return 0;
    const bool turns =
        *p == 0xe2 && ((p[1] == 0x80 && (p[2] == 0x8e || p[2] == 0x8f || (p[2] >= 0xa8 && p[2] <= 0xae))) ||
                       (p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9));
    return turns ? 0 : len;
}

void text_put_shown(FILE *to, const char *text, size_t len, bool lines) {
    for (const char *p = text, *end = text + len; p < end;) {
        const size_t n = lines && (*p == '\n' || *p == '\t') ? 1 : text_showable(p, (size_t)(end - p));
        if (n)
            fwrite(p, 1, n, to);
        else
            fprintf(to, "\\x%02x", (unsigned)(unsigned char)*p);
        p += n ? n : 1;
    }
}

#include "platform/base/utf8.h"

int32_t cnk_utf8_next(const uint8_t **p, const uint8_t *end) {
    static const int32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t lead = *(*p)++;
    if (lead < 0x80) return lead;
    const int len = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (lead < 0xc2 || lead > 0xf4 || end - *p < len - 1) return -1;
    int32_t c = lead & (0xff >> (len + 1));
    for (int i = 0; i < len - 1; i++) {
        if (((*p)[i] & 0xc0) != 0x80) return -1;
        c = c << 6 | ((*p)[i] & 0x3f);
    }
    if (c < least[len] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff)) return -1;
    *p += len - 1;
    return c;
}

size_t cnk_utf8_put(int32_t c, uint8_t *to) {
    if (c < 0x80) {
        to[0] = (uint8_t)c;
        return 1;
    }
    const size_t len = c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = len - 1; i > 0; i--, c >>= 6) to[i] = (uint8_t)(0x80 | (c & 0x3f));
    to[0] = (uint8_t)((0xf00 >> len) | c);
    return len;
}

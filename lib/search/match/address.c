#include "search/match/address.h"

#include <arpa/inet.h>
#include <string.h>

enum { V4_AT = 12 };
static const uint8_t v4_prefix[V4_AT] = {[10] = 0xff, [11] = 0xff};

bool cnk_ip_read(cnk_text text, uint8_t ret_ip[IP_BYTES]) {
    char copy[IP_TEXT_BYTES];
    if (text.len < 2 || text.len >= sizeof copy) return false;
    const bool v6 = memchr(text.p, ':', text.len < 5 ? text.len : 5);
    if ((!v6 && text.p[0] > '9') || memchr(text.p, '\0', text.len)) return false;
    memcpy(copy, text.p, text.len);
    copy[text.len] = '\0';
    memcpy(ret_ip, v4_prefix, V4_AT);
    return (v6 ? inet_pton(AF_INET6, copy, ret_ip) : inet_pton(AF_INET, copy, ret_ip + V4_AT)) == 1;
}

bool cnk_ip_network_read(cnk_text text, uint8_t ret_first[IP_BYTES], uint8_t ret_last[IP_BYTES]) {
    const char *slash = text.len > 0 ? memchr(text.p, '/', text.len) : NULL;
    if (!slash) return false;
    const cnk_text address = {text.p, (size_t)(slash - text.p)};
    const size_t digits = text.len - address.len - 1;
    unsigned bits = 0;
    if (digits < 1 || digits > 3 || !cnk_ip_read(address, ret_first)) return false;
    for (size_t i = 1; i <= digits; i++) {
        if (slash[i] < '0' || slash[i] > '9') return false;
        bits = bits * 10 + (unsigned)(slash[i] - '0');
    }
    if (!memchr(address.p, ':', address.len)) bits += 8 * V4_AT;
    for (unsigned i = 0; i < IP_BYTES; i++) {
        const unsigned hosts = bits >= 8 * (i + 1) ? 0 : bits <= 8 * i ? 0xffu : 0xffu >> bits % 8;
        ret_last[i] = (uint8_t)(ret_first[i] | hosts);
        ret_first[i] = (uint8_t)(ret_first[i] & ~hosts);
    }
    return bits <= 8 * IP_BYTES;
}

cnk_text cnk_ip_text(const uint8_t ip[IP_BYTES], char room[IP_TEXT_BYTES]) {
    const bool v4 = memcmp(ip, v4_prefix, V4_AT) == 0;
    return cnk_text_of(inet_ntop(v4 ? AF_INET : AF_INET6, v4 ? ip + V4_AT : ip, room, IP_TEXT_BYTES) ? room : "");
}

int cnk_ip_compare(cnk_text a, cnk_text b) {
    uint8_t x[IP_BYTES], y[IP_BYTES];
    return cnk_ip_read(a, x) && cnk_ip_read(b, y) ? memcmp(x, y, IP_BYTES) : 0;
}

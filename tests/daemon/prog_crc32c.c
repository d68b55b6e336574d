/* CRC-32C as this machine computes it, against the definition, bit by bit. ci_musl runs it where libcheck is not: for other
 * processors and C libraries. */
#include <stdio.h>
#include <string.h>

#include "platform/base/crc32c.h"

enum { LEN_MAX = 9000 };

static uint32_t by_definition(uint32_t crc, const uint8_t *p, size_t len) {
    crc = ~crc;
    for (size_t n = 0; n < len; n++) {
        crc ^= p[n];
        for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (crc & 1 ? 0x82f63b78u : 0);
    }
    return ~crc;
}

int main(void) {
    static uint8_t data[LEN_MAX + 16], copy[LEN_MAX];
    unsigned passed = 0, failed = 0;
    for (size_t n = 0; n < sizeof data; n++) data[n] = (uint8_t)(n * n / 7 + n * 31);
    for (size_t len = 0; len < LEN_MAX; len += len < 600 ? 1 : 997) {
        const uint8_t *p = data + len % 16;
        const uint32_t want = by_definition(0, p, len), half = cnk_crc32c(0, p, len / 2);
        memset(copy, 0, len);
        int ok = cnk_crc32c(0, p, len) == want && cnk_crc32c(half, p + len / 2, len - len / 2) == want &&
                 cnk_crc32c_copy(0, copy, p, len) == want && memcmp(copy, p, len) == 0 &&
                 cnk_crc32c_combine(half, cnk_crc32c(0, p + len / 2, len - len / 2), len - len / 2) == want;
        passed += ok != 0;
        failed += !ok;
    }
    printf("%s: %u passed, %u failed\n", cnk_crc32c_implementation(), passed, failed);
    return failed ? 1 : 0;
}

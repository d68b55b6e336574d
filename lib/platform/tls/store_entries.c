/* See store_entries.h. */
#include "platform/tls/store_entries.h"

#include <string.h>

#include "platform/base/utf8.h"

cnk_reader cnk_der_read(cnk_reader *r, uint8_t tag) {
    if (cnk_read_u8(r) != tag) cnk_reader_fail(r);
    size_t len = cnk_read_u8(r);
    if (len & CNK_DER_LONG) {
        size_t digits = len - CNK_DER_LONG;
        if (digits == 0 || digits > 4) cnk_reader_fail(r);
        for (len = 0; digits > 0 && !r->error; digits--) len = len << 8 | cnk_read_u8(r);
    }
    const uint8_t *content = cnk_read_bytes(r, len);
    return r->error ? *r : cnk_reader_of(content, len);
}

int cnk_tls_store_add(cnk_tls_store *store, cnk_tls_entry entry) {
    if (store->count == CNK_TLS_ENTRIES_MAX) return CHRONIK_ETOOLARGE;
    store->entries[store->count++] = entry;
    return 0;
}

/* A byte that is not UTF-8 counts as Latin-1. */
size_t cnk_tls_utf16(const char *password, uint8_t to[2 * CNK_TLS_PASSWORD_BYTES_MAX + 2]) {
    const uint8_t *p = (const uint8_t *)password, *end = p + strnlen(password, CNK_TLS_PASSWORD_BYTES_MAX);
    size_t len = 0;
    for (; p < end; len += 2) {
        const uint8_t *from = p;
        int32_t c = cnk_utf8_next(&p, end);
        if (c < 0) c = *from;
        if (c > 0xffff) {
            cnk_store_be16(to + len, (uint16_t)(0xd800 + ((c - 0x10000) >> 10)));
            len += 2;
            c = 0xdc00 + (c & 0x3ff);
        }
        cnk_store_be16(to + len, (uint16_t)c);
    }
    cnk_store_be16(to + len, 0);
    return len;
}

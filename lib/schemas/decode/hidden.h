/* The bytes that a decoded record's JSON does not show as text. The decoder puts them before the record's headers, in the
 * form of headers. So they reach each scan and the index, which search them as parts of the key or the value. */
#ifndef CNK_DECODE_HIDDEN_H
#define CNK_DECODE_HIDDEN_H

#include "storage/record/record.h"

/* Their path. It has no word, and no query names it. */
#define CNK_SEARCH_HIDDEN_PATH "\x1f"

/* Appends hidden bytes of the key or the value, in the form of a header. */
static inline void cnk_search_hidden_put(cnk_writer *headers, bool of_key, cnk_text bytes) {
    cnk_write_varint(headers, 2);
    cnk_write_bytes(headers, of_key ? "\0k" : "\0v", 2);
    cnk_write_varint(headers, (int64_t)bytes.len);
    cnk_write_bytes(headers, bytes.p, bytes.len);
}

/* Returns 'k' or 'v' for hidden bytes of the key or the value, and 0 for a header. */
static inline int cnk_search_hidden_kind(const cnk_record_header *h) {
    return h->key_len == 2 && h->key[0] == 0 && h->value && (h->key[1] == 'k' || h->key[1] == 'v') ? h->key[1] : 0;
}

#endif

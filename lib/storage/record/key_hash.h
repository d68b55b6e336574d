/* The partition of a record's key. */
#ifndef CNK_RECORD_KEY_HASH_H
#define CNK_RECORD_KEY_HASH_H

#include <stddef.h>
#include <stdint.h>

/* Returns the hash whose remainder is the key's partition. Any thread. */
uint32_t cnk_record_key_hash(const uint8_t *key, size_t len);

#endif

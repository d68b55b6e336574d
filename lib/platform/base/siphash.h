/* SipHash-2-4 with 128 bits (Aumasson and Bernstein, 2012): a hash with a secret key. Nobody can construct a collision
 * without the secret, and one by chance is negligible, so a hash may stand for its input. */
#ifndef CNK_BASE_SIPHASH_H
#define CNK_BASE_SIPHASH_H

#include <stddef.h>
#include <stdint.h>

typedef struct cnk_siphash {
    uint64_t part[2];
} cnk_siphash;

/* Returns the hash of `len` bytes under the secret. Any thread. */
cnk_siphash cnk_siphash_of(const uint64_t secret[2], const void *p, size_t len);

#endif

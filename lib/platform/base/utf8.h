/* Decodes and encodes characters of UTF-8 (RFC 3629). No state; any thread. */
#ifndef CNK_BASE_UTF8_H
#define CNK_BASE_UTF8_H

#include <stddef.h>
#include <stdint.h>

/* Returns the next character and moves *p behind it. Returns -1 and skips one byte if the sequence is invalid. Needs *p
 * < end. */
int32_t cnk_utf8_next(const uint8_t **p, const uint8_t *end);
/* Encodes a character, and returns the number of bytes, at most 4. */
size_t cnk_utf8_put(int32_t c, uint8_t *to);

#endif

/* Base64 (RFC 4648). No state; any thread. Its running time depends on the data, so keys go through mbedtls instead. */
#ifndef CNK_BASE_BASE64_H
#define CNK_BASE_BASE64_H

#include <stdbool.h>
#include <stddef.h>

#include "platform/base/bytes.h"

typedef enum cnk_base64_alphabet {
    CNK_BASE64_STANDARD, /* section 4: + and /, written with padding */
    CNK_BASE64_URL       /* section 5: - and _, written without padding */
} cnk_base64_alphabet;

/* Encodes `len` bytes and returns the text's length, at most (len + 2) / 3 * 4. Writes no NUL. */
size_t cnk_base64_encode(cnk_base64_alphabet alphabet, const void *bytes, size_t len, char *ret_text);
/* Appends the same text to a writer. */
void cnk_base64_write(cnk_writer *to, cnk_base64_alphabet alphabet, const void *bytes, size_t len);

/* Decodes into at most text.len * 3 / 4 bytes, which may overwrite the text. Any number of '=', CR and LF may follow
 * the digits. The last digit's spare bits are ignored. Returns false, and writes nothing, if the text is not base64. */
bool cnk_base64_decode(cnk_base64_alphabet alphabet, cnk_text text, void *ret_bytes, size_t *ret_len);

#endif

/* Name and password of a login over HTTP. Both forms of the same bytes give the same result, and the user is what stands before the first colon. */
#include <stdlib.h>
#include <string.h>

#include "platform/auth/hash.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_pair(cnk_sasl *s, const void *text, size_t len, bool base64) {
    static const uint8_t nonce[CNK_SASL_NONCE_BYTES];
    cnk_sasl_begin(s, CNK_PLAIN, nonce);
    const bool named = cnk_sasl_receive_pair(s, (cnk_text){text, len}, base64);
    if (s->state != (named ? CNK_SASL_FIRST : CNK_SASL_FAILED)) abort();
    if (named && (s->user_len == 0 || strcspn(s->user, ":") != s->user_len)) abort();
    return named;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static cnk_sasl plain, coded;
    char text[4 * CNK_SASL_TOKEN_BYTES_MAX];
    (void)read_pair(&coded, data, size, true);
    const bool named = read_pair(&plain, data, size, false);
    if (read_pair(&coded, text, cnk_auth_base64(data, size, text, sizeof text), true) != named) abort();
    if (!named) return 0;
    if (memcmp(plain.user, data, plain.user_len) != 0 || data[plain.user_len] != ':') abort();
    if (coded.token_len != size + 1 || memcmp(plain.token, coded.token, size + 1) != 0) abort();
    return 0;
}

/* The input as OAUTHBEARER's message, and as a token. Then as four lines: a key set, a header, claims and a signature. An accepted token has
 * a proper user, and has not expired. */
#include <stdlib.h>

#include "broker/oauth/bearer.h"
#include "platform/base/base64.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(cnk_text token, cnk_jwks *keys) {
    static const cnk_jwt_rules rules = {"us", "a, kafka", "sub", "", 30000};
    cnk_jwt_result r;
    const int rc = cnk_jwt_check(token, &rules, keys, 1000000, &r);
    if ((rc == 0) != !r.refused || (rc == 0 && cnk_jwks_count(keys) == 0) || strpbrk(r.user, "\n\r\x1b")) abort();
    if (rc != CHRONIK_EINVAL && (!r.user[0] || strcmp(r.user, "ANONYMOUS") == 0 || r.expiry_ms <= 970000)) abort();
}

static cnk_text take_line(cnk_text *from) {
    const char *end = memchr(from->p, '\n', from->len);
    const cnk_text line = {from->p, end ? (size_t)(end - from->p) : from->len};
    *from = (cnk_text){from->p + line.len + (end != NULL), from->len - line.len - (end != NULL)};
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_text input = {(const char *)data, size};
    cnk_jwks *keys = NULL;
    cnk_bearer bearer;
    cnk_writer token;
    if (size == 0) return 0;
    if (cnk_bearer_read(input, &bearer) && cnk_bearer_is_of(&bearer, "a,b")) check(bearer.token, NULL);
    check(input, NULL);
    (void)cnk_jwks_new(take_line(&input), NULL, &keys);
    cnk_writer_growing(&token, 0);
    for (int i = 0; i < 2; i++) {
        const cnk_text json = take_line(&input);
        if (json.len > 0) cnk_base64_write(&token, CNK_BASE64_URL, json.p, json.len);
        cnk_write_u8(&token, '.');
    }
    cnk_write_bytes(&token, input.p, input.len);
    check((cnk_text){(const char *)token.data, token.len}, keys);
    cnk_writer_free(&token);
    cnk_jwks_unref(keys);
    return 0;
}

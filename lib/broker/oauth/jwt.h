/* Checks a signed JSON Web Token (RFC 7515, RFC 7519) against keys and a time. No I/O; any thread. It may take milliseconds. */
#ifndef CNK_OAUTH_JWT_H
#define CNK_OAUTH_JWT_H

#include "platform/auth/auth.h"
#include "broker/oauth/jwks.h"

enum { CNK_JWT_BYTES_MAX = 65536 };
#define CNK_JWT_TOO_LARGE "the token has more than 64 KiB"

typedef struct cnk_jwt_rules {
    const char *issuer;    /* "": any */
    const char *audiences; /* with commas between them; "": any */
    const char *subject_claim;
    const char *prefix; /* of the user's name */
    int64_t skew_ms;
} cnk_jwt_rules;

typedef struct cnk_jwt_result {
    const char *refused;               /* a constant that says why; NULL: the token is good */
    char user[CNK_USER_BYTES_MAX + 1]; /* of a refused token: the name that it claims, or "" */
    int64_t expiry_ms;
    uint64_t key; /* of a good token: the fingerprint of the key that has signed it */
} cnk_jwt_result;

/* Checks a token, and always fills in the result. EINVAL: no key could make the token good. Other errors are those of
 * cnk_jwks_verify. */
int cnk_jwt_check(cnk_text token, const cnk_jwt_rules *rules, cnk_jwks *keys, int64_t now_ms,
                  cnk_jwt_result *ret_result);

#endif

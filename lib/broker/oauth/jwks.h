/* A set of public keys (RFC 7517), and the signatures that they verify (RFC 7518). Immutable; any thread. */
#ifndef CNK_OAUTH_JWKS_H
#define CNK_OAUTH_JWKS_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

enum { CNK_JWKS_KEYS_MAX = 100, CNK_JWKS_BYTES_MAX = 1 << 20 };

typedef struct cnk_jwks cnk_jwks;

/* Parses a set, and keeps its signing keys: RSA of 2,048 to 8,192 bits, P-256, P-384 and P-521. There may be none.
 * EINVAL with a sentence, ENOMEM. */
int cnk_jwks_new(cnk_text json, chronik_error *err, cnk_jwks **ret_keys);
/* Takes a reference, and returns the set. NULL-safe. */
cnk_jwks *cnk_jwks_ref(cnk_jwks *keys);
/* Gives a reference back; the last one frees the set. NULL-safe. */
void cnk_jwks_unref(cnk_jwks *keys);
/* Returns the number of keys, or 0 for NULL. */
size_t cnk_jwks_count(const cnk_jwks *keys);
/* Returns whether the set has the key with this fingerprint, under any id. `keys` may be NULL. */
bool cnk_jwks_has(const cnk_jwks *keys, uint64_t fingerprint);
/* Returns clauses for a line of the log, each behind "; ": the first keys that were left out, and why. They live as
 * long as the set. */
const char *cnk_jwks_left_out(const cnk_jwks *keys);

/* Returns whether the algorithm is supported: RS, PS or ES with 256, 384 or 512. */
bool cnk_jwks_knows_algorithm(cnk_text name);

typedef struct cnk_signature {
    cnk_text algorithm; /* a known one */
    cnk_text key_id;    /* p NULL: any key */
    cnk_text data, bytes;
} cnk_signature;

/* Verifies a signature, and gives the fingerprint of the key that made it. `keys` may be NULL. Returns 0, ENOMEM,
 * EACCES if the signature is wrong, or ENOTFOUND if no key has that id and fits the algorithm. */
int cnk_jwks_verify(cnk_jwks *keys, const cnk_signature *signature, uint64_t *ret_fingerprint);

#endif

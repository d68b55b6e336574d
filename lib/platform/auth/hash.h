/* The hashes of SCRAM, by mbedtls. Any thread. */
#ifndef CNK_AUTH_HASH_H
#define CNK_AUTH_HASH_H

#include "platform/auth/auth.h"

/* Hashes the data into cnk_mechanism_bytes(mechanism) bytes, as the next three do. 0 or ENOMEM. */
int cnk_auth_hash(cnk_mechanism mechanism, const void *data, size_t len, uint8_t *ret);
/* Computes an HMAC (RFC 2104). */
int cnk_auth_hmac(cnk_mechanism mechanism, cnk_text key, cnk_text data, uint8_t *ret);
/* Computes SCRAM's Hi(), which is PBKDF2. */
int cnk_auth_pbkdf2(cnk_mechanism mechanism, cnk_text password, cnk_text salt, uint32_t iterations, uint8_t *ret);
/* Computes Hi() with a credential's salt and iterations. */
int cnk_auth_salted(const cnk_credential *credential, cnk_text password, uint8_t *ret);

/* Writes base64 with a NUL, and returns its length, or 0 without room. */
size_t cnk_auth_base64(const void *data, size_t len, char *to, size_t size);
/* Decodes base64, and returns whether it has exactly `len` bytes. */
bool cnk_auth_unbase64(cnk_text text, uint8_t *ret, size_t len);

#endif

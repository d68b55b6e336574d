/* The secrets of a delegation token (KIP-48). All are made from its id and delegation.token.secret.key. Pure; 0 or ENOMEM. */
#ifndef CNK_AUTH_DELEGATION_H
#define CNK_AUTH_DELEGATION_H

#include "platform/auth/auth.h"

enum { CNK_DELEGATION_HMAC_BYTES = 64, CNK_DELEGATION_FINGERPRINT_BYTES = 16 };

/* Computes a token's HMAC: HMAC-SHA-512 of its id under the secret. */
int cnk_delegation_hmac(cnk_text secret, cnk_text id, uint8_t ret[CNK_DELEGATION_HMAC_BYTES]);
/* Computes the short hash that the metadata keeps instead of the HMAC. It logs nobody in. */
int cnk_delegation_fingerprint(cnk_text hmac, uint8_t ret[CNK_DELEGATION_FINGERPRINT_BYTES]);
/* Derives the keys like cnk_credential_hash, for the token's password: the base64 of its HMAC. */
int cnk_delegation_credential(cnk_credential *credential, const uint8_t hmac[CNK_DELEGATION_HMAC_BYTES]);

#endif

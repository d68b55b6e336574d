/* See delegation.h. */
#include "platform/auth/delegation.h"

#include <string.h>

#include "platform/auth/hash.h"

int cnk_delegation_hmac(cnk_text secret, cnk_text id, uint8_t ret[CNK_DELEGATION_HMAC_BYTES]) {
    return cnk_auth_hmac(CNK_SCRAM_SHA_512, secret, id, ret);
}

int cnk_delegation_fingerprint(cnk_text hmac, uint8_t ret[CNK_DELEGATION_FINGERPRINT_BYTES]) {
    uint8_t hash[CNK_HASH_BYTES_MAX];
    const int rc = cnk_auth_hash(CNK_SCRAM_SHA_256, hmac.p, hmac.len, hash);
    if (!rc) memcpy(ret, hash, CNK_DELEGATION_FINGERPRINT_BYTES);
    return rc;
}

int cnk_delegation_credential(cnk_credential *credential, const uint8_t hmac[CNK_DELEGATION_HMAC_BYTES]) {
    char password[2 * CNK_DELEGATION_HMAC_BYTES];
    const size_t len = cnk_auth_base64(hmac, CNK_DELEGATION_HMAC_BYTES, password, sizeof password);
    const int rc = cnk_credential_hash(credential, (cnk_text){password, len});
    cnk_wipe(password, sizeof password);
    return rc;
}

/* See hash.h. What mbedtls can refuse here is memory alone: the hashes are known, and lengths are ours. */
#include "platform/auth/hash.h"

#include <string.h>

#include <mbedtls/base64.h>
#include <mbedtls/md.h>
#include <mbedtls/pkcs5.h>
#include <mbedtls/platform_util.h>

#include "platform/auth/users.h"

static const mbedtls_md_info_t *md_of(cnk_mechanism mechanism) {
    return mbedtls_md_info_from_type(mechanism == CNK_SCRAM_SHA_512 ? MBEDTLS_MD_SHA512 : MBEDTLS_MD_SHA256);
}

size_t cnk_mechanism_bytes(cnk_mechanism mechanism) { return mechanism == CNK_SCRAM_SHA_512 ? 64 : 32; }

int cnk_auth_hash(cnk_mechanism mechanism, const void *data, size_t len, uint8_t *ret) {
    return mbedtls_md(md_of(mechanism), data, len, ret) ? CHRONIK_ENOMEM : 0;
}

int cnk_auth_hmac(cnk_mechanism mechanism, cnk_text key, cnk_text data, uint8_t *ret) {
    const int rc =
        mbedtls_md_hmac(md_of(mechanism), (const uint8_t *)key.p, key.len, (const uint8_t *)data.p, data.len, ret);
    return rc ? CHRONIK_ENOMEM : 0;
}

int cnk_hmac(cnk_text key, cnk_text data, uint8_t ret[CNK_HMAC_BYTES]) {
    return cnk_auth_hmac(CNK_SCRAM_SHA_256, key, data, ret);
}

int cnk_auth_salted(const cnk_credential *c, cnk_text password, uint8_t *ret) {
    const cnk_text salt = {(const char *)c->salt, cnk_credential_salt_len(c)};
    return cnk_auth_pbkdf2(c->mechanism, password, salt, c->iterations, ret);
}

int cnk_auth_pbkdf2(cnk_mechanism mechanism, cnk_text password, cnk_text salt, uint32_t iterations, uint8_t *ret) {
    mbedtls_md_context_t md;
    mbedtls_md_init(&md);
    int rc = mbedtls_md_setup(&md, md_of(mechanism), 1);
    if (!rc)
        rc = mbedtls_pkcs5_pbkdf2_hmac(&md, (const uint8_t *)password.p, password.len, (const uint8_t *)salt.p,
                                       salt.len, iterations, (uint32_t)cnk_mechanism_bytes(mechanism), ret);
    mbedtls_md_free(&md);
    return rc ? CHRONIK_ENOMEM : 0;
}

size_t cnk_auth_base64(const void *data, size_t len, char *to, size_t size) {
    size_t written = 0;
    return mbedtls_base64_encode((uint8_t *)to, size, &written, data, len) ? 0 : written;
}

bool cnk_auth_unbase64(cnk_text text, uint8_t *ret, size_t len) {
    size_t written = 0;
    if (text.len != (len + 2) / 3 * 4) return false;
    return mbedtls_base64_decode(ret, len, &written, (const uint8_t *)text.p, text.len) == 0 && written == len;
}

void cnk_wipe(void *p, size_t len) { mbedtls_platform_zeroize(p, len); }

bool cnk_same_secret(const void *a, const void *b, size_t len) {
    const volatile uint8_t *x = a, *y = b;
    uint8_t differs = 0;
    for (size_t i = 0; i < len; i++) differs |= (uint8_t)(x[i] ^ y[i]);
    return differs == 0;
}

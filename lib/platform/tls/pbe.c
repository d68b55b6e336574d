/* The ciphers and the MAC of PKCS #12 files, whose keys come from a password: PBES2 with PBKDF2 (RFC 8018), and the older schemes of
 * RFC 7292, appendices B and C. mbedtls 2.28 has the parts, but its own PBES2 lacks AES, and its PKCS #12 refuses long passwords. */
#include <string.h>

#include <mbedtls/cipher.h>
#include <mbedtls/md.h>
#include <mbedtls/pkcs5.h>
#include <mbedtls/platform_util.h>

#include "platform/tls/store_entries.h"

#define OID_PBES2 CNK_OID_PKCS "\x05\x0d"
#define OID_PBKDF2 CNK_OID_PKCS "\x05\x0c"
#define OID_OLD CNK_OID_PKCS "\x0c\x01"
#define OID_RSA "\x2a\x86\x48\x86\xf7\x0d"
#define OID_NIST "\x60\x86\x48\x01\x65\x03\x04"

#ifdef CNK_TEST_HOOKS
enum { ITERATIONS_MAX = 100000 }; /* keeps the fuzzer moving */
#else
enum { ITERATIONS_MAX = 5000000 }; /* as in Java */
#endif
enum { SALT_BYTES_MAX = 128, BLOCK_BYTES_MAX = 128, FOR_KEY = 1, FOR_IV = 2, FOR_MAC = 3 };

static const struct hash {
    const char *oid, *hmac_oid;
    mbedtls_md_type_t type;
    size_t block_bytes;
} hashes[] = {
    {"\x2b\x0e\x03\x02\x1a", OID_RSA "\x02\x07", MBEDTLS_MD_SHA1, 64},
    {OID_NIST "\x02\x01", OID_RSA "\x02\x09", MBEDTLS_MD_SHA256, 64},
    {OID_NIST "\x02\x02", OID_RSA "\x02\x0a", MBEDTLS_MD_SHA384, 128},
    {OID_NIST "\x02\x03", OID_RSA "\x02\x0b", MBEDTLS_MD_SHA512, 128},
};

static const struct cipher {
    const char *oid;
    bool old;                   /* it is a scheme of RFC 7292, and no cipher of PBES2 */
    mbedtls_cipher_type_t type; /* NONE: RC2 */
    size_t key_bytes, block_bytes;
} ciphers[] = {
    {OID_OLD "\x03", true, MBEDTLS_CIPHER_DES_EDE3_CBC, 24, 8},
    {OID_OLD "\x05", true, MBEDTLS_CIPHER_NONE, 16, 8},
    {OID_OLD "\x06", true, MBEDTLS_CIPHER_NONE, 5, 8},
    {OID_RSA "\x03\x07", false, MBEDTLS_CIPHER_DES_EDE3_CBC, 24, 8},
    {OID_NIST "\x01\x02", false, MBEDTLS_CIPHER_AES_128_CBC, 16, 16},
    {OID_NIST "\x01\x16", false, MBEDTLS_CIPHER_AES_192_CBC, 24, 16},
    {OID_NIST "\x01\x2a", false, MBEDTLS_CIPHER_AES_256_CBC, 32, 16},
};

typedef struct derivation {
    const struct hash *hash;
    cnk_text salt;
    uint32_t iterations;
} derivation;

typedef struct secret {
    const struct cipher *cipher;
    uint8_t key[32], iv[16];
} secret;

/* ---- parameters -------------------------------------------------------------------------------------------------- */

static cnk_text read_oid(cnk_reader *r) { return cnk_der_text(cnk_der_read(r, CNK_DER_OID)); }

static const struct hash *read_hash(cnk_reader *r) {
    cnk_reader algorithm = cnk_der_read(r, CNK_DER_SEQUENCE);
    const cnk_text oid = read_oid(&algorithm);
    for (size_t i = 0; i < sizeof hashes / sizeof *hashes; i++)
        if (cnk_text_is(oid, hashes[i].oid) || cnk_text_is(oid, hashes[i].hmac_oid)) return &hashes[i];
    return NULL;
}

static const struct cipher *cipher_of(cnk_text oid, bool old) {
    for (size_t i = 0; i < sizeof ciphers / sizeof *ciphers; i++)
        if (ciphers[i].old == old && cnk_text_is(oid, ciphers[i].oid)) return &ciphers[i];
    return NULL;
}

/* Reads a salt, and a count of iterations that may be left out. The hash is SHA-1. */
static int read_derivation(cnk_reader *r, derivation *ret) {
    *ret = (derivation){hashes, cnk_der_text(cnk_der_read(r, CNK_DER_OCTETS)), 1};
    if (cnk_reader_left(r) > 0) {
        cnk_reader number = cnk_der_read(r, CNK_DER_INTEGER);
        for (ret->iterations = 0; cnk_reader_left(&number) > 0 && ret->iterations <= ITERATIONS_MAX;)
            ret->iterations = ret->iterations << 8 | cnk_read_u8(&number);
    }
    if (r->error || ret->iterations == 0 || ret->salt.len == 0) return CHRONIK_EINVAL;
    return ret->iterations > ITERATIONS_MAX || ret->salt.len > SALT_BYTES_MAX ? CHRONIK_EUNSUPPORTED : 0;
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

/* Repeats the bytes up to the end of a block. */
static uint8_t *repeat(uint8_t *to, const void *bytes, size_t len, size_t block_bytes) {
    for (size_t i = 0; i < len || i % block_bytes; i++) *to++ = ((const uint8_t *)bytes)[i % len];
    return to;
}

/* RFC 7292, appendix B.2. */
static int derive(const derivation *d, const char *password, uint8_t purpose, uint8_t *to, size_t len) {
    const mbedtls_md_info_t *md = mbedtls_md_info_from_type(d->hash->type);
    const size_t block = d->hash->block_bytes, size = mbedtls_md_get_size(md);
    struct {
        uint8_t wide[2 * CNK_TLS_PASSWORD_BYTES_MAX + 2], hash[MBEDTLS_MD_MAX_SIZE];
        uint8_t input[2 * BLOCK_BYTES_MAX + SALT_BYTES_MAX + 2 * CNK_TLS_PASSWORD_BYTES_MAX + 2];
    } s;
    memset(s.input, purpose, block);
    uint8_t *end = repeat(s.input + block, d->salt.p, d->salt.len, block);
    end = repeat(end, s.wide, cnk_tls_utf16(password, s.wide) + 2, block);
    int rc = 0;
    for (size_t at = 0; !rc && at < len; at += size) {
        rc = mbedtls_md(md, s.input, (size_t)(end - s.input), s.hash);
        for (uint32_t i = 1; !rc && i < d->iterations; i++) rc = mbedtls_md(md, s.hash, size, s.hash);
        memcpy(to + at, s.hash, len - at < size ? len - at : size);
        for (uint8_t *p = s.input + block; p < end; p += block) /* each block grows by the repeated hash, and by one */
            for (size_t i = block, carry = 1; i-- > 0; carry >>= 8) {
                carry += (size_t)p[i] + s.hash[i % size];
                p[i] = (uint8_t)carry;
            }
    }
    mbedtls_platform_zeroize(&s, sizeof s);
    return rc ? CHRONIK_EUNSUPPORTED : 0;
}

static int old_secret(cnk_text oid, cnk_reader *parameters, const char *password, secret *s) {
    derivation d;
    s->cipher = cipher_of(oid, true);
    int rc = s->cipher ? read_derivation(parameters, &d) : CHRONIK_EUNSUPPORTED;
    if (!rc) rc = derive(&d, password, FOR_KEY, s->key, s->cipher->key_bytes);
    return rc ? rc : derive(&d, password, FOR_IV, s->iv, s->cipher->block_bytes);
}

static int pbes2_secret(cnk_reader *parameters, const char *password, secret *s) {
    cnk_reader function = cnk_der_read(parameters, CNK_DER_SEQUENCE),
               scheme = cnk_der_read(parameters, CNK_DER_SEQUENCE);
    s->cipher = cipher_of(read_oid(&scheme), false);
    if (!s->cipher || !cnk_text_is(read_oid(&function), OID_PBKDF2)) return CHRONIK_EUNSUPPORTED;
    const cnk_text iv = cnk_der_text(cnk_der_read(&scheme, CNK_DER_OCTETS));
    cnk_reader r = cnk_der_read(&function, CNK_DER_SEQUENCE);
    derivation d;
    const int rc = iv.len == s->cipher->block_bytes ? read_derivation(&r, &d) : CHRONIK_EINVAL;
    if (rc) return rc;
    if (cnk_der_next_is(&r, CNK_DER_INTEGER)) cnk_der_read(&r, CNK_DER_INTEGER); /* the key's length */
    if (cnk_reader_left(&r) > 0) d.hash = read_hash(&r);
    if (!d.hash) return CHRONIK_EUNSUPPORTED;
    memcpy(s->iv, iv.p, iv.len);
    mbedtls_md_context_t md;
    mbedtls_md_init(&md);
    const bool failed =
        mbedtls_md_setup(&md, mbedtls_md_info_from_type(d.hash->type), 1) ||
        mbedtls_pkcs5_pbkdf2_hmac(&md, (const uint8_t *)password, strlen(password), (const uint8_t *)d.salt.p,
                                  d.salt.len, d.iterations, (uint32_t)s->cipher->key_bytes, s->key);
    mbedtls_md_free(&md);
    return failed ? CHRONIK_ENOMEM : 0;
}

/* ---- using them -------------------------------------------------------------------------------------------------- */

/* Leaves the padding. */
static int decipher(const secret *s, cnk_text data, uint8_t *to) {
    if (s->cipher->type == MBEDTLS_CIPHER_NONE) {
        cnk_tls_rc2_decrypt((cnk_text){(const char *)s->key, s->cipher->key_bytes}, s->iv, data, to);
        return 0;
    }
    const mbedtls_cipher_info_t *info = mbedtls_cipher_info_from_type(s->cipher->type);
    mbedtls_cipher_context_t c;
    size_t len = 0;
    if (!info) return CHRONIK_EUNSUPPORTED;
    mbedtls_cipher_init(&c);
    const bool failed =
        mbedtls_cipher_setup(&c, info) || mbedtls_cipher_set_padding_mode(&c, MBEDTLS_PADDING_NONE) ||
        mbedtls_cipher_setkey(&c, s->key, (int)s->cipher->key_bytes * 8, MBEDTLS_DECRYPT) ||
        mbedtls_cipher_crypt(&c, s->iv, s->cipher->block_bytes, (const uint8_t *)data.p, data.len, to, &len);
    mbedtls_cipher_free(&c);
    return failed ? CHRONIK_ENOMEM : 0;
}

/* A wrong password nearly always shows in the padding. */
static int unpad(const uint8_t *plain, size_t len, size_t block_bytes, size_t *ret_len) {
    const size_t padding = plain[len - 1];
    if (padding == 0 || padding > block_bytes) return CNK_TLS_WRONG_PASSWORD;
    for (size_t i = len - padding; i < len; i++)
        if (plain[i] != padding) return CNK_TLS_WRONG_PASSWORD;
    *ret_len = len - padding;
    return 0;
}

int cnk_tls_pbe_decrypt(cnk_reader algorithm, cnk_text data, const char *password, uint8_t *to, size_t *ret_len) {
    const cnk_text oid = read_oid(&algorithm);
    cnk_reader parameters = cnk_der_read(&algorithm, CNK_DER_SEQUENCE);
    secret s = {0};
    int rc = cnk_text_is(oid, OID_PBES2) ? pbes2_secret(&parameters, password, &s)
                                         : old_secret(oid, &parameters, password, &s);
    if (!rc && (data.len == 0 || data.len % s.cipher->block_bytes)) rc = CHRONIK_EINVAL;
    if (!rc) rc = decipher(&s, data, to);
    if (!rc) rc = unpad(to, data.len, s.cipher->block_bytes, ret_len);
    mbedtls_platform_zeroize(&s, sizeof s);
    return rc;
}

int cnk_tls_pbe_verify(cnk_reader mac_data, cnk_text data, const char *password) {
    uint8_t key[MBEDTLS_MD_MAX_SIZE], found[MBEDTLS_MD_MAX_SIZE];
    cnk_reader digest = cnk_der_read(&mac_data, CNK_DER_SEQUENCE);
    const struct hash *hash = read_hash(&digest);
    const cnk_text expected = cnk_der_text(cnk_der_read(&digest, CNK_DER_OCTETS));
    derivation d;
    int rc = read_derivation(&mac_data, &d);
    if (rc || !hash) return rc ? rc : CHRONIK_EUNSUPPORTED;
    const mbedtls_md_info_t *md = mbedtls_md_info_from_type(hash->type);
    const size_t size = mbedtls_md_get_size(md);
    d.hash = hash;
    rc = md ? derive(&d, password, FOR_MAC, key, size) : CHRONIK_EUNSUPPORTED;
    if (!rc && mbedtls_md_hmac(md, key, size, (const uint8_t *)data.p, data.len, found)) rc = CHRONIK_ENOMEM;
    mbedtls_platform_zeroize(key, sizeof key);
    return rc || cnk_text_equal(expected, (cnk_text){(const char *)found, size}) ? rc : CNK_TLS_WRONG_PASSWORD;
}

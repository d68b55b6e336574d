/* Java's own keystore, JKS. JCEKS has the same frame, but its keys are not read. Numbers are big-endian.
 *
 *     file         u32 magic · u32 version (1 or 2) · u32 count · entries · SHA-1 of (password · SIGNATURE · all bytes before)
 *     entry        u32 tag · alias · u64 date · for tag 1: u32 length · key · u32 count · certificates; for tag 2: a trusted certificate
 *     certificate  type (version 2 only) · u32 length · DER
 *     alias, type  u16 length · bytes
 *     key          an EncryptedPrivateKeyInfo, whose data is: salt (20 bytes) · the key XOR a stream · SHA-1 of (password · the key)
 *
 * Each block of the stream is the SHA-1 of the password and the block before it; the salt stands before the first. Passwords are UTF-16. */
#include <string.h>

#include <mbedtls/md.h>
#include <mbedtls/platform_util.h>

#include "platform/tls/store_entries.h"

#define SIGNATURE "Mighty Aphrodite"
#define OID_JKS_KEY "\x2b\x06\x01\x04\x01\x2a\x02\x11\x01\x01"

enum { SHA1_BYTES = 20, TAG_KEY = 1, TAG_TRUSTED = 2, TAG_SECRET = 3 };

/* The SHA-1 of the password and two texts. ENOMEM. */
static int digest(const char *password, cnk_text first, cnk_text second, uint8_t ret[SHA1_BYTES]) {
    uint8_t wide[2 * CNK_TLS_PASSWORD_BYTES_MAX + 2];
    const size_t len = cnk_tls_utf16(password, wide);
    mbedtls_md_context_t md;
    mbedtls_md_init(&md);
    const bool failed = mbedtls_md_setup(&md, mbedtls_md_info_from_type(MBEDTLS_MD_SHA1), 0) ||
                        mbedtls_md_starts(&md) || mbedtls_md_update(&md, wide, len) ||
                        mbedtls_md_update(&md, (const uint8_t *)first.p, first.len) ||
                        mbedtls_md_update(&md, (const uint8_t *)second.p, second.len) || mbedtls_md_finish(&md, ret);
    mbedtls_md_free(&md);
    mbedtls_platform_zeroize(wide, len);
    return failed ? CHRONIK_ENOMEM : 0;
}

static int verify(const char *password, cnk_text first, cnk_text second, const void *expected) {
    uint8_t found[SHA1_BYTES];
    const int rc = digest(password, first, second, found);
    return rc || memcmp(found, expected, SHA1_BYTES) == 0 ? rc : CNK_TLS_WRONG_PASSWORD;
}

static cnk_text read_sized(cnk_reader *r, size_t len) {
    const char *p = (const char *)cnk_read_bytes(r, len);
    return (cnk_text){p, p ? len : 0};
}

static int read_certificate(cnk_tls_store *store, cnk_reader *r, uint32_t version, cnk_tls_entry entry) {
    if (version == 2) read_sized(r, cnk_read_be16(r));
    entry.der = read_sized(r, cnk_read_be32(r));
    return r->error ? CHRONIK_EINVAL : cnk_tls_store_add(store, entry);
}

/* The encrypted key serves as the id, since its salt is random. */
static int read_entry(cnk_tls_store *store, cnk_reader *r, uint32_t version) {
    const uint32_t tag = cnk_read_be32(r);
    read_sized(r, cnk_read_be16(r));
    cnk_read_be64(r);
    if (tag == TAG_TRUSTED) return read_certificate(store, r, version, (cnk_tls_entry){.trusted = true});
    if (tag != TAG_KEY) return tag == TAG_SECRET ? CHRONIK_EUNSUPPORTED : CHRONIK_EINVAL;
    const cnk_text key = read_sized(r, cnk_read_be32(r));
    const uint32_t count = cnk_read_be32(r);
    if (r->error || key.len == 0) return CHRONIK_EINVAL;
    int rc = cnk_tls_store_add(store, (cnk_tls_entry){.kind = CNK_TLS_KEY, .der = key, .id = key});
    for (uint32_t i = 0; !rc && i < count; i++)
        rc = read_certificate(store, r, version, (cnk_tls_entry){.id = i == 0 ? key : (cnk_text){0}});
    return rc;
}

int cnk_tls_jks_read(cnk_tls_store *store, cnk_text file, const char *password) {
    cnk_reader r = cnk_reader_of(file.p, file.len);
    cnk_read_be32(&r);
    const uint32_t version = cnk_read_be32(&r), count = cnk_read_be32(&r);
    int rc = version == 1 || version == 2 ? 0 : CHRONIK_EINVAL;
    store->of_java = true;
    for (uint32_t i = 0; !rc && i < count; i++) rc = read_entry(store, &r, version);
    const cnk_text signed_part = {file.p, file.len - cnk_reader_left(&r)};
    const uint8_t *expected = cnk_read_bytes(&r, SHA1_BYTES);
    if (rc || !expected) return rc ? rc : CHRONIK_EINVAL;
    return password[0] ? verify(password, cnk_text_of(SIGNATURE), signed_part, expected) : 0;
}

int cnk_tls_jks_key(cnk_text der, const char *password, uint8_t *to, size_t *ret_len) {
    static const cnk_text nothing = {"", 0};
    uint8_t block[SHA1_BYTES];
    cnk_reader all = cnk_reader_of(der.p, der.len), info = cnk_der_read(&all, CNK_DER_SEQUENCE);
    cnk_reader algorithm = cnk_der_read(&info, CNK_DER_SEQUENCE);
    const cnk_text data = cnk_der_text(cnk_der_read(&info, CNK_DER_OCTETS));
    if (data.len < 2 * sizeof block) return CHRONIK_EINVAL;
    if (!cnk_text_is(cnk_der_text(cnk_der_read(&algorithm, CNK_DER_OID)), OID_JKS_KEY)) return CHRONIK_EUNSUPPORTED;
    const size_t len = data.len - 2 * sizeof block;
    int rc = 0;
    memcpy(block, data.p, sizeof block);
    for (size_t i = 0; !rc && i < len; i++) {
        if (i % sizeof block == 0) rc = digest(password, (cnk_text){(const char *)block, sizeof block}, nothing, block);
        to[i] = (uint8_t)data.p[sizeof block + i] ^ block[i % sizeof block];
    }
    mbedtls_platform_zeroize(block, sizeof block);
    if (!rc) rc = verify(password, (cnk_text){(const char *)to, len}, nothing, data.p + sizeof block + len);
    if (!rc) *ret_len = len;
    return rc;
}

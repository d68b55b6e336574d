/* See store.h. jks.c and pkcs12.c list a file's entries, and this file chooses among them. */
#include "platform/tls/store.h"

#include <string.h>

#include <mbedtls/base64.h>
#include <mbedtls/platform_util.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/tls/store_entries.h"

#define JKS_MAGIC 0xfeedfeedu
#define JCEKS_MAGIC 0xcecececeu
#define OID_DSA "\x2a\x86\x48\xce\x38\x04\x01"

enum { LINE_BYTES = 48, CHAIN_MAX = 16, ENTRY_TEXT_BYTES = 80 };

typedef int key_opener(cnk_text der, const char *password, uint8_t *to, size_t *ret_len);

/* ---- choosing ---------------------------------------------------------------------------------------------------- */

static void put_pem(cnk_writer *out, const char *label, cnk_text der) {
    uint8_t line[LINE_BYTES / 3 * 4 + 1];
    cnk_putf(out, "-----BEGIN %s-----\n", label);
    for (size_t at = 0, len = 0; at < der.len; at += LINE_BYTES) {
        (void)mbedtls_base64_encode(line, sizeof line, &len, (const uint8_t *)der.p + at,
                                    der.len - at < LINE_BYTES ? der.len - at : LINE_BYTES);
        cnk_write_bytes(out, line, len);
        cnk_put(out, "\n");
    }
    cnk_putf(out, "-----END %s-----\n", label);
    mbedtls_platform_zeroize(line, sizeof line);
}

cnk_tls_fields cnk_tls_fields_of(cnk_text certificate) {
    cnk_reader all = cnk_reader_of(certificate.p, certificate.len);
    cnk_reader outer = cnk_der_read(&all, CNK_DER_SEQUENCE), r = cnk_der_read(&outer, CNK_DER_SEQUENCE);
    if (cnk_der_next_is(&r, CNK_DER_EXPLICIT_0)) cnk_der_read(&r, CNK_DER_EXPLICIT_0); /* version */
    cnk_der_read(&r, CNK_DER_INTEGER);                                                 /* serial number */
    cnk_der_read(&r, CNK_DER_SEQUENCE);                                                /* signature */
    const cnk_text issuer = cnk_der_text(cnk_der_read(&r, CNK_DER_SEQUENCE));
    const cnk_reader validity = cnk_der_read(&r, CNK_DER_SEQUENCE);
    return (cnk_tls_fields){issuer, cnk_der_text(cnk_der_read(&r, CNK_DER_SEQUENCE)), validity};
}

/* Without ids, the first certificate is the key's. NULL: there is none. */
static const cnk_tls_entry *certificate_of(const cnk_tls_store *s, const cnk_tls_entry *key) {
    for (const cnk_tls_entry *e = s->entries; e < s->entries + s->count; e++)
        if (e->kind == CNK_TLS_CERTIFICATE && (key->id.len == 0 || cnk_text_equal(e->id, key->id))) return e;
    return NULL;
}

static bool is_own_certificate(const cnk_tls_store *s, const cnk_tls_entry *certificate) {
    for (const cnk_tls_entry *e = s->entries; certificate->id.len > 0 && e < s->entries + s->count; e++)
        if (e->kind != CNK_TLS_CERTIFICATE && cnk_text_equal(e->id, certificate->id)) return true;
    return false;
}

/* Java trusts the marked certificates and each key's own, but not the rest of a key's chain. */
static void put_certificates(const cnk_tls_store *s, bool as_java, cnk_writer *out) {
    for (const cnk_tls_entry *e = s->entries; e < s->entries + s->count; e++)
        if (e->kind == CNK_TLS_CERTIFICATE && (!as_java || e->trusted || is_own_certificate(s, e)))
            put_pem(out, "CERTIFICATE", e->der);
}

/* Other programs than Java's mark nothing. Such a file without a key has no other purpose than to list trusted certificates. */
static bool is_plain_list(const cnk_tls_store *s) {
    for (const cnk_tls_entry *e = s->entries; e < s->entries + s->count; e++)
        if (e->kind != CNK_TLS_CERTIFICATE || e->trusted) return false;
    return true;
}

static const cnk_tls_entry *issuer_of(const cnk_tls_store *s, const cnk_tls_entry *certificate) {
    const cnk_tls_fields own = cnk_tls_fields_of(certificate->der);
    if (cnk_text_equal(own.issuer, own.subject)) return NULL;
    for (size_t i = 1; i < s->count; i++) { /* the nearest first, since an authority may have been renewed */
        const cnk_tls_entry *e = &s->entries[((size_t)(certificate - s->entries) + i) % s->count];
        if (e->kind == CNK_TLS_CERTIFICATE && cnk_text_equal(cnk_tls_fields_of(e->der).subject, own.issuer)) return e;
    }
    return NULL;
}

/* Java's stores may hold several chains, and share certificates between them. Other programs' files hold one, in any order. */
static void put_chain(const cnk_tls_store *s, const cnk_tls_entry *first, cnk_writer *out) {
    const cnk_tls_entry *e = first;
    for (size_t n = 0; e && n < CHAIN_MAX; n++, e = s->of_java ? issuer_of(s, e) : NULL)
        put_pem(out, "CERTIFICATE", e->der);
    for (e = s->entries; !s->of_java && e < s->entries + s->count; e++)
        if (e->kind == CNK_TLS_CERTIFICATE && e != first) put_pem(out, "CERTIFICATE", e->der);
}

/* Returns 0 for a PrivateKeyInfo (RFC 5208) that TLS can use. A wrong password yields other bytes. */
static int check_key(cnk_text key) {
    cnk_reader all = cnk_reader_of(key.p, key.len), info = cnk_der_read(&all, CNK_DER_SEQUENCE);
    cnk_der_read(&info, CNK_DER_INTEGER);
    cnk_reader algorithm = cnk_der_read(&info, CNK_DER_SEQUENCE);
    const cnk_text oid = cnk_der_text(cnk_der_read(&algorithm, CNK_DER_OID));
    return algorithm.error ? CNK_TLS_WRONG_PASSWORD : cnk_text_is(oid, OID_DSA) ? CHRONIK_ENOTFOUND : 0;
}

static int open_key(cnk_tls_store *s, const cnk_tls_entry *e, key_opener *open, const char *password, cnk_text *ret) {
    uint8_t *to = s->plain.data + s->plain.len;
    *ret = e->kind == CNK_TLS_KEY ? (cnk_text){(const char *)to, 0} : e->der;
    const int rc = e->kind == CNK_TLS_KEY ? open(e->der, password, to, &ret->len) : 0;
    return rc ? rc : check_key(*ret);
}

/* A store without keys gives its certificates, since tls.key may name the key. ENOTFOUND: the keys are DSA, or have no certificate. */
static int put_identity(cnk_tls_store *s, key_opener *open, const cnk_tls_store_options *o, cnk_writer *out) {
    int failure = 0;
    for (const cnk_tls_entry *e = s->entries; e < s->entries + s->count; e++) {
        cnk_text key = {0};
        if (e->kind == CNK_TLS_CERTIFICATE) continue;
        const cnk_tls_entry *certificate = certificate_of(s, e);
        int rc = certificate ? CNK_TLS_WRONG_PASSWORD : CHRONIK_ENOTFOUND;
        if (certificate && o->key_password[0]) rc = open_key(s, e, open, o->key_password, &key);
        if (rc == CNK_TLS_WRONG_PASSWORD) rc = open_key(s, e, open, o->password, &key);
        if (rc == CHRONIK_ENOMEM) return rc;
        if (rc == 0) {
            put_chain(s, certificate, out);
            put_pem(out, "PRIVATE KEY", key);
            return 0;
        }
        if (failure != CNK_TLS_WRONG_PASSWORD) failure = rc;
    }
    if (!failure) put_certificates(s, false, out);
    return failure;
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

static bool is_jks(cnk_text file) {
    return file.len >= 4 && (cnk_load_be32(file.p) == JKS_MAGIC || cnk_load_be32(file.p) == JCEKS_MAGIC);
}

bool cnk_tls_is_store(cnk_text file) {
    return is_jks(file) || (file.len >= 4 && file.p[0] == CNK_DER_SEQUENCE && (file.p[1] & CNK_DER_LONG));
}

static int explain(int rc, bool at_key, cnk_text file, const cnk_tls_store_options *o, chronik_error *err) {
    if (rc == CHRONIK_ENOMEM) return cnk_error(err, rc, 0, "out of memory");
    if (rc == CHRONIK_EUNSUPPORTED)
        return cnk_error(err, rc, 0, "the store has an unknown cipher or entry; " CNK_TLS_CONVERT);
    if (rc == CHRONIK_ETOOLARGE)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the store is too large; keep at most %d keys and certificates in it",
                         CNK_TLS_ENTRIES_MAX);
    if (rc == CHRONIK_ENOTFOUND)
        return cnk_error(err, rc, 0,
                         "the store has no RSA or EC key with a certificate, and DSA is not supported; make one: "
                         "keytool -genkeypair -keyalg RSA");
    if (rc == CNK_TLS_WRONG_PASSWORD && at_key)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the private key cannot be opened; check ssl.key.password");
    if (rc == CNK_TLS_WRONG_PASSWORD)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the store cannot be opened: the password is wrong, or the file was changed; check "
                         "ssl.%sstore.password",
                         o->trust ? "trust" : "key");
    return cnk_error(err, CHRONIK_EINVAL, 0, "the file is %s; copy it again, as a binary file",
                     is_jks(file) ? "a damaged JKS store" : "neither PEM, JKS nor a whole PKCS #12 store");
}

/* The buffers never move, so no copy of a key is left behind. */
static int convert(cnk_tls_store *s, cnk_text file, const cnk_tls_store_options *o, chronik_error *err, char **ret) {
    const bool jks = is_jks(file);
    int rc = jks ? cnk_tls_jks_read(s, file, o->password) : cnk_tls_pkcs12_read(s, file, o->password);
    if (rc) return explain(rc, false, file, o, err);
    const size_t size = 4 * file.len + (s->count + CHAIN_MAX) * ENTRY_TEXT_BYTES;
    char *pem = cnk_calloc(size + 1, 1);
    cnk_writer out;
    if (!pem) return explain(CHRONIK_ENOMEM, false, file, o, err);
    cnk_writer_fixed(&out, pem, size);
    if (o->trust)
        put_certificates(s, jks || !(o->trusts_chains || is_plain_list(s)), &out);
    else
        rc = put_identity(s, jks ? cnk_tls_jks_key : cnk_tls_pkcs12_key, o, &out);
    if (!rc && out.error) rc = CHRONIK_EINVAL; /* a chain runs in a circle */
    if (!rc) {
        *ret = pem;
        return 0;
    }
    mbedtls_platform_zeroize(pem, size);
    cnk_free(pem);
    return explain(rc, true, file, o, err);
}

int cnk_tls_store_read(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem) {
    const size_t room = 2 * file.len + 1;
    cnk_tls_store *store = cnk_calloc(1, sizeof *store + room);
    if (!store) return explain(CHRONIK_ENOMEM, false, file, options, err);
    cnk_writer_fixed(&store->plain, store + 1, room);
    const int rc = convert(store, file, options, err, ret_pem);
    mbedtls_platform_zeroize(store + 1, room);
    cnk_free(store);
    return rc;
}

static size_t occurrences(const char *text, const char *word) {
    size_t count = 0;
    for (; (text = strstr(text, word)) != NULL; text++) count++;
    return count;
}

int cnk_tls_store_check_pem(const char *pem, const cnk_tls_store_options *options, chronik_error *err) {
    if (!options->trust || options->trusts_chains) return 0;

    const size_t key_lines = occurrences(pem, "PRIVATE KEY-----");
    if (key_lines == 0 || occurrences(pem, "CERTIFICATE-----") <= key_lines) return 0;

    return cnk_error(
        err, CHRONIK_EINVAL, 0,
        "it has a private key, and a key's chain is no trust anchor; put the trusted CAs into a file without a key");
}

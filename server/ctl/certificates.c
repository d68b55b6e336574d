#include "certificates.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/tls/store.h"
#include "print.h"
#include "properties.h"

/* ---- certificates and keys ---------------------------------------------------------------------------------------- */

static const char *text_of(BIO *memory) { /* frees it */
    char *text;
    const long len = BIO_get_mem_data(memory, &text);
    const char *copy = ctl_text("%.*s", (int)len, text);
    BIO_free(memory);
    return copy;
}

/* All that a PKCS #12 store holds. NULL: it is none, or the password is wrong. */
static const char *pem_by_openssl(cnk_text file, const char *password) {
    const unsigned char *from = (const unsigned char *)file.p;
    PKCS12 *store = d2i_PKCS12(NULL, &from, (long)file.len);
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    STACK_OF(X509) *others = NULL;
    BIO *to = store && PKCS12_parse(store, password, &key, &own, &others) ? BIO_new(BIO_s_mem()) : NULL;
    PKCS12_free(store);
    if (!to) return NULL;
    if (key) PEM_write_bio_PrivateKey(to, key, NULL, NULL, 0, NULL, NULL);
    if (own) PEM_write_bio_X509(to, own);
    for (int i = 0; i < sk_X509_num(others); i++) PEM_write_bio_X509(to, sk_X509_value(others, i));
    sk_X509_pop_free(others, X509_free);
    X509_free(own);
    EVP_PKEY_free(key);
    return text_of(to);
}

/* OpenSSL reads rarer forms of PKCS #12, such as BER. */
static const char *pem_of_store(cnk_text file, const char *path, const cnk_tls_store_options *options) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *pem = NULL;
    const int rc = cnk_tls_store_read(file, options, &err, &pem);
    const char *text = rc ? pem_by_openssl(file, options->password) : ctl_text("%s", pem);
    cnk_free(pem);
    if (!text) ctl_die(CTL_USAGE, "%s: %s", path, err.text);
    return text;
}

/* PEM is ASCII, so the comments of a bundle may have any encodings. */
static const char *pem_of_text(cnk_text file, const char *path) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *decoded = NULL;
    if (cnk_text_file_mark(file) && cnk_text_file_decode(file, CNK_TEXT_REFUSED, path, &err, &decoded, &file.len))
        ctl_die(CTL_USAGE, "%s", err.text);

    const char *text = ctl_text("%.*s", (int)file.len, decoded ? decoded : file.len > 0 ? file.p : "");
    cnk_free(decoded);
    if (!strstr(text, "-----BEGIN"))
        ctl_die(CTL_USAGE, "%s is neither PEM, JKS nor PKCS #12; if it is PEM, save it as UTF-8", path);
    return text;
}

const char *ctl_pem_read(const char *path, const char *password, bool trust) {
    char part[4096], *bytes = NULL;
    BIO *file = BIO_new_file(path, "rb"), *all = BIO_new(BIO_s_mem());
    if (!file || !all) ctl_die(CTL_USAGE, "%s: %s", path, strerror(errno));
    for (int n; (n = BIO_read(file, part, sizeof part)) > 0;) BIO_write(all, part, n);
    BIO_free(file);
    const size_t len = (size_t)BIO_get_mem_data(all, &bytes);
    const cnk_text content = {bytes, len};
    const cnk_tls_store_options options = {.password = password ? password : "",
                                           .key_password = ctl_secure.key_password ? ctl_secure.key_password : "",
                                           .trust = trust};
    const char *text = cnk_tls_is_store(content) ? pem_of_store(content, path, &options) : pem_of_text(content, path);
    BIO_free(all);

    chronik_error err = CHRONIK_ERROR_INIT;
    if (cnk_tls_store_check_pem(text, &options, &err)) ctl_die(CTL_USAGE, "%s: %s", path, err.text);
    return text;
}

static X509 *first_certificate(const char *pem) {
    BIO *from = BIO_new_mem_buf(pem, -1);
    X509 *first = from ? PEM_read_bio_X509_AUX(from, NULL, NULL, NULL) : NULL;
    BIO_free(from);
    return first;
}

static const char *decrypt_key(void) {
    BIO *from = BIO_new_mem_buf(ctl_secure.key, -1), *to = BIO_new(BIO_s_mem());
    if (!from || !to) ctl_die(CTL_FAILED, "out of memory");

    X509 *own = first_certificate(ctl_secure.certificate);
    void *password = (void *)(uintptr_t)ctl_secure.key_password; /* it is only read */
    EVP_PKEY *key = PEM_read_bio_PrivateKey(from, NULL, NULL, password);
    if (!own || !key || !X509_check_private_key(own, key)) {
        const char *reason = ERR_reason_error_string(ERR_peek_last_error());
        ctl_die(CTL_USAGE, "the client's certificate and key cannot be used (ssl.keystore.location): %s",
                reason ? reason : "they cannot be read");
    }

    if (!PEM_write_bio_PrivateKey(to, key, NULL, NULL, 0, NULL, NULL)) ctl_die(CTL_FAILED, "out of memory");
    X509_free(own);
    EVP_PKEY_free(key);
    BIO_free(from);
    return text_of(to);
}

const char *ctl_pem_check(void) {
    static const char *key; /* OpenSSL may ask for its password at the terminal */
    X509 *ca = ctl_secure.ca ? first_certificate(ctl_secure.ca) : NULL;
    if (ctl_secure.ca && !ca) ctl_die(CTL_USAGE, "the CA file contains no certificate (ssl.truststore.location)");
    X509_free(ca);

    if (ctl_secure.certificate && !key) key = decrypt_key();
    return key;
}

/* ---- trust -------------------------------------------------------------------------------------------------------- */

/* Loads OpenSSL's default file, and the files in its default directories that `openssl rehash` has named. */
static void load_system_store(X509_STORE *store) {
    const char *file = getenv(X509_get_default_cert_file_env()), *list = getenv(X509_get_default_cert_dir_env());
    (void)X509_STORE_load_file(store, file ? file : X509_get_default_cert_file());

    char *paths = ctl_text("%s", list ? list : X509_get_default_cert_dir());
    for (const char *path; (path = strsep(&paths, ":"));) {
        DIR *directory = opendir(path);
        for (const struct dirent *e; directory && (e = readdir(directory));)
            if (fnmatch("????????.[0-9]*", e->d_name, 0) == 0)
                (void)X509_STORE_load_file(store, ctl_text("%s/%s", path, e->d_name));
        if (directory) closedir(directory);
    }
    ERR_clear_error();
}

/* Returns the system's root CAs as PEM, with the certificates that it rejects; NULL: there are none. mbedtls has no store of the system, and would trust
 * an intermediate CA whose root is missing. */
static const char *system_roots(void) {
    X509_STORE *store = X509_STORE_new();
    BIO *to = BIO_new(BIO_s_mem());
    if (!store || !to) ctl_die(CTL_FAILED, "out of memory");
    load_system_store(store);

    STACK_OF(X509) *all = X509_STORE_get1_all_certs(store);
    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *certificate = sk_X509_value(all, i);
        const int verdict = X509_check_trust(certificate, X509_TRUST_SSL_SERVER, 0);
        if (verdict == X509_TRUST_TRUSTED) PEM_write_bio_X509(to, certificate);
        if (verdict == X509_TRUST_REJECTED) PEM_write_bio_X509_AUX(to, certificate);
    }
    sk_X509_pop_free(all, X509_free);
    X509_STORE_free(store);

    const char *pem = text_of(to);
    return pem[0] ? pem : NULL;
}

connection_tls *ctl_trust(void) {
    static connection_tls tls;
    const ctl_security *s = &ctl_secure;
    if (tls.provider) return &tls;

    const cnk_tls_provider *openssl = cnk_tls_openssl();
    tls.provider = openssl ? openssl : &cnk_tls_mbedtls;
    tls.ca_remedy = CTL_CA_REMEDY;
    tls.options = (cnk_tls_options){.certificates = s->certificate,
                                    .key = ctl_pem_check(),
                                    .authorities = s->ca || s->any_certificate || openssl ? s->ca : system_roots(),
                                    .needs_root = !s->ca,
                                    .any_name = s->any_name,
                                    .any_certificate = s->any_certificate};
    return &tls;
}

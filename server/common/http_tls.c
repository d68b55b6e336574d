/* See http_tls.h. The node's certificate has to be this machine's own (ssl.keystore.location), or one for the host by an authority in
 * ssl.truststore.location. Where the node asks for a certificate, it is shown this machine's.
 *
 * The provider is mbedtls: every build has it, and it never trusts the system's CAs. */
#include "http_tls.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include <mbedtls/error.h>
#include <mbedtls/pem.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>

#if MBEDTLS_VERSION_NUMBER >= 0x03000000
#include <psa/crypto.h>
#endif

#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/tls/store.h"

enum { STORE_BYTES_MAX = 1 << 20, KEY_BYTES_MAX = 16384 };

/* ---- whether ----------------------------------------------------------------------------------------------------- */

static bool listens_with_tls(const chronik_config *config) {
    const char *listeners = chronik_config_get(config, "listeners"),
               *protocol = chronik_config_get(config, "kafka.protocol");
    if (!listeners[0]) return strcmp(protocol, "auto") == 0 || strstr(protocol, "SSL");
    return strstr(listeners, "SSL:") || strstr(chronik_config_get(config, "listener.security.protocol.map"), "SSL");
}

bool http_tls_wanted(const chronik_config *config, const connection *c) {
    if (!chronik_config_get(config, "ssl.keystore.location")[0] && !chronik_config_get(config, "ssl.keystore.key")[0] &&
        !(chronik_config_get(config, "listeners")[0] && connection_is_local(c)))
        return chronik_config_get(config, "ssl.truststore.location")[0];
    return listens_with_tls(config) && !connection_is_local(c);
}

/* ---- certificates ------------------------------------------------------------------------------------------------ */

static bool fail(char why[CONNECTION_WHY_BYTES], const char *what, int rc) {
    char text[128];
    mbedtls_strerror(rc, text, sizeof text);
    snprintf(why, CONNECTION_WHY_BYTES, "%s: %s", what, text);
    return false;
}

static bool is_off(const char *value) {
    return !strcasecmp(value, "false") || !strcasecmp(value, "no") || !strcasecmp(value, "off") || !strcmp(value, "0");
}

static cnk_tls_store_options store_options(const chronik_config *config, bool trust) {
    return (cnk_tls_store_options){
        .password = chronik_config_get(config, trust ? "ssl.truststore.password" : "ssl.keystore.password"),
        .key_password = chronik_config_get(config, "ssl.key.password"),
        .trust = trust,
        .trusts_chains = is_off(chronik_config_get(config, "ssl.truststore.strict"))};
}

/* Converts JKS, PKCS #12, or PEM in any encoding to plain PEM, for cnk_free. NULL: it is another file, or `err` says why it does not
 * open. */
static char *convert_to_pem(const chronik_config *config, const char *path, bool trust, chronik_error *err) {
    const cnk_tls_store_options options = store_options(config, trust);
    FILE *file = fopen(path, "re");
    char *bytes = file ? cnk_calloc(1, STORE_BYTES_MAX + 1) : NULL, *pem = NULL;
    const cnk_text content = {bytes, bytes ? fread(bytes, 1, STORE_BYTES_MAX, file) : 0};
    if (cnk_text_file_mark(content))
        (void)cnk_text_file_decode(content, CNK_TEXT_REFUSED, path, err, &pem, &(size_t){0});
    else if (cnk_tls_is_store(content))
        (void)cnk_tls_store_read(content, &options, err, &pem);
    else if (bytes && strstr(bytes, "-----BEGIN"))
        pem = cnk_strdup(bytes);
    if (file) fclose(file);
    cnk_free(bytes);
    return pem;
}

/* A single certificate in DER begins like PKCS #12, so mbedtls has the last word. */
static bool read_certificates(const chronik_config *config, bool trust, mbedtls_x509_crt *to, char *why) {
    const char *option = trust ? "ssl.truststore.location" : "ssl.keystore.location",
               *path = chronik_config_get(config, option);
    const cnk_tls_store_options options = store_options(config, trust);
    chronik_error err = CHRONIK_ERROR_INIT;
    if (!path[0]) return true;

    char *pem = convert_to_pem(config, path, trust, &err);
    int rc = pem ? cnk_tls_store_check_pem(pem, &options, &err) : mbedtls_x509_crt_parse_file(to, path);
    if (pem && rc == 0) rc = mbedtls_x509_crt_parse(to, (const unsigned char *)pem, strlen(pem) + 1);
    cnk_free(pem);
    if (rc >= 0 || !err.text[0]) return rc >= 0 || fail(why, option, rc);

    snprintf(why, CONNECTION_WHY_BYTES, "%s: %.160s", option, err.text);
    return false;
}

/* Returns the certificates as PEM, for cnk_free. NULL: there are none, or no memory. */
static char *write_certificates(const mbedtls_x509_crt *first) {
    enum { BOUNDARY_BYTES = 64 };
    size_t size = 0, len = 0, written = 0;
    for (const mbedtls_x509_crt *c = first; c && c->raw.p; c = c->next) size += 2 * c->raw.len + BOUNDARY_BYTES;

    char *pem = size > 0 ? cnk_calloc(1, size) : NULL;
    for (const mbedtls_x509_crt *c = first; pem && c; c = c->next)
        if (mbedtls_pem_write_buffer("-----BEGIN CERTIFICATE-----\n", "-----END CERTIFICATE-----\n", c->raw.p,
                                     c->raw.len, (unsigned char *)pem + len, size - len, &written) == 0)
            len += written - 1; /* without the NUL */
    return pem;
}

#if MBEDTLS_VERSION_NUMBER >= 0x03000000
static int randomize(void *arg, unsigned char *to, size_t len) {
    connection_entropy(arg, to, len);
    return 0;
}
#define AND_RANDOM , randomize, NULL
#else
#define AND_RANDOM
#endif

/* Returns the certificate's key as plain PEM, for cnk_free. NULL: it cannot be read, or is another key. */
static char *read_key(const chronik_config *config, const mbedtls_x509_crt *own) {
    const char *path = chronik_config_get(config, "tls.key"),
               *password = chronik_config_get(config, "ssl.key.password");
    if (!path[0]) path = chronik_config_get(config, "ssl.keystore.location");
    if (!password[0]) password = NULL;

    mbedtls_pk_context key;
    mbedtls_pk_init(&key);
    char *pem = convert_to_pem(config, path, false, NULL);
    const unsigned char *text = (const unsigned char *)pem, *secret = (const unsigned char *)password;
    int rc = pem ? mbedtls_pk_parse_key(&key, text, strlen(pem) + 1, secret, password ? strlen(password) : 0 AND_RANDOM)
                 : mbedtls_pk_parse_keyfile(&key, path, password AND_RANDOM);
    if (rc == 0) rc = mbedtls_pk_check_pair(&own->pk, &key AND_RANDOM);
    cnk_free(pem);

    char *plain = rc == 0 ? cnk_calloc(1, KEY_BYTES_MAX) : NULL;
    if (plain && mbedtls_pk_write_key_pem(&key, (unsigned char *)plain, KEY_BYTES_MAX)) {
        cnk_free(plain);
        plain = NULL;
    }
    mbedtls_pk_free(&key);
    return plain;
}

/* Without a key that can be read, no certificate is shown: most nodes ask for none. */
static void take_own(const chronik_config *config, const mbedtls_x509_crt *own, connection_tls *tls) {
    char *der = cnk_malloc(own->raw.len);
    if (der) tls->own = (cnk_text){memcpy(der, own->raw.p, own->raw.len), own->raw.len};

    tls->options.key = read_key(config, own);
    if (tls->options.key) tls->options.certificates = write_certificates(own);
}

bool http_tls_read(const chronik_config *config, connection_tls *tls, char why[CONNECTION_WHY_BYTES]) {
    *tls = (connection_tls){.provider = &cnk_tls_mbedtls,
                            .options.versions = CNK_TLS_ONLY_1_2,
                            .ca_remedy = "--tls-ca-cert FILE names the CA certificates to trust"};
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    (void)psa_crypto_init(); /* else keys may not parse */
#endif
    mbedtls_x509_crt own, authorities;
    mbedtls_x509_crt_init(&own);
    mbedtls_x509_crt_init(&authorities);

    const bool ok = read_certificates(config, false, &own, why) && read_certificates(config, true, &authorities, why);
    if (ok) tls->options.authorities = write_certificates(&authorities);
    if (ok && own.raw.p) take_own(config, &own, tls);

    mbedtls_x509_crt_free(&own);
    mbedtls_x509_crt_free(&authorities);
    return ok;
}

void http_tls_free(connection_tls *tls) {
    const char *const texts[] = {tls->own.p, tls->options.certificates, tls->options.key, tls->options.authorities};
    connection_tls_close(tls);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) cnk_free((void *)(uintptr_t)texts[i]);
}

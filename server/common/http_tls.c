/* See http_tls.h. The node's certificate has to be this machine's own (ssl.keystore.location), or one for the host by an authority in
 * ssl.truststore.location. Nothing is sent before that is known. Where the node asks for a certificate, it is shown this machine's. */
#include "http_tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mbedtls/error.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>

#if MBEDTLS_VERSION_NUMBER >= 0x03000000
#include <psa/crypto.h>
#endif

#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/tls/store.h"

enum { STORE_BYTES_MAX = 1 << 20 };
enum { TAG_DNS_NAME = 0x82, TAG_IP_ADDRESS = 0x87 }; /* among a certificate's other names (RFC 5280, 4.2.1.6) */

typedef struct client {
    mbedtls_ssl_context ssl;
    mbedtls_ssl_config settings;
    mbedtls_x509_crt own, authorities;
    mbedtls_pk_context key;
    int fd;
} client;

/* ---- whether ----------------------------------------------------------------------------------------------------- */

static bool listens_with_tls(const chronik_config *config) {
    const char *listeners = chronik_config_get(config, "listeners"),
               *protocol = chronik_config_get(config, "kafka.protocol");
    if (!listeners[0]) return strcmp(protocol, "auto") == 0 || strstr(protocol, "SSL");
    return strstr(listeners, "SSL:") || strstr(chronik_config_get(config, "listener.security.protocol.map"), "SSL");
}

bool http_tls_wanted(const chronik_config *config, int fd) {
    if (!chronik_config_get(config, "ssl.keystore.location")[0] && !chronik_config_get(config, "ssl.keystore.key")[0] &&
        !(chronik_config_get(config, "listeners")[0] && http_is_local(fd)))
        return chronik_config_get(config, "ssl.truststore.location")[0];
    return listens_with_tls(config) && !http_is_local(fd);
}

/* ---- the socket -------------------------------------------------------------------------------------------------- */

static int randomize(void *arg, unsigned char *to, size_t len) {
    (void)arg;
    enum { PIECE_BYTES = 256 }; /* getentropy's limit */
    for (size_t at = 0; at < len; at += PIECE_BYTES)
        if (getentropy(to + at, len - at < PIECE_BYTES ? len - at : PIECE_BYTES)) return MBEDTLS_ERR_SSL_NO_RNG;
    return 0;
}

static int to_socket(void *arg, const unsigned char *from, size_t len) {
    const ssize_t n = send(((client *)arg)->fd, from, len, MSG_NOSIGNAL);
    return n >= 0 ? (int)n : errno == EINTR ? to_socket(arg, from, len) : MBEDTLS_ERR_SSL_CONN_EOF;
}

static int from_socket(void *arg, unsigned char *to, size_t len) {
    const ssize_t n = recv(((client *)arg)->fd, to, len, 0);
    return n >= 0 ? (int)n : errno == EINTR ? from_socket(arg, to, len) : MBEDTLS_ERR_SSL_CONN_EOF;
}

static ssize_t receive(void *arg, char *to, size_t len) {
    return mbedtls_ssl_read(&((client *)arg)->ssl, (unsigned char *)to, len);
}

/* ---- certificates ------------------------------------------------------------------------------------------------ */

static bool fail(char why[HTTP_WHY_BYTES], const char *what, int rc) {
    char text[128];
    mbedtls_strerror(rc, text, sizeof text);
    snprintf(why, HTTP_WHY_BYTES, "%s: %s", what, text);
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

    snprintf(why, HTTP_WHY_BYTES, "%s: %.160s", option, err.text);
    return false;
}

/* Without a key that can be read, no certificate is shown: most nodes ask for none. */
static void offer_own(client *c, const chronik_config *config) {
    const char *path = chronik_config_get(config, "tls.key"),
               *password = chronik_config_get(config, "ssl.key.password");
    if (!path[0]) path = chronik_config_get(config, "ssl.keystore.location");
    if (!password[0]) password = NULL;
    char *pem = convert_to_pem(config, path, false, NULL);
    const unsigned char *key = (const unsigned char *)pem, *secret = (const unsigned char *)password;
    const size_t secret_len = password ? strlen(password) : 0;
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    const int rc = pem ? mbedtls_pk_parse_key(&c->key, key, strlen(pem) + 1, secret, secret_len, randomize, NULL)
                       : mbedtls_pk_parse_keyfile(&c->key, path, password, randomize, NULL);
#else
    const int rc = pem ? mbedtls_pk_parse_key(&c->key, key, strlen(pem) + 1, secret, secret_len)
                       : mbedtls_pk_parse_keyfile(&c->key, path, password);
#endif
    cnk_free(pem);
    if (rc == 0) (void)mbedtls_ssl_conf_own_cert(&c->settings, &c->own, &c->key);
}

/* mbedtls 2 compares host names alone. */
static bool names_address(const mbedtls_x509_crt *shown, const char *host) {
    unsigned char address[16];
    const size_t len = inet_pton(AF_INET, host, address) == 1 ? 4 : inet_pton(AF_INET6, host, address) == 1 ? 16 : 0;
    for (const mbedtls_x509_sequence *n = &shown->subject_alt_names; n && len > 0; n = n->next)
        if (n->buf.tag == TAG_IP_ADDRESS && n->buf.len == len && memcmp(n->buf.p, address, len) == 0) return true;
    return false;
}

static bool is_same(const mbedtls_x509_crt *a, const mbedtls_x509_crt *b) {
    return a->raw.len == b->raw.len && memcmp(a->raw.p, b->raw.p, a->raw.len) == 0;
}

/* mbedtls trusts a server's certificate in the truststore only if it is self-signed. */
static uint32_t flaws_of(const client *c, const mbedtls_x509_crt *shown) {
    uint32_t flaws = mbedtls_ssl_get_verify_result(&c->ssl);
    for (const mbedtls_x509_crt *trusted = &c->authorities; trusted; trusted = trusted->next)
        if (is_same(shown, trusted)) flaws &= ~(uint32_t)MBEDTLS_X509_BADCERT_NOT_TRUSTED;
    return flaws;
}

static bool is_trusted(const client *c, const char *host) {
    const mbedtls_x509_crt *shown = mbedtls_ssl_get_peer_cert(&c->ssl);
    if (!shown) return false;

    const uint32_t flaws = flaws_of(c, shown);
    if (flaws == 0 || (flaws == MBEDTLS_X509_BADCERT_CN_MISMATCH && names_address(shown, host))) return true;
    return is_same(shown, &c->own);
}

static void list_hosts(const mbedtls_x509_crt *shown, char *to, size_t size) {
    for (const mbedtls_x509_sequence *n = &shown->subject_alt_names; n; n = n->next) {
        char host[HTTP_WHY_BYTES] = "";
        if (n->buf.tag == TAG_DNS_NAME) snprintf(host, sizeof host, "%.*s", (int)n->buf.len, (const char *)n->buf.p);
        if (n->buf.tag == TAG_IP_ADDRESS && (n->buf.len == 4 || n->buf.len == 16))
            inet_ntop(n->buf.len == 4 ? AF_INET : AF_INET6, n->buf.p, host, sizeof host);

        const size_t len = strlen(to);
        if (host[0] && snprintf(to + len, size - len, "%s%s", len ? ", " : "", host) >= (int)(size - len)) break;
    }
    if (!to[0]) (void)mbedtls_x509_dn_gets(to, size, &shown->subject);

    for (; *to; to++)
        if (*to < ' ' || *to > '~') *to = '?';
}

static void explain_distrust(const client *c, char *why) {
    const mbedtls_x509_crt *shown = mbedtls_ssl_get_peer_cert(&c->ssl);
    char hosts[HTTP_WHY_BYTES / 2] = "";
    if (shown && flaws_of(c, shown) == MBEDTLS_X509_BADCERT_CN_MISMATCH) list_hosts(shown, hosts, sizeof hosts);

    snprintf(why, HTTP_WHY_BYTES, "its certificate is not trusted, or not for this host; %s%s",
             hosts[0] ? "connect to a host that it names: " : "--tls-ca-cert FILE names the CA certificates to trust",
             hosts);
}

/* ---- one question ------------------------------------------------------------------------------------------------ */

static bool shake(client *c, const chronik_config *config, const char *host, char *why) {
    if (!read_certificates(config, false, &c->own, why) || !read_certificates(config, true, &c->authorities, why))
        return false;
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    (void)psa_crypto_init(); /* else the handshake fails */
#endif
    int rc = mbedtls_ssl_config_defaults(&c->settings, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                         MBEDTLS_SSL_PRESET_DEFAULT);
    /* TLS 1.2: for 1.3, some versions of mbedtls do not leave the judgement of certificates to is_trusted. */
#if MBEDTLS_VERSION_NUMBER >= 0x03020000
    mbedtls_ssl_conf_min_tls_version(&c->settings, MBEDTLS_SSL_VERSION_TLS1_2);
    mbedtls_ssl_conf_max_tls_version(&c->settings, MBEDTLS_SSL_VERSION_TLS1_2);
#else
    mbedtls_ssl_conf_min_version(&c->settings, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
#endif
    mbedtls_ssl_conf_rng(&c->settings, randomize, NULL);
    mbedtls_ssl_conf_authmode(&c->settings, MBEDTLS_SSL_VERIFY_OPTIONAL);
    mbedtls_ssl_conf_ca_chain(&c->settings, &c->authorities, NULL);
    offer_own(c, config);
    if (!rc) rc = mbedtls_ssl_setup(&c->ssl, &c->settings);
    if (!rc) rc = mbedtls_ssl_set_hostname(&c->ssl, host);
    mbedtls_ssl_set_bio(&c->ssl, c, to_socket, from_socket, NULL);
    if (!rc) rc = mbedtls_ssl_handshake(&c->ssl);
    if (rc) return fail(why, "the TLS handshake failed", rc);
    if (is_trusted(c, host)) return true;
    explain_distrust(c, why);
    return false;
}

static bool deliver(client *c, const char *text, char *why) {
    for (size_t left = strlen(text); left > 0;) {
        const int n = mbedtls_ssl_write(&c->ssl, (const unsigned char *)text, left);
        if (n <= 0) return fail(why, "it has closed the connection", n);
        text += n;
        left -= (size_t)n;
    }
    return true;
}

char *http_tls_exchange(const chronik_config *config, int fd, const char *host, const char *request,
                        char why[HTTP_WHY_BYTES]) {
    client c = {.fd = fd};
    mbedtls_ssl_init(&c.ssl);
    mbedtls_ssl_config_init(&c.settings);
    mbedtls_x509_crt_init(&c.own);
    mbedtls_x509_crt_init(&c.authorities);
    mbedtls_pk_init(&c.key);
    char *answer = shake(&c, config, host, why) && deliver(&c, request, why) ? http_receive_all(receive, &c) : NULL;
    mbedtls_ssl_free(&c.ssl);
    mbedtls_ssl_config_free(&c.settings);
    mbedtls_x509_crt_free(&c.own);
    mbedtls_x509_crt_free(&c.authorities);
    mbedtls_pk_free(&c.key);
    return answer;
}

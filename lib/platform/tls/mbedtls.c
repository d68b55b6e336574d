/* The provider on mbedtls, 2.28 or 3. */
#include <arpa/inet.h>
#include <string.h>
#include <time.h>

#include <mbedtls/error.h>
#include <mbedtls/oid.h>
#include <mbedtls/pk.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
#include <psa/crypto.h>
#else
#include <mbedtls/pkcs5.h>
#endif

#include "platform/base/error.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "platform/tls/host.h"

/* Handshakes run in several jobs at once, with one key. */
#if !defined(MBEDTLS_THREADING_C) || !defined(MBEDTLS_THREADING_PTHREAD)
#error "mbedtls must be built with MBEDTLS_THREADING_C and MBEDTLS_THREADING_PTHREAD"
#endif

struct cnk_tls_context {
    mbedtls_ssl_config config;
    mbedtls_x509_crt chain, authorities;
    mbedtls_pk_context key;
    void (*entropy)(void *self, void *buf, size_t len);
    void *entropy_self;
    bool foreign;
    uint32_t ignored_flaws; /* of the other side's certificate */
};

struct cnk_tls_session {
    mbedtls_ssl_context ssl; /* the first member: the callbacks get it */
    char host[CNK_TLS_HOST_BYTES];
    cnk_tls_wire *wire;
    const cnk_tls_context *context;
    uint64_t authority; /* a hash of the certificate at the top of the other side's chain; 0: none was verified */
    bool is_untrusted;  /* that chain, as far as it is verified, leads to no trusted certificate */
    uint8_t address[sizeof(struct in6_addr)]; /* that a foreign server's certificate must name */
    size_t address_len;                       /* 0: mbedtls checks a name */
    char address_text[INET6_ADDRSTRLEN];
};

static const int ciphers[] = {
#ifdef MBEDTLS_SSL_PROTO_TLS1_3
    MBEDTLS_TLS1_3_AES_128_GCM_SHA256,
    MBEDTLS_TLS1_3_AES_256_GCM_SHA384,
    MBEDTLS_TLS1_3_CHACHA20_POLY1305_SHA256,
#endif
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    MBEDTLS_TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
    MBEDTLS_TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    MBEDTLS_TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    0};

static int randomize(void *arg, unsigned char *to, size_t len) {
    const cnk_tls_context *c = arg;
    c->entropy(c->entropy_self, to, len);
    return 0;
}

/* ---- certificates and keys --------------------------------------------------------------------------------------- */

static int refuse(chronik_error *err, int rc, const char *what, const char *remedy) {
    char why[160];
    mbedtls_strerror(rc, why, sizeof why);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s (%s); %s", what, why, remedy);
}

static int read_key(cnk_tls_context *c, const cnk_tls_options *o, chronik_error *err) {
    const size_t password_len = strlen(o->password);
    const uint8_t *password = password_len ? (const uint8_t *)o->password : NULL;
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    const int rc = mbedtls_pk_parse_key(&c->key, (const uint8_t *)o->key, strlen(o->key) + 1, password, password_len,
                                        randomize, c);
#else
    const int rc = mbedtls_pk_parse_key(&c->key, (const uint8_t *)o->key, strlen(o->key) + 1, password, password_len);
#endif
    switch (rc) {
    case 0: return 0;
    case MBEDTLS_ERR_PK_PASSWORD_REQUIRED:
        return cnk_error(err, CHRONIK_EINVAL, 0, "the private key has a password; give it as ssl.key.password");
    case MBEDTLS_ERR_PK_PASSWORD_MISMATCH:
        return cnk_error(err, CHRONIK_EINVAL, 0, "ssl.key.password does not open the private key; give the right one");
    case MBEDTLS_ERR_PK_KEY_INVALID_FORMAT:
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "there is no private key that can be read; give a PEM file with one. If it has a password: "
                         "openssl pkcs8 -topk8 -v2 des3 -in KEY -out NEW");
    default:
        return refuse(err, rc, "the private key cannot be read",
                      "give it as PEM; if it has a password: openssl pkcs8 -topk8 -v2 des3 -in KEY -out NEW");
    }
}

static int read_own(cnk_tls_context *c, const cnk_tls_options *o, chronik_error *err) {
    int rc = mbedtls_x509_crt_parse(&c->chain, (const uint8_t *)o->certificates, strlen(o->certificates) + 1);
    if (rc)
        return refuse(err, rc, "there is no certificate that can be read",
                      "give a PEM file; from a Java or PKCS #12 keystore: openssl pkcs12 -in FILE -nodes -out k.pem");
    if ((rc = read_key(c, o, err))) return rc;
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    rc = mbedtls_pk_check_pair(&c->chain.pk, &c->key, randomize, c);
#else
    rc = mbedtls_pk_check_pair(&c->chain.pk, &c->key);
#endif
    if (rc)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the private key is not that of the first certificate; put the server's certificate first");
    return 0;
}

/* A positive result counts certificates that were left out. A system's list may have some that mbedtls cannot read. */
static int read_authorities(cnk_tls_context *c, const char *pem, chronik_error *err) {
    const int rc = mbedtls_x509_crt_parse(&c->authorities, (const uint8_t *)pem, strlen(pem) + 1);
    if (rc > 0 && c->foreign) return 0;
    return rc ? refuse(err, rc, "a certificate in ssl.truststore.location cannot be read", "give a PEM file") : 0;
}

static int64_t seconds_left(const mbedtls_x509_time *to) {
    struct tm end = {.tm_year = to->year - 1900,
                     .tm_mon = to->mon - 1,
                     .tm_mday = to->day,
                     .tm_hour = to->hour,
                     .tm_min = to->min,
                     .tm_sec = to->sec};
    return (int64_t)timegm(&end) - (int64_t)time(NULL);
}

static int on_host(void *arg, mbedtls_ssl_context *ssl, const unsigned char *name, size_t len) {
    (void)arg;
    cnk_tls_host_take(((cnk_tls_session *)(void *)ssl)->host, name, len);
    return 0;
}

/* ---- contexts ---------------------------------------------------------------------------------------------------- */

static void context_close(cnk_tls_context *c) {
    if (!c) return;
    mbedtls_ssl_config_free(&c->config);
    mbedtls_x509_crt_free(&c->chain);
    mbedtls_x509_crt_free(&c->authorities);
    mbedtls_pk_free(&c->key);
    cnk_free(c);
}

static int configure(cnk_tls_context *c, const cnk_tls_options *o) {
    static const int modes[] = {MBEDTLS_SSL_VERIFY_NONE, MBEDTLS_SSL_VERIFY_OPTIONAL, MBEDTLS_SSL_VERIFY_REQUIRED};
    const int rc = mbedtls_ssl_config_defaults(&c->config, o->dials ? MBEDTLS_SSL_IS_CLIENT : MBEDTLS_SSL_IS_SERVER,
                                               MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT);
    if (rc) return rc;
    mbedtls_ssl_conf_rng(&c->config, randomize, c);
    mbedtls_ssl_conf_ciphersuites(&c->config, ciphers);
    mbedtls_ssl_conf_sni(&c->config, on_host, NULL);
#if MBEDTLS_VERSION_NUMBER >= 0x03020000
    mbedtls_ssl_conf_min_tls_version(&c->config, o->versions == CNK_TLS_ONLY_1_3 ? MBEDTLS_SSL_VERSION_TLS1_3
                                                                                 : MBEDTLS_SSL_VERSION_TLS1_2);
    if (o->versions == CNK_TLS_ONLY_1_2) mbedtls_ssl_conf_max_tls_version(&c->config, MBEDTLS_SSL_VERSION_TLS1_2);
#else
    mbedtls_ssl_conf_min_version(&c->config, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
#endif
#ifdef MBEDTLS_SSL_RENEGOTIATION
    mbedtls_ssl_conf_renegotiation(&c->config, MBEDTLS_SSL_RENEGOTIATION_DISABLED);
#endif
    mbedtls_ssl_conf_authmode(&c->config, o->dials ? MBEDTLS_SSL_VERIFY_REQUIRED : modes[o->clients]);
    mbedtls_ssl_conf_ca_chain(&c->config, &c->authorities, NULL);
    return o->certificates ? mbedtls_ssl_conf_own_cert(&c->config, &c->chain, &c->key) : 0;
}

static int context_open(const cnk_tls_options *o, chronik_error *err, cnk_tls_context **ret, int64_t *ret_left_s) {
#if MBEDTLS_VERSION_NUMBER < 0x03020000 || !defined(MBEDTLS_SSL_PROTO_TLS1_3)
    if (o->versions == CNK_TLS_ONLY_1_3)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "ssl.enabled.protocols requires TLS 1.3, which mbedtls " MBEDTLS_VERSION_STRING
                         " lacks here; add TLSv1.2, or install OpenSSL 3 (libssl.so.3) and leave tls.provider out");
#endif
    cnk_tls_context *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    c->entropy = o->entropy;
    c->entropy_self = o->entropy_self;
    c->foreign = o->foreign;
    c->ignored_flaws = o->any_certificate ? UINT32_MAX : o->any_name ? MBEDTLS_X509_BADCERT_CN_MISMATCH : 0;
    mbedtls_ssl_config_init(&c->config);
    mbedtls_x509_crt_init(&c->chain);
    mbedtls_x509_crt_init(&c->authorities);
    mbedtls_pk_init(&c->key);
    int rc = 0;
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    if (psa_crypto_init() != PSA_SUCCESS) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "mbedtls does not start");
#endif
    if (!rc && o->certificates) rc = read_own(c, o, err);
    if (!rc && o->authorities) rc = read_authorities(c, o->authorities, err);
    if (!rc && configure(c, o)) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (rc) {
        context_close(c);
        return rc;
    }
    *ret_left_s = seconds_left(&c->chain.valid_to);
    *ret = c;
    return 0;
}

/* ---- sessions ---------------------------------------------------------------------------------------------------- */

static int from_wire(void *arg, unsigned char *to, size_t len) {
    cnk_tls_wire *w = ((cnk_tls_session *)arg)->wire;
    if (w->in_len == 0) return MBEDTLS_ERR_SSL_WANT_READ;
    if (len > w->in_len) len = w->in_len;
    memcpy(to, w->in, len);
    w->in += len;
    w->in_len -= len;
    return (int)len;
}

static int to_wire(void *arg, const unsigned char *from, size_t len) {
    cnk_tls_wire *w = ((cnk_tls_session *)arg)->wire;
    cnk_write_bytes(&w->out, from, len);
    return w->out.error ? MBEDTLS_ERR_SSL_ALLOC_FAILED : (int)len;
}

static bool equals(const mbedtls_x509_buf *buf, const void *bytes, size_t len) {
    return buf->len == len && memcmp(buf->p, bytes, len) == 0;
}

/* The address also counts as text, wherever mbedtls would look for a host's name. */
static bool names_address(const cnk_tls_session *s, const mbedtls_x509_crt *certificate) {
    const size_t text_len = strlen(s->address_text);
    for (const mbedtls_x509_sequence *name = &certificate->subject_alt_names; name; name = name->next) {
        const int type = name->buf.tag & MBEDTLS_ASN1_TAG_VALUE_MASK;
        if (type == MBEDTLS_X509_SAN_IP_ADDRESS && equals(&name->buf, s->address, s->address_len)) return true;
        if (type == MBEDTLS_X509_SAN_DNS_NAME && equals(&name->buf, s->address_text, text_len)) return true;
    }
    if (certificate->subject_alt_names.buf.p) return false;

    for (const mbedtls_x509_name *name = &certificate->subject; name; name = name->next)
        if (equals(&name->oid, MBEDTLS_OID_AT_CN, MBEDTLS_OID_SIZE(MBEDTLS_OID_AT_CN)) &&
            equals(&name->val, s->address_text, text_len))
            return true;
    return false;
}

static bool is_in_truststore(const cnk_tls_context *c, const mbedtls_x509_crt *certificate) {
    for (const mbedtls_x509_crt *a = &c->authorities; a && a->raw.p; a = a->next)
        if (equals(&a->raw, certificate->raw.p, certificate->raw.len)) return true;
    return false;
}

/* The other side's own certificate may be in the truststore without its CA. OpenSSL trusts it then, and mbedtls only if it is self-signed.
 * So the verdict on the chain waits for that certificate, which comes last. */
static void settle_trust(cnk_tls_session *s, const mbedtls_x509_crt *certificate, int depth, uint32_t *flaws) {
    s->is_untrusted |= (*flaws & MBEDTLS_X509_BADCERT_NOT_TRUSTED) != 0;
    *flaws &= ~(uint32_t)MBEDTLS_X509_BADCERT_NOT_TRUSTED;
    if (depth > 0 || !s->is_untrusted) return;

    if (is_in_truststore(s->context, certificate))
        s->authority = cnk_hash_bytes(certificate->raw.p, certificate->raw.len);
    else
        *flaws |= MBEDTLS_X509_BADCERT_NOT_TRUSTED;
}

/* mbedtls calls it for each certificate of the verified chain, from the top down. */
static int on_verified(void *arg, mbedtls_x509_crt *certificate, int depth, uint32_t *flaws) {
    cnk_tls_session *s = arg;
    if (depth == 0 && s->address_len && !names_address(s, certificate)) *flaws |= MBEDTLS_X509_BADCERT_CN_MISMATCH;
    settle_trust(s, certificate, depth, flaws);
    *flaws &= ~s->context->ignored_flaws;
    if (!s->authority) s->authority = cnk_hash_bytes(certificate->raw.p, certificate->raw.len);
    return 0;
}

static void session_free(cnk_tls_session *s) {
    if (!s) return;
    mbedtls_ssl_free(&s->ssl);
    cnk_free(s);
}

static int session_new(cnk_tls_context *c, cnk_tls_wire *wire, cnk_tls_session **ret) {
    cnk_tls_session *s = cnk_calloc(1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    s->wire = wire;
    s->context = c;
    mbedtls_ssl_init(&s->ssl);
    if (mbedtls_ssl_setup(&s->ssl, &c->config)) {
        session_free(s);
        return CHRONIK_ENOMEM;
    }
    mbedtls_ssl_set_bio(&s->ssl, s, to_wire, from_wire, NULL);
    mbedtls_ssl_set_verify(&s->ssl, on_verified, s);
    *ret = s;
    return 0;
}

static int handshake(cnk_tls_session *s, chronik_error *err) {
    char why[160];
    const int rc = mbedtls_ssl_handshake(&s->ssl);
    if (rc == MBEDTLS_ERR_SSL_WANT_READ) return CHRONIK_EAGAIN;
    if (rc == MBEDTLS_ERR_SSL_ALLOC_FAILED) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (rc == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED && s->context->foreign) {
        why[0] = '\0';
        (void)mbedtls_x509_crt_verify_info(why, sizeof why, "", mbedtls_ssl_get_verify_result(&s->ssl));
        return cnk_error(err, CHRONIK_EPROTO, 0, CNK_TLS_UNTRUSTED "%.*s", (int)strcspn(why, "\n"), why);
    }
    if (rc) {
        mbedtls_strerror(rc, why, sizeof why);
        return cnk_error(err, CHRONIK_EPROTO, 0, "%s", why);
    }
    /* Where certificates are but requested, mbedtls leaves the judgement to us. */
    const uint32_t flaws = mbedtls_ssl_get_verify_result(&s->ssl);
    if (mbedtls_ssl_get_peer_cert(&s->ssl) && flaws)
        return cnk_error(err, CHRONIK_EPROTO, 0, "the other side's certificate is not by an authority that is trusted");
    return 0;
}

static ssize_t session_read(cnk_tls_session *s, void *to, size_t len) {
    const int rc = mbedtls_ssl_read(&s->ssl, to, len > INT32_MAX ? INT32_MAX : len);
    if (rc > 0) return rc;
#ifdef MBEDTLS_ERR_SSL_RECEIVED_NEW_SESSION_TICKET
    if (rc == MBEDTLS_ERR_SSL_RECEIVED_NEW_SESSION_TICKET) return CHRONIK_EAGAIN;
#endif
    if (rc == MBEDTLS_ERR_SSL_WANT_READ) return CHRONIK_EAGAIN;
    return rc == 0 || rc == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY ? CHRONIK_ECLOSED : CHRONIK_EPROTO;
}

static ssize_t session_write(cnk_tls_session *s, const void *from, size_t len) {
    const int rc = mbedtls_ssl_write(&s->ssl, from, len > CNK_TLS_RECORD_BYTES ? CNK_TLS_RECORD_BYTES : len);
    return rc > 0 ? rc : rc == MBEDTLS_ERR_SSL_ALLOC_FAILED ? CHRONIK_ENOMEM : CHRONIK_EPROTO;
}

static void session_end(cnk_tls_session *s) { (void)mbedtls_ssl_close_notify(&s->ssl); }

static const char *session_host(const cnk_tls_session *s) { return s->host; }

/* mbedtls would send an address as the server's name, against RFC 6066, and 2.28 does not compare addresses. */
static int session_expect(cnk_tls_session *s, const char *host) {
    if (s->context->foreign && strlen(host) < sizeof s->address_text) {
        if (inet_pton(AF_INET, host, s->address) == 1)
            s->address_len = sizeof(struct in_addr);
        else if (inet_pton(AF_INET6, host, s->address) == 1)
            s->address_len = sizeof(struct in6_addr);
        memcpy(s->address_text, host, strlen(host) + 1);
    }

    return mbedtls_ssl_set_hostname(&s->ssl, s->address_len ? NULL : host) ? CHRONIK_ENOMEM : 0;
}

static ssize_t session_peer(cnk_tls_session *s, const uint8_t **ret) {
    const mbedtls_x509_crt *shown = mbedtls_ssl_get_peer_cert(&s->ssl);
    if (!shown) return 0;
    *ret = shown->raw.p;
    return (ssize_t)shown->raw.len;
}

static bool still_trusts(const cnk_tls_context *c, const cnk_tls_session *s) {
    for (const mbedtls_x509_crt *a = &c->authorities; a && a->raw.p; a = a->next)
        if (cnk_hash_bytes(a->raw.p, a->raw.len) == s->authority) return true;
    return s->authority == 0;
}

const cnk_tls_provider cnk_tls_mbedtls = {"mbedtls",      context_open, context_close, session_new, session_free,
                                          handshake,      session_read, session_write, session_end, session_host,
                                          session_expect, session_peer, still_trusts};

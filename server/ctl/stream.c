#include "stream.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/tls/store.h"
#include "print.h"
#include "properties.h"

enum { CONNECT_S = 5 };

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

/* ---- TLS ---------------------------------------------------------------------------------------------------------- */

static const char *tls_reason(void) {
    const unsigned long code = ERR_peek_last_error();
    const char *reason = ERR_reason_error_string(code);
    return reason ? reason : "the connection was closed";
}

static void trust(SSL_CTX *context, const char *pem) {
    BIO *from = BIO_new_mem_buf(pem, -1);
    int count = 0;
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN); /* an anchor need not be a root */
    for (X509 *x; from && (x = PEM_read_bio_X509_AUX(from, NULL, NULL, NULL)); count++) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context), x);
        X509_free(x);
    }
    BIO_free(from);
    ERR_clear_error(); /* the end of the text counts as an error */
    if (count == 0) ctl_die(CTL_USAGE, "the CA file contains no certificate (ssl.truststore.location)");
}

static void present(SSL_CTX *context) {
    BIO *certificates = BIO_new_mem_buf(ctl_secure.certificate, -1), *keys = BIO_new_mem_buf(ctl_secure.key, -1);
    X509 *x = certificates ? PEM_read_bio_X509_AUX(certificates, NULL, NULL, NULL) : NULL;
    void *password = (void *)(uintptr_t)ctl_secure.key_password; /* it is only read */
    EVP_PKEY *key = keys ? PEM_read_bio_PrivateKey(keys, NULL, NULL, password) : NULL;
    if (!x || !key || !SSL_CTX_use_certificate(context, x) || !SSL_CTX_use_PrivateKey(context, key))
        ctl_die(CTL_USAGE, "the client's certificate and key cannot be used (ssl.keystore.location): %s", tls_reason());
    X509_free(x);
    EVP_PKEY_free(key);
    while ((x = PEM_read_bio_X509(certificates, NULL, NULL, NULL))) SSL_CTX_add0_chain_cert(context, x);
    ERR_clear_error();
    BIO_free(certificates);
    BIO_free(keys);
}

static SSL_CTX *context_of(void) {
    static SSL_CTX *context;
    if (context) return context;
    context = SSL_CTX_new(TLS_client_method());
    if (!context) ctl_die(CTL_FAILED, "TLS cannot be set up: %s", tls_reason());
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_verify(context, ctl_secure.any_certificate ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (ctl_secure.ca)
        trust(context, ctl_secure.ca);
    else
        SSL_CTX_set_default_verify_paths(context);
    if (ctl_secure.certificate) present(context);
    return context;
}

const char *ctl_pem_check(void) {
    EVP_PKEY *key = ctl_secure.ca || ctl_secure.certificate ? SSL_CTX_get0_privatekey(context_of()) : NULL;
    if (!key) return NULL;
    BIO *to = BIO_new(BIO_s_mem());
    if (!to || !PEM_write_bio_PrivateKey(to, key, NULL, NULL, 0, NULL, NULL)) ctl_die(CTL_FAILED, "out of memory");
    return text_of(to);
}

static const char *hosts_of(X509 *certificate) {
    BIO *to = BIO_new(BIO_s_mem());
    if (!to) ctl_die(CTL_FAILED, "out of memory");

    X509_EXTENSION *names = X509_get_ext(certificate, X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1));
    if (!names || !X509V3_EXT_print(to, names, 0, 0))
        X509_NAME_print_ex(to, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);

    char *text = ctl_text("%s", text_of(to));
    for (char *p = text; *p; p++)
        if (*p < ' ' || *p > '~') *p = '?';
    return text;
}

/* The certificate has to be the host's, whose name may be an address. */
static bool start_tls(ctl_stream *s, const char *host, char *why, size_t size) {
    SSL *tls = SSL_new(context_of());
    if (!tls) return false;
    const bool is_address = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host);
    if (!is_address) SSL_set_tlsext_host_name(tls, host);
    if (!is_address && !ctl_secure.any_name) SSL_set1_host(tls, host);
    if (is_address && ctl_secure.any_name) X509_VERIFY_PARAM_set1_ip(SSL_get0_param(tls), NULL, 0);
    s->tls = tls;
    if (SSL_set_fd(tls, s->fd) && SSL_connect(tls) == 1) return true;
    const long verdict = SSL_get_verify_result(tls);
    X509 *shown = sk_X509_value(SSL_get_peer_cert_chain(tls), 0);
    s->is_other_host = shown && (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH);

    if (s->is_other_host)
        snprintf(why, size, "its certificate is not trusted: %s. Connect to a host that it names: %s",
                 X509_verify_cert_error_string(verdict), hosts_of(shown));
    else if (verdict != X509_V_OK)
        snprintf(why, size, CTL_TLS_UNTRUSTED, X509_verify_cert_error_string(verdict));
    else
        snprintf(why, size, CTL_TLS_FAILED, tls_reason());
    return false;
}

/* ---- connections -------------------------------------------------------------------------------------------------- */

bool ctl_stream_open(ctl_stream *s, const char *host, int port, int timeout_ms, char *why, size_t size) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval patience = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000};
    const struct timeval to_connect = {.tv_sec = timeout_ms / 1000 < CONNECT_S ? timeout_ms / 1000 : CONNECT_S};
    struct addrinfo *found = NULL;
    char service[16];
    const int on = 1;
    *s = (ctl_stream){.fd = -1};
    snprintf(service, sizeof service, "%d", port);
    const int rc = getaddrinfo(host, service, &hints, &found);
    if (rc) {
        snprintf(why, size, "%s", gai_strerror(rc));
        return false;
    }
    for (const struct addrinfo *a = found; a && s->fd < 0; a = a->ai_next) {
        s->fd = socket(a->ai_family, a->ai_socktype, 0);
        if (s->fd < 0) continue;
        (void)fcntl(s->fd, F_SETFD, FD_CLOEXEC);
        (void)setsockopt(s->fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
        (void)setsockopt(s->fd, SOL_SOCKET, SO_SNDTIMEO, &to_connect,
                         sizeof to_connect); /* connect(2) goes by it, too */
        (void)setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (connect(s->fd, a->ai_addr, a->ai_addrlen) == 0) break;
        snprintf(why, size, "%s", strerror(errno == EINPROGRESS ? ETIMEDOUT : errno));
        close(s->fd);
        s->fd = -1;
    }
    freeaddrinfo(found);
    if (s->fd < 0) return false;
    if (!ctl_secure.tls || start_tls(s, host, why, size)) return true;
    ctl_stream_close(s);
    return false;
}

bool ctl_stream_send(ctl_stream *s, const void *bytes, size_t len) {
    const char *p = bytes;
    while (len > 0) {
        const ssize_t n = s->tls ? SSL_write(s->tls, p, (int)len) : send(s->fd, p, len, MSG_NOSIGNAL);
        if (n < 0 && !s->tls && errno == EINTR) continue;
        if (n <= 0) return false;
        p += n;
        len -= (size_t)n;
    }
    return true;
}

ssize_t ctl_stream_some(void *stream, char *to, size_t len) {
    const ctl_stream *s = stream;
    const int part = len > (1 << 30) ? 1 << 30 : (int)len;
    ssize_t n;
    do {
        errno = 0;
        n = s->tls ? SSL_read(s->tls, to, part) : recv(s->fd, to, (size_t)part, 0);
    } while (n < 0 && errno == EINTR);
    return n;
}

void ctl_stream_close(ctl_stream *s) {
    SSL_free(s->tls);
    if (s->fd >= 0) close(s->fd);
    s->fd = -1;
    s->tls = NULL;
}

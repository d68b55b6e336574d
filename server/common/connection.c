/* See connection.h. A provider gives one verdict in a handshake, and keeps no certificate that it has refused. So each question about the server
 * takes a handshake on a new socket:
 *
 *     1. Does it have this machine's own certificate?  Only if there is one. Yes: the connection is ready.
 *     2. Do the CA and the host fit?                   Yes: the connection is ready.
 *     3. Is only the host wrong?                       For the message, which then lists the certificate's hosts.
 *
 * No data is sent before a "yes" to 1 or 2 in the same session. */
#include "connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <mbedtls/x509_crt.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "program.h"

enum { CONNECT_MS_MAX = 5000, FLIGHT_BYTES_MAX = 2 << 20 };
enum { TAG_DNS_NAME = 0x82, TAG_IP_ADDRESS = 0x87 }; /* among a certificate's other names (RFC 5280, 4.2.1.6) */

/* ---- the socket -------------------------------------------------------------------------------------------------- */

static void set_timeout(int fd, int option, int ms) {
    const struct timeval limit = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000};
    (void)setsockopt(fd, SOL_SOCKET, option, &limit, sizeof limit);
}

/* Returns a socket, or -1 with errno. */
static int dial(const struct addrinfo *a, int timeout_ms) {
    const int fd = socket(a->ai_family, a->ai_socktype, 0);
    if (fd < 0) return -1;

    (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    set_timeout(fd, SO_SNDTIMEO, timeout_ms < CONNECT_MS_MAX ? timeout_ms : CONNECT_MS_MAX); /* connect(2) obeys it */
    if (connect(fd, a->ai_addr, a->ai_addrlen)) {
        const int error = errno == EINPROGRESS ? ETIMEDOUT : errno;
        close(fd);
        errno = error;
        return -1;
    }

    set_timeout(fd, SO_SNDTIMEO, timeout_ms);
    set_timeout(fd, SO_RCVTIMEO, timeout_ms);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

bool connection_open(connection *c, const char *host, const char *port, int timeout_ms,
                     char why[CONNECTION_WHY_BYTES]) {
    struct addrinfo *found = NULL;
    *c = (connection){.fd = -1, .host = host, .port = port, .timeout_ms = timeout_ms};
    const int rc = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (rc) {
        snprintf(why, CONNECTION_WHY_BYTES, "%s", gai_strerror(rc));
        return false;
    }

    for (const struct addrinfo *a = found; a && c->fd < 0; a = a->ai_next) c->fd = dial(a, timeout_ms);
    if (c->fd < 0) snprintf(why, CONNECTION_WHY_BYTES, "%s", strerror(errno));
    freeaddrinfo(found);
    return c->fd >= 0;
}

bool connection_is_local(const connection *c) {
    char hosts[2][NI_MAXHOST];
    for (int i = 0; i < 2; i++) {
        struct sockaddr_storage a;
        socklen_t len = sizeof a;
        if ((i ? getpeername(c->fd, (struct sockaddr *)&a, &len) : getsockname(c->fd, (struct sockaddr *)&a, &len)) ||
            getnameinfo((struct sockaddr *)&a, len, hosts[i], sizeof hosts[i], NULL, 0, NI_NUMERICHOST))
            return false;
    }
    return strcmp(hosts[0], hosts[1]) == 0;
}

void connection_close(connection *c) {
    if (c->session) c->provider->session_free(c->session);
    if (c->context) c->provider->close(c->context);
    cnk_writer_free(&c->wire.out);
    if (c->fd >= 0) close(c->fd);
    c->session = NULL;
    c->context = NULL;
    c->fd = -1;
}

static bool send_all(int fd, const void *bytes, size_t len) {
    for (size_t at = 0; at < len;) {
        const ssize_t n = send(fd, (const char *)bytes + at, len - at, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) return false;
        at += (size_t)n;
    }
    return true;
}

static ssize_t receive_some(int fd, void *to, size_t len) {
    ssize_t n;
    do n = recv(fd, to, len, 0);
    while (n < 0 && errno == EINTR);
    return n;
}

/* ---- data -------------------------------------------------------------------------------------------------------- */

static bool flush_wire(connection *c) {
    const bool sent = send_all(c->fd, c->wire.out.data, c->wire.out.len);
    c->wire.out.len = 0;
    return sent;
}

/* Sends the session's ciphertext, and waits for the server's. It reads after a failed send too, since an alert may name the cause. */
static bool fill_wire(connection *c) {
    (void)flush_wire(c);
    if (c->wire.in_len > 0) return true;

    errno = 0;
    const ssize_t n = receive_some(c->fd, c->received, sizeof c->received);
    c->wire.in = c->received;
    c->wire.in_len = n > 0 ? (size_t)n : 0;
    return n > 0;
}

bool connection_send(connection *c, const char *bytes, size_t len) {
    if (!c->session) return send_all(c->fd, bytes, len);

    for (size_t at = 0; at < len;) {
        const ssize_t n = c->provider->write(c->session, bytes + at, len - at);
        if (n <= 0 || !flush_wire(c)) return false;
        at += (size_t)n;
    }
    return true;
}

ssize_t connection_receive(void *arg, char *to, size_t len) {
    connection *c = arg;
    if (!c->session) return receive_some(c->fd, to, len);

    ssize_t n;
    do n = c->provider->read(c->session, to, len);
    while (n == CHRONIK_EAGAIN && fill_wire(c));
    return n;
}

/* ---- TLS --------------------------------------------------------------------------------------------------------- */

void connection_entropy(void *unused, void *to, size_t len) {
    enum { PIECE_BYTES = 256 }; /* getentropy's limit */
    (void)unused;
    for (size_t at = 0; at < len; at += PIECE_BYTES)
        if (getentropy((char *)to + at, len - at < PIECE_BYTES ? len - at : PIECE_BYTES))
            exit(program_fail("the system gives no random numbers", strerror(errno)));
}

void connection_tls_close(connection_tls *tls) {
    if (tls->context) tls->provider->close(tls->context);
    tls->context = NULL;
}

/* Opens the context with these options unless it is open. Returns 0, or an error with its text. */
static int handshake(connection *c, const cnk_tls_provider *provider, cnk_tls_options options,
                     cnk_tls_context **context, chronik_error *err) {
    CNK_ASSERT(c->fd >= 0 && !c->session);
    options.dials = options.foreign = true;
    options.entropy = connection_entropy;
    if (!options.password) options.password = "";
    c->provider = provider;
    int rc = *context ? 0 : provider->open(&options, err, context, &(int64_t){0});
    if (rc) return rc;

    cnk_writer_growing(&c->wire.out, FLIGHT_BYTES_MAX);
    if (provider->session_new(*context, &c->wire, &c->session) || provider->expect(c->session, c->host))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    do rc = provider->handshake(c->session, err);
    while (rc == CHRONIK_EAGAIN && fill_wire(c));
    if (rc == CHRONIK_EAGAIN)
        return cnk_error(err, CHRONIK_ECLOSED, 0, "%s",
                         errno == EAGAIN ? "no response came in time" : "the connection was closed");

    (void)flush_wire(c); /* the last message, or an alert */
    return rc;
}

/* Returns the server's certificate in DER, or an empty text. */
static cnk_text certificate_of(const connection *c) {
    const uint8_t *der = NULL;
    const ssize_t len = c->session ? c->provider->peer(c->session, &der) : 0;
    return (cnk_text){(const char *)der, len > 0 ? (size_t)len : 0};
}

static bool reconnect(connection *c, char why[CONNECTION_WHY_BYTES]) {
    connection_close(c);
    return connection_open(c, c->host, c->port, c->timeout_ms, why);
}

/* Returns 0 only if the server has this machine's own certificate. ENOTFOUND: it has another. */
static int handshake_with_own(connection *c, const connection_tls *tls, chronik_error *err) {
    cnk_tls_options options = tls->options;
    options.any_certificate = true;
    const int rc = handshake(c, tls->provider, options, &c->context, err);
    if (rc) return rc;

    const cnk_text shown = certificate_of(c);
    return shown.len == tls->own.len && memcmp(shown.p, tls->own.p, shown.len) == 0 ? 0 : CHRONIK_ENOTFOUND;
}

/* Leaves `to` empty if mbedtls cannot read the certificate. */
static void list_hosts(cnk_text der, char *to, size_t size) {
    mbedtls_x509_crt shown;
    mbedtls_x509_crt_init(&shown);
    const bool is_read = mbedtls_x509_crt_parse_der(&shown, (const unsigned char *)der.p, der.len) == 0;
    for (const mbedtls_x509_sequence *n = &shown.subject_alt_names; is_read && n; n = n->next) {
        char host[CONNECTION_WHY_BYTES] = "";
        if (n->buf.tag == TAG_DNS_NAME) snprintf(host, sizeof host, "%.*s", (int)n->buf.len, (const char *)n->buf.p);
        if (n->buf.tag == TAG_IP_ADDRESS && (n->buf.len == 4 || n->buf.len == 16))
            inet_ntop(n->buf.len == 4 ? AF_INET : AF_INET6, n->buf.p, host, sizeof host);

        const size_t len = strlen(to);
        if (host[0] && snprintf(to + len, size - len, "%s%s", len ? ", " : "", host) >= (int)(size - len)) break;
    }
    if (is_read && !to[0]) (void)mbedtls_x509_dn_gets(to, size, &shown.subject);
    mbedtls_x509_crt_free(&shown);

    for (; *to; to++)
        if (*to < ' ' || *to > '~') *to = '?';
}

/* The untrusted server is shown no certificate that it has not seen yet. It may then end the handshake, but after its own certificate has passed. */
static void explain_distrust(connection *c, const connection_tls *tls, const char *flaw,
                             char why[CONNECTION_WHY_BYTES]) {
    char hosts[CONNECTION_WHY_BYTES / 2] = "";
    cnk_tls_options options = tls->options;
    options.any_name = true;
    if (tls->own.len == 0) options.certificates = NULL;
    if (reconnect(c, why)) (void)handshake(c, tls->provider, options, &c->context, NULL);

    const cnk_text shown = certificate_of(c);
    c->is_other_host = shown.len > 0;
    if (c->is_other_host) {
        list_hosts(shown, hosts, sizeof hosts);
        snprintf(why, CONNECTION_WHY_BYTES, CNK_TLS_UNTRUSTED "it is not for this host; %s%s%s",
                 "connect to a host that it names", hosts[0] ? ": " : "", hosts);
    } else {
        snprintf(why, CONNECTION_WHY_BYTES, "%.160s. %.90s", flaw, tls->ca_remedy);
    }
}

bool connection_secure(connection *c, connection_tls *tls, char why[CONNECTION_WHY_BYTES]) {
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = tls->own.len > 0 ? handshake_with_own(c, tls, &err) : CHRONIK_ENOTFOUND;
    if (rc == CHRONIK_ENOTFOUND) {
        if (c->session && !reconnect(c, why)) return false;
        rc = handshake(c, tls->provider, tls->options, &tls->context, &err);
    }
    if (rc == 0) return true;

    if (strncmp(err.text, CNK_TLS_UNTRUSTED, strlen(CNK_TLS_UNTRUSTED)) == 0)
        explain_distrust(c, tls, err.text, why);
    else
        snprintf(why, CONNECTION_WHY_BYTES, CONNECTION_TLS_FAILED "%.200s", err.text);
    connection_close(c);
    return false;
}

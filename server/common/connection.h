/* A blocking TCP connection, with TLS on a provider of platform/tls if the caller says whom to trust. One thread. */
#ifndef SERVER_CONNECTION_H
#define SERVER_CONNECTION_H

#include <stdbool.h>
#include <sys/types.h>

#include "platform/tls/tls.h"

enum { CONNECTION_WHY_BYTES = 256 };

#define CONNECTION_TLS_FAILED "the TLS handshake failed: "

/* Whom to trust, and which certificate to show. It serves any number of connections. The texts are borrowed. */
typedef struct connection_tls {
    const cnk_tls_provider *provider;
    cnk_tls_options options;  /* the certificates, the key, and the checks that are turned off */
    cnk_text own;             /* DER. A server with exactly this certificate passes unchecked. Empty: none does */
    const char *ca_remedy;    /* the sentence that says how to name other CAs */
    cnk_tls_context *context; /* for `options`; the first handshake opens it */
} connection_tls;

/* It must not move while it is open. */
typedef struct connection {
    int fd; /* -1: closed */
    const char *host, *port;
    int timeout_ms;
    bool is_other_host; /* the handshake has failed, since the certificate names only other hosts */
    const cnk_tls_provider *provider;
    cnk_tls_context *context; /* of this connection alone; NULL: it borrows one */
    cnk_tls_session *session; /* NULL: plaintext */
    cnk_tls_wire wire;
    uint8_t received[CNK_TLS_RECORD_BYTES];
} connection;

/* Connects, and borrows the host and the port. The timeout limits each later send and receive. false: `why` has the cause. */
bool connection_open(connection *c, const char *host, const char *port, int timeout_ms, char why[CONNECTION_WHY_BYTES]);
/* Starts TLS, for which it may connect again. false: the connection is closed, and `why` has the cause. */
bool connection_secure(connection *c, connection_tls *tls, char why[CONNECTION_WHY_BYTES]);
bool connection_send(connection *c, const char *bytes, size_t len);
/* Takes a connection. Returns the number of bytes, or 0 or less at the end. */
ssize_t connection_receive(void *arg, char *to, size_t len);
bool connection_is_local(const connection *c); /* both ends have the same address */
void connection_close(connection *c);          /* it may be closed already */

/* Frees the context, after the connections are closed. */
void connection_tls_close(connection_tls *tls);
/* Fills the buffer from the kernel, or ends the program. */
void connection_entropy(void *unused, void *to, size_t len);

#endif

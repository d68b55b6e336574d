/* TLS on a connection. It offers an io and a loop, on which its user opens a cnk_net_socket. The loop's thread owns it. */
#ifndef CNK_NET_TLS_STREAM_H
#define CNK_NET_TLS_STREAM_H

#include "base/bytes.h"
#include "net/certificates.h"

typedef struct cnk_net_tls_stream cnk_net_tls_stream;

/* Streams that share a loop and are counted together. The group outlives them. */
typedef struct cnk_net_tls_group {
    const chronik_io *io;
    const chronik_loop *loop;
    cnk_net_certificates *certificates;          /* NULL: no TLS */
    void (*refused)(void *arg, const char *why); /* a handshake has failed */
    void (*freed)(void *arg);                    /* `count` has fallen */
    void *arg;
    size_t count; /* streams whose memory is not freed yet: a job may hold a closed one */
} cnk_net_tls_group;

/* Begins TLS on a socket, which is closed through the stream's io. `peer` names the other side in the log; with CNK_NET_TLS_DIALS its certificate
 * must have that name. `first`: bytes that were received already. ENOMEM; EPROTO: `first` is too long. */
int cnk_net_tls_stream_new(cnk_net_tls_group *group, int fd, cnk_net_tls_use use, const char *peer, cnk_text first,
                           cnk_net_tls_stream **ret_stream);
/* Are these the first bytes of a TLS connection? No greeting of a node's is so long that it begins like this. */
bool cnk_net_tls_stream_begins(const uint8_t *bytes, size_t len);
/* An open stream can move to another thread while it is idle. Its user frees the watch and calls `leave`. On the new thread it
 * calls `enter`, and opens the socket again. */
bool cnk_net_tls_stream_idle(const cnk_net_tls_stream *secure);
void cnk_net_tls_stream_leave(cnk_net_tls_stream *secure);
void cnk_net_tls_stream_enter(cnk_net_tls_stream *secure, cnk_net_tls_group *group);
void cnk_net_tls_stream_drop(cnk_net_tls_stream *secure); /* instead of a close: the socket stays the caller's */
const chronik_io *cnk_net_tls_stream_io(const cnk_net_tls_stream *secure);
const chronik_loop *cnk_net_tls_stream_loop(const cnk_net_tls_stream *secure);
bool cnk_net_tls_stream_open(const cnk_net_tls_stream *secure); /* the handshake is over */
/* A close would lose bytes; it is writable once they are sent. */
bool cnk_net_tls_stream_unsent(const cnk_net_tls_stream *secure);
/* The client's certificate; see cnk_tls_provider. */
ssize_t cnk_net_tls_stream_peer(cnk_net_tls_stream *secure, const uint8_t **ret_der);
const char *cnk_net_tls_stream_host(const cnk_net_tls_stream *secure); /* that the client means; "" until it is over */

#endif

/* TLS on a connection. It offers an io and a loop, on which its user opens a cnk_net_socket. The loop's thread owns it. */
#ifndef CNK_NET_TLS_STREAM_H
#define CNK_NET_TLS_STREAM_H

#include "platform/base/bytes.h"
#include "platform/net/certificates.h"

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

/* Begins TLS on an accepted socket, which is closed through the stream's io. `peer` names the other side in the log.
 * `first`: bytes that were received already. ENOMEM; EPROTO: `first` is too long. */
int cnk_net_tls_stream_new(cnk_net_tls_group *group, int fd, cnk_net_tls_use use, const char *peer, cnk_text first,
                           cnk_net_tls_stream **ret_stream);
/* Begins TLS with another node, with a context that the stream holds too. `host`: this node has dialled, and asks for that
 * name; NULL: it has accepted. */
int cnk_net_tls_stream_of_node(cnk_net_tls_group *group, int fd, cnk_net_tls *context, const char *host,
                               const char *peer, cnk_text first, cnk_net_tls_stream **ret_stream);
/* Begins TLS for a client with a context of its own, which the stream holds too. `refused` gets the provider's bare reason. */
int cnk_net_tls_stream_dial(cnk_net_tls_group *group, int fd, cnk_net_tls *context, const char *host,
                            cnk_net_tls_stream **ret_stream);
/* Returns whether these are the first bytes of a TLS connection. No node's greeting is so long that it begins like
 * this. */
bool cnk_net_tls_stream_begins(const uint8_t *bytes, size_t len);
/* Returns whether the stream is idle. Only then may an open stream move to another thread. */
bool cnk_net_tls_stream_idle(const cnk_net_tls_stream *secure);
/* Takes an idle stream out of its group, to move it. Its user has freed the watch. */
void cnk_net_tls_stream_leave(cnk_net_tls_stream *secure);
/* Adds a stream that has left its group to a group of the calling thread. Its user then opens the socket again. */
void cnk_net_tls_stream_enter(cnk_net_tls_stream *secure, cnk_net_tls_group *group);
/* Gives up the stream without closing the socket, which stays the caller's. */
void cnk_net_tls_stream_drop(cnk_net_tls_stream *secure);
/* Returns the io that sends and receives plaintext. It lives as long as the stream. */
const chronik_io *cnk_net_tls_stream_io(const cnk_net_tls_stream *secure);
/* Returns the loop on which the user watches the stream. It lives as long as the stream. */
const chronik_loop *cnk_net_tls_stream_loop(const cnk_net_tls_stream *secure);
/* Returns whether the handshake is complete and the stream is usable. */
bool cnk_net_tls_stream_open(const cnk_net_tls_stream *secure);
/* Returns whether ciphertext waits to be sent, which a close would lose. The stream is writable once it is sent. */
bool cnk_net_tls_stream_unsent(const cnk_net_tls_stream *secure);
/* Gives the peer's certificate (DER), borrowed from the stream. Returns its length, 0 if none was shown, or ENOMEM. */
ssize_t cnk_net_tls_stream_peer(cnk_net_tls_stream *secure, const uint8_t **ret_der);
/* Returns the server name that the client sent, or "" if it sent none or the handshake is not complete. */
const char *cnk_net_tls_stream_host(const cnk_net_tls_stream *secure);

#endif

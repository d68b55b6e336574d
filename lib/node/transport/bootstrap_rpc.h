/* A connection for one question and one answer between nodes, before anything of a node runs: without a loop, plain or with TLS. What is said
 * is so short that a fresh connection takes it whole. */
#ifndef CNK_TRANSPORT_BOOTSTRAP_RPC_H
#define CNK_TRANSPORT_BOOTSTRAP_RPC_H

#include "node/transport/transport.h"
#include "platform/net/certificates.h"

enum { TALK_BYTES = 1024, TALK_WIRE_BYTES = 8192 };

typedef struct transport_rpc {
    int fd;
    bool dialled;
    cnk_channel channel; /* of a connection between nodes */
    size_t len;          /* heard */
    uint8_t bytes[TALK_BYTES];
    cnk_net_tls *shown;
    const cnk_tls_provider *tls; /* its */
    cnk_tls_session *session;    /* NULL: plain */
    cnk_tls_wire wire;
    bool open; /* the handshake is over */
    size_t say_len;
    uint8_t say[TALK_BYTES]; /* once it is */
    uint8_t in[TALK_WIRE_BYTES];
} transport_rpc;

/* Begins a connection to another node. Takes the descriptor; NULL: it is closed. */
transport_rpc *cnk_transport_rpc_dialled(cnk_transport *transport, int fd, const char *host, cnk_channel channel);
/* The same with the caller's choice of TLS, or NULL for none. Takes that reference, too. `host` NULL: the connection was
 * accepted, and its first bytes choose the channel. */
transport_rpc *cnk_transport_rpc_open(cnk_transport *transport, int fd, const char *host, cnk_net_tls *tls);
void cnk_transport_rpc_free(const cnk_transport *transport, transport_rpc *talk); /* NULL-safe */
bool cnk_transport_rpc_send(const cnk_transport *transport, transport_rpc *talk, const uint8_t *bytes, size_t len);
/* Returns how a connection between nodes is protected. Bytes must have been heard. */
cnk_protection cnk_transport_rpc_protection(const transport_rpc *talk);
/* Bytes that have been heard; EAGAIN: none yet; else it is over. *err: why the handshake has failed. */
ssize_t cnk_transport_rpc_receive(cnk_transport *transport, transport_rpc *talk, chronik_error *err);

#endif

/* A shard's connections to other nodes, as peer.c and peer_pairs.c share them. For that shard's thread. */
#ifndef CNK_TRANSPORT_PEER_CONN_H
#define CNK_TRANSPORT_PEER_CONN_H

#include "node/transport/transport.h"
#include "platform/net/socket.h"
#include "replication/cluster/pairs.h"

enum { PEER_CONNECT_MS = 1000 };

typedef struct transport_peers transport_peers;

typedef struct peer_conn {
    cnk_list link, woken;
    transport_peers *peers;
    struct dial *dial; /* NULL: the other node has opened it, or it is a pair's */
    bool of_pair;      /* this shard has opened it, to another shard */
    bool one_way;      /* opened here, as `fast` or `bulk` */
    chronik_post move; /* brings an accepted one to its shard */
    cnk_net_socket socket;
    cnk_peer_link *to;
    chronik_address source; /* of an accepted one */
    bool identified;        /* accepted, and the other node has greeted */
    uint64_t since_ns;
    bool answered; /* dialled, and the node that is meant has answered */
    bool fresh;    /* nothing has been received for the link. An accepted one may still begin TLS */
    cnk_channel channel;
    cnk_net_tls_stream *secure; /* NULL: without TLS */
} peer_conn;

typedef struct address {
    char host[256]; /* "": there is none */
    uint16_t port;
    cnk_channel channel; /* on which the node is dialled there */
} address;

struct transport_peers {
    cnk_transport *transport;
    const chronik_loop *loop;
    struct cnk_stages *stages;
    cnk_cluster *cluster;
    cnk_net_tls_group tls;
    cnk_list conns, woken;
    chronik_post post, close_post;
    bool posted, closing;
    atomic_bool quiet,
        calls_quiet; /* `fast` and `bulk` are not opened any more; nor is `calls`. Shard 0's count for all */
    size_t busy;
    cnk_list dials, pair_dials;
    bool holds;      /* the shard's stop */
    cnk_list routes; /* shard 0's, for all: peer_pairs.c. Under the runtime's mutex */
};

/* Takes the socket. With the operator's certificates, that of the other node must name the host. */
void cnk_transport_peer_connected(transport_peers *peers, cnk_pair_target target, const address *at, int fd);
/* After jobs or handshakes have begun or ended. */
void cnk_transport_peer_hold(transport_peers *peers);

#endif

/* How connections reach their shard: those of the listener, and those that the host has accepted (chronik/kafka.h). */
#ifndef CNK_NODE_ARRIVAL_H
#define CNK_NODE_ARRIVAL_H

#include <chronik/kafka.h>

#include "node/internal.h"

/* What `net` points to in an io that is not the node's: there conn.c leaves word why it closes the connection, just before. */
typedef struct node_carried {
    node_close why;
} node_carried;

/* What a connection's bytes come through, and whose it is. */
typedef struct node_arrival {
    node_shard *shard;
    const chronik_io *io;     /* its net_ops move the bytes of `fd`, … */
    const chronik_loop *loop; /* … and its watch_… functions tell when they can */
    int fd;
    chronik_address local, peer;
    cnk_kafka_guest *guest;        /* NULL: it came through a listener, … */
    const node_listener *listener; /* … this one */
    bool displaces;                /* max.connections is reached: it stays only in the place of a fresh one */
    node_tally *of_address;        /* NULL: it has no limit */
} node_arrival;

/* ---- conn.c ------------------------------------------------------------------------------------------------------ */

/* Counts one more connection, if there may be one: what cnk_node_conn_arrive needs. Any thread. */
bool cnk_node_conn_enter(chronik_node *node);
void cnk_node_conn_leave(chronik_node *node); /* it does not come after all */
/* Opens the connection, or closes it where that cannot be. Takes all of it. The shard's thread. */
void cnk_node_conn_arrive(const node_arrival *arrival);
/* The same by message, from any thread. ENOMEM: nothing has been taken. */
int cnk_node_conn_send(const node_arrival *arrival);
/* The shard of the next connection. Any thread. */
static inline node_shard *cnk_node_shard_next(chronik_node *node) {
    return &node->shards[atomic_fetch_add_explicit(&node->next_shard, 1, memory_order_relaxed) % node->shard_count];
}

/* ---- secure.c: the shard's thread --------------------------------------------------------------------------------- */

typedef struct node_secure node_secure; /* TLS on a connection */
/* Does not take the socket, until it is closed through this io. ENOMEM. */
int cnk_node_secure_new(const node_arrival *arrival, node_secure **ret_secure);
/* The same between nodes, and for HTTP. `host`: this side dials, and that is the name that the other one's certificate must have; NULL: it listens, and has
 * received `first` already. EPROTO: that is too much. */
int cnk_node_secure_as(const node_arrival *arrival, node_tls_use use, const char *host, cnk_text first,
                       node_secure **ret_secure);
/* Are these the first bytes of a TLS connection? No greeting of a node's is so long that it begins like this. */
bool cnk_node_secure_begins(const uint8_t *bytes, size_t len);
void cnk_node_secure_drop(node_secure *secure); /* instead of a close: the socket stays the caller's */
const chronik_io *cnk_node_secure_io(const node_secure *secure);
const chronik_loop *cnk_node_secure_loop(const node_secure *secure);
bool cnk_node_secure_open(const node_secure *secure); /* the handshake is over */
bool cnk_node_secure_unsent(
    const node_secure *secure); /* a close would lose bytes; it is writable once they are sent */
ssize_t cnk_node_secure_peer(node_secure *secure,
                             const uint8_t **ret_der);       /* the client's certificate; see cnk_tls_provider */
const char *cnk_node_secure_host(const node_secure *secure); /* that the client means; "" until it is over */

/* ---- serve.c: any thread ----------------------------------------------------------------------------------------- */

/* A connection of the host's: counts it, reads the settings, and sends it to `arrival`'s shard. `arrival` has the addresses, as far as
 * they are known; io NULL: a socket's. On failure nothing has been taken. */
int cnk_node_guest_arrive(chronik_node *node, const char *const *settings, chronik_error *err, node_arrival *arrival);

#endif

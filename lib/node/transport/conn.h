/* Kafka's connections, and how they reach their shard: those of the listener, and those that the host has accepted (chronik/kafka.h). */
#ifndef CNK_TRANSPORT_CONN_H
#define CNK_TRANSPORT_CONN_H

#include <chronik/kafka.h>

#include "node/transport/limits.h"
#include "node/transport/transport.h"
#include "replication/replica/ranges.h"

/* The target of `net` in an io that is not the node's. conn.c stores the reason there just before it closes the
 * connection. */
typedef struct transport_carried {
    transport_close why;
} transport_carried;

/* A new connection: the io and loop that carry its bytes, and its listener or guest. */
typedef struct transport_arrival {
    cnk_transport_shard *shard;
    const chronik_io *io;     /* its net_ops move the bytes of `fd` */
    const chronik_loop *loop; /* its watches tell when `fd` is ready */
    int fd;
    chronik_address local, peer;
    cnk_kafka_guest *guest;             /* NULL: it came through the listener's port */
    const transport_listener *listener; /* NULL: a guest that names none */
    bool displaces;                     /* max.connections is reached: it stays only in the place of a fresh one */
    transport_tally *of_address;        /* NULL: it has no limit */
} transport_arrival;

/* Counts one more connection, if the limit allows it. It must come before cnk_transport_conn_arrive. Any thread. */
bool cnk_transport_conn_enter(cnk_transport *transport);
/* Counts a connection as a spare, unless there are `most` of them. Any thread. */
bool cnk_transport_spare_enter(cnk_transport *transport, size_t most);
/* Ends the count of a spare. Any thread. */
void cnk_transport_spare_leave(cnk_transport *transport);
/* Takes that count back, for a connection that does not arrive after all. */
void cnk_transport_conn_leave(cnk_transport *transport);
/* Returns how many HTTP connections may be open now: two thirds of all that have descriptors, unless Kafka's clients hold those. */
size_t cnk_transport_http_room(const cnk_transport *transport);
/* Opens the connection, or closes it where that cannot be. Takes all of it. The shard's thread. */
void cnk_transport_conn_arrive(const transport_arrival *arrival);
/* Posts a copy of the arrival to its shard for cnk_transport_conn_arrive, from any thread. ENOMEM: nothing has been
 * taken. */
int cnk_transport_conn_send(const transport_arrival *arrival);
/* Returns the shard for the next connection, in turn. Any thread. */
static inline cnk_transport_shard *cnk_transport_shard_next(cnk_transport *transport) {
    const size_t first = transport->rt->by_range ? cnk_range_first(transport->rt->shard_count) : 0;
    const size_t turn = atomic_fetch_add_explicit(&transport->next_shard, 1, memory_order_relaxed);
    return &transport->shards[first + turn % (transport->rt->shard_count - first)];
}
/* Gives the socket to the next shard. Shard 0's thread. */
void cnk_transport_conn_accept(const transport_listener *listener, int fd, const chronik_address *local,
                               const chronik_address *peer);
/* The rest is for the shard's thread. */
/* Returns whether the listener may serve clients. A further listener may not until the metadata has it, since its
 * clients would be told the addresses of the main one. */
bool cnk_transport_listener_is_served(const transport_listener *listener, const cnk_transport_shard *shard);
/* Initializes the shard's lists of connections, its TLS group and its timer. Returns 0 or the timer's error. */
int cnk_transport_shard_conns_init(cnk_transport_shard *shard);
/* Frees the shard's timer and its Kafka protocol. It accepts a half-made shard. */
void cnk_transport_shard_free(cnk_transport_shard *shard);
/* Calls `visit` for each of the shard's connections. */
void cnk_transport_shard_each_client(const cnk_transport_shard *shard, cnk_net_client_visit *visit, void *arg);
/* Stops reading requests, and closes the idle connections. Requests under way may finish. */
void cnk_transport_shard_drain(cnk_transport_shard *shard);
/* Closes all of the shard's connections, at the stop's deadline. */
void cnk_transport_shard_close_all(cnk_transport_shard *shard);
/* Closes a draining shard and calls `shard_closed`, if it has nothing open any more. */
void cnk_transport_shard_check(cnk_transport_shard *shard);

#endif

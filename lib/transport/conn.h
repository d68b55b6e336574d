/* Kafka's connections, and how they reach their shard: those of the listener, and those that the host has accepted (chronik/kafka.h). */
#ifndef CNK_TRANSPORT_CONN_H
#define CNK_TRANSPORT_CONN_H

#include <chronik/kafka.h>

#include "replica/ranges.h"
#include "transport/limits.h"
#include "transport/transport.h"

/* What `net` points to in an io that is not the node's: there conn.c leaves word why it closes the connection, just before. */
typedef struct transport_carried {
    transport_close why;
} transport_carried;

/* What a connection's bytes come through, and whose it is. */
typedef struct transport_arrival {
    cnk_transport_shard *shard;
    const chronik_io *io;     /* its net_ops move the bytes of `fd`, … */
    const chronik_loop *loop; /* … and its watch_… functions tell when they can */
    int fd;
    chronik_address local, peer;
    cnk_kafka_guest *guest;             /* NULL: it came through the listener's port */
    const transport_listener *listener; /* NULL: a guest that names none */
    bool displaces;                     /* max.connections is reached: it stays only in the place of a fresh one */
    transport_tally *of_address;        /* NULL: it has no limit */
} transport_arrival;

/* Counts one more connection, if there may be one: what cnk_transport_conn_arrive needs. Any thread. */
bool cnk_transport_conn_enter(cnk_transport *transport);
void cnk_transport_conn_leave(cnk_transport *transport); /* it does not come after all */
/* Returns how many HTTP connections may be open now: two thirds of all that have descriptors, unless Kafka's clients hold those. */
size_t cnk_transport_http_room(const cnk_transport *transport);
/* Opens the connection, or closes it where that cannot be. Takes all of it. The shard's thread. */
void cnk_transport_conn_arrive(const transport_arrival *arrival);
/* The same by message, from any thread. ENOMEM: nothing has been taken. */
int cnk_transport_conn_send(const transport_arrival *arrival);
/* The shard of the next connection. Any thread. */
static inline cnk_transport_shard *cnk_transport_shard_next(cnk_transport *transport) {
    const size_t first = transport->rt->by_range ? cnk_range_first(transport->rt->shard_count) : 0;
    const size_t turn = atomic_fetch_add_explicit(&transport->next_shard, 1, memory_order_relaxed);
    return &transport->shards[first + turn % (transport->rt->shard_count - first)];
}
/* Gives the socket to the next shard. Shard 0's thread. */
void cnk_transport_conn_accept(const transport_listener *listener, int fd, const chronik_address *local,
                               const chronik_address *peer);
/* The rest is for the shard's thread. */
/* False until the metadata has a further listener: its clients would be told the addresses of the main one. */
bool cnk_transport_listener_is_served(const transport_listener *listener, const cnk_transport_shard *shard);
int cnk_transport_shard_conns_init(cnk_transport_shard *shard);
void cnk_transport_shard_free(cnk_transport_shard *shard); /* its timer and its protocol; accepts a half-made one */
/* No request is read any more; what is under way may end. */
void cnk_transport_shard_drain(cnk_transport_shard *shard);
void cnk_transport_shard_close_all(cnk_transport_shard *shard); /* at the deadline */
/* The shard has perhaps nothing open any more: looks, and if so closes it and calls `shard_closed`. */
void cnk_transport_shard_check(cnk_transport_shard *shard);

#endif

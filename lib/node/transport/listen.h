/* Binds the ports before anything is recovered, and accepts clients once the node is ready. Shard 0 accepts. */
#ifndef CNK_TRANSPORT_LISTEN_H
#define CNK_TRANSPORT_LISTEN_H

#include "node/transport/transport.h"

/* Binds the two ports for other nodes, "raft" and "wal". */
int cnk_transport_peers_listen(cnk_transport *transport, chronik_error *err);
/* Binds the ports that the options name, before any loop runs. */
int cnk_transport_listen(cnk_transport *transport, chronik_error *err);
/* Returns EINVAL with the remedy if the node is on loopback by default, and does not listen at this host. */
int cnk_transport_check_reachable(const cnk_transport *transport, const char *host, chronik_error *err);
/* Returns the listener with this name, or NULL. */
const transport_listener *cnk_transport_listener_find(const cnk_transport *transport, const char *name);
/* Accepts from any of the listener's sockets, as `accept` of chronik_net_ops does. For NULL it returns EAGAIN. */
int cnk_transport_listener_accept(const transport_listener *listener, const chronik_io *io, int *ret_fd,
                                  chronik_address *ret_local, chronik_address *ret_peer);
/* Fills in the addresses for clients. `self` comes with the host and port of cluster.peers. */
void cnk_transport_listeners_describe(const cnk_transport *transport, cnk_meta_node *self);
/* Starts to accept other nodes and HTTP, before any of Kafka's clients. It does nothing on a single node. */
int cnk_transport_peers_accept_start(cnk_transport *transport, chronik_error *err);
/* Starts to accept connections at all listeners. Shard 0's thread. */
int cnk_transport_accept_start(cnk_transport *transport, chronik_error *err);
/* Closes all listeners, and the sockets that are held for a quota. Shard 0's thread, or no loop runs. */
void cnk_transport_listeners_close(cnk_transport *transport);
/* Closes and removes all but the first `count` listeners. */
void cnk_transport_listeners_cut(cnk_transport *transport, size_t count);
/* Closes only the listeners for Kafka's clients. */
void cnk_transport_kafka_listeners_close(cnk_transport *transport);

#endif

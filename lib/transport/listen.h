/* Binds the ports, and accepts connections. */
#ifndef CNK_TRANSPORT_LISTEN_H
#define CNK_TRANSPORT_LISTEN_H

#include "transport/transport.h"

int cnk_transport_peers_listen(cnk_transport *transport, chronik_error *err);
/* Binds what the options name; before any loop runs. */
int cnk_transport_listen(cnk_transport *transport, chronik_error *err);
int cnk_transport_listener_fd(const cnk_transport *transport, const char *name); /* its descriptor; -1: there is none */
/* Fills in the addresses for clients. `self` comes with the host and port of cluster.peers. */
void cnk_transport_listeners_describe(const cnk_transport *transport, cnk_meta_node *self);
/* In a cluster: other nodes and HTTP, before any client. */
int cnk_transport_peers_accept_start(cnk_transport *transport, chronik_error *err);
int cnk_transport_accept_start(cnk_transport *transport, chronik_error *err); /* shard 0's thread */
void cnk_transport_listeners_close(cnk_transport *transport);                 /* shard 0's thread, or no loop runs */
void cnk_transport_kafka_listeners_close(cnk_transport *transport);           /* only these */

#endif

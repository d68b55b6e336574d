/* Dials and accepts the connections to the other nodes of a cluster, and moves their bytes for lib/replication/cluster. */
#ifndef CNK_TRANSPORT_PEER_H
#define CNK_TRANSPORT_PEER_H

#include "node/transport/transport.h"

/* Prepares each shard's connections, and begins to dial the known nodes. Call it with the broker open, while no further
 * shard runs. Returns 0 or ENOMEM. */
int cnk_transport_peers_open(cnk_transport *transport);
/* Begins to dial a node of the cluster, which cluster.peers need not name. A lack of memory is logged. */
void cnk_transport_peer_met(cnk_transport *transport, const cnk_meta_node *other);
/* Takes the socket of another node's connection. It is closed if the node has no cluster, or is closing. */
void cnk_transport_peer_accept(cnk_transport *transport, int fd, const chronik_address *source);
/* Stops dialling all links but `calls`, and ends their handshakes. Shard 0's thread, as the next ones. */
void cnk_transport_peers_quiet(cnk_transport *transport);
/* Stops dialling the link `calls` too. */
void cnk_transport_peers_calls_quiet(cnk_transport *transport);
/* Closes shard 0's connections to other nodes, and tells the other shards to close theirs. It may be called again. */
void cnk_transport_peers_close(cnk_transport *transport);
/* Returns whether jobs of these connections are still under way. */
bool cnk_transport_peers_busy(const cnk_transport *transport);
/* Closes and frees the connections of all shards. No other shard may run. */
void cnk_transport_peers_free(cnk_transport *transport);

#endif

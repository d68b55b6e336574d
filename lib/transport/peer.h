/* Connections to the other nodes of a cluster. */
#ifndef CNK_TRANSPORT_PEER_H
#define CNK_TRANSPORT_PEER_H

#include "transport/transport.h"

int cnk_transport_peers_open(cnk_transport *transport); /* with the broker open, while no further shard runs; ENOMEM */
/* Of the cluster, and perhaps not in cluster.peers. */
void cnk_transport_peer_met(cnk_transport *transport, const cnk_meta_node *other);
void cnk_transport_peer_accept(cnk_transport *transport, int fd, const chronik_address *source); /* takes the socket */
/* From here on only the link `calls` is dialled. Shard 0's thread, as the next ones. */
void cnk_transport_peers_quiet(cnk_transport *transport);
void cnk_transport_peers_calls_quiet(cnk_transport *transport); /* nothing is dialled any more */
void cnk_transport_peers_close(cnk_transport *transport);
bool cnk_transport_peers_busy(const cnk_transport *transport); /* jobs are under way */
void cnk_transport_peers_free(cnk_transport *transport);

#endif

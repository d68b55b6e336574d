/* New nodes that wait for a single node. A single node has no ports for other nodes, so they announce themselves at its Kafka port.
 *
 * An announcement is an ApiVersions request whose client id is "chronik-waits ID@HOST:KAFKA:WAL:RAFT". It proves nothing, and only the status
 * shows it. */
#ifndef CNK_TRANSPORT_ANNOUNCE_H
#define CNK_TRANSPORT_ANNOUNCE_H

#include "node/transport/transport.h"

/* Announces `self` to the node `to`, and ignores failures. It blocks while it connects. */
void cnk_transport_waiting_announce(const cnk_transport *transport, const cnk_conf_peer *self, const cnk_conf_peer *to);

/* Notes the waiting node if a client id is an announcement. It serves as cnk_kafka_options.greeted, with the transport
 * as `arg`. Any shard's thread. */
void cnk_transport_waiting_greeted(void *arg, cnk_text client_id);

/* Copies the nodes that have announced themselves in the last seconds, and returns their number. Any thread. */
size_t cnk_transport_waiting_list(cnk_transport *transport, cnk_conf_peer ret_peers[CNK_CONF_PEERS_MAX]);

#endif

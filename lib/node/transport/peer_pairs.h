/* Dials the links between shards (cluster/pairs.h). For the shard's thread. */
#ifndef CNK_TRANSPORT_PEER_PAIRS_H
#define CNK_TRANSPORT_PEER_PAIRS_H

#include "node/transport/peer_conn.h"

void cnk_transport_pairs_open(transport_peers *peers);
void cnk_transport_pairs_free(transport_peers *peers);
/* On shard 0: the node has answered there. `via`: the IP in place of the host's name; its host may be "". */
void cnk_transport_pairs_route(transport_peers *first, int32_t node, cnk_peer_link_class class_, const address *at,
                               const chronik_address *via);

#endif

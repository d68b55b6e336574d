/* Finds another cluster at a member's address. Shard 0's thread. */
#ifndef CNK_TRANSPORT_FOREIGN_CLUSTER_H
#define CNK_TRANSPORT_FOREIGN_CLUSTER_H

#include "node/transport/transport.h"

/* Asks the Kafka ports of the nodes that are down, in the background. Raises a problem for each that denies being the node. */
void cnk_transport_foreign_cluster_probe(cnk_transport *transport);

#endif

/* Replaces a damaged replica by a copy of the leader's. It stays until the leader's is known to be whole. For the
 * shard's thread. */
#ifndef CNK_CONTROLLER_REPAIR_H
#define CNK_CONTROLLER_REPAIR_H

#include "broker/shard/peers.h"

/* Starts the rounds that look after damaged replicas. */
void cnk_controller_repair_open(cnk_nodes *nodes);

#endif

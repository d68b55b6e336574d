/* Follows this node's start, until it has caught up. For the shard's thread. */
#ifndef CNK_CONTROLLER_READINESS_H
#define CNK_CONTROLLER_READINESS_H

#include "broker/shard/peers.h"

/* Hands this shard's partitions to other nodes while this one is late to accept clients. */
void cnk_controller_readiness_step_back(const cnk_nodes *nodes);
/* Notes whether this shard has caught up. */
void cnk_controller_readiness_round(const cnk_nodes *nodes);

#endif

/* Notes when this node has caught up. For the shard's thread. */
#ifndef CNK_CONTROLLER_READINESS_H
#define CNK_CONTROLLER_READINESS_H

#include "broker/shard/peers.h"

void cnk_controller_readiness_round(const cnk_nodes *nodes);

#endif

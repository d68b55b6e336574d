/* Chooses the partitions that move when nodes join or leave. For shard 0's thread. */
#ifndef CNK_CONTROLLER_BALANCER_H
#define CNK_CONTROLLER_BALANCER_H

#include "broker/shard/peers.h"

/* The next moves, where nodes are to fill or to leave */
void cnk_controller_balance(cnk_nodes *nodes);

#endif

/* Tells the other nodes when this one's replicas may lack records. For shard 0's thread. */
#ifndef CNK_CONTROLLER_DOUBTS_H
#define CNK_CONTROLLER_DOUBTS_H

#include "shard/peers.h"

void cnk_controller_doubts_look(cnk_nodes *nodes);

#endif

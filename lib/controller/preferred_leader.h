/* Returns leadership to each partition's preferred leader. For shard 0's thread. */
#ifndef CNK_CONTROLLER_PREFERRED_LEADER_H
#define CNK_CONTROLLER_PREFERRED_LEADER_H

#include "shard/peers.h"

void cnk_controller_preferred_leader_begin(cnk_nodes *nodes);

#endif

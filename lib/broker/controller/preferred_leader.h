/* Returns leadership to each partition's preferred leader. For the shard's thread. */
#ifndef CNK_CONTROLLER_PREFERRED_LEADER_H
#define CNK_CONTROLLER_PREFERRED_LEADER_H

#include "broker/shard/peers.h"

void cnk_controller_preferred_leader_begin(cnk_nodes *nodes);

void cnk_controller_hand_over(cnk_nodes *nodes); /* a further shard's part of cnk_broker_hand_over */

#endif

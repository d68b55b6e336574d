/* Learns from a third node which partitions an unreachable node leads. For the shard's thread. */
#ifndef CNK_CONTROLLER_LEADER_RELAY_H
#define CNK_CONTROLLER_LEADER_RELAY_H

#include "broker/shard/peers.h"

/* Asks about each node that is down. Call it once a round. */
void cnk_controller_leader_relay_round(cnk_nodes *nodes);
/* Responds to CNK_ASK_LEADERS, on any shard. */
int cnk_controller_leader_relay_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

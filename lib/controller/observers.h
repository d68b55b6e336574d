/* The metadata on nodes that do not vote on it. For shard 0's thread. */
#ifndef CNK_CONTROLLER_OBSERVERS_H
#define CNK_CONTROLLER_OBSERVERS_H

#include "shard/peers.h"

void cnk_controller_observers_feed(cnk_nodes *nodes); /* after each commit */
void cnk_controller_observers_reply(cnk_nodes *nodes, const chronik_raft_message *reply);
void cnk_controller_observers_round(cnk_nodes *nodes);
/* True if this node has had no leader for a while, though others have newer metadata: it may not know the leader at all. */
bool cnk_controller_observers_outdated(const cnk_nodes *nodes);

#endif

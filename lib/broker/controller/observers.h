/* Replicates the metadata to observers, the nodes that do not vote on it. For shard 0's thread. */
#ifndef CNK_CONTROLLER_OBSERVERS_H
#define CNK_CONTROLLER_OBSERVERS_H

#include "broker/shard/peers.h"

/* Sends committed entries to the observers if this node leads the metadata. Call it after each commit. */
void cnk_controller_observers_feed(cnk_nodes *nodes);
/* Takes an observer's reply, and sends it the next entries. Replies of other terms are ignored. */
void cnk_controller_observers_reply(cnk_nodes *nodes, const chronik_raft_message *reply);
/* Does the periodic work: an observer forgets a silent leader, and the leader feeds the observers. */
void cnk_controller_observers_round(cnk_nodes *nodes);
/* Returns true if this node has had no leader for a while, though others have newer metadata: it may not know the
 * leader at all. */
bool cnk_controller_observers_outdated(const cnk_nodes *nodes);

#endif

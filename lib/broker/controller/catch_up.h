/* Sends a member that is far behind its missing entries from packs. For the shard's thread. */
#ifndef CNK_CONTROLLER_CATCH_UP_H
#define CNK_CONTROLLER_CATCH_UP_H

#include "broker/shard/peers.h"

/* Begins or continues to send a member the entries that have left the WAL. It does nothing if too many members are
 * being served. */
void cnk_controller_catch_up_begin(cnk_broker *broker, const cnk_replica *replica, uint64_t member);
/* Returns whether the node is well and, if it is this node, has enough free disk space. It serves as
 * cnk_replica_shard_options.may_spare. */
bool cnk_controller_catch_up_may_spare(void *shard, int32_t node);
/* Returns whether a member may still need entries that have left the WAL. A follower asks the leader, at most once in a
 * round. */
bool cnk_controller_catch_up_check_need(cnk_partition *p);
/* Takes a member's reply to such entries, and sends the next ones until Raft can go on by itself. */
void cnk_controller_catch_up_answered(cnk_broker *broker, const cnk_replica *replica,
                                      const chronik_raft_message *reply);
/* Returns this shard's replica of a stream, also of the metadata, or NULL if it has none. */
cnk_replica *cnk_controller_replica(const cnk_nodes *nodes, uint64_t stream);
/* Answers a follower's question of cnk_controller_catch_up_check_need. Returns 0, or ENOTLEADER without an answer. */
int cnk_controller_catch_up_shared(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Frees the state of all members that are catching up. */
void cnk_controller_catch_up_free(cnk_nodes *nodes);

#endif

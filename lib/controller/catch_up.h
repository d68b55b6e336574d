/* Sends a member that is far behind its missing entries from packs. For the shard's thread. */
#ifndef CNK_CONTROLLER_CATCH_UP_H
#define CNK_CONTROLLER_CATCH_UP_H

#include "shard/peers.h"

/* The member needs entries that have left the log. */
void cnk_controller_catch_up_begin(cnk_broker *broker, const cnk_replica *replica, uint64_t member);
/* For cnk_replica_shard_options.may_spare. */
bool cnk_controller_catch_up_may_spare(void *shard, int32_t node);
bool cnk_controller_catch_up_check_need(cnk_partition *p); /* a member does, of what has left the log */
void cnk_controller_catch_up_answered(cnk_broker *broker, const cnk_replica *replica,
                                      const chronik_raft_message *reply);
cnk_replica *cnk_controller_replica(const cnk_nodes *nodes, uint64_t stream); /* NULL: it is not here */
int cnk_controller_catch_up_shared(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
void cnk_controller_catch_up_free(cnk_nodes *nodes);

#endif

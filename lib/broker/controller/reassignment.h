/* Gives partitions the members that the metadata assigns to them.  A new member is a learner until it keeps up. For the
 * shard's thread. */
#ifndef CNK_CONTROLLER_REASSIGNMENT_H
#define CNK_CONTROLLER_REASSIGNMENT_H

#include "broker/shard/peers.h"

/* Starts the rounds in which partitions get their assigned members. */
void cnk_controller_reassign_open(cnk_nodes *nodes);

/* Serves a node's request to join a partition that is led here. An error is for the caller to answer with. */
int cnk_controller_reassign_join(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Serves a node whose replica is damaged: the leader takes it out of the group, and lets it join again. EAGAIN tells
 * the node to ask again. */
int cnk_controller_reassign_dismiss(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Takes a leader's report of a partition's new replicas for the metadata, and answers. Returns 0, or EPROTO without an
 * answer. */
int cnk_controller_reassign_moved(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
/* Frees the news of moves that has not been proposed. */
void cnk_controller_reassign_forget_news(cnk_nodes *nodes);

#endif

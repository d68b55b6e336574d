/* A removal that is under way: why it waits, and its way back. For shard 0's thread. */
#ifndef CNK_CONTROLLER_REMOVAL_H
#define CNK_CONTROLLER_REMOVAL_H

#include "broker/controller/op_nodes.h"
#include "broker/shard/peers.h"

/* True: some removal cannot go on, and a further node would help. */
bool cnk_controller_removal_needs_node(const cnk_nodes *nodes);
/* Writes the news of a survey, as shard/sizes.c has them. */
void cnk_controller_removal_news(const cnk_nodes *nodes, cnk_writer *news);
/* On the metadata's leader, once a round: raises a problem if a removal waits. */
void cnk_controller_removal_round(const cnk_nodes *nodes);

/* True: the node is down, and a partition may have to go on without it. A removal that begins now is final. */
bool cnk_controller_removal_is_awaited(const cnk_nodes *nodes, const cnk_meta_image *head, const cnk_meta_node *node);
/* True: that has lasted for some seconds of a removal, which loses nothing if it is made final now. */
bool cnk_controller_removal_must_hold(const cnk_nodes *nodes, const cnk_meta_image *head, const cnk_meta_node *node);
/* Adds the records with which the node stays, and its partitions turn back. */
void cnk_controller_removal_cancel(const cnk_nodes *nodes, const cnk_meta_image *head, const cnk_meta_node *node,
                                   cnk_meta_command *command);

#endif

/* Gives partitions the members that the metadata assigns to them. For the shard's thread. */
#ifndef CNK_CONTROLLER_REASSIGNMENT_H
#define CNK_CONTROLLER_REASSIGNMENT_H

#include "shard/peers.h"

void cnk_controller_reassign_open(cnk_nodes *nodes); /* partitions get the members that they are to have */

/* Requests of joining nodes, which broker/remote.c passes on. */
int cnk_controller_reassign_join(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_controller_reassign_dismiss(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_controller_reassign_moved(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

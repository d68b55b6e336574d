/* Gives partitions the members that the metadata assigns to them. For shard 0's thread. */
#ifndef CNK_CONTROLLER_REASSIGNMENT_H
#define CNK_CONTROLLER_REASSIGNMENT_H

#include "shard/peers.h"

void cnk_moves_open(cnk_broker *broker); /* partitions get the members that they are to have */

/* Requests of joining nodes, which broker/remote.c passes on. */
int cnk_moves_join(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_moves_dismiss(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);
int cnk_moves_moved(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

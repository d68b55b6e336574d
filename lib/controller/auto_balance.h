/* Moves replicas away from full disks, and out of racks that have two of a partition. For shard 0's thread. */
#ifndef CNK_CONTROLLER_AUTO_BALANCE_H
#define CNK_CONTROLLER_AUTO_BALANCE_H

#include "shard/peers.h"

void cnk_controller_auto_balance_round(cnk_nodes *nodes);
int cnk_controller_auto_balance_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

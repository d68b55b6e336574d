/* Moves replicas away from full disks, and out of racks that have two of a partition. For shard 0's thread. */
#ifndef CNK_CONTROLLER_AUTO_BALANCE_H
#define CNK_CONTROLLER_AUTO_BALANCE_H

#include "broker/shard/peers.h"

/* Checks this node's disk and rack once in each balancing interval, and offers replicas for a move after two checks in
 * a row have asked for it. */
void cnk_controller_auto_balance_round(cnk_nodes *nodes);
/* Takes another node's offer of replicas to move, and answers it. Returns 0, or EPROTO without an answer. */
int cnk_controller_auto_balance_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

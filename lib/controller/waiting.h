/* A new node asks only some nodes, and the metadata's leader may not be among them. These pass it on. For shard 0's thread. */
#ifndef CNK_CONTROLLER_WAITING_H
#define CNK_CONTROLLER_WAITING_H

#include "shard/peers.h"

void cnk_controller_waiting_round(cnk_nodes *nodes);
int cnk_controller_waiting_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question); /* EPROTO */

#endif

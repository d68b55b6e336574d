/* Relays the questions of nodes that wait to join. A new node asks only some nodes, and the metadata's leader may not
 * be among them. For shard 0's thread. */
#ifndef CNK_CONTROLLER_WAITING_H
#define CNK_CONTROLLER_WAITING_H

#include "broker/shard/peers.h"

/* Tells the metadata's leader of the new nodes that have asked here since the last round. */
void cnk_controller_waiting_round(cnk_nodes *nodes);
/* Notes the waiting nodes that another node has relayed, and answers. Returns 0, or EPROTO without an answer. */
int cnk_controller_waiting_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

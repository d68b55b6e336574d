/* Records that a node joins, leaves or is replaced. For shard 0's thread. */
#ifndef CNK_CONTROLLER_MEMBERSHIP_H
#define CNK_CONTROLLER_MEMBERSHIP_H

#include "broker/shard/peers.h"

/* Begins the change that another node asks for, and answers when it ends. Returns 0, or EPROTO or ENOMEM without an
 * answer. */
int cnk_controller_membership_change(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

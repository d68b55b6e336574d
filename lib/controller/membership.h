/* Records that a node joins, leaves or is replaced. For shard 0's thread. */
#ifndef CNK_CONTROLLER_MEMBERSHIP_H
#define CNK_CONTROLLER_MEMBERSHIP_H

#include "shard/peers.h"

/* Another node's request, which broker/remote.c passes on. */
int cnk_controller_membership_change(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

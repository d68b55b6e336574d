/* Describes this node's consumer groups to other nodes. For shard 0's thread. */
#ifndef CNK_REQUEST_GROUP_RPC_H
#define CNK_REQUEST_GROUP_RPC_H

#include "shard/peers.h"

/* Another node's request, which broker/remote.c passes on. */
int cnk_request_group_serve(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

/* Describes this node's consumer groups to other nodes. For shard 0's thread. */
#ifndef CNK_BROKER_GROUP_ASK_H
#define CNK_BROKER_GROUP_ASK_H

#include "broker/others.h"

/* Another node's request, which remote.c passes on. */
int cnk_group_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif

/* Answers HTTP while a node waits for its cluster. */
#ifndef CNK_NODE_WAITING_H
#define CNK_NODE_WAITING_H

#include "node/node.h"

/* As cnk_transport_bootstrap. On shard 0's thread, before its loop runs. */
int cnk_node_bootstrap(chronik_node *node, chronik_error *err);

#endif

/* A start that waits for space on the disk says so, and chronik_node_open gives up. */
#ifndef CNK_NODE_NO_SPACE_H
#define CNK_NODE_NO_SPACE_H

#include "assembly/wiring/node.h"

/* Returns an error once the start is to fail. While the node opens, shard 0 calls it whenever a full log has tried to make a file. */
int cnk_node_check_space(chronik_node *node, chronik_error *err);

#endif

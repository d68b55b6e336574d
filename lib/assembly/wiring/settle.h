/* Deals, before a single node is ready, with the transactions and files that earlier runs have left behind. Shard 0's thread. */
#ifndef CNK_NODE_SETTLE_H
#define CNK_NODE_SETTLE_H

#include <stdbool.h>

#include <chronik/node.h>

/* Starts the tier on every node. `done` follows, perhaps from inside, unless the node stops first. */
void cnk_node_settle(chronik_node *node, void (*done)(chronik_node *node));
bool cnk_node_settle_stop(chronik_node *node); /* the node stops; ask until it is true */

#endif

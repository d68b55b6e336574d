/* The regular work for tokens: providers fetch their keys, and the metadata's leader deletes the delegation tokens that have expired
 * or lost their user. Shard 0's thread. */
#ifndef CNK_NODE_TOKENS_H
#define CNK_NODE_TOKENS_H

#include <stdbool.h>

#include <chronik/node.h>

int cnk_node_tokens_open(chronik_node *node, chronik_error *err); /* ENOMEM */
bool cnk_node_tokens_settle(chronik_node *node);                  /* the node stops; ask until it is true */
void cnk_node_tokens_close(chronik_node *node);

#endif

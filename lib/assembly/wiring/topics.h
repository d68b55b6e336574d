/* Creates the topics of the option create.topics, before a node says that it is ready. Shard 0's thread. */
#ifndef CNK_NODE_TOPICS_H
#define CNK_NODE_TOPICS_H

#include <stdbool.h>

#include <chronik/node.h>

/* `failure` is NULL, or the first entry that has failed. Each of them is logged. */
typedef void cnk_node_topics_done(chronik_node *node, const chronik_error *failure);

/* `done` follows, perhaps from inside, unless the node stops first. */
void cnk_node_topics_create(chronik_node *node, cnk_node_topics_done *done);
/* The node stops. Ask until it returns true. */
bool cnk_node_topics_stop(chronik_node *node);

#endif

/* Gives lib/links/link the node's options and its log. */
#ifndef CNK_NODE_LINKS_H
#define CNK_NODE_LINKS_H

#include "assembly/wiring/node.h"

/* Opens the links, after the broker and before the loops run. It blocks. */
int cnk_node_links_open(chronik_node *node, chronik_error *err);

#endif

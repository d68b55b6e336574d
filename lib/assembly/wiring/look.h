/* A node that a tool has opened (shard/look.h). It has no ports, and runs no links, views or indexing. */
#ifndef CNK_NODE_LOOK_H
#define CNK_NODE_LOOK_H

#include "assembly/wiring/node.h"

/* Returns whether the node is one. */
static inline bool cnk_node_only_looks(const chronik_node *node) { return cnk_conf_bool(node->rt.conf, CNK_CONF_LOOK); }

/* These do nothing for another node. EUNSUPPORTED: the directory needs its own program. */

/* Checks the identity, before the storage opens. */
int cnk_node_look_check(const chronik_node *node, chronik_error *err);
/* Checks the metadata, and turns the authorizer on if there are ACLs. */
int cnk_node_look_open(chronik_node *node, chronik_error *err);

#endif

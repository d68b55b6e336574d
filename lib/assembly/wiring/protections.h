/* Keeps a node from serving other machines with less protection because an option was forgotten. Shard 0's thread.
 *
 * The file `identity` records whether the node has run with TLS, a login, client certificates and an authorizer. The metadata has the other members'
 * listeners. A start may have less than these only on loopback, or if an option says so. */
#ifndef CNK_NODE_PROTECTIONS_H
#define CNK_NODE_PROTECTIONS_H

#include <chronik/node.h>

/* Returns EINVAL if the node has lost a protection, and else records its present ones. Call it before the node serves. */
int cnk_node_protections_keep(chronik_node *node, chronik_error *err);

#endif

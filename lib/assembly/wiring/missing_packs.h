/* Stops the start of a single node that lacks a pack of its coordinators. */
#ifndef CNK_NODE_MISSING_PACKS_H
#define CNK_NODE_MISSING_PACKS_H

#include <chronik/node.h>

/* Returns ECORRUPT if records of groups, transactions or queues are missing. Call it once the broker is open. */
int cnk_node_check_packs(chronik_node *node, chronik_error *err);

#endif

/* Keeps releases before 0.1.3 from turning a guard off unnoticed. They ignore a topic's schema validation, and a SCRAM password that
 * replaces one of sasl.users. Shard 0's thread. */
#ifndef CNK_NODE_ROLLBACK_H
#define CNK_NODE_ROLLBACK_H

#include "node/wiring/node.h"

/* Makes these releases refuse a single node's directory once it has such a guard. In a cluster that still admits them, it warns. */
void cnk_node_rollback_guard(chronik_node *node);

#endif

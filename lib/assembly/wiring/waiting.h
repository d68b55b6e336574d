/* Answers HTTP while a node waits for its cluster. */
#ifndef CNK_NODE_WAITING_H
#define CNK_NODE_WAITING_H

#include "assembly/wiring/node.h"

/* As cnk_transport_bootstrap. On shard 0's thread, before its loop runs. */
int cnk_node_bootstrap(chronik_node *node, chronik_error *err);
/* Answers the probes of a stalled start while `is_stalled` holds, or until that fails. For another thread than shard 0's. */
void cnk_node_answer_stalled(chronik_node *node, bool (*is_stalled)(void *arg), void *arg);
/* Describes in `err` why the node is not ready yet, and returns ETIMEDOUT. Any thread, without the runtime's mutex. */
int cnk_node_explain_wait(chronik_node *node, chronik_error *err);

#endif

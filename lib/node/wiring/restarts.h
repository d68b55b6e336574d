/* Finds a server that keeps crashing, and being restarted. Shard 0's thread. */
#ifndef CNK_WIRING_RESTARTS_H
#define CNK_WIRING_RESTARTS_H

#include <chronik/node.h>

/* Counts this run as failed until it proves otherwise. It blocks. */
void cnk_node_restarts_count(chronik_node *node);
/* Raises the problem, or resets the count once this run has lasted. */
void cnk_node_restarts_survey(chronik_node *node);
/* Resets the count after a clean stop, while the directory is still locked. It blocks. */
void cnk_node_restarts_reset(chronik_node *node);

#endif

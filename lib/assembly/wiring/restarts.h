/* Records whether a run has stopped cleanly, and finds a server that keeps crashing. Shard 0's thread. */
#ifndef CNK_WIRING_RESTARTS_H
#define CNK_WIRING_RESTARTS_H

#include <chronik/node.h>

/* Counts this run as failed until it proves otherwise. It blocks. */
void cnk_node_restarts_count(chronik_node *node);
/* Marks a single node's directory as in use until the reset, so that a copy of it is known to be older (datadir/copied.h). It blocks. */
void cnk_node_restarts_mark(chronik_node *node);
/* Raises the problem, or resets the count once this run has lasted. */
void cnk_node_restarts_survey(chronik_node *node);
/* Resets the count and the mark if the stop was clean, while the directory is still locked. It blocks. */
void cnk_node_restarts_reset(chronik_node *node);

#endif

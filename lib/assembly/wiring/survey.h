/* Finds the problems that no module raises by itself. Shard 0's thread, or no loop runs. */
#ifndef CNK_NODE_SURVEY_H
#define CNK_NODE_SURVEY_H

#include "node/runtime/runtime.h"

/* Starts the timer of the surveys, once the broker is open. It blocks. Returns 0 or ENOMEM. */
int cnk_node_survey_open(chronik_node *node);
/* Frees that timer, if there is one. */
void cnk_node_survey_close(chronik_node *node);
/* Brings the list of problems up to date. It walks all partitions, and waits for no disk. */
void cnk_node_survey(cnk_runtime *rt);

#endif

/* The options in force, for `chronikd config`: a configuration, and what its data directory adds to it. All functions block. */
#ifndef CNK_NODE_IN_FORCE_H
#define CNK_NODE_IN_FORCE_H

#include <chronik/node.h>

/* Calls `each` for each option, in the table's order. Secrets are hidden. Returns 0 or ETOOLARGE. */
int cnk_node_in_force_each(const chronik_config *config,
                           void (*each)(const char *name, const char *value, const char *origin));

/* Gives `warn` the warnings of a start about values that Kafka refuses. */
void cnk_node_in_force_warn(const chronik_config *config, void (*warn)(void *arg, const char *text), void *arg);

/* Returns the memory budget for each of so many nodes that have a process to themselves. 0: there is none. */
uint64_t cnk_node_in_force_budget(const chronik_config *config, unsigned nodes);

#endif

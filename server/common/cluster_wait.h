/* The commands of `cluster` that can wait. Both return the exit code: 0 only if the node may stop, or the shrink is done. */
#ifndef SERVER_CLUSTER_WAIT_H
#define SERVER_CLUSTER_WAIT_H

#include <stdbool.h>

#include <chronik/node.h>

int cluster_may_stop(const chronik_config *config, bool wait);
int cluster_shrink(const chronik_config *config, const char *size, bool wait);

#endif

/* chronikd cluster: see cluster.c */
#ifndef SERVER_CLUSTER_H
#define SERVER_CLUSTER_H

#include <stdbool.h>

#include <chronik/node.h>

extern bool cluster_yes; /* `recover` carries its plan out */

/* Takes the addresses of a new node out of the words of `cluster add-node`: the node says itself where it is. */
void cluster_take(int *argc, char **argv);
int cluster(const chronik_config *config, int count, char **words);

#endif

/* `--nodes N`: a cluster in one process, for a first look. */
#ifndef CHRONIKD_LOCAL_CLUSTER_H
#define CHRONIKD_LOCAL_CLUSTER_H

#include <chronik/node.h>

enum { LOCAL_CLUSTER_NODES_MIN = 3, LOCAL_CLUSTER_NODES_MAX = 7 };

/* Takes `--nodes N` out of the words: N, 1 where it is not there, 0 where N is no number that will do. */
int local_cluster_take(int *argc, char **argv);

/* What is said for all holds for the first node; the others have the next ports and a directory beside the first one's. */
int local_cluster_set(chronik_config *config, int index, int count, chronik_error *err);

/* A single node and a cluster of --nodes may share a data directory, but no records. Returns a warning if the directory of the first
 * node's options also has the other kind, else NULL. */
const char *local_cluster_other_kind(const chronik_config *config, int count);

#endif

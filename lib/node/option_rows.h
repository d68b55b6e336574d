/* The broker's options as DescribeConfigs shows them. */
#ifndef CNK_NODE_OPTION_ROWS_H
#define CNK_NODE_OPTION_ROWS_H

#include "node/internal.h"

/* Updates the rows whose default differs in a cluster. Shard 0's thread, which is the only one then. */
void cnk_node_rows_cluster(chronik_node *node);

#endif

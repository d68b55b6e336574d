/* The broker's options as DescribeConfigs shows them. */
#ifndef CNK_NODE_OPTION_ROWS_H
#define CNK_NODE_OPTION_ROWS_H

#include "assembly/wiring/node.h"

/* Updates the rows whose default differs in a cluster. Shard 0's thread, which is the only one then. */
void cnk_node_rows_cluster(chronik_node *node);
int cnk_node_rows_make(chronik_node *node); /* fills node->rows; ENOMEM */
void cnk_node_rows_free(chronik_node *node);

#endif

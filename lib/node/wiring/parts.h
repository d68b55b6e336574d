/* Warns of topics that use a part which this build lacks, and joins the metrics of its parts. Shard 0's thread. */
#ifndef CNK_NODE_PARTS_H
#define CNK_NODE_PARTS_H

#include "node/wiring/node.h"

/* The node is ready, or has new metadata. Each warning comes once, and again if its topics have gone and come back. */
void cnk_node_warn_of_parts(chronik_node *node);
/* Appends the metrics of each optional part. It serves as cnk_telemetry.put_parts. */
void cnk_node_parts_metrics_put(cnk_runtime *rt, cnk_writer *to);

#endif

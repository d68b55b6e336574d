/* Lists and serves the operations that other nodes may forward to this one. */
#ifndef CNK_REQUEST_FORWARD_ROWS_H
#define CNK_REQUEST_FORWARD_ROWS_H

#include "broker/request/forward.h"
#include "replication/cluster/cluster.h"

/* Returns the row of this kind, or NULL if this module has none. Any thread. */
const cnk_forward_row *cnk_request_forward_row(unsigned kind);
/* Makes the shard serve the calls that arrive at the cluster, which runs on its loop. Call it before the first
 * connection. */
void cnk_request_forward_offer(cnk_shard *shard, cnk_cluster *cluster);

#endif

/* The routes that change a cluster's nodes. Each handler returns the status, or CNK_HTTP_LATER. Shard 0's thread. */
#ifndef CNK_MANAGE_NODES_H
#define CNK_MANAGE_NODES_H

#include "node/api/api.h"
#include "platform/http/server.h"

/* Handles POST /admin/nodes. The query names the change: begin, add, remove, replace, cancel, rebalance or upgrade. */
int cnk_rest_admin_nodes(cnk_http_request *request);
/* Takes one step towards a cluster of the size in the query's `nodes`. A single node answers that it is done. */
int cnk_rest_admin_shrink(cnk_http_request *request);

#endif

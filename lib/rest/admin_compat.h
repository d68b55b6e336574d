/* admin_compat.c: shard 0's thread. Each returns the status, or NODE_HTTP_LATER. */
#ifndef CNK_NODE_ADMIN_COMPAT_H
#define CNK_NODE_ADMIN_COMPAT_H

#include "node/internal.h"

int cnk_node_admin_health(node_http_request *request);
int cnk_node_admin_add_node(node_http_request *request);
int cnk_node_admin_remove_node(node_http_request *request);
int cnk_node_admin_rebalance(node_http_request *request);

#endif

/* admin_compat.c: shard 0's thread. Each returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_COMPAT_H
#define CNK_REST_ADMIN_COMPAT_H

#include "platform/http/server.h"

int cnk_rest_admin_health(cnk_http_request *request);
int cnk_rest_admin_add_node(cnk_http_request *request);
int cnk_rest_admin_remove_node(cnk_http_request *request);
int cnk_rest_admin_rebalance(cnk_http_request *request);

#endif

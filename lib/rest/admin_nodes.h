/* POST /admin/nodes. */
#ifndef CNK_REST_ADMIN_NODES_H
#define CNK_REST_ADMIN_NODES_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_admin_nodes(cnk_http_request *request);
int cnk_rest_admin_shrink(cnk_http_request *request);

#endif

/* GET /admin/clients: the clients that push their metrics to this node. Shard 0's thread. */
#ifndef CNK_REST_ADMIN_CLIENTS_H
#define CNK_REST_ADMIN_CLIENTS_H

#include "platform/http/server.h"

int cnk_rest_clients_get(cnk_http_request *request);

#endif

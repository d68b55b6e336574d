/* Records over HTTP: the tables of routes. Each function runs on the thread of the request's shard. */
#ifndef CNK_GATEWAY_GATEWAY_H
#define CNK_GATEWAY_GATEWAY_H

#include "node/dispatch/route.h"

extern const cnk_api_table cnk_gateway_routes, cnk_gateway_proxy_routes;

/* Returns whether the request asks for server-sent events. */
bool cnk_gateway_events_are_wanted(const cnk_http_request *request);
/* Returns `status`, unless that is 503 and the request asks for events. Then it replaces the answer by a stream that
 * ends with an error, and returns 200, since an EventSource never reconnects after another status. */
int cnk_gateway_events_put_off(cnk_http_request *request, int status);

#endif

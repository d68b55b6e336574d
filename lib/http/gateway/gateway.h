/* Records over HTTP: the entry points for the server's hooks. Each runs on the thread of the request's shard. */
#ifndef CNK_GATEWAY_GATEWAY_H
#define CNK_GATEWAY_GATEWAY_H

#include "http/rest/routes.h"
#include "platform/http/server.h"

/* Returns whether the gateway answers this request. It reads only the path and the listener, on any thread. */
bool cnk_gateway_has(const cnk_http_request *request);
/* Fills in the style of such a request, with the headers of N20. `service` is the node's cnk_api. */
void cnk_gateway_style(cnk_http_request *request);
/* Admits a request of the gateway after its login, and needs no body. Returns 0, and raises `content_max` for records.
 * Otherwise it returns the status of the answer that it has put into the request. */
int cnk_gateway_admit(cnk_http_request *request);
/* Runs an admitted request. Returns a status, or CNK_HTTP_LATER. */
int cnk_gateway_serve(cnk_http_request *request);
/* Returns whether the request asks for server-sent events. */
bool cnk_gateway_events_are_wanted(const cnk_http_request *request);
/* Returns `status`, unless that is 503 and the request asks for events. Then it replaces the answer by a stream that
 * ends with an error, and returns 200, since an EventSource never reconnects after another status. */
int cnk_gateway_events_put_off(cnk_http_request *request, int status);
/* Describes the gateway's own routes for /openapi.json, as a cnk_rest_route_source. */
bool cnk_gateway_describe(size_t *it, cnk_writer *parameters, cnk_rest_route_doc *ret_doc);

#endif

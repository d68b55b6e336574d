/* Admits HTTP requests to the schema registry, and hands them to registry/call.h. Shard 0's thread. */
#ifndef CNK_SCHEMAS_ROUTES_REGISTRY_H
#define CNK_SCHEMAS_ROUTES_REGISTRY_H

#include "node/api/api.h"

/* Returns whether the path is one of the registry's below /registry. Any thread, as the next. */
bool cnk_rest_registry_has(const cnk_http_request *request);
/* Gives the request the registry's form of errors, and its media type. */
void cnk_rest_registry_style(cnk_http_request *request);
/* Serves a request below /registry. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other paths. */
int cnk_rest_registry(cnk_http_request *request);
/* Serves any request at schema.registry.port, where paths have no prefix. */
int cnk_rest_registry_port(cnk_http_request *request);

#endif

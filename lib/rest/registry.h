/* The schema registry over HTTP. Shard 0's thread. */
#ifndef CNK_REST_REGISTRY_H
#define CNK_REST_REGISTRY_H

#include "rest/rest.h"

/* Returns whether the path is one of the registry's below /registry. Any thread, as the next. */
bool cnk_rest_registry_has(const cnk_http_request *request);
void cnk_rest_registry_style(cnk_http_request *request);
int cnk_rest_registry(cnk_http_request *request);      /* below /registry; other paths are CNK_HTTP_ELSEWHERE */
int cnk_rest_registry_port(cnk_http_request *request); /* any request at schema.registry.port */

#endif

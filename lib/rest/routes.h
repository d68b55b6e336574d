/* The paths below /admin, and their description. Shard 0's thread. */
#ifndef CNK_REST_ROUTES_H
#define CNK_REST_ROUTES_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_admin(cnk_http_request *request); /* the status, or CNK_HTTP_LATER */
int cnk_rest_openapi(cnk_http_request *request);
void cnk_rest_gone(cnk_rest *rest, const cnk_http_conn *waiter); /* the client has closed: all of /admin forgets it */
bool cnk_rest_path_is_fixed(const char *path);                   /* it wins over a topic's name */

#endif

/* Encodes a value by its schema. The handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_SCHEMAS_ROUTES_ENCODE_H
#define CNK_SCHEMAS_ROUTES_ENCODE_H

#include "platform/http/server.h"

/* Handles the POST that encodes a JSON value by a schema. */
int cnk_rest_encode_post(cnk_http_request *r);

#endif

/* The cursors of chronik/sql.h. Each call of a cursor passes the route /_sql, which admits it. Shard 0's thread. */
#ifndef CNK_REST_HOST_CURSOR_H
#define CNK_REST_HOST_CURSOR_H

#include "http/rest/rest.h"

/* Returns whether the request is a cursor's. The route then answers 204, and the cursor goes on by itself. */
bool cnk_rest_host_cursor_claim(const cnk_http_request *request);

#endif

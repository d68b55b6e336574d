/* The cursors of chronik/sql.h. Each call of a cursor passes the route /_sql, which admits it. Shard 0's thread. */
#ifndef CNK_SQL_ROUTES_HOST_CURSOR_H
#define CNK_SQL_ROUTES_HOST_CURSOR_H

#include "node/dispatch/api.h"

/* Returns whether the request is a cursor's. The route then answers 204, and the cursor goes on by itself. */
bool cnk_rest_host_cursor_claim(const cnk_http_request *request);

#endif

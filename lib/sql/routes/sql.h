/* Serves the routes below /_sql, through which chronik_sql comes too. Shard 0's thread. */
#ifndef CNK_SQL_ROUTES_SQL_H
#define CNK_SQL_ROUTES_SQL_H

#include "node/api/api.h"

/* Serves a request below /_sql. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other paths. */
int cnk_rest_sql(cnk_http_request *request);

#endif

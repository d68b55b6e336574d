/* The routes below /_sql. Shard 0's thread. */
#ifndef CNK_SQL_ROUTES_ROUTES_H
#define CNK_SQL_ROUTES_ROUTES_H

#include "node/dispatch/route.h"

enum {
    SQL_ROUTE_RUN,
    SQL_ROUTE_SELECT,
    SQL_ROUTE_EXPLAIN,
    SQL_ROUTE_TABLES,
    SQL_ROUTE_DESCRIBE
}; /* the rows' variants */

extern const cnk_api_table cnk_sql_routes;

/* Serves any of these rows. Returns the status, or CNK_HTTP_LATER. */
int cnk_sql_route_serve(cnk_http_request *request);
/* Writes an error with the type that goes with its status. */
void cnk_sql_route_error_put(cnk_writer *to, int status, const char *why);

#endif

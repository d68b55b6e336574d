/* The routes below /_sql. A statement needs READ on its topics, and one that changes a view is admitted like a change below /admin. */
#include "sql/routes/routes.h"

#include "sql/routes/sql_request.h"

#define ROW(methods, path, right, which)                                                                               \
    CNK_API_ROUTE(methods, path, MESSAGES, READS, ANY, right), .respond = cnk_sql_route_serve,                         \
                                                               .variant = SQL_ROUTE_##which
#define STATEMENT .flags = CNK_API_TAKES_BODY, .parameters = cnk_sql_request_parameters

static void style(cnk_http_request *r) { r->style.put_error = cnk_sql_route_error_put; }

static const cnk_api_route routes[] = {{ROW("POST", "/_sql", READ, RUN), STATEMENT},
                                       {ROW("GET", "/_sql", READ, SELECT), STATEMENT},
                                       {ROW("POST", "/_sql/explain", READ, EXPLAIN), STATEMENT},
                                       {ROW("GET", "/_sql/tables", NONE, TABLES)},
                                       {ROW("GET", "/_sql/describe/{table}", READ, DESCRIBE)},
                                       {0}};

const cnk_api_table cnk_sql_routes = {
    .routes = routes, .title = "SQL", .flags = CNK_API_FETCH_QUOTA, .repeats = CNK_HTTP_EQUAL_REPEATS, .style = style};

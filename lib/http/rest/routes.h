/* Serves the paths below /admin, and /openapi.json, which describes them. Both come from one table. Shard 0's
 * thread. */
#ifndef CNK_REST_ROUTES_H
#define CNK_REST_ROUTES_H

#include "node/api/api.h"
#include "platform/http/server.h"

/* One route, as /openapi.json describes it. */
typedef struct cnk_rest_route_doc {
    const char *method, *path, *summary;
    const char *body;   /* the schema of the request's body, with an example; NULL: it has none */
    int status;         /* of success */
    const char *type;   /* of the answer; see types.c */
    const char *answer; /* an example */
} cnk_rest_route_doc;

/* Gives another module's next route, and writes OpenAPI's objects for its query to `parameters`. `*it` is 0 at first.
 * Returns false after the last route. */
typedef bool cnk_rest_route_source(size_t *it, cnk_writer *parameters, cnk_rest_route_doc *ret_doc);

/* Admits a request below /admin, and runs its route. Returns the status, or CNK_HTTP_LATER. */
int cnk_rest_admin(cnk_http_request *request);
/* Serves /openapi.json, with these routes and those of `more`. Returns the status. */
int cnk_rest_openapi(cnk_http_request *request, cnk_rest_route_source *more);
/* Returns whether the path is one of the node's own, such as /metrics, which win over a topic's name. */
bool cnk_rest_path_is_fixed(const char *path);

#endif

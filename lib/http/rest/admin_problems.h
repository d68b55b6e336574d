/* Problems over HTTP: this node's in /admin/status, and those of all nodes at /admin/check. Shard 0's thread. */
#ifndef CNK_REST_ADMIN_PROBLEMS_H
#define CNK_REST_ADMIN_PROBLEMS_H

#include "platform/http/server.h"

/* Appends this node's list: the member "problems", or paragraphs for people. */
void cnk_rest_problems_put(const cnk_http_request *request);
/* Handles GET /admin/check. */
int cnk_rest_check_get(cnk_http_request *request);

#endif

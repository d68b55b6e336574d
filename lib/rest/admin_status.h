/* GET /admin/status. */
#ifndef CNK_REST_ADMIN_STATUS_H
#define CNK_REST_ADMIN_STATUS_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_admin_status(cnk_http_request *request);

#endif

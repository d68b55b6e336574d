/* GET /admin/may-stop. */
#ifndef CNK_REST_ADMIN_MAY_STOP_H
#define CNK_REST_ADMIN_MAY_STOP_H

#include "platform/http/server.h"

int cnk_rest_admin_may_stop(cnk_http_request *request);

#endif

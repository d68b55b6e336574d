/* /admin/quotas. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_QUOTAS_H
#define CNK_REST_ADMIN_QUOTAS_H

#include "platform/http/server.h"

int cnk_rest_quotas_get(cnk_http_request *r);
int cnk_rest_quotas_patch(cnk_http_request *r);

#endif

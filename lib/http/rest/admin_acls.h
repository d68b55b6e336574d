/* /admin/acls. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_ACLS_H
#define CNK_REST_ADMIN_ACLS_H

#include "platform/http/server.h"

int cnk_rest_acls_get(cnk_http_request *r);
int cnk_rest_acls_patch(cnk_http_request *r);
int cnk_rest_acls_check(cnk_http_request *r);

#endif

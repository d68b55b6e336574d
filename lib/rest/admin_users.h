/* /admin/users. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_USERS_H
#define CNK_REST_ADMIN_USERS_H

#include "http/server.h"
#include "rest/rest.h"

enum { CNK_REST_PASSWORD_MAX = 1000 }; /* bytes */

int cnk_rest_users_get(cnk_http_request *request);
int cnk_rest_user_post(cnk_http_request *request);
int cnk_rest_user_delete(cnk_http_request *request);

#endif

/* The handlers of /admin/erase. */
#ifndef CNK_REST_ADMIN_ERASE_H
#define CNK_REST_ADMIN_ERASE_H

#include "platform/http/server.h"

int cnk_rest_erase_get(cnk_http_request *r);
int cnk_rest_erase_post(cnk_http_request *r);

#endif

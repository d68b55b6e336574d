/* Changes of groups. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_GROUPS_H
#define CNK_REST_ADMIN_GROUPS_H

#include "platform/http/server.h"

int cnk_rest_group_delete(cnk_http_request *r);
int cnk_rest_group_offsets_post(cnk_http_request *r);

#endif

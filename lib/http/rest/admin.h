/* /admin/options and /admin/backup. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_H
#define CNK_REST_ADMIN_H

#include "node/api/api.h"
#include "platform/http/server.h"

int cnk_rest_backup_get(cnk_http_request *request);
int cnk_rest_backup_post(cnk_http_request *request);
int cnk_rest_options_get(cnk_http_request *request);
int cnk_rest_options_post(cnk_http_request *request);

#endif

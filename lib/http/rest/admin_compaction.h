/* /admin/compaction. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_COMPACTION_H
#define CNK_REST_ADMIN_COMPACTION_H

#include "platform/http/server.h"

int cnk_rest_compaction_get(cnk_http_request *request);
int cnk_rest_compaction_post(cnk_http_request *request);

#endif

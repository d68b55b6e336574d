/* Previews the cost of a deletion or of another retention, and changes nothing. Each handler returns the status, or
 * CNK_HTTP_LATER. */
#ifndef CNK_MANAGE_PREVIEWS_H
#define CNK_MANAGE_PREVIEWS_H

#include "platform/http/server.h"

/* Handles GET /admin/topics/{topic}/deletion, which previews the topic's deletion. */
int cnk_rest_deletion_get(cnk_http_request *request);
/* Handles GET /admin/topics/{topic}/expiry, which previews another retention. */
int cnk_rest_expiry_get(cnk_http_request *request);

#endif

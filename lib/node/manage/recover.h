/* Serves POST /admin/recover, for routes.c. Shard 0's thread. */
#ifndef CNK_MANAGE_RECOVER_H
#define CNK_MANAGE_RECOVER_H

#include "platform/http/server.h"

#define CNK_REST_RECOVER_PATH "/admin/recover" /* a node without a majority serves it, too */

/* Plans or runs an unclean recovery, or accepts the loss in halted partitions. Returns the status, or
 * CNK_HTTP_LATER. */
int cnk_rest_admin_recover(cnk_http_request *request);

#endif

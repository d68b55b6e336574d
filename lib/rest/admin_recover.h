/* POST /admin/recover, for routes.c. Shard 0's thread. */
#ifndef CNK_NODE_ADMIN_RECOVER_H
#define CNK_NODE_ADMIN_RECOVER_H

#include "node/internal.h"

#define CNK_NODE_RECOVER_PATH "/admin/recover" /* a node without a majority serves it, too */

int cnk_node_admin_recover(node_http_request *request);

#endif

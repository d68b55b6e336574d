/* /admin/deleted-topics. Each handler returns the status, or CNK_HTTP_LATER. The broker's operations write
 * the audit log. */
#ifndef CNK_MANAGE_DELETED_H
#define CNK_MANAGE_DELETED_H

#include "platform/http/server.h"

#define CNK_REST_DELETED_PATH "/admin/deleted-topics"
#define CNK_REST_NOT_DELETED                                                                                           \
    "there is no such deleted topic. Its deletion may have been final, or it has expired or was purged; the log says " \
    "which"
#define CNK_REST_NO_MAJORITY                                                                                           \
    "the metadata has no leader, which takes a majority of the nodes. Try again once they are up"
#define CNK_REST_BAD_ID "id must be a topic's id of 22 characters, as the list of deleted topics shows it"

/* Handles GET /admin/deleted-topics, which lists the deleted topics. */
int cnk_rest_deleted_get(cnk_http_request *request);
/* Handles DELETE /admin/deleted-topics/{topic}, which removes a deleted topic for good. */
int cnk_rest_purge(cnk_http_request *request);
/* Handles POST /admin/deleted-topics/{topic}/restore (admin_restore.c). */
int cnk_rest_restore_post(cnk_http_request *request);

#endif

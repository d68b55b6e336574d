/* The handlers of the routes that the C API needs, which every build has. Shard 0's thread. */
#ifndef CNK_ADMIN_ROUTES_HANDLERS_H
#define CNK_ADMIN_ROUTES_HANDLERS_H

#include "node/dispatch/call.h"

#define CNK_MANAGE_NOT_DELETED                                                                                         \
    "there is no such deleted topic. Its deletion may have been final, or it has expired or was purged; the log says " \
    "which"
#define CNK_MANAGE_NO_MAJORITY                                                                                         \
    "the metadata has no leader, which takes a majority of the nodes. Try again once they are up"
#define CNK_MANAGE_BAD_ID "id must be a topic's id of 22 characters, as the list of deleted topics shows it"

enum { CNK_MANAGE_PASSWORD_MAX = 1000 }; /* bytes */

extern const cnk_api_table cnk_manage_routes;
extern const cnk_api_handler cnk_manage_nodes, cnk_manage_shrink, cnk_manage_recover;
extern const cnk_api_handler cnk_manage_user_post, cnk_manage_user_delete;
extern const cnk_api_handler cnk_manage_deletion_get, cnk_manage_expiry_get;
extern const cnk_api_handler cnk_manage_deleted_get, cnk_manage_purge, cnk_manage_restore_post;

/* Lists the names of the users that the metadata stores. */
int cnk_manage_users_get(cnk_http_request *request);

/* Begins a change of the nodes, in a handler's `run`, whose result it returns. */
int cnk_manage_change_nodes(cnk_api_call *call, cnk_node_change what, int32_t id, unsigned words);
/* Notes that this call has begun a change of the nodes. No other may be under way. */
void cnk_manage_change_begin(cnk_api_call *call);
/* Notes the end of that change. Returns its call after a success, unless the client has gone. A failure is answered here. */
cnk_api_call *cnk_manage_change_end(cnk_api *api, int code, const char *why);
/* Ends the call, while its change goes on. It is the `cancel` of each such handler, so that a stop does not wait for a majority. */
void cnk_manage_change_cancel(cnk_api_call *call);

#endif

/* Serves /admin/users. A user that sasl.users names can be changed only there. Each handler returns the status, or
 * CNK_HTTP_LATER. */
#ifndef CNK_MANAGE_USERS_H
#define CNK_MANAGE_USERS_H

#include "node/api/api.h"
#include "platform/http/server.h"

enum { CNK_REST_PASSWORD_MAX = 1000 }; /* bytes */

/* Lists the names of the users that the metadata stores. */
int cnk_rest_users_get(cnk_http_request *request);
/* Creates a user or changes its password, which a job hashes. */
int cnk_rest_user_post(cnk_http_request *request);
/* Deletes the stored credentials of the user that the path names. */
int cnk_rest_user_delete(cnk_http_request *request);

#endif

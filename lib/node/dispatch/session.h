/* The console's logins, which a cookie carries. Shard 0's thread; any shard may ask about a request without `takes_cookie`. */
#ifndef CNK_DISPATCH_SESSION_H
#define CNK_DISPATCH_SESSION_H

#include "node/dispatch/api.h"
#include "node/dispatch/session_cookie.h"
#include "platform/http/server.h"

/* Returns whether the request relies on a cookie: it has one, comes from the node's own page, and shows nothing in X-API-Key. */
bool cnk_api_session_is_offered(const cnk_http_request *request);
/* Returns the session of the request's cookie. Its kind is API_SESSION_NONE if no cookie is valid now. */
api_session cnk_api_session_of(const cnk_http_request *request);
/* Returns whether the request has a cookie that has neither expired nor been logged out, whatever its MAC says. */
bool cnk_api_session_may_hold_elsewhere(const cnk_http_request *request);
/* Returns the stored credential that a password is checked against, or NULL. It is borrowed until the loop's next event. */
const cnk_credential *cnk_api_session_credential(const cnk_api *rest, const char *user);
/* Sets the session's MAC. `credential` is the one that the password has matched, and NULL for other kinds. Returns 0, ENOMEM, or ENOTFOUND if the
 * node has neither a cluster's secret nor an admin key. */
int cnk_api_session_sign(const cnk_api *rest, api_session *session, const cnk_credential *credential);

#endif

/* Counts an HTTP request for its holder: administrators get the reserves, and tenants their shares. The request's shard. */
#ifndef CNK_DISPATCH_SHARE_H
#define CNK_DISPATCH_SHARE_H

#include "node/dispatch/api.h"

typedef struct api_share { /* of one request; zeroed at first */
    cnk_holder waiting;    /* the tenant for whom it counts in cnk_api.waiting, or 0 */
} api_share;

/* Returns the holder of a request whose login has been checked. */
cnk_holder cnk_api_holder(const cnk_http_request *request);
/* Returns whether so many requests leave no room for this one. Administrators have a reserve beyond CNK_API_WAITING_MAX. */
bool cnk_api_are_too_many(const cnk_http_request *request, size_t count);
/* Counts a request. Call it once, after the login and before the body is read. `may_wait`: the route counts against a limit of
 * CNK_API_WAITING_MAX, as all do that run only on shard 0. Returns 0, or the status of a refusal, whose body is written. */
int cnk_api_share_begin(api_share *share, cnk_http_request *request, bool may_wait);
/* Ends the count. It accepts a share that was refused, or has never begun. */
void cnk_api_share_end(api_share *share, const cnk_http_request *request);

#endif

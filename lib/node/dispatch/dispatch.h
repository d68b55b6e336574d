/* Takes each HTTP request, and each of chronik_request, through the same steps:
 *
 *     find its row ─► log in ─► admit ─► preview ─► names ─► permission ─► parameters, headers, body ─► quota ─► handler ─► audit
 *
 * The server's hooks call these functions, on the request's shard. The request's `service` is the node's cnk_api. */
#ifndef CNK_DISPATCH_DISPATCH_H
#define CNK_DISPATCH_DISPATCH_H

#include "node/dispatch/login.h"
#include "node/dispatch/preview.h"
#include "node/dispatch/route.h"
#include "node/dispatch/share.h"

typedef struct cnk_api_dispatch { /* a request's cnk_http_state */
    cnk_api_match match;
    api_login login;
    api_preview preview;
    api_share share;      /* a call takes it over, since its work may outlast the client */
    uint64_t admitted_ns; /* when the head was; 0: the request has no socket, or needs no access */
    bool login_begun, is_late;
} cnk_api_dispatch;

/* Returns the row of a request, and its table. */
static inline const cnk_api_match *cnk_api_match_of(const cnk_http_request *request) {
    return &((const cnk_api_dispatch *)cnk_http_state(request->waiter))->match;
}

/* Finds the request's row, and gives the request the style of its table. */
void cnk_api_dispatch_style(cnk_api *api, cnk_http_request *request);
/* Returns the flags of the hook `classify`. */
unsigned cnk_api_dispatch_classify(void *arg, const cnk_http_request *request);
/* Logs the request in, and decides on all that must not wait for its body. */
int cnk_api_dispatch_head(void *arg, cnk_http_request *request);
/* Enforces the row, and runs its handler. */
int cnk_api_dispatch_request(void *arg, cnk_http_request *request);
/* Ends the request's share, and writes its span. */
void cnk_api_dispatch_ended(void *arg, const cnk_http_request *request, int status, uint64_t begun_ns);
/* Returns 200 if the request's row admits it now, or the status of the refusal. A request that lasts asks again. */
int cnk_api_admission(const cnk_http_request *request, const char **ret_why);

#endif

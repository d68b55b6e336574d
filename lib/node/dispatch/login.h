/* Checks the passwords and tokens of HTTP requests. The thread of the request's shard. */
#ifndef CNK_DISPATCH_LOGIN_H
#define CNK_DISPATCH_LOGIN_H

#include "node/dispatch/api.h"
#include "node/runtime/caller.h"
#include "platform/http/server.h"

typedef struct api_login {                       /* of one request; zeroed at first */
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES]; /* "": nobody has logged in */
    const char *refused;                         /* why the login has failed; NULL: none has */
    bool busy;                                   /* it could not be checked now */
    void (*done)(struct api_login *login);
    /* login.c's */
    const cnk_http_request *request;
    cnk_list link; /* in a check's logins, or in the shard's queue */
    bool queued, names_admin;
} api_login;

/* Checks the request's password or token, if it has one, or waits until the admin key is current. True: `done` is called later, and
 * the request is borrowed until then. */
bool cnk_api_login_begin(api_login *login, const cnk_http_request *request);
/* Withdraws a login that waits. `done` is not called. */
void cnk_api_login_cancel(api_login *login);
/* Wipes and frees the state of logins on all shards. */
void cnk_api_logins_free(cnk_api *rest);

#endif

/* Checks the passwords and tokens of HTTP requests. The thread of the request's shard. */
#ifndef CNK_REST_LOGIN_H
#define CNK_REST_LOGIN_H

#include "http/rest/rest.h"
#include "node/runtime/caller.h"
#include "platform/http/server.h"

typedef struct rest_login {                      /* of one request; zeroed at first */
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES]; /* "": nobody has logged in */
    const char *refused;                         /* why the login has failed; NULL: none has */
    bool busy;                                   /* it could not be checked now */
    void (*done)(struct rest_login *login);
    /* login.c's */
    const cnk_http_request *request;
    cnk_list link; /* in a check's logins, or in the shard's queue */
    bool queued;
} rest_login;

/* Checks the request's password or token, if it has one, or waits until the admin key is current. True: `done` is called later, and
 * the request is borrowed until then. */
bool cnk_rest_login_begin(rest_login *login, const cnk_http_request *request);
/* Withdraws a login that waits. `done` is not called. */
void cnk_rest_login_cancel(rest_login *login);
/* Wipes and frees the state of logins on all shards. */
void cnk_rest_logins_free(cnk_rest *rest);

#endif

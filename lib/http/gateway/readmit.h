/* Checks the login and the admission of a request again, while it lasts (N17). The call's shard. */
#ifndef CNK_GATEWAY_READMIT_H
#define CNK_GATEWAY_READMIT_H

#include "node/dispatch/call.h"
#include "node/dispatch/login.h"

typedef struct cnk_gateway_readmission {
    /* given */
    cnk_api_call *call;
    const cnk_http_request *request; /* the call holds it */
    /* readmit.c's */
    api_login login;
} cnk_gateway_readmission;

/* Repeats the login as an operation of the call's task. The call must have its waiter, and must cancel the task when
 * it loses that. */
void cnk_gateway_readmit(cnk_gateway_readmission *op, cnk_service_step *next);
/* Returns 0 if the request would be admitted now, as the same user. Otherwise it returns the status of the refusal, and
 * says why. It is for the step `next`, if the call still has its waiter. */
int cnk_gateway_readmit_status(cnk_gateway_readmission *op, char ret_why[CNK_RUNTIME_WHY_BYTES]);

#endif

/* See readmit.h. A remembered login costs one HMAC, and a changed password, an expired token or a new key ends it. */
#include "http/gateway/readmit.h"
#include "node/dispatch/dispatch.h"

#include <stdio.h>

static void on_login(api_login *login) {
    cnk_service_task_end(&CNK_CONTAINER(login, cnk_gateway_readmission, login)->call->task, 0, NULL);
}

static void cancel(cnk_service_task *task) {
    cnk_gateway_readmission *op = task->op;
    cnk_api_login_cancel(&op->login);
    on_login(&op->login);
}

void cnk_gateway_readmit(cnk_gateway_readmission *op, cnk_service_step *next) {
    cnk_service_task_begin(&op->call->task, cancel, next);
    op->call->task.op = op;
    op->login = (api_login){.done = on_login};
    if (cnk_http_local_of(op->call->waiter) || !cnk_api_login_begin(&op->login, op->request)) on_login(&op->login);
}

static int refuse(int status, const char *why, char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    snprintf(ret_why, CNK_RUNTIME_WHY_BYTES, "%s", why);
    return status;
}

int cnk_gateway_readmit_status(cnk_gateway_readmission *op, char ret_why[CNK_RUNTIME_WHY_BYTES]) {
    const cnk_http_request *r = op->request;
    const char *why = NULL;
    if (cnk_http_local_of(op->call->waiter)) return 0; /* the host program vouches for its users */
    if (op->login.busy) return refuse(503, op->login.refused, ret_why);
    if (strcmp(op->login.principal, r->principal ? r->principal : "") != 0)
        return refuse(401, op->login.refused ? op->login.refused : "the login has ended; log in again", ret_why);
    const int status = cnk_api_admission(r, &why);
    return status == 200 ? 0 : refuse(status, why, ret_why);
}

/* One request below /_test. The thread of the only shard. */
#ifndef CNK_CONTROLS_CONTROL_H
#define CNK_CONTROLS_CONTROL_H

#include "testkit/controls/relay.h"

/* Each handler's struct begins with it. `call.asked` is never NULL. */
typedef struct testkit_control {
    cnk_api_call call;
    cnk_testkit *kit;
    testkit_relay relay;
    cnk_service_step *first;
} testkit_control;

/* Checks the request's key and origin, and that no node of the cluster lacks the controls. Then it runs `first`. A handler's `run`
 * returns its result. */
int cnk_testkit_control_begin(cnk_api_call *call, cnk_http_request *request, cnk_service_step *first);
/* Frees the replies, as a handler's `free` or a part of it. */
void cnk_testkit_control_free(cnk_api_call *call);
/* Runs a job on all nodes, like cnk_testkit_relay. */
void cnk_testkit_control_relay(testkit_control *control, const testkit_job_kind *kind, cnk_text question,
                               cnk_service_step *next);
/* Ends the call if its client has gone, or its task has an error. Returns whether it did. */
bool cnk_testkit_control_has_failed(testkit_control *control);

#endif

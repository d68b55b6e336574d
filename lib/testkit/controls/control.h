/* One request below /_test. The thread of the only shard. */
#ifndef CNK_CONTROLS_CONTROL_H
#define CNK_CONTROLS_CONTROL_H

#include "testkit/controls/relay.h"

enum {
    TESTKIT_POLL_MS = 5,             /* between two looks at a condition */
    TESTKIT_OPERATION_MS = 2000,     /* for one operation at a leader or a coordinator */
    TESTKIT_WRITES_MS = 5000,        /* for the batches that faults have hit. A busy producer may always have one */
    TESTKIT_TIMEOUT_MAX_MS = 300000, /* of a member timeout_ms */
    TESTKIT_PATIENCE_MS = 10000      /* for a control that retries, such as during an election */
};
#define TESTKIT_MS_NS UINT64_C(1000000)

/* Each handler's struct begins with it. `call.asked` is never NULL. */
typedef struct testkit_control {
    cnk_api_call call;
    cnk_testkit *kit;
    testkit_relay relay;
    cnk_service_step *first;
    uint64_t begun_ns, metadata_asked;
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
/* Returns whether the client still waits, and the control is younger than `ms`. */
bool cnk_testkit_control_has_time(const testkit_control *control, int64_t ms);
/* Returns whether this node knows the topics that the test has created through others. Otherwise `again` follows, or the call has
 * ended with 503. */
bool cnk_testkit_control_is_current(testkit_control *control, cnk_service_step *again);
/* Cuts the step under way short, as a handler's `cancel`. */
void cnk_testkit_control_cancel(cnk_api_call *call);
/* Returns the time by the shard's clock. The nodes of a test share a machine, and so this clock. */
uint64_t cnk_testkit_now_ns(const cnk_testkit *kit);

extern const cnk_api_handler cnk_testkit_wait_handler, cnk_testkit_reset_handler, cnk_testkit_move_handler;
extern const cnk_api_handler cnk_testkit_rebalance_handler, cnk_testkit_evict_handler;

#endif

/* The controls fault, faults, clear, verify, chaos and report. The thread of the only shard. */
#ifndef CNK_CONTROLS_FAULT_CONTROLS_H
#define CNK_CONTROLS_FAULT_CONTROLS_H

#include "testkit/controls/control.h"

extern const cnk_api_handler cnk_testkit_fault_handler, cnk_testkit_faults_handler, cnk_testkit_clear_handler,
    cnk_testkit_verify_handler, cnk_testkit_chaos_handler, cnk_testkit_report_handler;

#define TESTKIT_NOTHING_INJECTED                                                                                       \
    "chaos has injected no fault, so the test has proved nothing. Check that the application uses this broker, and "   \
    "wait for its requests"

typedef struct testkit_list {
    testkit_rule *rules; /* with the sums of their counts on all running nodes. They live until the next relay */
    size_t count;
} testkit_list;

/* Asks all nodes for their state. */
void cnk_testkit_list_ask(testkit_control *control, cnk_service_step *next);
/* Merges the replies, in the next step. This node then has all their evidence. Returns false if it has ended the call. */
bool cnk_testkit_list_merge(testkit_control *control, testkit_list *ret_list);
/* Writes an error's text that names the rules that have never fired, or chaos that has injected nothing, or it writes
 * nothing. `to` must be empty. */
void cnk_testkit_list_write_unfired(const testkit_control *control, const testkit_list *list, cnk_writer *to);

#endif

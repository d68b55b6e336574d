/* The routes below /_test. chronik-controls(7) describes them, so OpenAPI and chronik-http(7) leave them out. */
#include "platform/http/text.h"
#include "testkit/controls/control.h"
#include "testkit/controls/fault_controls.h"

#define CONTROL(verb, effect, handler_, type)                                                                          \
    CNK_API_ROUTE("POST", "/_test/" verb, ADMIN_CHANGE, effect, CLUSTER, ALTER), .handler = &(handler_),               \
                                                                                 CNK_API_BODY(type, "{}")

/* A topic may have the name _test, and Elasticsearch's paths go on with an underscore. */
static bool is_verb(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return m->names[0].len > 0 && m->names[0].p[0] != '_';
}

static bool is_verb_without_option(const cnk_http_request *r, const cnk_api_match *m) {
    return !cnk_api_of(r)->rt->testkit && is_verb(r, m);
}

static int refuse_without_option(cnk_http_request *r) {
    return cnk_http_refuse(r, 404, "this broker was started without test.controls; see chronik-controls(7)");
}

static int refuse_verb(cnk_http_request *r) {
    return cnk_http_refuse(r, 404, "no such control; chronik-controls(7) lists them");
}

static const cnk_api_route routes[] = {
    {CNK_API_REFUSAL("*", "/_test/{verb}", OPEN, refuse_without_option), .applies = is_verb_without_option},

    {CONTROL("wait", READS, cnk_testkit_wait_handler, "TestWait")},
    {CONTROL("reset", DISCARDS, cnk_testkit_reset_handler, "TestReset")},
    {CONTROL("move", CHANGES, cnk_testkit_move_handler, "TestMove")},
    {CONTROL("rebalance", CHANGES, cnk_testkit_rebalance_handler, "TestRebalance")},
    {CONTROL("evict", CHANGES, cnk_testkit_evict_handler, "TestEvict")},
    {CONTROL("fault", CHANGES, cnk_testkit_fault_handler, "TestFault")},
    {CONTROL("faults", READS, cnk_testkit_faults_handler, "TestFaults")},
    {CONTROL("clear", CHANGES, cnk_testkit_clear_handler, "TestClear")},
    {CONTROL("verify", READS, cnk_testkit_verify_handler, "TestNothing")},
    {CONTROL("chaos", CHANGES, cnk_testkit_chaos_handler, "TestChaos")},
    {CONTROL("report", READS, cnk_testkit_report_handler, "TestReport")},

    {CNK_API_REFUSAL("*", "/_test/{verb}", OPEN, refuse_verb), .applies = is_verb},
    {0}};

const cnk_api_table cnk_testkit_routes = {.routes = routes,
                                          .title = "Controls for tests",
                                          .flags = CNK_API_COUNTED | CNK_API_OPTIONAL_BODY | CNK_API_UNLISTED,
                                          .label = "test"};

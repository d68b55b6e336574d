/* Stands in for the controls for tests, after `configure --without-testkit`. test.controls=auto still gives its defaults. */
#include "testkit/controls/testkit.h"
#include "assembly/stubs/refuse.h"

int cnk_testkit_open(cnk_runtime *rt, chronik_error *err, cnk_testkit **ret_kit) {
    (void)rt, (void)err;
    *ret_kit = NULL;
    return 0;
}

void cnk_testkit_attach(cnk_testkit *kit) { (void)kit; }
void cnk_testkit_start(cnk_testkit *kit) { (void)kit; }
void cnk_testkit_free(cnk_testkit *kit) { (void)kit; }

/* A topic may have the name _test, and Elasticsearch's paths go on with an underscore. */
static bool is_verb(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return m->names[0].len > 0 && m->names[0].p[0] != '_';
}

const cnk_api_table cnk_testkit_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/_test/{verb}", TESTKIT), .applies = is_verb});

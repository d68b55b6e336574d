/* See testkit.h. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "node/runtime/state.h"
#include "platform/conf/test_defaults.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/guards.h"
#include "testkit/controls/kit.h"
#include "testkit/controls/relay.h"

int cnk_testkit_open(cnk_runtime *rt, chronik_error *err, cnk_testkit **ret_kit) {
    const int64_t wish = cnk_conf_int(rt->conf, CNK_CONF_TEST_CONTROLS);
    if (wish == CNK_TEST_CONTROLS_OFF) return 0;

    chronik_error refusal = CHRONIK_ERROR_INIT;
    const int rc = cnk_testkit_guards_check(rt, &refusal);
    if (rc && wish == CNK_TEST_CONTROLS_ON) return cnk_error_because(err, rc, &refusal);
    if (rc) cnk_runtime_log(rt, CHRONIK_LOG_INFO, "%s", refusal.text);

    cnk_testkit *kit = cnk_calloc(1, sizeof *kit);
    if (!kit) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    kit->rt = rt;
    kit->refusal = refusal;
    kit->hooks = (cnk_test_hooks){
        .kit = kit,
        .fetching = cnk_testkit_clients_fetching,
        .disconnected = cnk_testkit_clients_disconnected,
        .group_called = cnk_testkit_clients_group_called,
        .serve = cnk_testkit_relay_serve,
        .intercepts = cnk_testkit_faults_intercept,
        .decide = cnk_testkit_faults_decide,
    };
    cnk_list_init(&kit->faults.rules);
    cnk_testkit_facts_init(&kit->faults.evidence);
    cnk_testkit_facts_init(&kit->clients.facts);
    cnk_list_init(&kit->clients.writes);
    *ret_kit = kit;
    return 0;
}

void cnk_testkit_attach(cnk_testkit *kit) {
    if (!kit || kit->refusal.code) return;

    kit->shard = kit->rt->shards[0].broker;
    cnk_broker_test_hooks_set(kit->rt->broker, &kit->hooks);
    cnk_testkit_state_load(kit);
}

void cnk_testkit_start(cnk_testkit *kit) {
    if (kit && kit->shard) cnk_testkit_state_share(kit);
}

void cnk_testkit_free(cnk_testkit *kit) {
    if (!kit) return;

    cnk_testkit_faults_clear(kit);
    cnk_testkit_facts_clear(&kit->faults.evidence);
    cnk_testkit_facts_clear(&kit->clients.facts);
    cnk_writer_free(&kit->first_settings);
    cnk_map_free(&kit->left_behind);
    cnk_free(kit);
}

/* See testkit.h. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "testkit/controls/kit.h"
#include "testkit/controls/relay.h"

int cnk_testkit_open(cnk_runtime *rt, chronik_error *err, cnk_testkit **ret_kit) {
    if (cnk_conf_int(rt->conf, CNK_CONF_TEST_CONTROLS) == 0) return 0;
    if (rt->shard_count > 1) return cnk_error(err, CHRONIK_EINVAL, 0, "test.controls needs shards=1");

    cnk_testkit *kit = cnk_calloc(1, sizeof *kit);
    if (!kit) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    kit->rt = rt;
    kit->hooks = (cnk_test_hooks){
        .kit = kit,
        .serve = cnk_testkit_relay_serve,
    };
    *ret_kit = kit;
    return 0;
}

void cnk_testkit_attach(cnk_testkit *kit) {
    if (!kit || kit->refusal.code) return;

    kit->shard = kit->rt->shards[0].broker;
    cnk_broker_test_hooks_set(kit->rt->broker, &kit->hooks);
}

void cnk_testkit_reset_node(cnk_testkit *kit) { (void)kit; }

void cnk_testkit_free(cnk_testkit *kit) {
    if (!kit) return;

    cnk_free(kit);
}

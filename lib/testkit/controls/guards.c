/* See guards.h. */
#include "testkit/controls/guards.h"

#include <stdio.h>

#include "node/dispatch/origin.h"
#include "node/datadir/test_mark.h"
#include "node/transport/transport.h"
#include "platform/base/error.h"
#include "platform/conf/test_defaults.h"

#define REFUSE(err, format, ...) cnk_error(err, CHRONIK_EINVAL, 0, "the controls for tests " format, __VA_ARGS__)

static const char *store_option(const cnk_conf *conf) {
    static const cnk_conf_id options[] = {CNK_CONF_STORE_URL, CNK_CONF_RECOVER_FROM, CNK_CONF_LOCAL_STORAGE_PATH};

    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (cnk_conf_source_of(conf, options[i]) != CNK_CONF_FROM_DEFAULT) return cnk_conf_option_at(options[i])->name;
    return cnk_conf_option_at(CNK_CONF_STORE_BACKEND)->name;
}

/* The bound addresses count, since many options choose them. */
static int check_listeners(const cnk_runtime *rt, chronik_error *err) {
    for (size_t i = 0; i < rt->transport->listener_count; i++) {
        const transport_listener *l = &rt->transport->listeners[i];
        const bool is_listed = l->kind == LISTENER_KAFKA && cnk_conf_lists_listeners(rt->conf);

        if (!cnk_api_is_loopback(&l->local))
            return REFUSE(err, "need listeners on loopback, but '%s' is bound to %s. Use 127.0.0.1 in %s", l->name,
                          l->local.host, is_listed ? "listeners" : "bind.addr");
    }
    return 0;
}

static int check_peers(const cnk_runtime *rt, chronik_error *err) {
    for (size_t i = 0; i < rt->peer_count; i++) {
        const char *host = rt->transport->peers[i].host;
        chronik_address address = {0};
        const int len = snprintf(address.host, sizeof address.host, "%s", host);

        if ((size_t)len >= sizeof address.host || !cnk_api_is_loopback(&address))
            return REFUSE(err, "need all nodes on loopback, but one is at %s. Use 127.0.0.1 in cluster.peers", host);
    }
    return 0;
}

int cnk_testkit_guards_check(const cnk_runtime *rt, chronik_error *err) {
    const cnk_conf *conf = rt->conf;
    const char *dir = cnk_conf_text(conf, CNK_CONF_DATA_DIR);

    if (cnk_conf_int(conf, CNK_CONF_SHARED) != 0)
        return REFUSE(err, "exclude the option shared, since other programs may use %s. Leave it out", dir);
    if (!cnk_conf_is_for_test(conf))
        return REFUSE(err, "cannot be turned on by a file or a variable (%s). Use the flag --test-controls",
                      cnk_conf_origin(conf, CNK_CONF_TEST_CONTROLS));
    if (rt->shard_count > 1) return REFUSE(err, "need one shard, but there are %zu. Set shards=1", rt->shard_count);
    if (cnk_store_wanted(conf)) return REFUSE(err, "exclude an object store. Leave out %s", store_option(conf));

    int rc = check_listeners(rt, err);
    if (!rc) rc = check_peers(rt, err);
    if (!rc && !cnk_datadir_is_for_test(rt))
        rc = REFUSE(err, "need a new data.dir, or one that only brokers with these controls have used: not %s", dir);
    return rc;
}

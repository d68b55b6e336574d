/* See test_defaults.h. */
#include "platform/conf/test_defaults.h"

static const struct {
    cnk_conf_id option;
    const char *value;
} defaults[] = {{CNK_CONF_GROUP_DELAY, "0"},
                {CNK_CONF_STREAMS_DELAY, "0"},
                {CNK_CONF_OFFSETS_PARTITIONS, "3"},
                {CNK_CONF_TXN_PARTITIONS, "3"},
                {CNK_CONF_SHARE_PARTITIONS, "3"}};

static const struct {
    cnk_conf_id interval, interval_min, session;
} heartbeats[] = {{CNK_CONF_CONSUMER_HEARTBEAT, CNK_CONF_CONSUMER_HEARTBEAT_MIN, CNK_CONF_CONSUMER_SESSION},
                  {CNK_CONF_SHARE_HEARTBEAT, CNK_CONF_SHARE_HEARTBEAT_MIN, CNK_CONF_SHARE_SESSION},
                  {CNK_CONF_STREAMS_HEARTBEAT, CNK_CONF_STREAMS_HEARTBEAT_MIN, CNK_CONF_STREAMS_SESSION}};

bool cnk_conf_is_for_test(const cnk_conf *conf) {
    return cnk_conf_int(conf, CNK_CONF_TEST_CONTROLS) != CNK_TEST_CONTROLS_OFF &&
           cnk_conf_source_of(conf, CNK_CONF_TEST_CONTROLS) >= CNK_CONF_FROM_FLAG;
}

static int set_default(cnk_conf *conf, cnk_conf_id option, const char *value, chronik_error *err) {
    if (cnk_conf_source_of(conf, option) != CNK_CONF_FROM_DEFAULT) return 0;
    return cnk_conf_set(conf, cnk_conf_option_at(option)->name, value, CNK_CONF_FROM_AMBIENT, "test.controls", err);
}

int cnk_conf_test_address_apply(cnk_conf *conf, chronik_error *err) {
    return cnk_conf_is_for_test(conf) ? set_default(conf, CNK_CONF_BIND_ADDR, "127.0.0.1", err) : 0;
}

int cnk_conf_test_defaults_apply(cnk_conf *conf, chronik_error *err) {
    if (!cnk_conf_is_for_test(conf)) return 0;

    int rc = cnk_conf_test_address_apply(conf, err);
    for (size_t i = 0; !rc && i < sizeof defaults / sizeof *defaults; i++)
        rc = set_default(conf, defaults[i].option, defaults[i].value, err);

    /* A default must not contradict the test's own bounds. */
    for (size_t i = 0; !rc && i < sizeof heartbeats / sizeof *heartbeats; i++)
        if (cnk_conf_int(conf, heartbeats[i].interval_min) <= 100 && cnk_conf_int(conf, heartbeats[i].session) > 100)
            rc = set_default(conf, heartbeats[i].interval, "100", err);
    return rc;
}

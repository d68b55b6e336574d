/* Brokers' options that change while brokers run, with one shard and with three: what may be set and what not, topics that
 * follow, what DescribeConfigs shows, and all of it after a restart. */
#include "broker_world.h"
#include "platform/conf/conf.h"

static world w;

static const cnk_broker_config_row rows[] = {
    {.name = "log.cleanup.policy", .value = "delete", .fallback = "delete", .type = CNK_CONFIG_LIST},
    {.name = "log.retention.hours", .value = "2", .fallback = "168", .type = CNK_CONFIG_INT, .set = true},
    {.name = "log.retention.ms", .type = CNK_CONFIG_LONG},
    {.name = "max.connections", .value = "50", .fallback = "2147483647", .type = CNK_CONFIG_INT, .set = true},
    {.name = "message.max.bytes", .value = "2000", .fallback = "1048588", .type = CNK_CONFIG_INT, .set = true},
    {.name = "min.insync.replicas", .value = "1", .fallback = "1", .type = CNK_CONFIG_INT},
    {.name = "num.partitions", .value = "1", .fallback = "1", .type = CNK_CONFIG_INT}};

static void open_world(size_t shards) {
    world_new(&w, shards);
    world_close(&w);
    w.options.configs = rows;
    w.options.config_count = sizeof rows / sizeof *rows;
    world_open(&w);
    ck_assert_int_eq(create(&w, "own", 3), 0);
    ck_assert_int_eq(create(&w, "t", 3), 0);
}
static void open_one(void) { open_world(1); }
static void open_three(void) { open_world(3); }
static void close_all(void) { world_free(&w); }

DONE(alter_done, cnk_alter_configs)
DONE(grow_done, cnk_create_partitions)
START(alter_start, cnk_alter_configs, cnk_broker_alter_configs, alter_done)
START(grow_start, cnk_create_partitions, cnk_broker_create_partitions, grow_done)

static char said[248]; /* by the last refusal */

static int alter(bool broker, const char *who, const cnk_topic_setting *settings, const uint8_t *changes, size_t count,
                 bool validate_only) {
    call c;
    cnk_alter_topic t = {
        .broker = broker, .name = text(who), .settings = settings, .changes = changes, .setting_count = count};
    cnk_alter_configs op = {.timeout_ms = 60000, .validate_only = validate_only, .topics = &t, .topic_count = 1};
    call_begin(&w, w.shard_count - 1, &c, alter_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_int_eq(t.error != 0, t.error_text[0] != 0);
    strcpy(said, t.error_text);
    return t.error;
}

static int change(const char *who, const char *name, uint8_t what, const char *value) {
    const cnk_topic_setting s = {text(name), text(value)};
    return alter(true, who, &s, &what, 1, false);
}
static int set(const char *who, const char *name, const char *value) {
    return change(who, name, CNK_CHANGE_SET, value);
}

static int set_for_topic(const char *topic, const char *name, const char *value) {
    const cnk_topic_setting s = {text(name), text(value)};
    const uint8_t what = CNK_CHANGE_SET;
    return alter(false, topic, &s, &what, 1, false);
}

/* As one shard sees it, in the thread of which this runs: sources and values of the option, the one in force first. */
typedef struct described {
    const char *topic, *option; /* topic NULL: the broker's */
    bool found, read_only;
    char text[512];
} described;

static int each_row(void *arg, const cnk_config_row *row) {
    described *d = arg;
    if (strcmp(row->name, d->option) != 0) return 0;
    size_t n = (size_t)snprintf(d->text, sizeof d->text, "%s", row->value ? row->value : "null");
    for (size_t i = 0; i < row->synonym_count; i++)
        n += (size_t)snprintf(d->text + n, sizeof d->text - n, " %d:%s=%s", row->synonyms[i].source,
                              row->synonyms[i].name, row->synonyms[i].value);
    ck_assert_int_eq(row->source, row->synonym_count ? row->synonyms[0].source : CNK_SOURCE_DEFAULT);
    d->found = true;
    d->read_only = row->read_only;
    return 0;
}

static int describe_start(call *c) {
    described *d = c->op;
    int rc = d->topic ? cnk_broker_topic_configs(c->shard, NULL, text(d->topic), each_row, d)
                      : cnk_broker_node_configs(c->shard, each_row, d);
    return rc == 0 ? CNK_DONE : rc;
}

static void check_shown(const char *topic, const char *option, const char *want) {
    for (size_t shard = 0; shard < w.shard_count; shard++) {
        call c;
        described d = {.topic = topic, .option = option};
        call_begin(&w, shard, &c, describe_start, &d);
        ck_assert_int_eq(call_wait(&c), 0);
        ck_assert(d.found);
        ck_assert_str_eq(d.text, want);
    }
}

/* The largest batch that the topic takes is above `fits`, and below three records. */
static void check_takes(const char *topic, int three) {
    for (int32_t p = 0; p < 3; p++) { /* on each shard */
        ck_assert_int_eq(produce(&w, topic, p, 1), 0);
        ck_assert_int_eq(produce(&w, topic, p, 3), three);
    }
}

START_TEST(test_topics_follow) {
    ck_assert_int_eq(set_for_topic("own", "max.message.bytes", "1000"), 0);
    check_takes("t", 0);
    ck_assert_int_eq(set("", "message.max.bytes", "80"), 0);
    check_takes("t", CHRONIK_EMESSAGETOOLARGE);
    check_takes("own", 0);
    check_shown("t", "max.message.bytes",
                "80 3:message.max.bytes=80 4:message.max.bytes=2000 5:message.max.bytes=1048588");
    ck_assert_int_eq(set("1", "message.max.bytes", "900"), 0); /* this broker's is stronger */
    check_takes("t", 0);
    check_shown(
        "t", "max.message.bytes",
        "900 2:message.max.bytes=900 3:message.max.bytes=80 4:message.max.bytes=2000 5:message.max.bytes=1048588");
    check_shown("own", "max.message.bytes",
                "1000 1:max.message.bytes=1000 2:message.max.bytes=900 3:message.max.bytes=80 4:message.max.bytes=2000 "
                "5:message.max.bytes=1048588");
    check_shown(
        NULL, "message.max.bytes",
        "900 2:message.max.bytes=900 3:message.max.bytes=80 4:message.max.bytes=2000 5:message.max.bytes=1048588");
    ck_assert_int_eq(change("1", "message.max.bytes", CNK_CHANGE_DELETE, NULL), 0);
    check_takes("t", CHRONIK_EMESSAGETOOLARGE);
    world_reopen(&w);
    check_takes("t", CHRONIK_EMESSAGETOOLARGE);
    ck_assert_int_eq(create(&w, "later", 3), 0);
    check_takes("later", CHRONIK_EMESSAGETOOLARGE);
    ck_assert_int_eq(change("", "message.max.bytes", CNK_CHANGE_DELETE, NULL), 0);
    check_takes("t", 0);
    check_shown("t", "max.message.bytes", "2000 4:message.max.bytes=2000 5:message.max.bytes=1048588");
}
END_TEST

START_TEST(test_what_may_change) {
    static const struct {
        const char *who, *name, *value;
        int error;
        const char *text;
    } cases[] = {{"1", "num.partitions", "3", CHRONIK_EINVALIDREQUEST,
                  "Cannot update these configs dynamically: [num.partitions]"},
                 {"", "num.partitions", "3", CHRONIK_EINVALIDREQUEST,
                  "Cannot update these configs dynamically: [num.partitions]"},
                 {"", "listeners", "x", CHRONIK_EINVALIDREQUEST,
                  "Cannot update these configs at default cluster level, broker id must be specified: [listeners]"},
                 {"", "message.max.bytes", "x", CHRONIK_EINVALIDREQUEST,
                  "Invalid value x for configuration message.max.bytes: Not a number of type INT"},
                 {"1", "max.connections", "0", CHRONIK_EINVALIDREQUEST,
                  "Invalid value 0 for configuration max.connections: Value must be at least 1"},
                 {"1", "unclean.leader.election.enable", "true", 0, ""},
                 {"1", "max.connections.per.ip", "2147483647", 0, ""},
                 {"", "unclean.leader.election.enable", "true", 0, ""},
                 {"1", "min.insync.replicas", "1", CHRONIK_EINVALIDCONFIG,
                  "Broker-level min.insync.replicas cannot be altered: set it for all brokers."},
                 {"", "min.insync.replicas", "1", 0, ""},
                 {"1", "leader.replication.throttled.rate", "1000", 0, ""},
                 {"", "log.cleaner.threads", "2", 0, ""},
                 {"", "log.retention.ms", "5000", 0, ""}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_msg(set(cases[i].who, cases[i].name, cases[i].value) == cases[i].error, "%s: %s", cases[i].name,
                      said);
        ck_assert_str_eq(said, cases[i].text);
    }
    ck_assert_int_eq(change("1", "num.partitions", CNK_CHANGE_DELETE, NULL), 0); /* it was never set */
    ck_assert_int_eq(change("1", "num.io.threads", CNK_CHANGE_APPEND, "5"), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(change("", "log.cleanup.policy", CNK_CHANGE_APPEND, "compact"), 0);
    check_shown("t", "cleanup.policy",
                "delete,compact 3:log.cleanup.policy=delete,compact 5:log.cleanup.policy=delete");
    ck_assert_int_eq(change("", "log.cleanup.policy", CNK_CHANGE_SUBTRACT, "delete"), 0);
    check_shown("t", "cleanup.policy", "compact 3:log.cleanup.policy=compact 5:log.cleanup.policy=delete");
    /* the whole: the rest is gone; checked only: nothing is; one of them wrong: nothing is */
    const cnk_topic_setting two[] = {{text("max.connections"), text("9")}, {text("num.partitions"), text("9")}};
    ck_assert_int_eq(alter(true, "", two, NULL, 1, true), 0);
    ck_assert_int_eq(alter(true, "", two, NULL, 2, false), CHRONIK_EINVALIDREQUEST);
    check_shown("t", "retention.ms", "5000 3:log.retention.ms=5000 4:log.retention.hours=2 5:log.retention.hours=168");
    ck_assert_int_eq(alter(true, "", two, NULL, 1, false), 0);
    check_shown("t", "cleanup.policy", "delete 5:log.cleanup.policy=delete");
    check_shown(NULL, "max.connections", "9 3:max.connections=9 4:max.connections=50 5:max.connections=2147483647");
}
END_TEST

START_TEST(test_shown) {
    /* hours stand behind milliseconds */
    check_shown("t", "retention.ms", "7200000");
    check_shown(NULL, "log.retention.ms", "null");
    check_shown(NULL, "log.retention.hours", "2 4:log.retention.hours=2 5:log.retention.hours=168");
    /* KIP-966: set for the cluster, whoever has set it */
    check_shown("t", "min.insync.replicas", "1 3:min.insync.replicas=1 5:min.insync.replicas=1");
    ck_assert_int_eq(set("", "min.insync.replicas", "2"), 0);
    check_shown("t", "min.insync.replicas", "2 3:min.insync.replicas=2 5:min.insync.replicas=1");
    ck_assert_int_eq(produce(&w, "t", 0, 1), CHRONIK_ENOTENOUGHREPLICAS);
    for (size_t i = 0; i < 2; i++) {
        call c;
        described d = {.option = i ? "max.connections" : "num.partitions"};
        call_begin(&w, 0, &c, describe_start, &d);
        ck_assert_int_eq(call_wait(&c), 0);
        ck_assert_int_eq(d.read_only, i == 0);
    }
}
END_TEST

static atomic_int changes_told;
static void on_change(void *arg) {
    ck_assert_ptr_eq(arg, &w);
    changes_told++;
}

typedef struct asked {
    const char *name;
    int64_t value;
} asked;
static int option_start(call *c) {
    asked *a = c->op;
    a->value = cnk_shard_option(c->shard, a->name, 7);
    return CNK_DONE;
}

START_TEST(test_told) {
    world_close(&w);
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(world_try_open(&w, &err), 0);
    cnk_broker_on_options(w.broker, on_change, &w);
    for (size_t i = 1; i < w.shard_count; i++)
        ck_assert_int_eq(pthread_create(&w.threads[i], NULL, loop_thread, w.loops[i]), 0);
    world_wait(&w, &w.ready);
    changes_told = 0;
    ck_assert_int_eq(set_for_topic("t", "max.message.bytes", "1000"), 0);
    ck_assert_int_eq(changes_told, 0);
    ck_assert_int_eq(set("", "max.connections", "30"), 0);
    ck_assert_int_eq(changes_told, 1);
    ck_assert_int_eq(set("1", "max.connections", "20"), 0);
    ck_assert_int_eq(changes_told, 2);
    for (size_t shard = 0; shard < w.shard_count; shard++) {
        call c;
        asked a = {.name = "max.connections"}, b = {.name = "producer.id.expiration.ms"};
        call_begin(&w, shard, &c, option_start, &a);
        ck_assert_int_eq(call_wait(&c), 0);
        call_begin(&w, shard, &c, option_start, &b);
        ck_assert_int_eq(call_wait(&c), 0);
        ck_assert_int_eq(a.value, 20);
        ck_assert_int_eq(b.value, 7);
    }
}
END_TEST

START_TEST(test_options_that_contradict) {
    static const cnk_topic_setting lags[] = {{{"max.compaction.lag.ms", 21}, {"1000", 4}},
                                             {{"min.compaction.lag.ms", 21}, {"1001", 4}}};
    ck_assert_int_eq(alter(false, "t", lags, NULL, 2, true), CHRONIK_EINVALIDCONFIG);
    ck_assert_str_eq(said, "conflict topic config setting min.compaction.lag.ms (1001) > max.compaction.lag.ms (1000)");
    ck_assert_int_eq(alter(false, "t", lags, NULL, 1, false), 0);
    ck_assert_int_eq(set_for_topic("t", "min.compaction.lag.ms", "1001"), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(set_for_topic("t", "min.compaction.lag.ms", "1000"), 0);
    ck_assert_int_eq(set_for_topic("t", "remote.storage.enable", "true"), CHRONIK_EINVALIDCONFIG);
    ck_assert_ptr_nonnull(strstr(said, "Tiered Storage functionality is disabled in the broker"));
    ck_assert_int_eq(set_for_topic("t", "remote.storage.enable", "false"), 0);
    ck_assert_int_eq(set("", "log.cleaner.max.compaction.lag.ms", "10"), 0);
    ck_assert_int_eq(set("", "log.cleaner.min.compaction.lag.ms", "11"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(set("1", "log.cleaner.min.compaction.lag.ms", "11"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(set("", "log.cleaner.min.compaction.lag.ms", "10"), 0);
    ck_assert_int_eq(set_for_topic("own", "min.compaction.lag.ms", "11"), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(set_for_topic("own", "min.compaction.lag.ms", "9"), 0);
    /* brokers' options have come to contradict the topic's: others of it may still be changed */
    ck_assert_int_eq(change("", "log.cleaner.min.compaction.lag.ms", CNK_CHANGE_DELETE, NULL), 0);
    ck_assert_int_eq(set("", "log.cleaner.max.compaction.lag.ms", "8"), 0);
    ck_assert_int_eq(set_for_topic("own", "max.message.bytes", "1000"), 0);
}
END_TEST

START_TEST(test_created_with_options_that_contradict) {
    static const cnk_topic_setting lags[] = {{{"min.compaction.lag.ms", 21}, {"1001", 4}},
                                             {{"max.compaction.lag.ms", 21}, {"1000", 4}}};
    call c;
    cnk_create_topic t = {
        .name = text("new"), .partitions = 1, .replication = -1, .settings = lags, .setting_count = 2};
    cnk_create_topics op = {.timeout_ms = 60000, .topics = &t, .topic_count = 1};
    call_begin(&w, 0, &c, create_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_int_eq(t.error, CHRONIK_EINVALIDCONFIG);
    t.setting_count = 1;
    call_begin(&w, 0, &c, create_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_int_eq(t.error, 0);
}
END_TEST

START_TEST(test_options_without_effect) {
    static const char *const guards[] = {"ssl.cipher.suites",
                                         "ssl.client.auth",
                                         "ssl.truststore.location",
                                         "sasl.enabled.mechanisms",
                                         "sasl.jaas.config",
                                         "principal.builder.class",
                                         "listener.name.out.ssl.client.auth",
                                         "listener.name.out.max.connections"};
    static const char own[] = "listener.name.out.sasl.kerberos.min.time.before.relogin";
    for (size_t i = 0; i < sizeof guards / sizeof *guards; i++)
        ck_assert_int_eq(set("1", guards[i], "1"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(set("1", "sasl.kerberos.min.time.before.relogin", "60001"), 0);
    ck_assert_int_eq(set("1", "sasl.kerberos.min.time.before.relogin", "soon"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(set("", "sasl.kerberos.min.time.before.relogin", "1"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(set("1", "sasl.login.refresh.buffer.seconds", "32768"), CHRONIK_EINVALIDREQUEST);
    ck_assert_int_eq(change("", "metric.reporters", CNK_CHANGE_APPEND, "x.Y"), 0);
    ck_assert_int_eq(set("1", own, "5"), 0);
    world_reopen(&w);
    check_shown(NULL, own, "5 2:listener.name.out.sasl.kerberos.min.time.before.relogin=5");
}
END_TEST

/* The manual says of the same options that they can change as the table of brokers' options does. */
START_TEST(test_flags_agree) {
    const cnk_conf_option *o;
    size_t count = 0;
    for (size_t i = 0; (o = cnk_conf_option_at(i)); i++) {
        cnk_broker_option option;
        const bool can_change = cnk_broker_option_find(o->name, strlen(o->name), &option);
        ck_assert_msg(can_change == ((o->flags & CNK_CONF_DYNAMIC) != 0), "%s", o->name);
        count += can_change;
    }
    ck_assert_uint_gt(count, 10);
}
END_TEST

START_TEST(test_internal_topics_keep_their_partitions) {
    call c;
    ck_assert_int_eq(create(&w, CNK_COORD_GROUPS_TOPIC, 3), 0);
    cnk_grow_topic t = {.name = text(CNK_COORD_GROUPS_TOPIC), .count = 5};
    cnk_create_partitions op = {.timeout_ms = 60000, .topics = &t, .topic_count = 1};
    call_begin(&w, 0, &c, grow_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_int_eq(t.error, CHRONIK_EINVALIDREQUEST);
    ck_assert_str_eq(t.error_text,
                     "The number of partitions of the internal topic __consumer_offsets cannot be changed.");
}
END_TEST

static Suite *suite(void) {
    Suite *s = suite_create("broker_dynamic");
    static const struct {
        const char *name;
        void (*open)(void);
    } cases[] = {{"one shard", open_one}, {"three shards", open_three}};
    for (size_t i = 0; i < 2; i++) {
        TCase *tc = tcase_create(cases[i].name);
        tcase_add_checked_fixture(tc, cases[i].open, close_all);
        tcase_set_timeout(tc, 0);
        tcase_add_test(tc, test_topics_follow);
        tcase_add_test(tc, test_what_may_change);
        tcase_add_test(tc, test_shown);
        tcase_add_test(tc, test_told);
        tcase_add_test(tc, test_options_that_contradict);
        tcase_add_test(tc, test_created_with_options_that_contradict);
        tcase_add_test(tc, test_options_without_effect);
        tcase_add_test(tc, test_flags_agree);
        tcase_add_test(tc, test_internal_topics_keep_their_partitions);
        suite_add_tcase(s, tc);
    }
    return s;
}

int main(void) {
    SRunner *runner = srunner_create(suite());
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}

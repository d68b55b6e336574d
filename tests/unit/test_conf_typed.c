/* conf: values, files and variables as people type them, and as editors, shells and other programs save them. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/conf/conf.h"

static cnk_conf *conf;
static chronik_error err;

static void setup(void) {
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    memset(&err, 0, sizeof err);
    setenv("HOME", "/home-of-tests", 1);
}
static void teardown(void) { cnk_conf_free(conf); }
static void again(void) { teardown(), setup(); }

static int flag(const char *name, const char *value) {
    return cnk_conf_set(conf, name, value, CNK_CONF_FROM_FLAG, name, &err);
}
static int load(const char *path, const char *text) { return cnk_conf_load_file(conf, text, strlen(text), path, &err); }
static int env(const char *variable) {
    char *list[] = {(char *)(uintptr_t)variable, NULL};
    return cnk_conf_load_env(conf, list, &err);
}
static int args(const char *first, const char *second) {
    char *argv[] = {(char *)"x", (char *)(uintptr_t)first, (char *)(uintptr_t)second, NULL};
    int left;
    return cnk_conf_load_args(conf, second ? 3 : 2, argv, &err, &left);
}
static const char *dir(void) { return cnk_conf_text(conf, CNK_CONF_DATA_DIR); }

/* The first note that has the word; NULL: none. */
static const char *note_with(const char *word) {
    const char *text;
    bool quiet;
    for (size_t i = 0; (text = cnk_conf_note_at(conf, i, &quiet)); i++)
        if (strstr(text, word)) return text;
    return NULL;
}

START_TEST(numbers_are_read_as_they_are_written) {
    static const struct {
        const char *name, *text;
        int64_t number; /* -1: refused */
    } cases[] = {{"wal.rotation.ms", "30min", 1800000},
                 {"wal.rotation.ms", "1800sec", 1800000},
                 {"wal.rotation.ms", "1h30m", 5400000},
                 {"wal.rotation.ms", "1h 30 m", 5400000},
                 {"wal.rotation.ms", "1.5h", 5400000},
                 {"wal.rotation.ms", " 2 Hours ", 7200000},
                 {"wal.rotation.ms", "30m1h", -1},
                 {"wal.rotation.ms", "1h30", -1},
                 {"wal.rotation.ms", "1,5h", -1},
                 {"wal.rotation.ms", "1500.5", -1},
                 {"wal.budget.bytes", "1.5GB", 1500000000},
                 {"wal.budget.bytes", "1.5 GiB", 1610612736},
                 {"wal.budget.bytes", "2Gi", 2147483648},
                 {"wal.budget.bytes", "0.0000015TB", -1},
                 {"wal.budget.bytes", "1GB500MB", -1},
                 {"wal.budget.bytes", "9223372036854775807KB", -1},
                 {"wal.budget.bytes", "8388608.5TiB", -1},
                 {"num.partitions", "0x10", 16},
                 {"num.partitions", "0x", -1},
                 {"num.partitions", "0xffffffffffffffffffff", -1},
                 {"num.partitions", "16.0", -1},
                 {"num.partitions", "010", 10},
                 {"num.partitions", "\t7\r\n", 7},
                 {"num.partitions", "7\u00a0", 7},
                 {"num.partitions", "'7'", 7},
                 {"http.enable", "\"true\"", 1},
                 {"http.enable", "OFF ", 0},
                 {"http.enable", "\"true", -1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_conf_option *o = cnk_conf_option_find(cases[i].name);
        again();
        int rc = flag(cases[i].name, cases[i].text);
        ck_assert_msg(rc == (cases[i].number < 0 ? CHRONIK_EINVAL : 0), "%s=%s: %s", cases[i].name, cases[i].text,
                      err.text);
        if (rc == 0)
            ck_assert_msg(cnk_conf_int(conf, o->id) == cases[i].number, "%s: %lld", cases[i].text,
                          (long long)cnk_conf_int(conf, o->id));
    }
}
END_TEST

START_TEST(a_directory_is_the_one_that_is_meant) {
    static const char *const meant[][2] = {
        {"CHRONIK_DATA_DIR=\"/data\"", "/data"},     {"CHRONIK_DATA_DIR='/data'", "/data"},
        {"CHRONIK_DATA_DIR=/data\r", "/data"},       {"CHRONIK_DATA_DIR=/data ", "/data"},
        {"CHRONIK_DATA_DIR= '\"/data\" '", "/data"}, {"CHRONIK_DATA_DIR=/data\u200b", "/data"},
        {"CHRONIK_DATA_DIR=/my data", "/my data"},   {"CHRONIK_DATA_DIR=/it's'", "/it's'"},
        {"CHRONIK_DATA_DIR=~", "/home-of-tests"},    {"CHRONIK_DATA_DIR=~/events", "/home-of-tests/events"},
        {"CHRONIK_DATA_DIR=/a/~/b", "/a/~/b"}};
    for (size_t i = 0; i < sizeof meant / sizeof *meant; i++) {
        again();
        ck_assert_msg(env(meant[i][0]) == 0, "%s: %s", meant[i][0], err.text);
        ck_assert_str_eq(dir(), meant[i][1]);
        bool odd = strcmp(meant[i][0] + strlen("CHRONIK_DATA_DIR="), meant[i][1]) != 0;
        ck_assert_int_eq(cnk_conf_typed_dir(conf) != NULL, odd);
    }
    again();
    ck_assert_int_eq(args("--data-dir=~/events", NULL), 0);
    ck_assert_str_eq(dir(), "/home-of-tests/events");
    again();
    ck_assert_int_eq(load("c.toml", "data_dir = \"~/events \"\n"), 0);
    ck_assert_str_eq(dir(), "/home-of-tests/events");
    again();
    ck_assert_int_eq(flag("data.dir", "~somebody/x"), CHRONIK_EINVAL);
    ck_assert_int_eq(flag("data.dir", "\" \""), CHRONIK_EINVAL); /* nothing is left of it */
    unsetenv("HOME");
    ck_assert_int_eq(flag("data.dir", "~/x"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "whole path"));
}
END_TEST

START_TEST(a_program_gets_exactly_what_it_sets) {
    static const char *const exact[] = {"~/x", "\"/data\"", "/data ", " /data"};
    for (size_t i = 0; i < sizeof exact / sizeof *exact; i++) {
        ck_assert_int_eq(cnk_conf_set(conf, "data.dir", exact[i], CNK_CONF_FROM_PROGRAM, NULL, &err), 0);
        ck_assert_str_eq(dir(), exact[i]);
        ck_assert_ptr_null(cnk_conf_typed_dir(conf));
    }
    ck_assert_int_eq(cnk_conf_set(conf, "advertised.addr", "0.0.0.0", CNK_CONF_FROM_PROGRAM, NULL, &err), 0);
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    ck_assert_str_eq(cnk_conf_origin(conf, CNK_CONF_DATA_DIR), "program");
}
END_TEST

START_TEST(flags_may_be_joined_with_their_values) {
    ck_assert_int_eq(args("-p1", "-d/x"), 0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 1);
    ck_assert_str_eq(dir(), "/x");
    again();
    ck_assert_int_eq(args("-p=1", "-d=x"), 0);
    ck_assert_str_eq(dir(), "x");
    again();
    ck_assert_int_eq(args("--bind-addr", "[::]"), 0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_BIND_ADDR), "::");
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    again();
    ck_assert_int_eq(args("-data-dir", "/x"), CHRONIK_EINVAL); /* not the directory ata-dir */
    ck_assert_ptr_nonnull(strstr(err.text, "did you mean --data-dir?"));
    ck_assert_int_eq(args("-pal", NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(args("\u2013-data-dir", "/x"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "long dash"));
}
END_TEST

START_TEST(messages_show_what_is_not_seen) {
    ck_assert_int_eq(flag("num.partitions", "1\u200b2"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "'1\\u200b2'"));
    ck_assert_int_eq(flag("num.partitions", "1\x1b[2"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "'1\\x1b[2'"));
    ck_assert_int_eq(flag("num.partitions", "\xff"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "'\\xff'"));
    ck_assert_int_eq(args("--kafka-port\u00a0", "1"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "--kafka-port\\u00a0: there is no such option; did you mean --kafka-port?"));
    ck_assert_int_eq(load("c.toml", "node_id\u00a0= 1\n"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "c.toml:1: '=' is missing after the key, before '\\u00a0'"));
}
END_TEST

START_TEST(names_of_kafkas_point_to_their_counterparts) {
    static const char *const names[][2] = {{"--advertised-host-name", "--advertised-addr"},
                                           {"--port", "--kafka-port"},
                                           {"CHRONIK_HOST_NAME", "CHRONIK_BIND_ADDR"},
                                           {"port", "kafka_port"}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char wanted[64];
        snprintf(wanted, sizeof wanted, "did you mean %s?", names[i][1]);
        ck_assert_int_eq(flag(names[i][0], "1"), CHRONIK_EINVAL);
        ck_assert_msg(strstr(err.text, wanted) != NULL, "%s", err.text);
    }
}
END_TEST

START_TEST(variables_of_kubernetes_are_not_read) {
    static const char *const made[] = {"CHRONIK_KAFKA_PORT=tcp://10.0.0.1:9092",
                                       "CHRONIK_KAFKA_SERVICE_HOST=10.0.0.1",
                                       "CHRONIK_KAFKA_SERVICE_PORT=9092",
                                       "CHRONIK_KAFKA_SERVICE_PORT_HTTP=6092",
                                       "CHRONIK_KAFKA_PORT_9092_TCP=tcp://10.0.0.1:9092",
                                       "CHRONIK_KAFKA_PORT_9092_TCP_PROTO=tcp",
                                       "CHRONIK_PORT=tcp://10.0.0.1:9092",
                                       "KAFKA_PORT=tcp://10.0.0.1:9092"};
    bool quiet = false;
    for (size_t i = 0; i < sizeof made / sizeof *made; i++) {
        again();
        ck_assert_msg(env(made[i]) == 0, "%s: %s", made[i], err.text);
        ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 9092);
        ck_assert_ptr_nonnull(cnk_conf_note_at(conf, 0, &quiet));
        ck_assert(quiet);
    }
    ck_assert_int_eq(env("CHRONIK_KAFKA_PORT=19092"), 0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 19092);
    ck_assert_int_eq(env("CHRONIK_KAFKA_PROT=1"), CHRONIK_EINVAL);
}
END_TEST

START_TEST(variables_of_other_images_are_told) {
    static const char *const told[][2] = {{"STORAGE_BACKEND=s3", "object.store.backend"},
                                          {"OBJECT_STORE_TYPE=gcs", "object.store.backend"},
                                          {"KAFKA_LISTENERS=PLAINTEXT://:1", "is listeners"},
                                          {"KAFKA_PORT=19092", "kafka.port"},
                                          {"ADMIN_PORT=3000", "http.port"},
                                          {"METRICS_PORT=9093", "metrics.port"},
                                          {"MAX_MESSAGE_SIZE=10MB", "message.max.bytes"},
                                          {"COMPRESSION_TYPE=zstd", "compression.type"},
                                          {"CHRONIK_ROLE=janitor", "node.role"},
                                          {"CHRONIK_PORT=19092", "kafka.port"}};
    bool quiet = true;
    for (size_t i = 0; i < sizeof told / sizeof *told; i++) {
        again();
        ck_assert_msg(env(told[i][0]) == 0, "%s: %s", told[i][0], err.text);
        const char *note = cnk_conf_note_at(conf, 0, &quiet);
        ck_assert_msg(note && strstr(note, told[i][1]) && !quiet, "%s: %s", told[i][0], note);
    }
    again(); /* even with the option, only cnk_conf_load_image reads them */
    ck_assert_int_eq(env("CHRONIK_KAFKA_ENVIRONMENT=true"), 0);
    ck_assert_int_eq(env("KAFKA_NUM_PARTITIONS=6") | env("ADMIN_PORT=3000"), 0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NUM_PARTITIONS), 1);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_HTTP_PORT), 6092);
    again(); /* what holds anyway needs no word */
    ck_assert_int_eq(env("KAFKA_PORT=9092") | env("STORAGE_BACKEND=local") | env("METRICS_PORT="), 0);
    ck_assert_ptr_null(cnk_conf_note_at(conf, 0, &quiet));
}
END_TEST

/* ---- addresses --------------------------------------------------------------------------------------------------- */

START_TEST(clients_are_sent_where_they_can_come) {
    static const struct {
        const char *text, *host;
        int port;
    } good[] = {{"broker", "broker", 0},
                {"broker.example.:9092", "broker.example.", 9092},
                {"PLAINTEXT://broker:9092", "broker", 9092},
                {"EXTERNAL://my_broker-1:9092", "my_broker-1", 9092},
                {"plaintext://10.0.0.1:9092", "10.0.0.1", 9092},
                {"902356781234:9092", "902356781234", 9092},
                {"2001:db8::1", "2001:db8::1", 0},
                {"2001:db8::1:2", "2001:db8::1:2", 0},
                {"[2001:db8::1]", "2001:db8::1", 0},
                {"[2001:db8::1]:9092", "2001:db8::1", 9092},
                {"[fe80::1%eth0]:9092", "fe80::1%eth0", 9092}};
    static const char *const bad[] = {"0.0.0.0",
                                      "0.0.0.0:9092",
                                      "[::]:9092",
                                      "::",
                                      "*",
                                      "*:9092",
                                      "a b",
                                      "2001:db8::1:9092",
                                      "a:1,b:2",
                                      "a:",
                                      "a:0",
                                      "a:65536",
                                      "a:9092x",
                                      ":9092",
                                      "a..b",
                                      "10.0.0",
                                      "300.1.1.1",
                                      "[2001:db8::1",
                                      "[a]:9092",
                                      "[::1]9092",
                                      "${HOST}:1",
                                      "1234",
                                      "http://broker:1",
                                      "a/b",
                                      "224.0.0.1",
                                      "a:1:2",
                                      "255.255.255.255:1",
                                      "PLAINTEXT://",
                                      "\u00fcber:1"};
    char host[256];
    uint16_t port;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        ck_assert_msg(cnk_conf_address(good[i].text, "x", host, sizeof host, &port, &err) == 0, "%s", err.text);
        ck_assert_str_eq(host, good[i].host);
        ck_assert_int_eq(port, good[i].port);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(cnk_conf_address(bad[i], "x", host, sizeof host, &port, &err) == CHRONIK_EINVAL, "%s", bad[i]);
        ck_assert_msg(strstr(err.text, "give ") || strstr(err.text, "name "), "%s", err.text); /* the remedy */
        again();
        ck_assert_int_eq(flag("--advertised-addr", bad[i]), 0);
        ck_assert_int_eq(cnk_conf_check(conf, &err), CHRONIK_EINVAL);
        ck_assert_ptr_eq(strstr(err.text, "--advertised-addr: "), err.text);
    }
    ck_assert_int_eq(cnk_conf_address("SSL://a:1", "x", host, sizeof host, &port, &err), 0);
    again();
    ck_assert_int_eq(flag("--bind", "0.0.0.0:9092"), 0);
    ck_assert_int_eq(cnk_conf_check(conf, &err), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "kafka.port"));
}
END_TEST

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* `text` in UTF-16. */
static size_t widen(const char *text, bool big, bool mark, char *to) {
    size_t n = 0;
    if (mark) to[n++] = big ? '\xfe' : '\xff', to[n++] = big ? '\xff' : '\xfe';
    for (; *text; text++) {
        to[n + big] = *text;
        to[n + !big] = '\0';
        n += 2;
    }
    return n;
}

START_TEST(files_are_read_as_editors_save_them) {
    static const char *const saved[] = {
        "# one\ndata_dir = \"/d\"\nnode_id = 0x10\n", "# one\rdata_dir = \"/d\"\rnode_id = 16\r",
        "# one\r\ndata_dir = \"/d\"\r\nnode_id = 0b1_0000", "\xef\xbb\xbf# one\ndata_dir = \"/d\"\nnode_id = 0o20\n",
        "\r\rData_Dir = '/d'\r\r\n  [node]\r\nid=+16\r\n"};
    for (size_t i = 0; i < sizeof saved / sizeof *saved; i++) {
        again();
        ck_assert_msg(load("c.toml", saved[i]) == 0, "%zu: %s", i, err.text);
        ck_assert_str_eq(dir(), "/d");
        ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NODE_ID), 16);
    }
    for (int i = 0; i < 4; i++) {
        char wide[256];
        again();
        size_t len = widen(saved[2], i & 1, i & 2, wide);
        ck_assert_int_eq(cnk_conf_load_file(conf, wide, len, "c.toml", &err), i & 2 ? 0 : CHRONIK_EINVAL);
        if (i & 2) ck_assert_str_eq(dir(), "/d");
    }
    again();
    ck_assert_int_eq(load("c.toml", ""), 0);
    ck_assert_ptr_nonnull(note_with("no option in the file"));
}
END_TEST

START_TEST(files_that_could_be_misread_are_refused_by_name) {
    static const char *const refused[][2] = {{"node_id = 03\n", "begins with 0"},
                                             {"node_id = -03\n", "begins with 0"},
                                             {"# \xe4\nnode_id = 3\n", "0xe4 is not UTF-8"},
                                             {"node_id = 3\n# \xc0\x80", "c.toml:2"},
                                             {"node_id = 3\r# \xed\xa0\x80", "c.toml:2"},
                                             {"node_id = 0x\n", "not a number"},
                                             {"node_id = 0b12\n", "not a number"},
                                             {"data_dir = /d\n", "no quotes"},
                                             {"data_dir = \u201c/d\u201d\n", "c.toml:1"}};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        again();
        ck_assert_msg(load("c.toml", refused[i][0]) == CHRONIK_EINVAL, "%s", refused[i][0]);
        ck_assert_msg(strstr(err.text, refused[i][1]) && strstr(err.text, "c.toml:"), "%s", err.text);
    }
    ck_assert_int_eq(cnk_conf_load_file(conf, "\xff\xfe\0\0a\0\0\0", 8, "c.toml", &err), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "UTF-32"));
    ck_assert_int_eq(cnk_conf_load_file(conf,
                                        "\xff\xfe"
                                        "a\0b",
                                        5, "c.toml", &err),
                     CHRONIK_EINVAL);
}
END_TEST

static const char kafkas[] = "# Kafka's\nprocess.roles=broker,controller\nnode.id=7\n"
                             "controller.quorum.bootstrap.servers=localhost:9093\n"
                             "listeners=PLAINTEXT://127.0.0.1:19092,CONTROLLER://:9093\n"
                             "inter.broker.listener.name=PLAINTEXT\ncontroller.listener.names=CONTROLLER\n"
                             "advertised.listeners=PLAINTEXT://localhost:29092,CONTROLLER://localhost:9093\n"
                             "num.partitions = 3 \nnum.partitions: 4\nauto.create.topics.enable \\\n   false\n"
                             "log.dirs=/tmp/kafka-logs\nnum.recovery.threads.per.data.dir=2\n! end\n";

START_TEST(kafkas_own_file_is_understood) {
    static const char *const names[] = {"server.properties", "kafka.conf"};
    for (int i = 0; i < 2; i++) {
        again();
        ck_assert_msg(load(names[i], kafkas) == 0, "%s", err.text);
        ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NODE_ID), 7);
        ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 19092);
        ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_BIND_ADDR), "127.0.0.1");
        ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR), "localhost:29092");
        ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NUM_PARTITIONS), 4);
        ck_assert(!cnk_conf_bool(conf, CNK_CONF_AUTO_CREATE));
        const char *left = note_with("without a counterpart");
        ck_assert_ptr_nonnull(left);
        ck_assert_ptr_nonnull(strstr(left, ": controller.quorum.bootstrap.servers, num.recovery.threads"));
        ck_assert_ptr_null(strstr(left, "listeners"));
        ck_assert_str_eq(dir(), "./data");
        ck_assert_int_eq(cnk_conf_check(conf, &err), CHRONIK_EINVAL);
        ck_assert_ptr_nonnull(strstr(err.text, "log.dirs"));
        ck_assert_ptr_nonnull(strstr(err.text, "--data-dir"));
        ck_assert_int_eq(flag("data.dir", "/d"), 0);
        ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    }
}
END_TEST

START_TEST(a_pair_of_surrogates_is_one_character) {
    again();
    ck_assert_int_eq(load("s.properties", "sasl.users=anna:\\u00e9\\uD83D\\uDE00\\u0021\n"), 0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SASL_USERS), "anna:\u00e9\U0001F600!");
}
END_TEST

START_TEST(listeners_of_kafkas_are_served) {
    again();
    ck_assert_int_eq(load("s.properties", "listeners=IN://:1,OUT://:2\ninter.broker.listener.name=IN\n"
                                          "listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT\n"),
                     0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 2);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_LISTENERS), "IN://:1,OUT://:2");
    again();
    ck_assert_int_eq(load("s.properties", "listeners=SSL://:1,PLAINTEXT://[::1]:2\n"), 0);
    ck_assert_ptr_nonnull(note_with("PLAINTEXT alone is served"));
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 2);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_BIND_ADDR), "::1");
    again();
    ck_assert_int_eq(load("s.properties", "listeners=SSL://:1,PLAINTEXT://:2\ntls.cert=c.pem\n"), 0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_LISTENERS), "SSL://:1,PLAINTEXT://:2");
    again();
    ck_assert_int_eq(load("s.properties", "listeners=SASL_SSL://:1\n"), CHRONIK_EUNSUPPORTED);
    const char *two = "listeners=A://:1,B://:2\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT\n";
    ck_assert_int_eq(load("s.properties", two), 0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_LISTENERS), "A://:1,B://:2");
    ck_assert(cnk_conf_lists_listeners(conf));
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    again(); /* a flag is stronger than a file */
    ck_assert_int_eq(flag("kafka.port", "3") | load("s.properties", two), 0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PORT), 3);
    ck_assert(!cnk_conf_lists_listeners(conf));
    again();
    ck_assert_int_eq(load("s.properties", "listeners=SASL_SSL://:1\nssl.keystore.type=PEM\n"
                                          "ssl.keystore.location=k.pem\nadvertised.listeners=SASL_SSL://b:2\n"),
                     0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PROTOCOL), 1 + CNK_CONF_SASL_SSL);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR), "b:2");
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    again(); /* what was served is served, and nothing more, whatever keys there are */
    ck_assert_int_eq(load("s.properties", "listeners=PLAINTEXT://:1\nssl.keystore.location=k.jks\n"), 0);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_KAFKA_PROTOCOL), 1 + CNK_CONF_PLAINTEXT);
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
}
END_TEST

START_TEST(properties_are_read_as_java_does) {
    ck_assert_msg(load("s.properties", "  node.id   7\nadvertised\\.addr=\\u0062roker\\:9092\nnum.partitions=\\\n\n"
                                       "num.partitions=2\\\n  0\nx=\\") == 0,
                  "%s", err.text);
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NODE_ID), 7);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_ADVERTISED_ADDR), "broker:9092");
    ck_assert_int_eq(cnk_conf_int(conf, CNK_CONF_NUM_PARTITIONS), 20);
    again(); /* a TOML file stays one, whatever its name is */
    ck_assert_int_eq(load("c.properties", "data_dir = \"/d\"\n[bind]\nkafka = \"127.0.0.1:1\"\n"), 0);
    ck_assert_str_eq(dir(), "/d");
    ck_assert_int_eq(load("c.properties", "num_partition = '3'\n"), CHRONIK_EINVAL);
}
END_TEST

START_TEST(each_value_says_where_it_comes_from) {
    ck_assert_int_eq(flag("--node-id", "1") | env("CHRONIK_SHARDS=2") | load("c.toml", "\nkafka_port = 3\n"), 0);
    ck_assert_str_eq(cnk_conf_origin(conf, CNK_CONF_NODE_ID), "--node-id");
    ck_assert_str_eq(cnk_conf_origin(conf, CNK_CONF_SHARDS), "CHRONIK_SHARDS");
    ck_assert_str_eq(cnk_conf_origin(conf, CNK_CONF_KAFKA_PORT), "c.toml:2: kafka_port");
    ck_assert_str_eq(cnk_conf_origin(conf, CNK_CONF_HTTP_PORT), "default");
}
END_TEST

int main(void) {
    Suite *s = suite_create("conf_typed");
    TCase *t = tcase_create("conf_typed");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, numbers_are_read_as_they_are_written);
    tcase_add_test(t, a_directory_is_the_one_that_is_meant);
    tcase_add_test(t, a_program_gets_exactly_what_it_sets);
    tcase_add_test(t, flags_may_be_joined_with_their_values);
    tcase_add_test(t, messages_show_what_is_not_seen);
    tcase_add_test(t, names_of_kafkas_point_to_their_counterparts);
    tcase_add_test(t, variables_of_kubernetes_are_not_read);
    tcase_add_test(t, variables_of_other_images_are_told);
    tcase_add_test(t, clients_are_sent_where_they_can_come);
    tcase_add_test(t, files_are_read_as_editors_save_them);
    tcase_add_test(t, files_that_could_be_misread_are_refused_by_name);
    tcase_add_test(t, kafkas_own_file_is_understood);
    tcase_add_test(t, a_pair_of_surrogates_is_one_character);
    tcase_add_test(t, listeners_of_kafkas_are_served);
    tcase_add_test(t, properties_are_read_as_java_does);
    tcase_add_test(t, each_value_says_where_it_comes_from);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

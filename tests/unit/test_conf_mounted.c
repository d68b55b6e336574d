/* The variables, volumes, and files with logins and keys that Kafka's images find in their container. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/image.h"
#include "platform/conf/jaas.h"
#include "platform/conf/listener_options.h"

#define PLAIN " org.apache.kafka.common.security.plain.PlainLoginModule required "
#define SCRAM " org.apache.kafka.common.security.scram.ScramLoginModule required "
#define FLAG "-Djava.security.auth.login.config="
#define SERVER(users) "KafkaServer {" PLAIN users "; };"
#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define LOGINS                                                                                                         \
    "KAFKA_LISTENERS=IN://:1,OUT://:2", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT"

static cnk_conf *conf;
static chronik_error err;
static const char *const *files; /* a path, its content, a path, … */
static char shown[4096];

static void teardown(void) {
    cnk_conf_free(conf);
    conf = NULL;
}

static int read_file(void *arg, const char *path, chronik_error *why, char **ret_bytes, size_t *ret_len) {
    (void)arg;
    for (const char *const *f = files; *f; f += 2) {
        if (strcmp(*f, path) != 0) continue;
        *ret_bytes = cnk_strdup(f[1]);
        *ret_len = strlen(f[1]);
        return 0;
    }
    return cnk_error(why, CHRONIK_ENOTFOUND, 0, "%s is missing", path);
}

static int load(const char *const *with_files, const char *const *variables) {
    const cnk_conf_directory directory = {.read_file = read_file};
    teardown();
    files = with_files;
    memset(&err, 0, sizeof err);
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "kafka.environment", "true", CNK_CONF_FROM_ENV, NULL, &err), 0);
    const int rc = cnk_conf_load_image(conf, (char *const *)(uintptr_t)variables, &directory, &err);
    ck_assert_ptr_null(strstr(err.text, "hunter2"));
    return rc;
}

/* As sasl.users spells them. "," is nobody, and "-" means that the listener has no line. */
static const char *users_of(const char *listener) {
    cnk_conf *own;
    ck_assert_int_eq(cnk_conf_of_listener(conf, listener, &own), 0);
    const char *line = cnk_conf_text(own, CNK_CONF_JAAS);
    snprintf(shown, sizeof shown, "-");
    if (line[0]) ck_assert_int_eq(cnk_conf_jaas_users(line, "here", &err, shown), 0);
    cnk_conf_free(own);
    return shown;
}

START_TEST(a_jaas_file_is_read_as_java_reads_it) {
    static const char *const cases[][2] = {
        {"\xef\xbb\xbf/* user_x=\"y\" */KafkaServer{" PLAIN "\r\n// user_b=\"c\"\r\nuser_a=b;};\r\n", ",a:b,"},
        {SERVER("user_a=\"x//y\\\"\\\\\\101\" \"user_b@c\"=\"d,e\""), ",a:x//y\"\\\\A,b@c:d\\,e,"},
        {SERVER("user_a=\"old\" user_b=\"\" user_a=\"new\""), ",a:new,"},
        {"KafkaServer {" PLAIN "user_a=\"first\";" SCRAM "user_s=\"t\";" PLAIN "user_a=\"second\" user_b=c; };",
         ",a:first,b:c,"},
        {"Client { org.apache.zookeeper.server.auth.DigestLoginModule required user_z=\"k\"; };" SERVER("user_a=b"),
         ",a:b,"},
        {"KafkaServer {" SCRAM "username=\"admin\" password=\"secret\"; };", ","},
        {SERVER("user_a=b") "out.KafkaServer {" PLAIN "user_c=d; };", ",c:d,"},
        {"OUT.KafkaServer {" PLAIN "user_c=d; }; in.KafkaServer {" PLAIN "user_e=f; };" SERVER("user_a=b"), ",a:b,"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_msg(load(LIST("/j", cases[i][0]), LIST(LOGINS, "KAFKA_OPTS=" FLAG "/j")) == 0, "%s", err.text);
        ck_assert_str_eq(users_of("OUT"), cases[i][1]);
    }
    ck_assert_str_eq(users_of("IN"), ",e:f,");
}
END_TEST

START_TEST(a_jaas_file_that_is_not_understood_stops_the_start) {
    static const char *const cases[][2] = {
        {"", "add the section"},
        {"KafkaClient {" PLAIN "user_a=hunter2; };", "add the section"},
        {"KafkaServer {\n" PLAIN "user_a=\"hunter2\"\n};", "/j:3: the JAAS file is malformed"},
        {SERVER("\n# user_a=\"hunter2\"\n"), "/j:2: "},
        {SERVER("user_a=\"hunter2\nuser_b=x\""), "/j:1: "},
        {SERVER("user_a=b") "/* open", "malformed"},
        {SERVER("user_a=b") SERVER("user_c=d"), "twice"},
        {SERVER("user_a=\"${hunter2}\""), "not expanded"},
        {"KafkaServer { com.example.Ldap required; };", "Java classes"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_int_lt(load(LIST("/j", cases[i][0]), LIST(LOGINS, "KAFKA_OPTS=" FLAG "/j")), 0);
        ck_assert_msg(strstr(err.text, cases[i][1]), "%zu: %s", i, err.text);
    }
    ck_assert_int_eq(load(LIST("/j", ""), LIST(LOGINS, "KAFKA_OPTS=" FLAG "/k")), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "KAFKA_OPTS: /k is missing"));
}
END_TEST

START_TEST(the_jaas_file_is_the_one_that_java_would_get) {
    const char *const *two =
        LIST("/a", SERVER("user_a=a"), "/b", SERVER("user_b=b"), "/bitnami/kafka/config/c", SERVER("user_c=c"));
    static const char *const cases[][3] = {
        {"KAFKA_OPTS=" FLAG "/a -Dx=y " FLAG "=file:/b", "X=", ",b:b,"},
        {"KAFKA_OPTS=" FLAG "/a", "JAVA_TOOL_OPTIONS=" FLAG "/b", ",a:a,"},
        {"KAFKA_OPTS=" FLAG "/a", "EXTRA_ARGS=" FLAG "/b", ",b:b,"},
        {"KAFKA_JMX_OPTS=\"" FLAG "/opt/bitnami/kafka/config/c\"", "X=", ",c:c,"},
        {"KAFKA_OPTS=" FLAG "/a", "KAFKA_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG=" PLAIN "user_l=m;", "l:m,"},
        {"KAFKA_OPTS=" FLAG "/gone", "KAFKA_SASL_USERS=u:v", "-"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_msg(load(two, LIST(LOGINS, cases[i][0], cases[i][1])) == 0, "%s", err.text);
        ck_assert_str_eq(users_of("OUT"), cases[i][2]);
    }
    ck_assert_int_eq(load(LIST("/opt/bitnami/kafka/config/kafka_jaas.conf", SERVER("user_a=b")), LIST(LOGINS)), 0);
    ck_assert_str_eq(users_of("IN"), ",a:b,");
    ck_assert_int_eq(
        load(two, LIST(LOGINS, ("KAFKA_OPTS=" FLAG "/a"), "KAFKA_SASL_USERS=u:v", "KAFKA_JAAS_FILE_FIRST=true")), 0);
    ck_assert_str_eq(users_of("IN"), ",a:a,");
    ck_assert_int_eq(load(two, LIST("KAFKA_LISTENERS=PLAINTEXT://:1", "KAFKA_OPTS=" FLAG "/gone")), 0);
}
END_TEST

START_TEST(passwords_come_from_files) {
    const char *const *secrets =
        LIST("/etc/kafka/secrets/store", "one\r\n", "/etc/kafka/secrets/key", "two\n", "/run/p", "x,y\n");
    ck_assert_int_eq(load(secrets, LIST("KAFKA_SSL_KEYSTORE_CREDENTIALS=store", "KAFKA_SSL_KEY_CREDENTIALS=key",
                                        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS=store", "KAFKA_SSL_TRUSTSTORE_PASSWORD=own")),
                     0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_KEYSTORE_PASSWORD), "one");
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_KEY_PASSWORD), "two");
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_TRUSTSTORE_PASSWORD), "own");
    ck_assert_int_eq(load(secrets, LIST("KAFKA_SSL_KEY_CREDENTIALS=gone")), 0);
    ck_assert_int_eq(
        load(secrets, LIST("KAFKA_CLIENT_USERS=a,b", "KAFKA_CLIENT_PASSWORDS=z", "KAFKA_CLIENT_PASSWORDS_FILE=/run/p")),
        0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SASL_USERS), "a:x,b:y");
    ck_assert_int_eq(load(secrets, LIST("KAFKA_CERTIFICATE_PASSWORD_FILE=/gone")), CHRONIK_EINVAL);
}
END_TEST

START_TEST(bitnamis_certificates_serve_listeners_with_tls) {
    const char *const *certs = LIST("/opt/bitnami/kafka/config/certs/kafka.keystore.jks", "",
                                    "/bitnami/kafka/config/certs/kafka.truststore.jks", "");
    ck_assert_int_eq(load(certs, LIST("KAFKA_LISTENERS=SSL://:1")), 0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_KEYSTORE), certs[0]);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_TRUSTSTORE), certs[2]);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_CLIENT_AUTH), "required");
    ck_assert_int_eq(load(certs, LIST("KAFKA_CFG_LISTENERS=SSL://:1", "KAFKA_CFG_SSL_KEYSTORE_LOCATION=/k",
                                      "KAFKA_TLS_TRUSTSTORE_FILE=/t")),
                     0);
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_KEYSTORE), "/k");
    ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_SSL_TRUSTSTORE), "/t");
    ck_assert_int_eq(load(certs, LIST("KAFKA_CFG_NUM_PARTITIONS=2")), 0);
    ck_assert(!cnk_conf_has_keystore(conf));
}
END_TEST

START_TEST(the_listener_controller_serves_no_clients_unless_it_is_advertised) {
    static const char both[] = "KAFKA_CFG_LISTENERS=CONTROLLER://:1,A://:2";
    static const char map[] = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT";
    static const char *const told[] = {"X=", "KAFKA_CFG_ADVERTISED_LISTENERS=A://a:2",
                                       "KAFKA_CFG_ADVERTISED_LISTENERS=A://a:2,CONTROLLER://a:1"};
    for (size_t i = 0; i < 3; i++) {
        cnk_conf_listener listeners[CNK_CONF_LISTENERS_MAX];
        size_t count = 0;
        ck_assert_int_eq(load(LIST(NULL), LIST(both, map, told[i])), 0);
        ck_assert_int_eq(cnk_conf_listeners(conf, listeners, &count, &err), 0);
        ck_assert_uint_eq(count, i == 2 ? 2 : 1);
        ck_assert_str_eq(listeners[count - 1].name, "A");
    }
}
END_TEST

START_TEST(of_two_values_the_one_with_the_listeners_prefix_counts) {
    static const char *const twins[] = {"KAFKA_NUM_PARTITIONS=2", "KAFKA_CFG_NUM_PARTITIONS=3"};
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(load(LIST(NULL), LIST(twins[i], twins[!i], "KAFKA_LISTENERS=PLAINTEXT://:1")), 0);
        ck_assert_str_eq(cnk_conf_text(conf, cnk_conf_option_find("num.partitions")->id), "2");
        ck_assert_int_eq(load(LIST(NULL), LIST(twins[i], twins[!i], "KAFKA_CFG_LISTENERS=PLAINTEXT://:1")), 0);
        ck_assert_str_eq(cnk_conf_text(conf, cnk_conf_option_find("num.partitions")->id), "3");
    }
    ck_assert_int_eq(load(LIST(NULL), LIST("KAFKA_LOG_RETENTION_MS=1", "KAFKA_CFG_LOG_RETENTION_MS=2")),
                     CHRONIK_EINVAL);
    ck_assert_int_eq(load(LIST(NULL), LIST("KAFKA_SUPER_USERS=User:a", "KAFKA_CFG_SUPER_USERS=User:b")),
                     CHRONIK_EINVAL);
}
END_TEST

static const char *node_at;

static cnk_conf_sight look(const char *dir) {
    return (cnk_conf_sight){.node = strcmp(dir, node_at) == 0, .writable = !strstr(dir, "closed")};
}

#define MOUNT(source, path, type) "1 0 8:1 " source " " path " rw shared:1 - " type " none rw\n"
#define DISK(path) MOUNT("/v", path, "ext4")
#define DRAWN(path) MOUNT("/0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef/_data", path, "ext4")

START_TEST(a_volume_above_the_log_directory_counts_if_it_lasts) {
    static const struct {
        const char *mounts, *variable, *node, *dir;
    } cases[] = {
        {DRAWN("/data") DISK("/tmp"), "X=", "", "/tmp/kraft-combined-logs" CNK_CONF_VOLUME_FOLDER},
        {DRAWN("/data") DISK("/tmp"), "KAFKA_LOG_DIRS=/tmp/a", "", "/tmp/a" CNK_CONF_VOLUME_FOLDER},
        {DRAWN("/data") DISK("/mnt/k"), "KAFKA_LOG_DIRS=/mnt//k/x", "", "/mnt/k/x" CNK_CONF_VOLUME_FOLDER},
        {DRAWN("/data") DISK("/var/lib"), "X=", "", "/var/lib/kafka/data" CNK_CONF_VOLUME_FOLDER},
        {DISK("/tmp") DISK("/kafka/data"), "KAFKA_LOG_DIRS=/tmp/a", "", "/kafka/data" CNK_CONF_VOLUME_FOLDER},
        {DRAWN("/data") DISK("/kafka/kafka-logs-1"), "X=", "", "/kafka/kafka-logs-1" CNK_CONF_VOLUME_FOLDER},
        {DRAWN("/data") DISK("/kafka/kafka-logs-1"), "X=", "/data", "/data"},
        {DRAWN("/data") DISK("/tmp"), "X=", "/data", "/data"},
        {DRAWN("/data") DISK("/tmp"), "KAFKA_LOG_DIRS=/elsewhere", "", "/data"},
        {DRAWN("/data") DISK("/tmp"), "KAFKA_LOG_DIRS=/tmp/closed", "", "/data"},
        {DRAWN("/data") MOUNT("/", "/tmp", "tmpfs"), "KAFKA_LOG_DIRS=/tmp/a", "", "/data"},
        {DRAWN("/data") DRAWN("/tmp"), "X=", "", "/data"},
        {DISK("/data") DISK("/tmp"), "X=", "", "/data"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_conf_container container = {cases[i].mounts, look};
        node_at = cases[i].node;
        ck_assert_int_eq(load(LIST(NULL), LIST("X=")), 0);
        ck_assert_int_eq(cnk_conf_set(conf, "data.dir", "/data", CNK_CONF_FROM_ENV, NULL, &err), 0);
        char *const *environment = (char *const *)(uintptr_t)LIST(cases[i].variable);
        ck_assert_int_eq(cnk_conf_choose_volume(conf, environment, &container, &err), 0);
        ck_assert_str_eq(cnk_conf_text(conf, CNK_CONF_DATA_DIR), cases[i].dir);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("conf_mounted");
    TCase *t = tcase_create("mounted");
    tcase_add_checked_fixture(t, NULL, teardown);
    tcase_add_test(t, a_jaas_file_is_read_as_java_reads_it);
    tcase_add_test(t, a_jaas_file_that_is_not_understood_stops_the_start);
    tcase_add_test(t, the_jaas_file_is_the_one_that_java_would_get);
    tcase_add_test(t, passwords_come_from_files);
    tcase_add_test(t, bitnamis_certificates_serve_listeners_with_tls);
    tcase_add_test(t, the_listener_controller_serves_no_clients_unless_it_is_advertised);
    tcase_add_test(t, of_two_values_the_one_with_the_listeners_prefix_counts);
    tcase_add_test(t, a_volume_above_the_log_directory_counts_if_it_lasts);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Listeners for Kafka clients: by a list, and by kafka.port. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/conf/conf.h"
#include "platform/conf/jaas.h"
#include "platform/conf/listener_options.h"

static cnk_conf *conf;
static chronik_error err;
static char shown[4096];

static void setup(void) {
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    memset(&err, 0, sizeof err);
}
static void teardown(void) { cnk_conf_free(conf); }

static int set(const char *name, const char *value) {
    return cnk_conf_set(conf, name, value, CNK_CONF_FROM_FLAG, name, &err);
}

/* "name protocol host port told-host told-port; …" */
static int read_listeners(void) {
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    size_t count = 0, n = 0;
    const int rc = cnk_conf_listeners(conf, all, &count, &err);
    shown[0] = '\0';
    for (size_t i = 0; i < count; i++)
        n += (size_t)snprintf(shown + n, sizeof shown - n, "%s%s %s '%s' %d '%s' %d", i ? "; " : "", all[i].name,
                              cnk_conf_protocol_name(all[i].protocol), all[i].host, all[i].port, all[i].told_host,
                              all[i].told_port);
    return rc;
}

START_TEST(one_port_speaks_what_there_is_for) {
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "PLAINTEXT PLAINTEXT '' 9092 '' 0");
    ck_assert_int_eq(set("sasl.users", "a:b") | set("bind.addr", "::1") | set("kafka.port", "1"), 0);
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "SASL_PLAINTEXT SASL_PLAINTEXT '::1' 1 '' 0");
    ck_assert_int_eq(set("CHRONIK_TLS_CERT", "k.pem"), 0);
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "SASL_SSL SASL_SSL '::1' 1 '' 0");
    ck_assert_int_eq(set("kafka.protocol", "ssl"), 0);
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "SSL SSL '::1' 1 '' 0");
}
END_TEST

START_TEST(a_list_names_several) {
    ck_assert_int_eq(set("listeners", " PLAINTEXT://127.0.0.1:1, OUT://[::1]:2 ,sasl_ssl://:0"), 0);
    ck_assert_int_eq(set("listener.security.protocol.map", "out:SASL_PLAINTEXT"), 0);
    ck_assert_int_eq(set("advertised.listeners", "OUT://b.example:3"), 0);
    ck_assert_int_eq(set("ssl.keystore.location", "k.pem"), 0);
    ck_assert_msg(read_listeners() == 0, "%s", err.text);
    ck_assert_str_eq(shown, "PLAINTEXT PLAINTEXT '127.0.0.1' 1 '' 0; OUT SASL_PLAINTEXT '::1' 2 'b.example' 3; "
                            "sasl_ssl SASL_SSL '' 0 '' 0");
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
}
END_TEST

START_TEST(what_is_wrong_is_told) {
    static const struct {
        const char *list, *word;
    } bad[] = {{"PLAINTEXT://:1,PLAINTEXT://:2", "name"},
               {"PLAINTEXT://:1,SASL_PLAINTEXT://:1", "port"},
               {"OUT://:1", "listener.security.protocol.map"},
               {"PLAINTEXT://:", "host:port"},
               {"PLAINTEXT://a", "host:port"},
               {"PLAINTEXT://a:65536", "host:port"},
               {"PLAINTEXT", "host:port"},
               {"://a:1", "name"},
               {":9092", "host:port"},
               {" , ", "listener"},
               {"SSL://:1", "ssl.keystore.location"}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        teardown(), setup();
        ck_assert_int_eq(set("listeners", bad[i].list), 0);
        ck_assert_msg(cnk_conf_check(conf, &err) == CHRONIK_EINVAL, "%s", bad[i].list);
        ck_assert_msg(strstr(err.text, bad[i].word) != NULL, "%s: %s", bad[i].list, err.text);
    }
    teardown(), setup();
    ck_assert_int_eq(set("kafka.protocol", "SSL") | set("ssl.keystore.location", "k") | set("ssl.keystore.type", "JKS"),
                     0);
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0); /* the file's content decides */
}
END_TEST

START_TEST(a_node_of_a_cluster_takes_a_list) {
    ck_assert_int_eq(set("listeners", "PLAINTEXT://:1,SASL_PLAINTEXT://:2") | set("cluster.peers", "a,b,c"), 0);
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
}
END_TEST

static void load(const char *path, const char *text) {
    ck_assert_msg(cnk_conf_load_file(conf, text, strlen(text), path, &err) == 0, "%s", err.text);
}

START_TEST(the_inner_listener_comes_last_and_flags_change_the_other) {
    load("s.properties",
         "listeners=IN://:1,OUT://:2\nadvertised.listeners=IN://:3,OUT://b:4\ninter.broker.listener.name=IN\n"
         "listener.security.protocol.map=IN:PLAINTEXT,OUT:SASL_PLAINTEXT\n");
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "OUT SASL_PLAINTEXT '' 2 'b' 4; IN PLAINTEXT '' 1 '' 3");
    ck_assert_int_eq(set("bind.addr", "::1") | set("advertised.addr", "c:5"), 0);
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "OUT SASL_PLAINTEXT '::1' 2 'c' 5; IN PLAINTEXT '::1' 1 '' 3");
    ck_assert_int_eq(set("kafka.port", "6"), 0);
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "OUT SASL_PLAINTEXT '::1' 6 '' 0");
}
END_TEST

START_TEST(the_host_of_one_listener_in_a_file_does_not_bind_another) {
    load("s.properties", "listeners=IN://:1,OUT://127.0.0.2:2\ninter.broker.listener.name=IN\n"
                         "listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT\n");
    ck_assert_int_eq(read_listeners(), 0);
    ck_assert_str_eq(shown, "OUT PLAINTEXT '127.0.0.2' 2 '' 0; IN PLAINTEXT '*' 1 '' 0");
}
END_TEST

START_TEST(a_listener_has_options_of_its_own_in_every_spelling) {
    char variable[] = "CHRONIK_LISTENER_NAME_SASL_SSL_PLAIN_CONNECTIONS_MAX_REAUTH_MS=5s",
         *environment[] = {variable, NULL};
    char flag[] = "--listener-name-sasl-ssl-ssl-client-auth=none", *argv[] = {flag, flag};
    cnk_conf *own;
    int argc;
    load("c.toml",
         "listeners = 'SASL_SSL://:1'\ntls.cert = 'all.pem'\ntls.key = 'all.key'\ntls.require.client.cert = true\n"
         "[listener.name.SASL_SSL]\nssl.keystore.location = 'own.pem'\nssl.client.auth = 'requested'\n");
    ck_assert_int_eq(cnk_conf_load_env(conf, environment, &err) | cnk_conf_load_args(conf, 2, argv, &err, &argc), 0);
    ck_assert_msg(cnk_conf_check(conf, &err) == 0, "%s", err.text);
    ck_assert_int_eq(cnk_conf_of_listener(conf, "SASL_SSL", &own), 0);
    ck_assert_str_eq(cnk_conf_text(own, CNK_CONF_SSL_KEYSTORE), "own.pem");
    ck_assert_str_eq(cnk_conf_text(own, CNK_CONF_TLS_KEY), "");
    ck_assert(cnk_conf_client_auth(own) == 0 && cnk_conf_client_auth(conf) == 2);
    ck_assert(cnk_conf_reauth_ms(own, "SASL_SSL", 0) == 5000 && cnk_conf_reauth_ms(own, "SASL_SSL", 1) == 0);
    cnk_conf_free(own);
    ck_assert_int_eq(set("listener.name.sasl_ssl.num.partitions", "2"), CHRONIK_EINVAL);
    ck_assert_int_eq(set("listener.name.sasl.ssl.client.auth", "required"), 0);
    ck_assert_int_eq(cnk_conf_check(conf, &err), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "no listener is called sasl;"));
}
END_TEST

START_TEST(a_jaas_line_names_users) {
    static const char *const cases[][2] = {
        {";", ""},
        {"username=\"a\" password=\"user_x=y;\" user_a = b;", "a:b,"},
        {"user_a='x,y:\\'' /* user_b=c */ \"user_d@e\"=\"\\\\\"; // end", "a:x\\,y\\:',d@e:\\\\,"},
        {"user_a=\"hunter2\"", NULL},
        {"user_a=\"hunter2;", NULL},
        {"user_a=\"\";", NULL},
        {"user_a=b; other.Module required;", NULL}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char line[200];
        snprintf(line, sizeof line, "org.apache.kafka.common.security.plain.PlainLoginModule required %s", cases[i][0]);
        ck_assert_int_eq(cnk_conf_jaas_users(line, "here", &err, shown), cases[i][1] ? 0 : CHRONIK_EINVAL);
        if (cases[i][1]) ck_assert_str_eq(shown, cases[i][1]);
        ck_assert_ptr_null(strstr(err.text, "hunter2"));
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("conf_listeners");
    TCase *t = tcase_create("listeners");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, one_port_speaks_what_there_is_for);
    tcase_add_test(t, a_list_names_several);
    tcase_add_test(t, what_is_wrong_is_told);
    tcase_add_test(t, a_node_of_a_cluster_takes_a_list);
    tcase_add_test(t, the_inner_listener_comes_last_and_flags_change_the_other);
    tcase_add_test(t, the_host_of_one_listener_in_a_file_does_not_bind_another);
    tcase_add_test(t, a_listener_has_options_of_its_own_in_every_spelling);
    tcase_add_test(t, a_jaas_line_names_users);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

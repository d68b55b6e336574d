/* conf: Kafka's options that narrow access hold or stop the start, and secrets in other options are not shown. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/auth/auth.h"
#include "platform/conf/conf.h"

#define SECURITY "org.apache.kafka.common.security."
#define OUT "listener.name.out."
#define PLAIN_LINE OUT "plain.sasl.jaas.config=" SECURITY "plain.PlainLoginModule required "
#define CLIENTS "\nssl.client.auth=required"

static cnk_conf *conf;
static chronik_error err;

static void setup(void) {
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    memset(&err, 0, sizeof err);
}
static void teardown(void) { cnk_conf_free(conf); }
static void again(void) { teardown(), setup(); }

static void flag(const char *name, const char *value) {
    ck_assert_msg(cnk_conf_set(conf, name, value, CNK_CONF_FROM_FLAG, name, &err) == 0, "%s", err.text);
}

/* IN is between brokers. It and a second listener for clients, MORE, speak plain text. */
static void load(const char *protocol, bool more, const char *lines) {
    char text[2000];
    snprintf(text, sizeof text,
             "listeners=OUT://:1,IN://:2,CONTROLLER://:3%s\ninter.broker.listener.name=IN\n"
             "controller.listener.names=CONTROLLER\n"
             "listener.security.protocol.map=OUT:%s,IN:PLAINTEXT,CONTROLLER:SSL,MORE:PLAINTEXT\n"
             "ssl.keystore.type=PEM\nssl.keystore.location=k.pem\n%s\n",
             more ? ",MORE://:4" : "", protocol, lines);
    again();
    ck_assert_msg(cnk_conf_load_file(conf, text, strlen(text), "/etc/kafka/server.properties", &err) == 0, "%s",
                  err.text);
}

/* On a copy, as a node does it. */
static int check(void) {
    cnk_conf *copy;
    ck_assert_int_eq(cnk_conf_copy(conf, &copy), 0);
    const int rc = cnk_conf_check(copy, &err);
    cnk_conf_free(copy);
    return rc;
}

START_TEST(a_guard_that_would_not_hold_stops_the_start) {
    static const struct {
        const char *protocol, *lines, *remedy;
    } cases[] = {
        {"PLAINTEXT", "create.topic.policy.class.name=com.example.Policy", "use ACLs"},
        {"PLAINTEXT", "alter.config.policy.class.name=com.example.Policy", "use ACLs"},
        {"PLAINTEXT", "client.quota.callback.class=com.example.Quotas", "kafka-configs.sh"},
        {"PLAINTEXT", "quota.producer.default=1048576", "producer_byte_rate"},
        {"PLAINTEXT", "quota.consumer.default=1048576", "consumer_byte_rate"},
        {"PLAINTEXT", "principal.builder.class=com.example.Builder", "ssl.principal.mapping.rules"},
        {"PLAINTEXT", OUT "principal.builder.class=com.example.Builder", "ssl.principal.mapping.rules"},
        {"PLAINTEXT", OUT "max.connections=5", "set max.connections for all listeners"},
        {"PLAINTEXT", OUT "max.connection.creation.rate=5", "for all listeners"},
        {"SSL", "ssl.trustmanager.algorithm=SPIFFE" CLIENTS, "leave it out"},
        {"SSL", "ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "leave it out if these will do"},
        {"SSL", "ssl.engine.factory.class=com.example.Factory", "leave it out"},
        {"SSL", "ssl.provider=BCJSSE", "tls.provider"},
        {"SSL", "security.providers=com.example.Fips", "tls.provider"},
        {"SSL", "ssl.enabled.protocols=TLSv1.1", "add TLSv1.2 or TLSv1.3"},
        {"PLAINTEXT", "ssl.provider=BCJSSE\nsecurity.inter.broker.protocol=SSL", "tls.provider"},
        {"SASL_SSL", "sasl.enabled.mechanisms=OAUTHBEARER", "add PLAIN"},
        {"SASL_SSL", "sasl.enabled.mechanisms=GSSAPI", "add PLAIN"},
        {"SASL_SSL", "sasl.enabled.mechanisms=", "add PLAIN"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=", "add PLAIN"},
        {"SASL_SSL", OUT "plain.sasl.server.callback.handler.class=com.example.Ldap", "sasl.users"},
        {"SASL_SSL", OUT "scram-sha-512.sasl.jaas.config=com.example.Module required x=\"hunter2\";", "sasl.users"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=GSSAPI", "add PLAIN"},
        {"SASL_SSL", OUT "plain.sasl.jaas.config=com.example.Module required x=\"hunter2\";", "sasl.users"},
        {"PLAINTEXT", "listener.name.in.max.connections=5", "for all listeners"},
        {"SASL_SSL", "sasl.server.max.receive.size=1000", "leave it out"}};
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        const char *lines = cases[i / 2].lines;
        char key[100];
        snprintf(key, sizeof key, "%.*s", (int)strcspn(lines, "="), lines);
        load(cases[i / 2].protocol, i % 2, lines);
        ck_assert_msg(check() == CHRONIK_EUNSUPPORTED, "%s", lines);
        ck_assert_msg(strstr(err.text, key) && strstr(err.text, cases[i / 2].remedy), "%s", err.text);
        ck_assert_ptr_null(strstr(err.text, "hunter2"));
    }
}
END_TEST

START_TEST(a_flag_that_replaces_the_listeners_does_not_drop_their_guards) {
    static const struct {
        const char *protocol, *lines, *remedy;
    } cases[] = {
        {"SSL", OUT "ssl.client.auth=required", "set ssl.client.auth for all listeners"},
        {"SSL", "listener.name.OUT.ssl.client.auth=required\nssl.client.auth=requested", "for all listeners"},
        {"SASL_SSL", OUT "ssl.client.auth=requested", "for all listeners"},
        {"SSL", OUT "ssl.enabled.protocols=TLSv1.3", "set ssl.enabled.protocols for all listeners"},
        {"SSL", OUT "ssl.truststore.location=other.pem" CLIENTS, "for all listeners"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=", "for all listeners"},
        {"SSL", OUT "ssl.principal.mapping.rules=RULE:CN=(a)/$1/" CLIENTS, "for all listeners"},
        {"SSL", OUT "ssl.truststore.certificates=hunter2" CLIENTS, "for all listeners"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=SCRAM-SHA-512", "for all listeners"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=GSSAPI", "for all listeners"},
        {"SASL_SSL", OUT "plain.connections.max.reauth.ms=1000", "for all listeners"},
        {"SASL_SSL", OUT "connections.max.reauth.ms=1000\nconnections.max.reauth.ms=1001", "for all listeners"},
        {"SASL_SSL", PLAIN_LINE "user_a=\"hunter2\" user_bob=\"x\";\nsasl.users=a:x,b:y", "leave it out"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        load(cases[i].protocol, true, cases[i].lines);
        ck_assert_msg(check() == 0 || strstr(err.text, "add PLAIN"), "%s", err.text);
        flag("kafka.port", "5");
        flag("kafka.protocol", cases[i].protocol);
        ck_assert_msg(check() == CHRONIK_EUNSUPPORTED, "%s", cases[i].lines);
        ck_assert_msg(strstr(err.text, cases[i].remedy) && !strstr(err.text, "hunter2"), "%s", err.text);
    }
}
END_TEST

START_TEST(a_value_that_narrows_nothing_does_not) {
    static const struct {
        const char *protocol, *lines;
    } cases[] = {
        {"SASL_SSL", "alter.config.policy.class.name=\ncreate.topic.policy.class.name=\nssl.cipher.suites=\n"
                     "principal.builder.class=" SECURITY "authenticator.DefaultKafkaPrincipalBuilder\n"
                     "sasl.enabled.mechanisms=GSSAPI,PLAIN\nsasl.server.max.receive.size=524288\nssl.protocol=TLSv1.3\n"
                     "ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1\nssl.trustmanager.algorithm=PKIX\n"
                     "ssl.truststore.type=PEM\nssl.keystore.password=x\nsasl.kerberos.service.name=kafka" CLIENTS},
        {"PLAINTEXT", "ssl.cipher.suites=X\nssl.enabled.protocols=TLSv1\nsasl.enabled.mechanisms=OAUTHBEARER\n" OUT
                      "ssl.client.auth=required"},
        {"PLAINTEXT", "sasl.enabled.mechanisms=GSSAPI\nquota.producer.default=9223372036854775807"},
        {"SSL", "listener.name.in.ssl.client.auth=required\nlistener.name.controller.ssl.client.auth=required\n"
                "listener.name.more.ssl.client.auth=required\nlistener.name.outer.max.connections=1"},
        {"SSL", OUT "sasl.enabled.mechanisms="},
        {"SASL_SSL", "sasl.enabled.mechanisms=GSSAPI\n" OUT "sasl.enabled.mechanisms=PLAIN"},
        {"SSL", OUT "ssl.client.auth=none\n" OUT "ssl.truststore.location=other.pem"},
        {"SSL", OUT "ssl.client.auth=required\n" OUT "ssl.truststore.location=a\nssl.truststore.location=a" CLIENTS},
        {"SSL", "ssl.enabled.protocols=TLSv1.3\n" OUT "ssl.enabled.protocols=TLSv1.2, TLSv1.3"},
        {"SSL", "ssl.enabled.protocols=TLSv1.3\n"
                "ssl.cipher.suites=TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256"},
        {"SSL", OUT "max.connections=5\nmax.connections=5\n" OUT "max.connection.creation.rate=2147483647"},
        {"SASL_SSL", OUT "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\nsasl.enabled.mechanisms=PLAIN"},
        {"SASL_SSL", OUT "connections.max.reauth.ms=0\n" OUT "oauthbearer.sasl.server.callback.handler.class=x.Y"},
        {"SASL_SSL", OUT "plain.sasl.jaas.config=x.Y required;\nsasl.enabled.mechanisms=SCRAM-SHA-256"},
        {"SASL_SSL", OUT "scram-sha-512.sasl.jaas.config=" SECURITY "scram.ScramLoginModule required;"},
        {"SASL_SSL", PLAIN_LINE "user_a=\"x\" user_b = \"y\";\nsasl.users=a:x\\\\,c,b:y"}};
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        load(cases[i / 2].protocol, i % 2, cases[i / 2].lines);
        ck_assert_msg(check() == 0, "%s", err.text);
    }
}
END_TEST

START_TEST(guards_are_judged_after_the_flags) {
    load("SSL", false, OUT "ssl.client.auth=required");
    flag("tls.require.client.cert", "true");
    ck_assert_int_eq(check(), 0);
    load("PLAINTEXT", false, "ssl.cipher.suites=X");
    flag("kafka.protocol", "SSL");
    ck_assert_int_eq(check(), CHRONIK_EUNSUPPORTED);
    ck_assert_ptr_eq(strstr(err.text, "server.properties:7: ssl.cipher.suites: "), err.text);
    load("PLAINTEXT", false, "listener.name.ssl.ssl.cipher.suites=X");
    flag("listeners", "SSL://:5");
    ck_assert_int_eq(check(), CHRONIK_EUNSUPPORTED);
}
END_TEST

START_TEST(lists_become_bits) {
    ck_assert_uint_eq(cnk_conf_tls_versions(conf), CNK_CONF_TLS_1_2 | CNK_CONF_TLS_1_3);
    ck_assert_uint_eq(cnk_conf_mechanisms(conf), (1u << CNK_OAUTHBEARER) - 1);
    for (int m = 0; m < CNK_OAUTHBEARER; m++) {
        char list[64];
        snprintf(list, sizeof list, "GSSAPI, %s", cnk_mechanism_name((cnk_mechanism)m));
        again();
        flag("sasl.enabled.mechanisms", list);
        ck_assert_uint_eq(cnk_conf_mechanisms(conf), 1u << m);
    }
    flag("ssl.enabled.protocols", "TLSv1,TLSv1.3,TLSv1.20");
    ck_assert_uint_eq(cnk_conf_tls_versions(conf), CNK_CONF_TLS_1_3);
}
END_TEST

START_TEST(secrets_in_other_options_are_hidden) {
    static const struct {
        const char *name, *value, *shown; /* NULL: the value */
    } cases[] = {{"otel.exporter.otlp.endpoint", "http://me:hunter2@host:1/v1", "http://(hidden)@host:1/v1"},
                 {"otel.exporter.otlp.traces.endpoint", "https://hunter2@host", "https://(hidden)@host"},
                 {"s3.endpoint", "me:hunter2@host:1", "(hidden)@host:1"},
                 {"s3.endpoint", "http://me:hun?ter2@host", "http://(hidden)"},
                 {"object.store.url", "s3://KEY:hun/t@er2@bucket/a", "s3://(hidden)@bucket/a"},
                 {"azure.endpoint", "https://host/?sv=1&sig=hunter2", "https://host/?(hidden)"},
                 {"azure.account.name", "AccountName=a;AccountKey=hunter2", "(hidden)"},
                 {"gcs.credentials", "{\"refresh_token\":\"hunter2\"}", "(hidden)"},
                 {"tls.key", "-----BEGIN PRIVATE KEY-----\nhunter2", "(hidden)"},
                 {"object.store.url", "s3://bucket/a@b", NULL},
                 {"object.store.url", "file:///a:b@c", NULL},
                 {"s3.endpoint", "http://[::1]:9000", NULL},
                 {"cluster.peers", "7@node1:9092,8@node2:9092", NULL},
                 {"gcs.credentials", "/keys/me@example.json", NULL}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_conf_id id = cnk_conf_option_find(cases[i].name)->id;
        char shown[200];
        again();
        flag(cases[i].name, cases[i].value);
        ck_assert_int_eq(cnk_conf_format(conf, id, shown, sizeof shown), 0);
        ck_assert_str_eq(shown, cases[i].shown ? cases[i].shown : cases[i].value);
        ck_assert_str_eq(cnk_conf_text(conf, id), cases[i].value);
        ck_assert_int_eq(cnk_conf_set(conf, cases[i].name, "twice", CNK_CONF_FROM_FLAG, NULL, &err), CHRONIK_EINVAL);
        ck_assert_ptr_null(strstr(err.text, "er2"));
    }
}
END_TEST

START_TEST(a_store_in_use_has_no_secret_in_its_address) {
    static const struct {
        const char *url, *name, *value;
        int code;
    } cases[] = {{"s3://b", "s3.endpoint", "http://me:hunter2@host", CHRONIK_EINVAL},
                 {"s3://me:hunter2@b", "s3.region", "r", CHRONIK_EINVAL},
                 {"az://c", "azure.endpoint", "https://host?sig=hunter2", CHRONIK_EINVAL},
                 {"gs://b", "gcs.credentials", "{\"private_key\":\"hunter2\"}", CHRONIK_EINVAL},
                 {"s3://b/a@b", "gcs.credentials", "{\"private_key\":\"hunter2\"}", 0},
                 {"file:///a:b@c", "s3.endpoint", "http://me:hunter2@host", 0},
                 {"", "otel.exporter.otlp.endpoint", "http://me:hunter2@host", 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        again();
        flag("object.store.url", cases[i].url);
        flag(cases[i].name, cases[i].value);
        ck_assert_msg(check() == cases[i].code, "%s: %s", cases[i].name, err.text);
        ck_assert_ptr_null(strstr(err.text, "hunter2"));
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("conf_guards");
    TCase *t = tcase_create("conf_guards");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, a_guard_that_would_not_hold_stops_the_start);
    tcase_add_test(t, a_flag_that_replaces_the_listeners_does_not_drop_their_guards);
    tcase_add_test(t, a_value_that_narrows_nothing_does_not);
    tcase_add_test(t, guards_are_judged_after_the_flags);
    tcase_add_test(t, lists_become_bits);
    tcase_add_test(t, secrets_in_other_options_are_hidden);
    tcase_add_test(t, a_store_in_use_has_no_secret_in_its_address);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

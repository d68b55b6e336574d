/* Relative paths among the options become absolute. Everything else stays. */
#include <check.h>

#include "platform/conf/paths.h"
#include "platform/conf/scope.h"

static const struct {
    const char *name, *given, *anchored;
    bool on_disk; /* a host's disk_ops get the path */
} cases[] = {
    {"tls.cert", "cert.pem", "/base/cert.pem", true},
    {"tls.key", "/etc/key.pem", "/etc/key.pem", true},
    {"listener.name.inner.ssl.keystore.location", "../inner.pem", "/base/../inner.pem", true},
    {"audit.log", "", "", true},
    {"audit.log", "log", "log", true},
    {"sasl.oauthbearer.jwks.endpoint.url", "file:keys.json", "file:/base/keys.json", true},
    {"sasl.oauthbearer.jwks.endpoint.url", "file:///keys.json", "file:///keys.json", true},
    {"sasl.oauthbearer.jwks.endpoint.url", "https://localhost/keys", "https://localhost/keys", true},
    {"s3.identity.file", "token", "/base/token", false},
    {"object.store.url", "store", "/base/store", false},
    {"object.store.url", "s3://bucket", "s3://bucket", false},
    {"recover.from", "host:", "host:", false},
    {"local.storage.path", "./store", "/base/./store", false},
    {"data.dir", "data", "data", false},
};

START_TEST(paths_are_anchored) {
    for (int host_disk = 0; host_disk < 2; host_disk++) {
        char name[CNK_CONF_SCOPE_BYTES];
        cnk_conf *conf = NULL;
        ck_assert_int_eq(cnk_conf_new(&conf), 0);
        ck_assert_int_eq(cnk_conf_set(conf, cases[_i].name, cases[_i].given, CNK_CONF_FROM_PROGRAM, NULL, NULL), 0);
        ck_assert_int_eq(cnk_conf_paths_anchor(conf, "/base", host_disk), 0);
        const cnk_conf_scope *scope = cnk_conf_scope_at(conf, 0);
        const cnk_conf_option *o =
            scope ? cnk_conf_scope_split(cases[_i].name, name) : cnk_conf_option_find(cases[_i].name);
        ck_assert_str_eq(cnk_conf_text(scope ? scope->own : conf, o->id),
                         host_disk && cases[_i].on_disk ? cases[_i].given : cases[_i].anchored);
        cnk_conf_free(conf);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("conf_paths");
    TCase *t = tcase_create("paths");
    tcase_add_loop_test(t, paths_are_anchored, 0, (int)(sizeof cases / sizeof *cases));
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

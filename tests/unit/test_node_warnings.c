/* node: what is told at the start of what is open. The listeners are said to be reachable, and are not: nothing is bound. */
#include "node/transport/transport.h"
#include "assembly/wiring/node.h"
#include "node_host.h"

typedef struct listener {
    const char *host;
    cnk_conf_protocol protocol;
} listener;

static size_t peers;    /* nodes of the cluster */
static bool has, wants; /* a secret, and proofs of all */

/* The warnings of a node with this listener and these options, one after the other. */
static const char *warnings(listener where, const char *const *options) {
    static char all[4096];
    chronik_config *config = config_in(root, "node.id", "1");
    for (; *options; options += 2)
        ck_assert_msg(chronik_config_set(config, options[0], options[1], &err) == 0, "%s", err.text);
    host h = host_with(config);
    transport_listener *l = &h.node->transport.listeners[h.node->transport.listener_count++];
    *l = (transport_listener){.name = "kafka", .kind = LISTENER_KAFKA, .title = "X", .protocol = where.protocol};
    if (!where.protocol && strcmp(where.host, "::") == 0)
        *l = (transport_listener){.name = "http", .kind = LISTENER_HTTP};
    snprintf(l->local.host, sizeof l->local.host, "%s", where.host);
    snprintf(l->text, sizeof l->text, "%s:9092", where.host);
    h.node->rt.authorizer.enforced = cnk_conf_text(h.node->rt.conf, CNK_CONF_AUTHORIZER)[0] != 0;
    h.node->rt.authorizer.super_users = cnk_conf_text(h.node->rt.conf, CNK_CONF_SUPER_USERS);
    h.node->rt.peer_count = peers;
    h.node->transport.secrets.count = has;
    h.node->rt.identity.founding.proofs = wants;
    cnk_node_warn(h.node);
    h.node->rt.peer_count = 0;
    h.node->transport.listener_count = 0;
    all[0] = 0;
    chronik_event *e = NULL;
    while (chronik_queue_poll(h.queue, 0, &e) == 1) {
        if (chronik_event_type(e) == CHRONIK_EVENT_LOG)
            snprintf(all + strlen(all), sizeof all - strlen(all), "%s\n", chronik_event_text(e));
        chronik_event_free(e);
    }
    chronik_node_free(h.node);
    chronik_queue_free(h.queue);
    chronik_config_free(h.config);
    return all;
}

static size_t lines(const char *text) {
    size_t n = 0;
    for (; *text; text++) n += *text == '\n';
    return n;
}

#define AUTHORIZER "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

START_TEST(what_is_open_is_told_with_its_remedy) {
    static const char *const none[] = {NULL}, *const rights[] = {AUTHORIZER, NULL},
                             *const all[] = {AUTHORIZER, "super.users", "User:a", NULL};
    const listener here = {"127.0.0.1", CNK_CONF_PLAINTEXT}, plain = {"10.0.0.7", CNK_CONF_PLAINTEXT},
                   login = {"10.0.0.7", CNK_CONF_SASL_PLAINTEXT}, safe = {"10.0.0.7", CNK_CONF_SASL_SSL};
    ck_assert_str_eq(warnings(here, none), "");
    const char *told = warnings(plain, none);
    ck_assert_msg(lines(told) == 1 && strstr(told, "10.0.0.7:9092") && strstr(told, "sasl.users"), "%s", told);
    told = warnings(login, none);
    ck_assert_msg(lines(told) == 2 && strstr(told, "tls.cert") && strstr(told, "kafka-acls.sh"), "%s", told);
    told = warnings(safe, none);
    ck_assert_msg(lines(told) == 1 && strstr(told, "authorizer.class.name"), "%s", told);
    told = warnings(safe, rights);
    ck_assert_msg(lines(told) == 1 && strstr(told, "super.users"), "%s", told);
    ck_assert_str_eq(warnings(safe, all), "");
    told = warnings((listener){"0.0.0.0", CNK_CONF_PLAINTEXT}, none);
    ck_assert_msg(lines(told) == 1 && strstr(told, "of any address may read"), "%s", told);
}
END_TEST

START_TEST(a_cluster_without_a_secret) {
    static const char *const all[] = {AUTHORIZER, "super.users", "User:a", NULL};
    const listener safe = {"10.0.0.7", CNK_CONF_SASL_SSL}, here = {"127.0.0.1", CNK_CONF_SASL_SSL};
    peers = 3;
    const char *told = warnings(safe, all);
    ck_assert_msg(lines(told) == 1 && strstr(told, "cluster.secret"), "%s", told);
    ck_assert_str_eq(warnings(here, all), "");
    has = true;
    told = warnings(safe, all);
    ck_assert_msg(lines(told) == 1 && strstr(told, "until all nodes have it"), "%s", told);
    wants = true;
    ck_assert_str_eq(warnings(safe, all), "");
}
END_TEST

START_TEST(a_key_that_can_be_guessed) {
    static const char *const weak[] = {"admin.api.key", "letmein", NULL}, *const strong[] = {"admin.api.key",
                                                                                             "0123456789abcdef", NULL};
    const listener http = {"::", 0};
    ck_assert_ptr_nonnull(strstr(warnings(http, weak), "can guess an admin.api.key"));
    ck_assert_str_eq(warnings(http, strong), "");
}
END_TEST

START_TEST(a_node_says_that_it_is_not_ready) {
    host h = host_with(config_in(root, "node.id", "1"));
    ck_assert_int_eq(chronik_topic_create_sync(h.node, "t", NULL, &err), CHRONIK_EBUSY);
    ck_assert_msg(strstr(err.text, "not ready yet") != NULL, "%s", err.text);
    host_up(&h);
    host_end(&h);
}
END_TEST

/* Each event holds a record of its own, until three fetches have found no memory. */
START_TEST(events_that_hold_all_memory_are_named_once) {
    static const char value[900000];
    chronik_event *held[300], *e = NULL;
    chronik_record record = CHRONIK_RECORD_INIT;
    size_t count = 0, len, told = 0;
    host h = host_with(config_in(root, "node.id", "1"));
    host_up(&h);
    record.value = value;
    record.value_len = sizeof value;
    for (int empty = 0; empty < 3; count++) {
        int64_t offset;
        ck_assert_uint_lt(count, 300);
        ck_assert_int_eq(chronik_produce_sync(h.node, "t", count == 0 ? -1 : 0, &record, 1, &err, &offset), 0);
        ck_assert_int_eq(chronik_fetch_sync(h.node, "t", 0, offset, NULL, &err, &held[count]), 0);
        empty += !chronik_event_data(held[count], 0, &len);
    }
    for (; chronik_queue_poll(h.queue, 0, &e) == 1; chronik_event_free(e))
        told += strstr(chronik_event_text(e), "FETCHED events hold that memory") != NULL;
    ck_assert(told == 1 || told == 2); /* a very slow machine may need more than the minute between two */
    while (count > 0) chronik_event_free(held[--count]);
    host_end(&h);
}
END_TEST

int main(void) {
    Suite *s = suite_create("node_warnings");
    TCase *t = tcase_create("warnings");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_add_test(t, what_is_open_is_told_with_its_remedy);
    tcase_add_test(t, a_cluster_without_a_secret);
    tcase_add_test(t, a_key_that_can_be_guessed);
    tcase_add_test(t, a_node_says_that_it_is_not_ready);
    tcase_add_test(t, events_that_hold_all_memory_are_named_once);
    tcase_set_timeout(t, 120);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

/* lib/broker/kclient against brokers that the test plays, one response at a time. tests/links/test_client.py has TLS and real brokers. */
#include <check.h>

#include "kclient_world.h"

#define PROPERTIES(...) ((const char *const[]){__VA_ARGS__, NULL})
#define LOGIN(mechanism)                                                                                               \
    "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism, "sasl.username", "a,b", "sasl.password", "pw"
#define NONCE "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"
#define HAS(text, part) ck_assert_msg(strstr(text, part), "%s", text)

static cnk_kclient_call calls[8];
static char finished[64], why[1024]; /* the calls' numbers, in the order of their `done`; the last reason */

static void on_done(cnk_kclient_call *call) {
    sprintf(finished + strlen(finished), "%d", (int)(call - calls));
    snprintf(why, sizeof why, "%s", call->why);
}

static int begin(const char *const *properties) {
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) calls[i] = (cnk_kclient_call){.node = 1, .done = on_done};
    finished[0] = '\0';
    return world_open(properties, NULL);
}

/* ---- the brokers -------------------------------------------------------------------------------------------------- */

/* Returns the API of the oldest request without a response, or -1. */
static int asked(int fd) {
    const fake_socket *s = &world.sockets[fd];
    run(0);
    return !s->closed && s->out_read < s->out_len ? cnk_load_be16(out_bytes[fd] + s->out_read + 4) : -1;
}

static bool has_sent(int fd, const char *text) {
    return memmem(out_bytes[fd], world.sockets[fd].out_len, text, strlen(text)) != NULL;
}

/* Returns false unless that request is next. */
static bool answer(int fd, const cnk_kafka_message *m, const void *value) {
    uint8_t frame[2048];
    cnk_writer w;
    if (asked(fd) != m->api_key) return false;
    const uint8_t *request = out_bytes[fd] + world.sockets[fd].out_read;
    const int version = cnk_load_be16(request + 6);
    world.sockets[fd].out_read += 4 + cnk_load_be32(request);
    cnk_writer_fixed(&w, frame, sizeof frame);
    cnk_write_bytes(&w, request + 4, 8); /* room for the length, and the correlation id */
    if (version >= m->flexible_min) cnk_write_u8(&w, 0);
    ck_assert_int_eq(cnk_kafka_encode(m, version, value, &w), 0);
    cnk_store_be32(frame, (uint32_t)w.len - 4);
    feed(fd, frame, w.len);
    return true;
}

static bool answer_versions(int fd) {
    cnk_api_versions_response_api_version apis[] = {
        {CNK_KAFKA_API_METADATA, 0, 11},         {CNK_KAFKA_API_END_TXN, 1, 3},
        {CNK_KAFKA_API_FIND_COORDINATOR, 0, 99}, {CNK_KAFKA_API_SASL_HANDSHAKE, 0, 1},
        {CNK_KAFKA_API_SASL_AUTHENTICATE, 0, 2}, {10000, 0, 0}};
    return answer(fd, &cnk_api_versions_response_message, &(cnk_api_versions_response){.api_keys = {apis, 6}});
}

/* The topic, if there is one, has the partitions `index` and 0. */
static bool answer_metadata(int fd, const char *cluster, const char *topic, int32_t index) {
    cnk_metadata_response_metadata_response_broker broker = {.node_id = 1, .host = CNK_KAFKA_STRING("one"), .port = 9};
    cnk_metadata_response_metadata_response_partition partitions[] = {
        {.partition_index = index, .leader_id = 1, .leader_epoch = 7}, {.leader_id = -1}};
    cnk_metadata_response_metadata_response_topic t = {.name = cnk_kafka_string_of(topic),
                                                       .partitions = {partitions, 2}};
    const cnk_metadata_response r = {.brokers = {&broker, 1},
                                     .cluster_id = cnk_kafka_string_of(cluster),
                                     .controller_id = 1,
                                     .topics = {&t, topic != NULL},
                                     .cluster_authorized_operations = INT32_MIN};
    return answer(fd, &cnk_metadata_response_message, &r);
}

static bool answer_commit(int fd, int32_t throttle_ms) {
    return answer(fd, &cnk_end_txn_response_message, &(cnk_end_txn_response){.throttle_time_ms = throttle_ms});
}

static bool answer_handshake(int fd) {
    return answer(fd, &cnk_sasl_handshake_response_message, &(cnk_sasl_handshake_response){0});
}

static bool challenge(int fd, const char *text, int64_t lifetime_ms) {
    const cnk_sasl_authenticate_response r = {.auth_bytes = {(const uint8_t *)text, (int32_t)strlen(text)},
                                              .session_lifetime_ms = lifetime_ms};
    return answer(fd, &cnk_sasl_authenticate_response_message, &r);
}

static bool greet(int fd, const char *cluster) { return answer_versions(fd) && answer_metadata(fd, cluster, NULL, 0); }

/* ---- the client --------------------------------------------------------------------------------------------------- */

static void commit(int n) {
    char id[16];
    snprintf(id, sizeof id, "txn%d", n);
    cnk_kclient_send(world.client, &calls[n], &cnk_end_txn_request_message,
                     &(cnk_end_txn_request){.transactional_id = cnk_kafka_string_of(id)});
    memset(id, 0, sizeof id);
}

static void refresh(int n) { cnk_kclient_refresh(world.client, &calls[n], PROPERTIES("t"), 1); }

/* Socket 0 leads to any node, and socket 1 to node 1. */
static void begin_connected(void) {
    ck_assert_int_eq(begin(PROPERTIES("client.id", "tester")), 0);
    refresh(7);
    ck_assert(greet(0, "A") && answer_metadata(0, "A", "t", 1) && has_sent(0, "tester"));
    cnk_kclient_connect(world.client, &calls[6]);
    ck_assert(greet(1, "A"));
    ck_assert_str_eq(finished, "76");
    finished[0] = '\0';
}

START_TEST(requests_overlap_in_order_and_lanes_are_apart) {
    begin_connected();
    world.piece = _i ? 1 : SOCKET_BYTES;
    calls[1].version_max = 2;
    calls[2].lane = 5;
    calls[3].version_min = 4;
    for (int n = 0; n < 4; n++) commit(n);
    ck_assert_str_eq(finished, "");
    ck_assert(greet(2, "A") && has_sent(1, "txn1") && has_sent(2, "txn2") && !has_sent(1, "txn3"));
    HAS(why, "one:9: the broker has no suitable version of EndTxn");
    ck_assert(answer_commit(2, 0) && answer_commit(1, 0) && answer_commit(1, 0));
    ck_assert_str_eq(finished, "3201");
    ck_assert(calls[0].version == 3 && calls[1].version == 2 && !calls[0].status && !calls[1].status &&
              !calls[2].status);
    ck_assert(calls[0].connection == calls[1].connection && calls[0].connection != calls[2].connection);
    ck_assert_int_eq(cnk_kclient_version(world.client, 1, 0, &cnk_fetch_request_message), -1);
}
END_TEST

START_TEST(a_lost_connection_repeats_nothing) {
    begin_connected();
    commit(0);
    run(0);
    world.sockets[1].full = world.sockets[1].cut = true;
    commit(1);
    run(0);
    ck_assert(calls[0].status == CHRONIK_ECLOSED && calls[0].sent && calls[1].status == CHRONIK_ECLOSED &&
              !calls[1].sent);
    commit(2);
    ck_assert(greet(2, "A") && answer_commit(2, 0));
    calls[3].only_connection = calls[0].connection;
    commit(3);
    ck_assert(asked(2) == -1 && calls[3].status == CHRONIK_ECLOSED && !calls[3].sent);
    ck_assert_str_eq(finished, "0123");
}
END_TEST

START_TEST(only_a_sent_request_takes_its_connection_with_it) {
    begin_connected();
    commit(0);
    run(0);
    world.sockets[1].full = true;
    calls[1].timeout_ms = 100;
    commit(1);
    run(99);
    ck_assert_str_eq(finished, "");
    run(1);
    ck_assert(calls[1].status == CHRONIK_ETIMEDOUT && !calls[1].sent && !world.sockets[1].closed);
    ck_assert(!world.sockets[0].closed);
    run(CNK_KCLIENT_TIMEOUT_MS);
    ck_assert(calls[0].status == CHRONIK_ETIMEDOUT && calls[0].sent && world.sockets[1].closed);
    ck_assert_msg(world.sockets[0].closed, "an idle connection outlasts a silent line");
}
END_TEST

START_TEST(cancelled_calls_stay_silent) {
    begin_connected();
    commit(0);
    run(0);
    calls[2].node = 99;
    for (int n = 1; n < 4; n++) commit(n);
    for (int n = 0; n < 3; n++) cnk_kclient_cancel(world.client, &calls[n]);
    ck_assert(answer_commit(1, 0) && !finished[0] && answer_commit(1, 0) && !has_sent(1, "txn1"));
    ck_assert_str_eq(finished, "3");
}
END_TEST

START_TEST(a_quota_delays_requests_and_their_timeouts) {
    begin_connected();
    commit(0);
    commit(1);
    ck_assert(answer_commit(1, 40000));
    commit(2);
    run(39999);
    ck_assert(!has_sent(1, "txn2"));
    run(1);
    ck_assert(answer_commit(1, 0) && answer_commit(1, 0) && !calls[1].status && !calls[2].status);
}
END_TEST

START_TEST(bootstrap_goes_past_dead_and_silent_addresses) {
    begin(PROPERTIES("bootstrap.servers", "down:1, silent,PLAINTEXT://[::1]:3"));
    refresh(0);
    run(0);
    run(15000);
    ck_assert_str_eq(world.sockets[1].host, "::1");
    ck_assert(world.sockets[0].closed && greet(1, "A") && answer_metadata(1, "A", "t", 1) && !calls[0].status);
    world.sockets[1].cut = true;
    run(0);
    refresh(0);
    ck_assert(greet(2, "A"));
    ck_assert_str_eq(world.sockets[2].host, "one");
}
END_TEST

START_TEST(dials_pause_after_a_failure_and_take_turns) {
    begin(PROPERTIES("bootstrap.servers", "down"));
    refresh(0);
    run(0);
    HAS(why, "down:9092: cannot connect");
    for (int n = 0; n < 8; n++) {
        calls[n].lane = (uint32_t)n;
        refresh(n);
    }
    run(49);
    ck_assert_int_eq(world.dials, 1);
    world.jobs_hang = true;
    run(1);
    ck_assert(world.jobs[3] && !world.jobs[4]);
    world.jobs_hang = false;
    run(0);
    run(1000);
    ck_assert_str_eq(finished, "001234567");
}
END_TEST

START_TEST(metadata_and_coordinators_are_learnt) {
    const cnk_find_coordinator_response found = {.node_id = 2, .host = CNK_KAFKA_STRING("two"), .port = 9};
    begin_connected();
    const cnk_kclient_topic *t = cnk_kclient_topic_find(world.client, "t");
    ck_assert(t->partition_count == 2 && t->partitions[0].leader == -1 && t->partitions[1].leader_epoch == 7);
    ck_assert_int_eq(cnk_kclient_controller(world.client), 1);
    cnk_kclient_find_coordinator(world.client, &calls[0], CNK_KCLIENT_TRANSACTION, "x");
    ck_assert(answer(0, &cnk_find_coordinator_response_message, &found));
    ck_assert_str_eq(cnk_kclient_address_of(world.client, 2)->host, "two");
    cnk_kclient_refresh(world.client, &calls[0], NULL, -1);
    ck_assert(answer_metadata(0, "A", "u", 1) && !cnk_kclient_topic_find(world.client, "t"));
    refresh(0);
    ck_assert(answer_metadata(0, "A", "t", _i ? 2 : 0) && calls[0].status == CHRONIK_EPROTO);
}
END_TEST

START_TEST(only_bootstrap_servers_change_the_cluster) {
    begin_connected();
    calls[0].lane = 1;
    commit(0);
    ck_assert(greet(2, "B") && !calls[0].sent);
    HAS(why, "another cluster, B");
    ck_assert_str_eq(cnk_kclient_cluster_id(world.client), "A");
    refresh(1);
    ck_assert(answer_metadata(0, "B", NULL, 0) && world.sockets[1].closed &&
              !cnk_kclient_topic_find(world.client, "t"));
    ck_assert_str_eq(cnk_kclient_cluster_id(world.client), "B");
}
END_TEST

static const struct {
    char bytes[16];
    bool first;
    const char *why;
} nonsense[] = {{"HTTP/1.1 400", true, "not a Kafka broker"},
                {"\x15\x03\x03", true, "speaks TLS"},
                {"\0\0\0\3", false, "malformed"},
                {"\0\0\0\14\0\0\0\77", false, "malformed"},
                {"\0\1\0\1", false, "receive.message.max.bytes"}};

START_TEST(nonsense_ends_the_connection) {
    begin_connected();
    calls[0].lane = nonsense[_i].first;
    commit(0);
    run(0);
    feed(world.socket_count - 1, nonsense[_i].bytes, sizeof nonsense[_i].bytes);
    HAS(why, nonsense[_i].why);
    ck_assert(world.sockets[world.socket_count - 1].closed);
}
END_TEST

START_TEST(a_login_is_renewed_between_requests) {
    begin(PROPERTIES(LOGIN("OAUTHBEARER"), "sasl.oauthbearer.extensions", "a=1, b=2\\,3"));
    calls[0].node = calls[1].node = CNK_KCLIENT_ANY_NODE;
    commit(0);
    ck_assert(answer_versions(0) && answer_handshake(0) && challenge(0, "", 1000) && answer_metadata(0, "A", NULL, 0));
    ck_assert(has_sent(0, "n,,\1auth=Bearer a.b.c\1a=1\1b=2,3\1\1"));
    const size_t before = world.sockets[0].out_len;
    commit(1);
    run(800);
    ck_assert_uint_eq(world.sockets[0].out_len, before);
    ck_assert(answer_commit(0, 0) && answer_handshake(0) && !has_sent(0, "txn1") && challenge(0, "", 1000) &&
              answer_commit(0, 0));
    ck_assert(!calls[1].status && calls[1].connection == calls[0].connection);
}
END_TEST

static const char *const false_brokers[][2] = {{"r=other,s=c2FsdA==,i=4096", NULL},
                                               {"r=" NONCE "x,s=c2FsdA==,i=1", NULL},
                                               {"r=" NONCE "x,s=c2FsdA==,i=2000000000", NULL},
                                               {"", NULL},
                                               {"r=" NONCE "x,s=c2FsdA==,i=4096", ""},
                                               {"r=" NONCE "x,s=c2FsdA==,i=4096", "v=" NONCE "AAAAAAAAAAA="}};

START_TEST(scram_needs_the_proof_of_the_broker) {
    begin(PROPERTIES(LOGIN("scram-sha-256")));
    refresh(0);
    ck_assert(answer_versions(0) && answer_handshake(0) && has_sent(0, "n,,n=a=2Cb,r=") &&
              challenge(0, false_brokers[_i][0], 0));
    ck_assert(false_brokers[_i][1] ? challenge(0, false_brokers[_i][1], 0) : !has_sent(0, ",p="));
    HAS(why, false_brokers[_i][1] ? "failed to prove" : "invalid message");
    ck_assert(calls[0].status == CHRONIK_ECLUSTERAUTH && !calls[0].sent);
}
END_TEST

START_TEST(a_refusal_is_final_and_printable) {
    const cnk_sasl_authenticate_response r = {.error_code = 58, .error_message = CNK_KAFKA_STRING("no\n\33[2J\xff")};
    begin(PROPERTIES("bootstrap.servers", "seed,down", "security.protocol", "sasl_plaintext", "sasl.jaas.config",
                     (PLAIN_MODULE " required username=u password=\"a\\\"b,c:\\\\d\";")));
    refresh(0);
    ck_assert(answer_versions(0) && answer_handshake(0) && has_sent(0, "a\"b,c:\\d") &&
              answer(0, &cnk_sasl_authenticate_response_message, &r));
    HAS(why, "refused (no?"
             "?[2J?)");
}
END_TEST

static const char *const mistakes[][3] = {
    {"ssl.crl.location", "SECRET", "ssl.crl.location is not supported"},
    {"sasl.passwordSECRET", "", "not supported"},
    {"sasl.mechanism", "GSSAPI", "one of: PLAIN"},
    {"sasl.password", "SECRET", "needs sasl.username"},
    {"ssl.endpoint.identification.algorithm", "htps", "https, none"},
    {"bootstrap.servers", "a:0", "HOST:PORT"},
    {"bootstrap.servers", "", "HOST:PORT"},
    {"ssl.key.location", "-----BEGIN SECRET", "name of a file"},
    {"sasl.jaas.config", "my.Module required password=SECRET;", "Java classes"},
    {"sasl.jaas.config", (PLAIN_MODULE " required password=\"SECRET;"), "malformed"},
    {"sasl.jaas.config", (PLAIN_MODULE " required SECRET=1;"), "not supported"},
    {"sasl.jaas.config", (PLAIN_MODULE " required username=u password=SECRET;"), "set security.protocol"}};

START_TEST(mistaken_properties_are_refused) {
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(world_open(PROPERTIES(mistakes[_i][0], mistakes[_i][1]), &err), CHRONIK_EINVAL);
    HAS(err.text, mistakes[_i][2]);
    ck_assert(!strstr(err.text, "SECRET"));
}
END_TEST

static void keep_and_close(cnk_kclient_call *call) {
    call->arg = cnk_kclient_keep(world.client);
    cnk_kclient_close(world.client, on_closed, NULL);
    world.client = NULL;
}

START_TEST(closing_waits_for_jobs_and_a_kept_response_outlives_it) {
    begin_connected();
    world.jobs_hang = true;
    calls[0].done = keep_and_close;
    calls[1].lane = 1;
    refresh(0);
    commit(1);
    ck_assert(answer_metadata(0, "A", "t", 1) && !world.closed && !cnk_kclient_busy(&calls[1]));
    world.jobs_hang = false;
    run(0);
    ck_assert(world.closed && !finished[0] &&
              ((const cnk_metadata_response *)calls[0].response)->cluster_id.data[0] == 'A');
    cnk_kclient_response_free(calls[0].arg);
}
END_TEST

START_TEST(each_allocation_may_fail) {
    for (long n = 0;; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        int rc = begin(PROPERTIES(LOGIN("PLAIN")));
        if (!rc) {
            refresh(0);
            (void)(answer_versions(0) && answer_handshake(0) && challenge(0, "", 0) &&
                   answer_metadata(0, "A", NULL, 0) && answer_metadata(0, "A", "t", 1));
            ck_assert_str_eq(finished, "0");
            rc = calls[0].status;
        }
        const long used = cnk_mem_count() - before;
        cnk_mem_fail_at(-1);
        ck_assert_int_eq(rc, used > n ? CHRONIK_ENOMEM : 0);
        if (!rc) break;
        world_close();
    }
}
END_TEST

START_TEST(each_request_has_its_response) {
    begin(PROPERTIES("client.id", ""));
    for (const cnk_kafka_message *const *m = cnk_kafka_messages; *m; m++) {
        if ((*m)->api_key < 0 || !strstr((*m)->root->name, "Request")) continue;
        ck_assert_str_eq(cnk_kafka_response_to(*m)->root->name + cnk_kafka_name_of_api(*m).len, "Response");
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("kclient");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 300);
    tcase_add_checked_fixture(t, NULL, world_close);
    tcase_add_loop_test(t, requests_overlap_in_order_and_lanes_are_apart, 0, 2);
    tcase_add_test(t, a_lost_connection_repeats_nothing);
    tcase_add_test(t, only_a_sent_request_takes_its_connection_with_it);
    tcase_add_test(t, cancelled_calls_stay_silent);
    tcase_add_test(t, a_quota_delays_requests_and_their_timeouts);
    tcase_add_test(t, bootstrap_goes_past_dead_and_silent_addresses);
    tcase_add_test(t, dials_pause_after_a_failure_and_take_turns);
    tcase_add_loop_test(t, metadata_and_coordinators_are_learnt, 0, 2);
    tcase_add_test(t, only_bootstrap_servers_change_the_cluster);
    tcase_add_loop_test(t, nonsense_ends_the_connection, 0, sizeof nonsense / sizeof *nonsense);
    tcase_add_test(t, a_login_is_renewed_between_requests);
    tcase_add_loop_test(t, scram_needs_the_proof_of_the_broker, 0, sizeof false_brokers / sizeof *false_brokers);
    tcase_add_test(t, a_refusal_is_final_and_printable);
    tcase_add_loop_test(t, mistaken_properties_are_refused, 0, sizeof mistakes / sizeof *mistakes);
    tcase_add_test(t, closing_waits_for_jobs_and_a_kept_response_outlives_it);
    tcase_add_test(t, each_allocation_may_fail);
    tcase_add_test(t, each_request_has_its_response);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

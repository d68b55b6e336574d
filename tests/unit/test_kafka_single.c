/* What one plain node without users, an authorizer or other nodes answers to those who ask for such things. On a fake
 * broker; node 7, topics "a" (3 partitions) and "b". */
#include <check.h>

#include "kafka_client.h"
#include "kafka_fake_broker.h"

static cnk_kafka *kafka;
static client c;

static void setup(void) {
    const cnk_kafka_options options = CNK_KAFKA_OPTIONS_INIT;
    fake_reset();
    ck_assert_int_eq(cnk_kafka_new((cnk_shard *)&fake, &options, &kafka), 0);
    client_open(&c, kafka);
}

static void teardown(void) {
    client_close(&c);
    ck_assert_uint_eq(cnk_kafka_conn_count(kafka), 0);
    ck_assert(cnk_kafka_quiesce(kafka));
    cnk_kafka_free(kafka);
}

static bool is_text(cnk_kafka_string s, const char *text) {
    return s.len == (int32_t)strlen(text) && memcmp(s.data, text, strlen(text)) == 0;
}

#define CALL(KEY, version, in, out) ck_assert(client_call(&c, CNK_KAFKA_API_##KEY, version, in, out))

/* ---- the broker that is meant ----------------------------------------------------------------------------------- */

START_TEST(the_broker_that_is_meant) {
    char here[CNK_UUID_TEXT_SIZE], part[CNK_UUID_TEXT_SIZE] = "";
    cnk_uuid_format(&fake.image.cluster_id, here);
    memcpy(part, here, 5);
    enum { BAD = CNK_KAFKA_INVALID_REQUEST, OTHER = CNK_KAFKA_REBOOTSTRAP_REQUIRED };
    const struct {
        const char *cluster;
        int32_t node;
        int16_t error; /* from version 5 on */
    } rows[] = {{NULL, -1, 0},
                {here, 7, 0},
                {here, 8, OTHER},
                {here, -2, OTHER},
                {"", 7, OTHER},
                {part, 7, OTHER},
                {"AAAAAAAAAAAAAAAAAAAAAA", 7, OTHER},
                {here, -1, BAD},
                {NULL, 7, BAD},
                {NULL, -2, BAD}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (int version = 3; version <= 5; version++) {
            const int16_t error = version < 5 ? 0 : rows[i].error;
            cnk_api_versions_request in = {CNK_KAFKA_STRING("test"), CNK_KAFKA_STRING("1"),
                                           cnk_kafka_string_of(rows[i].cluster), rows[i].node};
            cnk_api_versions_response out;
            CALL(API_VERSIONS, version, &in, &out);
            ck_assert_int_eq(out.error_code, error);
            ck_assert_int_eq(out.api_keys.count, error ? 0 : (int)cnk_kafka_api_count - 2); /* telemetry's */
        }
}
END_TEST

/* ---- other replicas --------------------------------------------------------------------------------------------- */

typedef cnk_alter_partition_reassignments_request_reassignable_partition move;
typedef cnk_alter_partition_reassignments_request_reassignable_topic moves;

static int16_t to_nodes(int version, const int32_t *nodes, int32_t count, const char *text) {
    move m = {0, {(int32_t *)(uintptr_t)nodes, count}};
    moves t = {CNK_KAFKA_STRING("a"), {&m, 1}};
    cnk_alter_partition_reassignments_request in = {1000, true, {&t, 1}};
    cnk_alter_partition_reassignments_response out;
    CALL(ALTER_PARTITION_REASSIGNMENTS, version, &in, &out);
    ck_assert_int_eq(out.error_code, 0);
    ck_assert_int_eq(out.responses.items[0].partitions.count, 1);
    const cnk_alter_partition_reassignments_response_reassignable_partition_response *p =
        out.responses.items[0].partitions.items;
    if (text)
        ck_assert_msg(is_text(p->error_message, text), "%.*s", (int)p->error_message.len, p->error_message.data);
    else
        ck_assert_int_eq(p->error_message.len, -1);
    return p->error_code;
}

START_TEST(reassignments) {
    static const char twice[] = "The manual partition assignment includes the broker 7 more than once.",
                      eight[] = "The manual partition assignment includes broker 8, but no such broker is registered.",
                      two[] = "The manual partition assignment includes broker 2, but no such broker is registered.";
    for (int v = 0; v <= 1; v++) {
        ck_assert_int_eq(to_nodes(v, (int32_t[]){7}, 1, NULL), 0);
        ck_assert_int_eq(to_nodes(v, (int32_t[]){8, 7}, 2, eight), CNK_KAFKA_INVALID_REPLICA_ASSIGNMENT);
        ck_assert_int_eq(to_nodes(v, (int32_t[]){7, 8, 7}, 3, twice), CNK_KAFKA_INVALID_REPLICA_ASSIGNMENT);
        ck_assert_int_eq(to_nodes(v, (int32_t[]){7, 8, 7, 2}, 4, two), CNK_KAFKA_INVALID_REPLICA_ASSIGNMENT);
        ck_assert_int_eq(to_nodes(v, NULL, 0, "The manual partition assignment includes an empty replica list."),
                         CNK_KAFKA_INVALID_REPLICA_ASSIGNMENT);
        ck_assert_int_eq(to_nodes(v, NULL, -1, NULL), CNK_KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
        int32_t self = 7;
        move good = {0, {&self, 1}}, bad[] = {{2, {&self, 1}}, {3, {&self, 1}}, {-1, {&self, 1}}};
        moves topics[] = {{CNK_KAFKA_STRING("nope"), {&good, 1}}, {CNK_KAFKA_STRING("a"), {bad, 3}}};
        cnk_alter_partition_reassignments_request in = {1000, true, {topics, 2}};
        cnk_alter_partition_reassignments_response out;
        CALL(ALTER_PARTITION_REASSIGNMENTS, v, &in, &out);
        ck_assert_int_eq(out.responses.count, 2);
        ck_assert_int_eq(out.responses.items[0].partitions.items[0].error_code, CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        ck_assert_int_eq(out.responses.items[1].partitions.items[0].error_code, 0);
        ck_assert_int_eq(out.responses.items[1].partitions.items[1].error_code, CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        ck_assert_int_eq(out.responses.items[1].partitions.items[2].error_code, CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        in.timeout_ms = 0;
        CALL(ALTER_PARTITION_REASSIGNMENTS, v, &in, &out);
        ck_assert_int_eq(out.error_code, CNK_KAFKA_REQUEST_TIMED_OUT);
        ck_assert_int_eq(out.responses.items[1].partitions.items[0].error_code, CNK_KAFKA_REQUEST_TIMED_OUT);
    }
}
END_TEST

/* ---- users and what they may ------------------------------------------------------------------------------------ */

START_TEST(nobody_signs_in) {
    for (int v = 0; v <= 2; v++) {
        cnk_sasl_handshake_request hand = {CNK_KAFKA_STRING("PLAIN")};
        cnk_sasl_handshake_response back;
        cnk_sasl_authenticate_request in = {{(const uint8_t *)"x", 1}};
        cnk_sasl_authenticate_response out;
        if (v < 2) {
            CALL(SASL_HANDSHAKE, v, &hand, &back);
            ck_assert_int_eq(back.error_code, CNK_KAFKA_ILLEGAL_SASL_STATE);
            ck_assert_int_eq(back.mechanisms.count, 0);
        }
        CALL(SASL_AUTHENTICATE, v, &in, &out);
        ck_assert_int_eq(out.error_code, CNK_KAFKA_ILLEGAL_SASL_STATE);
        ck_assert_int_eq(out.auth_bytes.len, 0);
    }
}
END_TEST

START_TEST(no_authorizer) {
    for (int v = 0; v <= 3; v++) {
        cnk_describe_acls_request look;
        cnk_describe_acls_response seen;
        cnk_create_acls_request_acl_creation rows[] = {{.resource_type = 2, .resource_pattern_type = 3},
                                                       {.resource_pattern_type = 3}};
        cnk_create_acls_request make = {{rows, 2}};
        cnk_create_acls_response made;
        cnk_delete_acls_request_delete_acls_filter filters[3];
        cnk_delete_acls_request unmake = {{filters, 3}};
        cnk_delete_acls_response unmade;
        cnk_kafka_defaults(cnk_describe_acls_request_message.root, &look);
        memset(filters, 0, sizeof filters);
        for (int i = 0; i < 3; i++) filters[i].pattern_type_filter = 3;
        CALL(DESCRIBE_ACLS, v, &look, &seen);
        ck_assert_int_eq(seen.error_code, CNK_KAFKA_SECURITY_DISABLED);
        ck_assert(is_text(seen.error_message, "No Authorizer is configured on the broker"));
        ck_assert_int_eq(seen.resources.count, 0);
        CALL(CREATE_ACLS, v, &make, &made);
        ck_assert_int_eq(made.results.count, 2);
        ck_assert_int_eq(made.results.items[1].error_code, CNK_KAFKA_SECURITY_DISABLED);
        CALL(DELETE_ACLS, v, &unmake, &unmade);
        ck_assert_int_eq(unmade.filter_results.count, 3);
        ck_assert_int_eq(unmade.filter_results.items[2].error_code, CNK_KAFKA_SECURITY_DISABLED);
        ck_assert_int_eq(unmade.filter_results.items[2].matching_acls.count, 0);
    }
}
END_TEST

START_TEST(no_users) {
    cnk_describe_user_scram_credentials_request_user_name names[] = {
        {CNK_KAFKA_STRING("x")}, {CNK_KAFKA_STRING("")}, {CNK_KAFKA_STRING("x")}};
    cnk_describe_user_scram_credentials_request in = {{names, 3}};
    cnk_describe_user_scram_credentials_response out;
    CALL(DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &in, &out);
    ck_assert_int_eq(out.error_code, 0);
    ck_assert_int_eq(out.results.count, 2);
    ck_assert_int_eq(out.results.items[0].error_code, CNK_KAFKA_DUPLICATE_RESOURCE);
    ck_assert_int_eq(out.results.items[1].error_code, CNK_KAFKA_RESOURCE_NOT_FOUND);
    in.users.items = NULL;
    for (in.users.count = -1; in.users.count <= 0; in.users.count++) {
        CALL(DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &in, &out);
        ck_assert_int_eq(out.error_code, 0);
        ck_assert_int_eq(out.results.count, 0);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("kafka_single");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, the_broker_that_is_meant);
    tcase_add_test(t, reassignments);
    tcase_add_test(t, nobody_signs_in);
    tcase_add_test(t, no_authorizer);
    tcase_add_test(t, no_users);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

/* kafka: rights. Every API has one, and nothing begins for those who have none, whatever they ask; ACLs come, are seen, and go. On a fake broker. */
#include <check.h>

#include "../oracle/random_message.h"
#include "kafka_client.h"
#include "kafka_fake_broker.h"

static cnk_kafka *kafka;
static client c;
static cnk_authorizer authorizer;
static size_t refused, changed;
static char last[512];

static void on_audit(void *arg, const cnk_audit *e) {
    (void)arg;
    refused += strcmp(e->event, "refused") == 0;
    changed += strcmp(e->event, "changed") == 0;
    snprintf(last, sizeof last, "%s %s %s %.*s: %.*s", e->event, e->action, e->resource, (int)e->name.len, e->name.p,
             (int)e->detail.len, e->detail.p ? e->detail.p : "");
}

static void open_as(const char *super_users) {
    cnk_kafka_options options = CNK_KAFKA_OPTIONS_INIT;
    fake_reset();
    refused = changed = 0;
    authorizer = (cnk_authorizer){.enforced = true, .super_users = super_users, .audit = on_audit};
    options.authorizer = &authorizer;
    ck_assert_int_eq(cnk_kafka_new((cnk_shard *)&fake, &options, &kafka), 0);
    client_open(&c, kafka);
}

static void close_all(void) {
    client_close(&c);
    while (!cnk_kafka_quiesce(kafka)) fake_watches_off();
    cnk_kafka_free(kafka);
}

/* ---- the table ---------------------------------------------------------------------------------------------------- */

/* Whoever adds an API says what it needs (apis.c); that it needs nothing is the exception. */
START_TEST(each_api_has_a_right) {
    static const int16_t free_ones[] = {CNK_KAFKA_API_API_VERSIONS,
                                        CNK_KAFKA_API_SASL_HANDSHAKE,
                                        CNK_KAFKA_API_SASL_AUTHENTICATE,
                                        CNK_KAFKA_API_DESCRIBE_CLUSTER,
                                        CNK_KAFKA_API_CREATE_DELEGATION_TOKEN,
                                        CNK_KAFKA_API_RENEW_DELEGATION_TOKEN,
                                        CNK_KAFKA_API_EXPIRE_DELEGATION_TOKEN,
                                        CNK_KAFKA_API_DESCRIBE_DELEGATION_TOKEN,
                                        CNK_KAFKA_API_GET_TELEMETRY_SUBSCRIPTIONS,
                                        CNK_KAFKA_API_PUSH_TELEMETRY};
    for (size_t i = 0; i < cnk_kafka_api_count; i++) {
        const cnk_kafka_api *api = &cnk_kafka_apis[i];
        bool is_free = false;
        for (size_t f = 0; f < sizeof free_ones / sizeof *free_ones; f++) is_free |= free_ones[f] == api->key;
        ck_assert_msg(is_free == (api->needs.resource == 0), "%s", api->request->root->name);
        ck_assert_msg(is_free == (api->needs.right == 0), "%s", api->request->root->name);
    }
}
END_TEST

/* ---- nobody may do anything --------------------------------------------------------------------------------------- */

/* The broker itself looks at topics, where it finds their partitions; lists leave out what they have found. */
static bool broker_looks(int16_t key) {
    static const int16_t keys[] = {CNK_KAFKA_API_PRODUCE,        CNK_KAFKA_API_FETCH,
                                   CNK_KAFKA_API_LIST_OFFSETS,   CNK_KAFKA_API_OFFSET_FOR_LEADER_EPOCH,
                                   CNK_KAFKA_API_DELETE_RECORDS, CNK_KAFKA_API_DESCRIBE_PRODUCERS,
                                   CNK_KAFKA_API_LIST_GROUPS,    CNK_KAFKA_API_LIST_TRANSACTIONS};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (keys[i] == key) return true;
    return false;
}

START_TEST(nothing_begins_for_those_without_rights) {
    cnk_rng rng;
    cnk_arena arena;
    size_t answers = 0;
    cnk_rng_seed(&rng, 5);
    cnk_arena_init(&arena, 4096, 0);
    open_as("");
    for (size_t i = 0; i < cnk_kafka_api_count; i++) {
        const cnk_kafka_api *api = &cnk_kafka_apis[i];
        if (api->needs.resource == 0 || broker_looks(api->key)) continue;
        for (int n = 0; n < 40 * (api->version_max - api->version_min + 1); n++) {
            const int version = api->version_min + n % (api->version_max - api->version_min + 1);
            void *request = cnk_arena_alloc(&arena, api->request->root->size);
            void *answer = cnk_arena_alloc(&arena, api->response->root->size);
            fake.wait = true; /* what begins is still there */
            random_struct(&rng, &arena, api->request->root, version, request);
            const bool answered = client_call(&c, api->key, version, request, answer);
            ck_assert_msg(fake.waiting_count == 0, "%s %d", api->request->root->name, version);
            answers += answered;
            if (answered) continue;
            client_close(&c); /* what makes no sense closes the connection */
            client_open(&c, kafka);
        }
        cnk_arena_reset(&arena);
    }
    ck_assert_uint_gt(answers, 2000);
    ck_assert_uint_gt(refused, 2000);
    ck_assert_uint_eq(changed, 0);
    close_all();
    cnk_arena_free(&arena);
}
END_TEST

/* ---- ACLs --------------------------------------------------------------------------------------------------------- */

static cnk_create_acls_request_acl_creation read_of(const char *topic) {
    return (cnk_create_acls_request_acl_creation){CNK_RESOURCE_TOPIC,    cnk_kafka_string_of(topic),
                                                  CNK_PATTERN_LITERAL,   CNK_KAFKA_STRING("User:bob"),
                                                  CNK_KAFKA_STRING("*"), CNK_RIGHT_READ,
                                                  CNK_PERMISSION_ALLOW};
}

START_TEST(acls_are_made_one_by_one) {
    cnk_create_acls_request_acl_creation rows[] = {read_of("a"), read_of(""), read_of("b"), read_of("c"), read_of("d")};
    cnk_create_acls_request in = {{rows, 5}};
    cnk_create_acls_response out;
    rows[2].principal = CNK_KAFKA_STRING("bob");
    rows[3].host = CNK_KAFKA_STRING("10.0.0.0/33");
    open_as(" User:x; User:ANONYMOUS ;");
    ck_assert(client_call(&c, CNK_KAFKA_API_CREATE_ACLS, 3, &in, &out));
    static const int16_t errors[] = {0, CNK_KAFKA_INVALID_REQUEST, CNK_KAFKA_INVALID_REQUEST, CNK_KAFKA_INVALID_REQUEST,
                                     0};
    ck_assert_int_eq(out.results.count, 5);
    for (int i = 0; i < 5; i++) {
        ck_assert_int_eq(out.results.items[i].error_code, errors[i]);
        ck_assert_int_eq(out.results.items[i].error_message.len > 0, errors[i] != 0);
    }
    ck_assert_uint_eq(fake.acls_changed, 2);
    fake.part_error = CHRONIK_ENOTCONTROLLER;
    ck_assert(client_call(&c, CNK_KAFKA_API_CREATE_ACLS, 3, &in, &out));
    ck_assert_int_eq(out.results.items[0].error_code, CNK_KAFKA_NOT_CONTROLLER);
    ck_assert_int_eq(out.results.items[1].error_code, CNK_KAFKA_INVALID_REQUEST);
    close_all();
}
END_TEST

/* What the image has: n ACLs to read topics a, b, … */
static cnk_meta_acls *give(size_t n) {
    cnk_meta_acls *acls = calloc(1, sizeof *acls + n * sizeof acls->at[0]);
    for (size_t i = 0; i < n; i++) {
        cnk_meta_acl *a = calloc(1, sizeof *a + 1);
        a->texts[0] = (char)('a' + i);
        a->acl = (cnk_acl){CNK_RESOURCE_TOPIC, CNK_PATTERN_LITERAL, CNK_RIGHT_READ, CNK_PERMISSION_ALLOW,
                           {a->texts, 1},      {"User:bob", 8},     {"*", 1}};
        acls->at[acls->count++] = a;
    }
    fake.image.acls = acls;
    return acls;
}

static void take(cnk_meta_acls *acls) {
    for (size_t i = 0; i < acls->count; i++) free(acls->at[i]);
    free(acls);
    fake.image.acls = NULL;
}

START_TEST(acls_are_seen_and_deleted) {
    cnk_describe_acls_request look = {.resource_type_filter = CNK_RESOURCE_ANY,
                                      .resource_name_filter = CNK_KAFKA_STRING_NULL,
                                      .pattern_type_filter = CNK_PATTERN_ANY,
                                      .principal_filter = CNK_KAFKA_STRING_NULL,
                                      .host_filter = CNK_KAFKA_STRING_NULL,
                                      .operation = CNK_RIGHT_ANY,
                                      .permission_type = CNK_PERMISSION_ANY};
    cnk_describe_acls_response seen;
    cnk_delete_acls_request_delete_acls_filter filters[2] = {{.resource_type_filter = CNK_RESOURCE_TOPIC,
                                                              .resource_name_filter = CNK_KAFKA_STRING("b"),
                                                              .pattern_type_filter = CNK_PATTERN_LITERAL,
                                                              .principal_filter = CNK_KAFKA_STRING_NULL,
                                                              .host_filter = CNK_KAFKA_STRING_NULL,
                                                              .operation = CNK_RIGHT_ANY,
                                                              .permission_type = CNK_PERMISSION_ANY}};
    cnk_delete_acls_request unmake = {{filters, 2}};
    cnk_delete_acls_response gone;
    open_as("User:ANONYMOUS");
    cnk_meta_acls *acls = give(3);
    ck_assert(client_call(&c, CNK_KAFKA_API_DESCRIBE_ACLS, 3, &look, &seen));
    ck_assert_int_eq(seen.error_code, 0);
    ck_assert_int_eq(seen.resources.count, 3);
    ck_assert_int_eq(seen.resources.items[1].acls.count, 1);
    filters[1] = filters[0];
    filters[1].resource_name_filter = CNK_KAFKA_STRING("x");
    for (int wait = 0; wait < 2; wait++) {
        fake.wait = wait;
        client_send(&c, CNK_KAFKA_API_DELETE_ACLS, 3, 9, &unmake);
        while (fake.waiting_count > 0) fake_complete(0);
        client_drain(&c, SIZE_MAX);
        cnk_reader body;
        ck_assert_int_eq(client_next(&c, &body), 9);
        ck_assert(client_decode(&c, CNK_KAFKA_API_DELETE_ACLS, 3, &body, &gone));
        ck_assert_int_eq(gone.filter_results.count, 2);
        ck_assert_int_eq(gone.filter_results.items[0].matching_acls.count, 1);
        ck_assert_int_eq(gone.filter_results.items[1].matching_acls.count, 0);
    }
    ck_assert_uint_eq(fake.acls_changed, 2);
    take(acls);
    close_all();
}
END_TEST

/* ---- topics ------------------------------------------------------------------------------------------------------- */

START_TEST(metadata_shows_what_he_may_see) {
    cnk_metadata_request_metadata_request_topic names[] = {
        {.name = CNK_KAFKA_STRING("a")}, {.name = CNK_KAFKA_STRING("b")}, {.name = CNK_KAFKA_STRING("c")}};
    cnk_metadata_request in;
    cnk_metadata_response out;
    open_as("");
    cnk_meta_acls *acls = give(1);
    acls->at[0]->acl.principal = (cnk_text){"User:ANONYMOUS", 14};
    cnk_kafka_defaults(cnk_metadata_request_message.root, &in);
    in.allow_auto_topic_creation = true;
    in.topics.count = -1;
    ck_assert(client_call(&c, CNK_KAFKA_API_METADATA, 9, &in, &out));
    ck_assert_int_eq(out.topics.count, 1);
    in.topics.items = names;
    in.topics.count = 3;
    ck_assert(client_call(&c, CNK_KAFKA_API_METADATA, 9, &in, &out));
    ck_assert_int_eq(out.topics.count, 3);
    ck_assert_int_eq(out.topics.items[0].error_code, 0);
    for (int i = 1; i < 3; i++) { /* whether or not it is there */
        ck_assert_int_eq(out.topics.items[i].error_code, CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED);
        ck_assert(cnk_uuid_is_zero(&out.topics.items[i].topic_id));
    }
    /* What is remembered of a topic ends with the version of the metadata. */
    acls->at[0]->acl.right = CNK_RIGHT_ALTER_CONFIGS;
    fake.image.version++;
    ck_assert(client_call(&c, CNK_KAFKA_API_METADATA, 9, &in, &out));
    ck_assert_int_eq(out.topics.items[0].error_code, CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    take(acls);
    close_all();
}
END_TEST

int main(void) {
    Suite *s = suite_create("kafka_rights");
    TCase *t = tcase_create("rights");
    tcase_set_timeout(t, 120);
    tcase_add_test(t, each_api_has_a_right);
    tcase_add_test(t, nothing_begins_for_those_without_rights);
    tcase_add_test(t, acls_are_made_one_by_one);
    tcase_add_test(t, acls_are_seen_and_deleted);
    tcase_add_test(t, metadata_shows_what_he_may_see);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

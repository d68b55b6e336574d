/* Logging in on a connection that wants it, on a fake broker: what is taken before, each mechanism, tokens with and without headers,
 * and what ends the connection. */
#include <check.h>

#include "platform/auth/hash.h"
#include "kafka_client.h"
#include "kafka_fake_broker.h"
#include "login_world.h"

static cnk_kafka *kafka;
static client c;
static cnk_kafka_door door;
static char answer[2048]; /* the last token of the server */
static size_t answer_len;
static int64_t lifetime_ms; /* that came with it */

static void open_one(void) {
    client_open(&c, kafka);
    door = login_door;
    cnk_kafka_conn_door(c.conn, &door);
}

static void setup(void) {
    cnk_kafka_options options = CNK_KAFKA_OPTIONS_INIT;
    login_options(&options);
    fake_reset();
    ck_assert_int_eq(cnk_kafka_new((cnk_shard *)&fake, &options, &kafka), 0);
    open_one();
}

static void teardown(void) {
    client_close(&c);
    (void)login_run();
    ck_assert_uint_eq(cnk_kafka_conn_count(kafka), 0);
    ck_assert(cnk_kafka_quiesce(kafka));
    cnk_kafka_free(kafka);
}

static void again(void) {
    client_close(&c);
    open_one();
}

static bool is_closed(void) { return cnk_kafka_conn_wants(c.conn) == CNK_CONN_CLOSE; }

/* ---- a client ---------------------------------------------------------------------------------------------------- */

static int16_t shake(int version, const char *mechanism) {
    cnk_sasl_handshake_request in = {cnk_kafka_string_of(mechanism)};
    cnk_sasl_handshake_response out;
    ck_assert(client_call(&c, CNK_KAFKA_API_SASL_HANDSHAKE, version, &in, &out));
    ck_assert_int_eq(out.mechanisms.count, cnk_kafka_conn_locked(c.conn) ? 3 : 0);
    return out.error_code;
}

static void take_answer(const void *p, int64_t len) {
    answer_len = len > 0 ? (size_t)len : 0;
    if (answer_len > 0) memcpy(answer, p, answer_len);
    answer[answer_len] = '\0';
}

static int16_t say_bytes(const void *token, size_t len) {
    cnk_sasl_authenticate_request in = {{token, (int32_t)len}};
    cnk_sasl_authenticate_response out;
    cnk_reader body;
    client_send(&c, CNK_KAFKA_API_SASL_AUTHENTICATE, 2, 5, &in);
    (void)login_run();
    client_drain(&c, SIZE_MAX);
    ck_assert_int_eq(client_next(&c, &body), 5);
    ck_assert(client_decode(&c, CNK_KAFKA_API_SASL_AUTHENTICATE, 2, &body, &out));
    lifetime_ms = out.session_lifetime_ms;
    take_answer(out.auth_bytes.data, out.auth_bytes.len);
    return out.error_code;
}

/* Without a header, a byte at a time. False: the connection is closed instead of an answer. */
static bool say_bare(const void *token, size_t len) {
    uint8_t bytes[2048];
    cnk_store_be32(bytes, (uint32_t)len);
    memcpy(bytes + 4, token, len);
    ck_assert_uint_eq(client_feed(&c, bytes, len + 4, 1), len + 4);
    (void)login_run();
    client_drain(&c, SIZE_MAX);
    if (is_closed()) return false;
    ck_assert_uint_ge(c.in_len - c.in_at, 4);
    const uint32_t n = cnk_load_be32(c.in + c.in_at);
    ck_assert_uint_eq(c.in_len - c.in_at, n + 4u);
    take_answer(c.in + c.in_at + 4, n);
    c.in_at = c.in_len;
    return true;
}

/* The client's last message for alice, whose first was "n=alice,r=abc", in `text`. */
static size_t prove(cnk_mechanism mechanism, const char *password, char text[1024]) {
    uint8_t salted[64], key[64], stored[64], sign[64];
    char said[3072], nonce[512], salt[256], proof[128];
    unsigned iterations = 0;
    ck_assert_int_eq(sscanf(answer, "r=%500[^,],s=%250[^,],i=%u", nonce, salt, &iterations), 3);
    ck_assert_int_eq(strncmp(nonce, "abc", 3), 0);
    cnk_credential with = {.mechanism = mechanism, .iterations = iterations, .salt_len = 16};
    ck_assert(cnk_auth_unbase64((cnk_text){salt, strlen(salt)}, with.salt, 16));
    const size_t len = cnk_mechanism_bytes(mechanism);
    int rc = cnk_auth_salted(&with, (cnk_text){password, strlen(password)}, salted);
    rc |= cnk_auth_hmac(mechanism, (cnk_text){(char *)salted, len}, (cnk_text){"Client Key", 10}, key);
    rc |= cnk_auth_hash(mechanism, key, len, stored);
    snprintf(said, sizeof said, "n=alice,r=abc,%s,c=biws,r=%s", answer, nonce);
    rc |= cnk_auth_hmac(mechanism, (cnk_text){(char *)stored, len}, (cnk_text){said, strlen(said)}, sign);
    ck_assert_int_eq(rc, 0);
    for (size_t i = 0; i < len; i++) key[i] ^= sign[i];
    (void)cnk_auth_base64(key, len, proof, sizeof proof);
    return (size_t)snprintf(text, 1024, "c=biws,r=%s,p=%s", nonce, proof);
}

/* The client is told the door's address. */
static void assert_open(void) {
    cnk_metadata_request in;
    cnk_metadata_response out;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &in);
    ck_assert(!cnk_kafka_conn_locked(c.conn));
    ck_assert(client_call(&c, CNK_KAFKA_API_METADATA, 9, &in, &out));
    ck_assert_int_eq(out.brokers.items[0].port, 9093);
    ck_assert_int_eq(strncmp(out.brokers.items[0].host.data, "broker.example", 14), 0);
    ck_assert_uint_eq(c.conn->principal.len, 10);
    ck_assert_mem_eq(c.conn->principal.p, "User:alice", 10);
}

/* ---- what works -------------------------------------------------------------------------------------------------- */

START_TEST(plain) {
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    ck_assert_int_eq(say_bytes("\0alice\0secret", 13), 0);
    ck_assert_uint_eq(answer_len, 0);
    assert_open();
    ck_assert_int_eq(shake(1, "PLAIN"), CNK_KAFKA_ILLEGAL_SASL_STATE); /* it is over, and nothing is closed for it */
    assert_open();
}
END_TEST

START_TEST(scram) {
    char text[1024];
    for (int m = CNK_SCRAM_SHA_256; m <= CNK_SCRAM_SHA_512; m++) {
        again();
        ck_assert_int_eq(shake(1, cnk_mechanism_name((cnk_mechanism)m)), 0);
        ck_assert_int_eq(say_bytes("n,,n=alice,r=abc", 16), 0);
        ck_assert_int_eq(say_bytes(text, prove((cnk_mechanism)m, "secret", text)), 0);
        ck_assert_int_eq(strncmp(answer, "v=", 2), 0);
        assert_open();
    }
}
END_TEST

START_TEST(tokens_without_headers) {
    char text[1024];
    ck_assert_int_eq(shake(0, "PLAIN"), 0);
    ck_assert(say_bare("\0alice\0secret", 13));
    ck_assert_uint_eq(answer_len, 0);
    assert_open();
    again();
    ck_assert_int_eq(shake(0, "SCRAM-SHA-256"), 0);
    ck_assert(say_bare("n,,n=alice,r=abc", 16));
    ck_assert(say_bare(text, prove(CNK_SCRAM_SHA_256, "secret", text)));
    assert_open();
    again();
    ck_assert_int_eq(shake(0, "PLAIN"), 0);
    ck_assert(!say_bare("\0alice\0wrong", 12));
    again();
    ck_assert_int_eq(shake(0, "PLAIN"), 0);
    ck_assert(!say_bare("", 0));
    again();
    ck_assert_int_eq(shake(0, "PLAIN"), 0);
    ck_assert_uint_gt(client_feed(&c, "\0\1\0\0", 4, 1), 0); /* 64 KiB */
    ck_assert(is_closed());
}
END_TEST

/* ---- what does not ----------------------------------------------------------------------------------------------- */

static void assert_told(const char *word) {
    char text[CNK_KAFKA_REFUSED_TEXT];
    ck_assert(is_closed());
    ck_assert(cnk_kafka_conn_refused(c.conn, text, sizeof text));
    ck_assert_msg(strstr(text, word) != NULL, "%s", text);
}

START_TEST(a_wrong_password) {
    char text[1024];
    ck_assert_int_eq(shake(1, "SCRAM-SHA-256"), 0);
    ck_assert_int_eq(say_bytes("n,,n=alice,r=abc", 16), 0);
    ck_assert_int_eq(say_bytes(text, prove(CNK_SCRAM_SHA_256, "Secret", text)), CNK_KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert_uint_eq(answer_len, 0);
    assert_told("'alice' with SCRAM-SHA-256");
    again();
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    cnk_sasl_authenticate_request in = {{(const uint8_t *)"\0\1bob\0secret", 12}};
    client_send(&c, CNK_KAFKA_API_SASL_AUTHENTICATE, 0, 5, &in);
    ck_assert_int_eq(cnk_kafka_conn_wants(c.conn) & CNK_CONN_SEND, 0);
    ck_assert_int_eq(login_run(), 100000000); /* the answer waits */
    client_drain(&c, SIZE_MAX);
    assert_told("'.bob' with PLAIN");
}
END_TEST

START_TEST(requests_out_of_turn) {
    cnk_metadata_request metadata;
    cnk_sasl_authenticate_request token = {{(const uint8_t *)"x", 1}};
    cnk_sasl_authenticate_response out;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &metadata);
    client_send(&c, CNK_KAFKA_API_METADATA, 9, 1, &metadata);
    assert_told("Metadata without a login");
    again();
    ck_assert_int_eq(shake(1, "GSSAPI"), CNK_KAFKA_UNSUPPORTED_SASL_MECHANISM);
    ck_assert(is_closed());
    again();
    ck_assert(client_call(&c, CNK_KAFKA_API_SASL_AUTHENTICATE, 0, &token, &out));
    ck_assert_int_eq(out.error_code, CNK_KAFKA_ILLEGAL_SASL_STATE);
    ck_assert(is_closed());
    again();
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    ck_assert_int_eq(shake(1, "PLAIN"), CNK_KAFKA_ILLEGAL_SASL_STATE);
    ck_assert(is_closed());
    again();
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    client_send(&c, CNK_KAFKA_API_METADATA, 9, 1, &metadata);
    assert_told("Metadata without a login");
}
END_TEST

/* 512 KiB and a byte, and that before a login alone. */
START_TEST(large_frames_come_later) {
    static const uint8_t head[] = {0, 8, 0, 1, 0, 18, 0, 3};
    ck_assert_uint_gt(client_feed(&c, head, sizeof head, 0), 0);
    ck_assert(is_closed());
    again();
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    ck_assert_int_eq(say_bytes("\0alice\0secret", 13), 0);
    ck_assert_uint_eq(client_feed(&c, head, sizeof head, 0), sizeof head);
    ck_assert(!is_closed());
}
END_TEST

START_TEST(closed_while_it_is_hashed) {
    cnk_sasl_authenticate_request in = {{(const uint8_t *)"\0alice\0secret", 13}};
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    client_send(&c, CNK_KAFKA_API_SASL_AUTHENTICATE, 2, 5, &in);
    client_close(&c);
    ck_assert_uint_eq(cnk_kafka_conn_count(kafka), 1);
    (void)login_run();
    ck_assert_uint_eq(cnk_kafka_conn_count(kafka), 0);
    open_one();
}
END_TEST

/* A whole login, with the nth allocation failing: it works, or the connection is closed. */
START_TEST(each_allocation_fails) {
    cnk_sasl_handshake_request shakes = {CNK_KAFKA_STRING("PLAIN")};
    cnk_sasl_authenticate_request says = {{(const uint8_t *)"\0alice\0secret", 13}};
    bool whole = false;
    for (long n = 0; !whole; n++) {
        cnk_writer first, second;
        again();
        client_frame(&first, CNK_KAFKA_API_SASL_HANDSHAKE, 1, 1, &shakes);
        client_frame(&second, CNK_KAFKA_API_SASL_AUTHENTICATE, 2, 2, &says);
        cnk_mem_fail_at(n);
        (void)client_feed(&c, first.data, first.len, 0);
        client_drain(&c, SIZE_MAX);
        if (!is_closed()) (void)client_feed(&c, second.data, second.len, 0);
        (void)login_run();
        cnk_mem_fail_at(-1);
        client_drain(&c, SIZE_MAX);
        whole = !cnk_kafka_conn_locked(c.conn);
        ck_assert(whole || is_closed());
        cnk_writer_free(&first);
        cnk_writer_free(&second);
        ck_assert_int_lt(n, 50);
    }
}
END_TEST

/* ---- logins that expire ------------------------------------------------------------------------------------------ */

#define SECOND_NS UINT64_C(1000000000)

static void log_in_for_a_second(void) {
    for (int m = 0; m < CNK_MECHANISM_COUNT; m++) door.login_valid_ms[m] = 1000;
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    ck_assert_int_eq(say_bytes("\0alice\0secret", 13), 0);
    ck_assert_int_eq(lifetime_ms, 1000);
}

START_TEST(a_login_is_renewed_or_expires) {
    cnk_metadata_request metadata;
    for (uint64_t i = 0; i < 3; i++) {
        if (i == 2) fake.now_ns += SECOND_NS; /* it comes late, as an idle client's does */
        log_in_for_a_second();
        fake.now_ns += SECOND_NS - 1;
        assert_open();
    }
    ck_assert_int_eq(shake(0, "PLAIN"), CNK_KAFKA_ILLEGAL_SASL_STATE);
    fake.now_ns += 1;
    cnk_kafka_defaults(cnk_metadata_request_message.root, &metadata);
    client_send(&c, CNK_KAFKA_API_METADATA, 9, 1, &metadata);
    assert_told("Metadata after its login had expired");
}
END_TEST

START_TEST(a_renewal_keeps_user_and_mechanism) {
    static const char *const tokens[] = {"\0carol\0secret", "\0alice\0Secret"};
    char text[1024];
    for (size_t i = 0; i < 2; i++, again()) {
        log_in_for_a_second();
        ck_assert_int_eq(shake(1, "PLAIN"), 0);
        ck_assert_int_eq(say_bytes(tokens[i], 13), CNK_KAFKA_SASL_AUTHENTICATION_FAILED);
        assert_told("could not log in");
    }
    log_in_for_a_second();
    ck_assert_int_eq(shake(1, "SCRAM-SHA-256"), 0);
    ck_assert_int_eq(say_bytes("n,,n=alice,r=abc", 16), 0);
    ck_assert_int_eq(say_bytes(text, prove(CNK_SCRAM_SHA_256, "secret", text)), CNK_KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert(is_closed());
}
END_TEST

START_TEST(the_longest_login_does_not_overflow) {
    for (int m = 0; m < CNK_MECHANISM_COUNT; m++) door.login_valid_ms[m] = INT64_MAX;
    ck_assert_int_eq(shake(1, "PLAIN"), 0);
    ck_assert_int_eq(say_bytes("\0alice\0secret", 13), 0);
    ck_assert(lifetime_ms > 0 && lifetime_ms < INT64_MAX / 1000000);
    fake.now_ns += 86400 * SECOND_NS;
    assert_open();
}
END_TEST

int main(void) {
    Suite *s = suite_create("kafka_login");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 60);
    tcase_add_test(t, plain);
    tcase_add_test(t, scram);
    tcase_add_test(t, tokens_without_headers);
    tcase_add_test(t, a_wrong_password);
    tcase_add_test(t, requests_out_of_turn);
    tcase_add_test(t, large_frames_come_later);
    tcase_add_test(t, closed_while_it_is_hashed);
    tcase_add_test(t, each_allocation_fails);
    tcase_add_test(t, a_login_is_renewed_or_expires);
    tcase_add_test(t, a_renewal_keeps_user_and_mechanism);
    tcase_add_test(t, the_longest_login_does_not_overflow);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

/* The rates of a connection, its labels, and the rows that nodes exchange. */
#include <check.h>

#include "node/admin_routes/connection_rows.h"

#define OPENED_NS UINT64_C(777000000123)
#define AT_MS(ms) (OPENED_NS + UINT64_C(1000000) * (ms))

static uint64_t per_s(const cnk_net_traffic *t, uint64_t ms) {
    return cnk_net_traffic_rates(t, AT_MS(ms)).per_100_s[CNK_NET_SENT] / 100;
}

START_TEST(a_steady_rate_is_right_at_every_moment) {
    cnk_net_traffic t = cnk_net_traffic_begin(OPENED_NS);

    for (uint64_t ms = 0; ms < 60000; ms++) {
        if (ms >= 1000) ck_assert_uint_eq(per_s(&t, ms), 3000);
        cnk_net_traffic_add(&t, CNK_NET_SENT, 3, AT_MS(ms));
    }

    const cnk_net_rates rates = cnk_net_traffic_rates(&t, AT_MS(60000));
    ck_assert(rates.age_ms == 60000 && !rates.per_100_s[CNK_NET_RECEIVED] && !rates.per_100_s[CNK_NET_REQUESTS]);
}
END_TEST

START_TEST(a_greeting_is_no_flood) {
    cnk_net_traffic t = cnk_net_traffic_begin(OPENED_NS);
    cnk_net_traffic_add(&t, CNK_NET_SENT, 500, OPENED_NS);

    ck_assert_uint_eq(per_s(&t, 0), 500);
    ck_assert_uint_eq(per_s(&t, 1000), 500);
    ck_assert_uint_eq(per_s(&t, 2000), 250);
    ck_assert_uint_eq(cnk_net_traffic_rates(&t, OPENED_NS - 1).age_ms, 0); /* another shard's clock may lag */
}
END_TEST

START_TEST(a_burst_counts_for_five_to_ten_seconds) {
    for (uint64_t burst_ms = 0; burst_ms < 20000; burst_ms += 499) {
        cnk_net_traffic t = cnk_net_traffic_begin(OPENED_NS);
        cnk_net_traffic_add(&t, CNK_NET_SENT, 1000000, AT_MS(burst_ms));

        ck_assert_uint_ge(per_s(&t, burst_ms + 5000), 100000);
        ck_assert_uint_eq(per_s(&t, burst_ms + 10000), 0);
    }
}
END_TEST

START_TEST(old_traffic_does_not_return_after_a_pause) {
    cnk_net_traffic t = cnk_net_traffic_begin(OPENED_NS);
    cnk_net_traffic_add(&t, CNK_NET_SENT, 1000000, AT_MS(1000));
    cnk_net_traffic_add(&t, CNK_NET_SENT, 1000000, AT_MS(6000));

    cnk_net_traffic_add(&t, CNK_NET_SENT, 800, AT_MS(3602000));
    ck_assert_uint_eq(per_s(&t, 3603000), 100);
}
END_TEST

START_TEST(a_label_follows_its_text) {
    static const char long_text[1000] = "x";
    cnk_net_label label = {0};

    cnk_net_label_set(&label, cnk_text_of("one"));
    const char *first = label.p;
    cnk_net_label_set(&label, cnk_text_of("one"));
    ck_assert(label.p == first);

    cnk_net_label_set(&label, cnk_text_of("two"));
    ck_assert(cnk_text_is(cnk_net_label_text(&label), "two"));
    cnk_net_label_set(&label, (cnk_text){long_text, sizeof long_text});
    ck_assert_uint_eq(label.len, CNK_NET_LABEL_BYTES_MAX);
    cnk_net_label_set(&label, cnk_text_of(NULL));
    ck_assert(!label.p && label.len == 0);
}
END_TEST

START_TEST(a_row_is_read_whole_or_not_at_all) {
    const cnk_connection_row row = {.client = {.protocol = CNK_NET_HTTP,
                                               .host = cnk_text_of("::1"),
                                               .port = 7,
                                               .tls = true,
                                               .client_id = {"a\0b", 3}},
                                    .rates = {.age_ms = 5, .per_100_s = {1, UINT64_MAX, 3}}};
    char address[CNK_CONNECTION_ADDRESS_BYTES];
    uint8_t bytes[256];
    cnk_writer to;
    cnk_writer_fixed(&to, bytes, sizeof bytes);
    cnk_connection_row_write(&row, &to);

    cnk_reader from = cnk_reader_of(bytes, to.len);
    const cnk_connection_row read = cnk_connection_row_read(&from, 2);
    ck_assert(!from.error && cnk_reader_left(&from) == 0 && read.node == 2 && read.client.tls);
    ck_assert(cnk_text_is(cnk_connection_address(&read.client, address), "[::1]:7"));
    ck_assert(cnk_text_equal(read.client.client_id, row.client.client_id) && read.client.user.len == 0);
    ck_assert_mem_eq(&read.rates, &row.rates, sizeof row.rates);
    ck_assert(cnk_connection_matches(&(cnk_connection_query){.text = {"\0B", 2}}, &read.client));

    for (size_t len = 0; len <= to.len; len++) {
        if (len == to.len) bytes[0] = CNK_NET_PROTOCOLS;
        from = cnk_reader_of(bytes, len);
        (void)cnk_connection_row_read(&from, 2);
        ck_assert_int_eq(from.error, CHRONIK_EPROTO);
    }
}
END_TEST

START_TEST(a_query_with_an_unknown_key_or_limit_is_refused) {
    const cnk_connection_query wrong[] = {{.key = CNK_CONNECTION_KEYS}, {.limit = CNK_CONNECTIONS_LIMIT_MAX + 1}};
    ck_assert_int_eq(cnk_connection_key_of("software"), CNK_CONNECTION_KEYS - 1);

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        uint8_t bytes[64];
        cnk_writer to;
        cnk_writer_fixed(&to, bytes, sizeof bytes);
        cnk_connection_query_write(&wrong[i], &to);

        cnk_reader from = cnk_reader_of(bytes, to.len);
        (void)cnk_connection_query_read(&from);
        ck_assert(!to.error && from.error == CHRONIK_EPROTO);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("connections");
    TCase *t = tcase_create("connections");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, a_steady_rate_is_right_at_every_moment);
    tcase_add_test(t, a_greeting_is_no_flood);
    tcase_add_test(t, a_burst_counts_for_five_to_ten_seconds);
    tcase_add_test(t, old_traffic_does_not_return_after_a_pause);
    tcase_add_test(t, a_label_follows_its_text);
    tcase_add_test(t, a_row_is_read_whole_or_not_at_all);
    tcase_add_test(t, a_query_with_an_unknown_key_or_limit_is_refused);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

/* Reserved jobs and their claims (J9). */
#include <check.h>

#include "broker/delivery/window.h"

enum { FIRST = 1, SECOND = 2, ATTEMPTS = 3, INTERRUPTED = CNK_MARK_ALONE };

static cnk_counter stats[CNK_QUEUE_STATS];
static cnk_delivery_window w;

/* Offset 0 was in its first attempt, 1 in its last, and 2 was released. */
static void setup(void) {
    const cnk_share_range ranges[] = {{.first = 0, .last = 0, .count = 1, .cause = INTERRUPTED},
                                      {.first = 1, .last = 1, .count = ATTEMPTS, .cause = INTERRUPTED},
                                      {.first = 2, .last = 2, .count = 1}};

    w = (cnk_delivery_window){
        .rules = {.lock_ms = 1000, .deliveries_max = ATTEMPTS, .dead_letters = true}, .stats = stats, .in_grace = true};
    ck_assert_int_eq(cnk_delivery_window_load(&w, 0, ranges, 3, 0), 0);
}

static void teardown(void) { cnk_delivery_window_free(&w); }

static int answer(uint64_t holder, int64_t offset, int16_t claim, uint8_t type) {
    const cnk_share_ack ack = {.first = offset, .last = offset, .type = type, .strict = true, .claim = claim};
    const int rc = cnk_delivery_window_acknowledge(&w, holder, &ack, 1);

    cnk_delivery_window_settle(&w);
    return rc;
}

static void pass(int64_t ms) {
    w.now_ms += ms;
    cnk_delivery_window_expire(&w);
    cnk_delivery_window_settle(&w);
}

START_TEST(only_the_end_of_the_grace_period_frees_a_reserved_job) {
    cnk_delivery_window_release(&w, 0);
    pass(5000);
    ck_assert(w.totals.locked == 2 && w.totals.next == 2 && w.version == 0);

    w.in_grace = false;
    pass(100);
    ck_assert(w.totals.locked == 0 && w.totals.next == 0 && w.totals.archiving == 1);
    ck_assert_int_eq(answer(FIRST, 0, 1, CNK_ACK_RENEW), CHRONIK_ERECORDSTATE);
    ck_assert_int_eq(answer(FIRST, 1, ATTEMPTS, CNK_ACK_ACCEPT), CHRONIK_ERECORDSTATE);
}
END_TEST

START_TEST(a_claim_needs_the_count_and_has_one_winner) {
    ck_assert_int_eq(answer(0, 1, 0, CNK_ACK_ACCEPT), CHRONIK_ERECORDSTATE);
    ck_assert_int_eq(answer(FIRST, 1, ATTEMPTS - 1, CNK_ACK_RENEW), CHRONIK_ERECORDSTATE);
    ck_assert_int_eq(answer(SECOND, 1, ATTEMPTS, CNK_ACK_RENEW), 0);
    ck_assert_int_eq(answer(FIRST, 1, ATTEMPTS, CNK_ACK_RENEW), CHRONIK_ERECORDSTATE);

    w.in_grace = false;
    pass(100);
    ck_assert_int_eq(answer(SECOND, 1, 0, CNK_ACK_ACCEPT), 0);
}
END_TEST

START_TEST(a_repeated_answer_changes_nothing) {
    const uint8_t type = (uint8_t)_i;
    ck_assert_int_eq(answer(FIRST, 0, 1, type), 0);
    if (type == CNK_ACK_RELEASE) ck_assert_int_eq(cnk_delivery_window_lock(&w, 0, 0, FIRST, CNK_COUNTED), 0);

    const uint64_t version = w.version;
    ck_assert_int_eq(answer(FIRST, 0, 1, type), 0);
    ck_assert(version > 0 && w.version == version);
}
END_TEST

int main(void) {
    Suite *s = suite_create("window_claims");
    TCase *t = tcase_create("claims");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, only_the_end_of_the_grace_period_frees_a_reserved_job);
    tcase_add_test(t, a_claim_needs_the_count_and_has_one_winner);
    tcase_add_loop_test(t, a_repeated_answer_changes_nothing, CNK_ACK_ACCEPT, CNK_ACK_REJECT + 1);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

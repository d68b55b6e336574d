/* The sentence that says why a consumer group lags: each reason, and which of two comes first. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "http/console/console.h"
#include "http/console/lag.h"

#define NOW INT64_C(1800000000000)
#define TOPIC                                                                                                          \
    { "payments", 8 }

/* A partition with 1,000 messages of which so many have been read, the last commit so long ago. */
static page_offset part(int32_t partition, int64_t read, int64_t ago_ms, bool waits) {
    return (page_offset){.base = {.topic = TOPIC,
                                  .partition = partition,
                                  .commit = read,
                                  .commit_ms = NOW - ago_ms,
                                  .end = 1000,
                                  .stable = 1000,
                                  .lag = cnk_lag_of(read, 0, 1000)},
                         .member = 1,
                         .waits = waits};
}

static lag_says say(page_offset *rows, size_t count, size_t members, lag_rates rates) {
    const lag_view v = {.rows = rows, .count = count, .members = members, .now_ms = NOW, .rates = rates};
    lag_says says;
    cnk_console_lag_say(&v, &says);
    return says;
}

static void expect(lag_says says, const char *title, const char *because, const page_offset *at) {
    ck_assert_str_eq(says.title, title);
    ck_assert_str_eq(says.because, because);
    ck_assert_ptr_eq(says.at, at);
}

static const lag_rates unknown = {.known = false};

START_TEST(nobody) {
    page_offset rows[] = {part(0, 1000, 5000, false), part(1, 999, 5000, true)};
    expect(say(rows, 2, 0, unknown), "Nobody is in the group.", "1 message waits.", &rows[1]);
    expect(say(rows, 1, 0, unknown), "Nobody is in the group.", "No messages are waiting.", NULL);
    rows[1].member = 0;
    expect(say(rows, 2, 1, unknown), "Nobody reads one of the partitions.",
           "1 message in partition 1, which no member of the group has.", &rows[1]);
}
END_TEST

START_TEST(deleted_offsets) {
    static const int64_t cases[][5] = {/* commit, start, end; lag, deleted */
                                       {10, 60, 100, 90, 50}, {60, 60, 100, 40, 0}, {70, 60, 100, 30, 0},
                                       {-1, 60, 100, 40, 0},  {120, 60, 100, 0, 0}, {10, 100, 100, 90, 90},
                                       {10, -1, -1, 0, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_lag lag = cnk_lag_of(cases[i][0], cases[i][1], cases[i][2]);
        ck_assert_int_eq(lag.total, cases[i][3]);
        ck_assert_int_eq(lag.deleted, cases[i][4]);
    }

    page_offset row = part(0, 10, 5000, false);
    row.base.lag = cnk_lag_of(10, 1000, 1000);
    expect(say(&row, 1, 0, unknown), "Nobody is in the group.",
           "No messages are waiting. The lag includes 990 deleted offsets.", NULL);
}
END_TEST

START_TEST(it_settles) {
    const lag_view v = {.members = 2, .now_ms = NOW, .settles = true};
    lag_says says;
    cnk_console_lag_say(&v, &says);
    ck_assert_str_eq(says.title, "Its members are being given their partitions.");
    expect(say(NULL, 0, 2, unknown), "Its members have no partitions.",
           "Their topic does not exist, or they have not subscribed to one.", NULL);
}
END_TEST

START_TEST(one_partition_stands_still) {
    page_offset rows[] = {part(0, 990, 3000, false), part(1, 0, 130000, true), part(2, 1000, 90000000, false)};
    expect(say(rows, 3, 3, unknown), "Stuck at one message.",
           "Partition 1 has stood still for 2 minutes; the others go on. Its member is in the group, but does not get "
           "past the message.",
           &rows[1]);
    rows[0] = part(0, 10, 30000, true);
    rows[1] = part(1, 20, 30000, true);
    expect(say(rows, 2, 2, unknown), "It stands still.",
           "2 partitions have stood still for 30 seconds. The members are there, but commit nothing.", &rows[0]);
}
END_TEST

START_TEST(an_open_transaction) {
    page_offset rows[] = {part(0, 900, 60000, true), part(1, 1000, 100, false)};
    rows[0].base.stable = 900;
    expect(say(rows, 2, 2, unknown), "An open transaction holds it back.",
           "100 messages in partition 0 can be read once a producer has ended its transaction.", &rows[0]);
}
END_TEST

START_TEST(speed) {
    page_offset rows[] = {part(0, 500, 1000, true), part(1, 400, 1000, true), part(2, 300, 1000, true)};
    lag_rates rates = {.known = true, .ms = 10000, .made = 20000, .read = 10000};
    expect(say(rows, 3, 2, unknown), "It is behind.",
           "1,800 messages wait. Its reading rate will be known in a few seconds.", &rows[2]);
    expect(say(rows, 3, 2, rates), "It reads less than is produced.",
           "It reads 1,000 a second, and 2,000 are produced. More members would help: there are 2 for 3 partitions.",
           &rows[2]);
    expect(say(rows, 3, 3, rates), "It reads less than is produced.",
           "It reads 1,000 a second, and 2,000 are produced. More members would not help: each partition has one "
           "already.",
           &rows[2]);
    rates.read = 20100;
    rates.made = 100;
    rows[2] = part(2, -1, 1000, true); /* without a commit, the start counts */
    expect(say(rows, 3, 3, rates), "It catches up.",
           "It reads 2,010 a second, and 10 are produced. Done in about 1 second.", &rows[2]);
    rows[0] = part(0, 1000, 1000, false);
    rows[1] = part(1, 999, 1000, true);
    rows[2].made = 70;
    expect(say(rows, 3, 3, rates), "One partition gets most of the messages.",
           "70 % go to partition 2, where only one member can read them. The messages' keys decide that.", &rows[2]);
}
END_TEST

START_TEST(it_keeps_up) {
    page_offset rows[] = {part(0, 990, 3000, false), part(1, 1000, 90000000, false)};
    expect(say(rows, 2, 1, unknown), "It keeps up.", "10 messages have just come.", NULL);
    expect(say(rows + 1, 1, 1, unknown), "It keeps up.", "Everything has been read.", NULL);
}
END_TEST

/* Rates come from earlier looks of the last minute, and are each group's own. */
START_TEST(rates) {
    lag_groups all = {{NULL}};
    page_offset rows[] = {part(0, 100, 0, true), part(1, 100, 0, true)};
    lag_view v = {.rows = rows, .count = 2, .members = 1, .now_ms = NOW};
    char name[16];
    cnk_console_lag_rates(&all, "billing", &v);
    ck_assert(!v.rates.known);
    v.now_ms += 1000;
    cnk_console_lag_rates(&all, "billing", &v);
    ck_assert(!v.rates.known);
    v.now_ms += 9000;
    rows[0].base.commit += 50;
    rows[1].base.end += 300;
    cnk_console_lag_rates(&all, "billing", &v);
    ck_assert(v.rates.known);
    ck_assert_int_eq(v.rates.ms, 10000);
    ck_assert_int_eq(v.rates.read, 50);
    ck_assert_int_eq(v.rates.made, 300);
    ck_assert_int_eq(rows[1].made, 300);
    cnk_console_lag_rates(&all, "mailer", &v);
    ck_assert(!v.rates.known);
    v.now_ms += 10000;
    v.count = 1; /* another number of partitions */
    cnk_console_lag_rates(&all, "billing", &v);
    ck_assert(!v.rates.known);
    v.now_ms += 100000; /* nobody has looked for long */
    cnk_console_lag_rates(&all, "billing", &v);
    ck_assert(!v.rates.known);
    rows[0].base.commit = -1; /* nothing has been committed yet */
    cnk_console_lag_rates(&all, "fresh", &v);
    ck_assert_int_eq(rows[0].base.commit_ms, v.now_ms);
    v.now_ms += 30000;
    cnk_console_lag_rates(&all, "fresh", &v);
    ck_assert_int_eq(rows[0].base.commit_ms, v.now_ms - 30000);
    for (int i = 0; i < 3 * LAG_GROUPS_MAX; i++) {
        snprintf(name, sizeof name, "g%d", i);
        v.now_ms++;
        cnk_console_lag_rates(&all, name, &v);
    }
    for (int i = 0; i < 30; i++) { /* more than are kept */
        v.now_ms += 5000;
        cnk_console_lag_rates(&all, "g47", &v);
    }
    ck_assert(v.rates.known);
    ck_assert_int_le(v.rates.ms, 60000);
    cnk_console_lag_free(&all);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("lag");
    TCase *tc = tcase_create("all");
    tcase_add_test(tc, nobody);
    tcase_add_test(tc, deleted_offsets);
    tcase_add_test(tc, it_settles);
    tcase_add_test(tc, one_partition_stands_still);
    tcase_add_test(tc, an_open_transaction);
    tcase_add_test(tc, speed);
    tcase_add_test(tc, it_keeps_up);
    tcase_add_test(tc, rates);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* The merge policy at real sizes, on splits without files. */
#include <check.h>
#include <stdlib.h>

#include "search/indexer/budget.h"
#include "search/indexer/coverage.h"
#include "search/indexer/merge_policy.h"

#define HOUR_MS INT64_C(3600000)
enum { SPLITS_MAX = 1000, RUN_RECORDS = 25000, RECORD_BYTES = 300 };

static index_part *part;
static index_view *view;
static merge_limits limits;
static int64_t end, merged; /* records that were added, and that merges have written */

static void setup(void) {
    part = calloc(1, sizeof *part);
    part->view = view = calloc(1, sizeof *view + SPLITS_MAX * sizeof(index_split *));
    cnk_list_init(&part->works);
    limits = (merge_limits){.bytes_max = UINT64_MAX, .retention_ms = -1, .now_ms = 1700000000000};
    end = merged = 0;
}

static void teardown(void) {
    for (size_t i = 0; i < view->count; i++) free(view->at[i]);
    free(view);
    free(part);
}

static int64_t records_of(const index_split *s) { return s->place.offsets.to - s->place.offsets.from; }

/* Returns how many splits are left. */
static size_t merge_all(void) {
    for (merge_choice c; cnk_indexer_merge_choose(part, &limits, &c);) {
        index_split *first = c.parts[0];
        const size_t behind = cnk_indexer_before(view, first->place.offsets.to);
        for (size_t i = 1; i < c.count; i++) {
            first->place.offsets.to = c.parts[i]->place.offsets.to;
            first->place.newest_ms = c.parts[i]->place.newest_ms;
            first->place.text += c.parts[i]->place.text;
            free(c.parts[i]);
        }
        first->bytes = c.bytes;
        merged += records_of(first);
        view->count -= c.count - 1;
        memmove(view->at + behind, view->at + behind + c.count - 1, (view->count - behind) * sizeof(index_split *));
    }
    return view->count;
}

static void insert(int64_t from, int64_t records, int64_t record_bytes) {
    index_split *s = malloc(sizeof *s);
    const size_t at = cnk_indexer_before(view, from);
    const uint64_t text = (uint64_t)(records * record_bytes);
    *s = (index_split){.local = true, .bytes = text / 3};
    s->place = (cnk_split_place){
        .offsets = {from, from + records}, .newest_ms = limits.now_ms, .made_ms = limits.now_ms, .text = text};
    if (view->count == SPLITS_MAX) ck_abort_msg("too many splits");
    memmove(view->at + at + 1, view->at + at, (view->count++ - at) * sizeof(index_split *));
    view->at[at] = s;
    merge_all();
}

static void add(int64_t records, int64_t record_bytes) {
    end += records;
    insert(end - records, records, record_bytes);
}

START_TEST(a_full_split_has_eight_million_records) {
    while (end < 200000000) add(RUN_RECORDS, RECORD_BYTES);
    ck_assert_uint_le(view->count, 25 + 16);
    for (size_t i = 0; i < 24; i++) {
        ck_assert_int_gt(records_of(view->at[i]), 7000000);
        ck_assert_int_le(records_of(view->at[i]), 8 << 20);
        ck_assert(cnk_indexer_is_settled(&view->at[i]->place, limits.now_ms));
    }
    ck_assert_int_le(merged, 3 * end);
}
END_TEST

/* Without waiting for an hour, in which the budget may drop the files. */
START_TEST(runs_of_any_size_make_splits_that_are_half_full) {
    while (end < 100000000) add(20000 + _i * 3000, RECORD_BYTES);
    for (size_t i = 0; view->at[i]->place.offsets.to < end - (16 << 20); i++)
        ck_assert_int_gt(records_of(view->at[i]), 4 << 20);
    ck_assert_int_le(merged, 3 * end);
}
END_TEST

/* A backlog is indexed from the newest back, so its last runs lie between larger splits. */
START_TEST(backlogs_leave_few_small_splits_behind) {
    const int64_t backlog = 500000 + _i * 410000, run = 59000;
    for (; end < 250000000; end += backlog)
        for (int64_t left = backlog; left > 0; left -= run)
            insert(end + (left > run ? left - run : 0), left > run ? run : left, 80);
    ck_assert_uint_le(view->count, 70);
    ck_assert_int_le(merged, 3 * end);
}
END_TEST

START_TEST(or_four_gibibytes) {
    for (int i = 0; i < 2000; i++) add(750, 10000);
    limits.now_ms += HOUR_MS;
    ck_assert_uint_le(merge_all(), 6);
    for (size_t i = 0; i < view->count; i++) ck_assert_uint_le(view->at[i]->place.text, UINT64_C(4) << 30);
}
END_TEST

START_TEST(two_merge_when_they_are_old_and_alike) {
    add(7000, RECORD_BYTES);
    add(2000, RECORD_BYTES);
    add(1000, RECORD_BYTES);
    limits.now_ms += HOUR_MS - 1;
    ck_assert_uint_eq(merge_all(), 3);
    limits.now_ms++;
    ck_assert_uint_eq(merge_all(), 2);
    ck_assert_int_eq(merged, 3000);
}
END_TEST

START_TEST(a_quiet_partition_has_eight_at_most) {
    for (int i = 0; i < 1 + _i * 7; i++) add(RUN_RECORDS, RECORD_BYTES);
    limits.quiet = true;
    ck_assert_uint_le(merge_all(), 8);
}
END_TEST

START_TEST(a_split_spans_an_eighth_of_the_retention) {
    limits.retention_ms = 24 * HOUR_MS;
    for (int minute = 0; minute < 24 * 60; minute++, limits.now_ms += 60000) add(100, RECORD_BYTES);
    ck_assert_uint_le(view->count, 32);
    for (size_t i = 0; i < view->count; i++)
        ck_assert_int_le(view->at[i]->place.newest_ms - view->at[i]->place.made_ms, 3 * HOUR_MS);
}
END_TEST

START_TEST(a_merge_needs_twice_its_size_free) {
    static cnk_indexer x;
    const uint64_t bytes = 8 * RUN_RECORDS * RECORD_BYTES / 3;
    x.disk.room = 2 * bytes;
    x.disk.promised = 1;
    limits.bytes_max = cnk_indexer_budget_file_max(&x);
    for (int i = 0; i < 8; i++) add(RUN_RECORDS, RECORD_BYTES);
    ck_assert_uint_eq(view->count, 8);
    x.disk.promised = 0;
    limits.bytes_max = cnk_indexer_budget_file_max(&x);
    ck_assert_uint_eq(merge_all(), 1);
}
END_TEST

START_TEST(gaps_and_version_3_are_neither_merged_nor_covered) {
    add(100, RECORD_BYTES);
    end += 7;
    add(100, RECORD_BYTES);
    add(100, RECORD_BYTES);
    view->at[2]->outdated = true;
    limits.now_ms += HOUR_MS;
    ck_assert_uint_eq(merge_all(), 3);
    ck_assert_uint_eq(cnk_indexer_uncovered(view, (cnk_offsets){50, end + 3}), 7 + 100 + 3);
    ck_assert_uint_eq(cnk_indexer_uncovered(view, (cnk_offsets){105, 150}), 2);
}
END_TEST

int main(void) {
    Suite *s = suite_create("merge policy");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, a_full_split_has_eight_million_records);
    tcase_add_loop_test(t, runs_of_any_size_make_splits_that_are_half_full, 0, 16);
    tcase_add_loop_test(t, backlogs_leave_few_small_splits_behind, 0, 12);
    tcase_add_test(t, or_four_gibibytes);
    tcase_add_test(t, two_merge_when_they_are_old_and_alike);
    tcase_add_loop_test(t, a_quiet_partition_has_eight_at_most, 0, 40);
    tcase_add_test(t, a_split_spans_an_eighth_of_the_retention);
    tcase_add_test(t, a_merge_needs_twice_its_size_free);
    tcase_add_test(t, gaps_and_version_3_are_neither_merged_nor_covered);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

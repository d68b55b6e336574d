/* A partition's list of segments as a state machine, with pages: commands in, rows and snapshots out. */
#include <check.h>

#include "replication/replica/manifest.h"

enum { RECORD = 1, DROP = 2, FOLD = 4, UNFOLD = 5 };

static cnk_manifest *m;
static uint64_t entry, applied;
static cnk_writer command;

static void teardown(void) {
    cnk_replica_manifest_free(m);
    m = NULL;
}

/* The n-th has entry n and ten offsets. */
static cnk_segment segment(uint64_t n) {
    return (cnk_segment){.bytes = 9000,
                         .directory_pos = 8192,
                         .section = {.first_index = n,
                                     .last_index = n,
                                     .first_offset = (int64_t)n * 10,
                                     .end_offset = (int64_t)n * 10 + 10,
                                     .pos = 4096,
                                     .data_bytes = 100,
                                     .block_count = 1,
                                     .entries = 1}};
}

static void begin(uint8_t kind) {
    cnk_writer_growing(&command, 0);
    cnk_write_u8(&command, 1);
    cnk_write_u8(&command, kind);
}

/* Check's assertions cost a system call each, also if they hold. */
static void receive(void) {
    if (cnk_replica_manifest_received(&m, NULL, 1, ++entry, command.data, command.len))
        ck_abort_msg("a command is refused");
    cnk_writer_free(&command);
}

static void commit(void) {
    while (applied < entry)
        if (cnk_replica_manifest_apply(&m, NULL, 1, ++applied, NULL, 0)) ck_abort_msg("a command is not applied");
}

static void record(uint64_t n) {
    static const uint8_t nameless[18];
    const cnk_segment s = segment(n);
    begin(RECORD);
    cnk_write_bytes(&command, nameless, sizeof nameless);
    cnk_segment_write(&s, &command);
    receive();
}

static void record_all(uint64_t first, uint64_t last) {
    for (uint64_t n = first; n <= last; n++) record(n), commit();
}

static void page(uint8_t kind, uint64_t first, uint32_t count) {
    static cnk_segment segments[CNK_PAGE_SEGMENTS_MAX];
    cnk_segment row = {0};
    cnk_writer object;
    for (uint32_t i = 0; i < count; i++) segments[i] = segment(first + i);
    cnk_writer_growing(&object, 0);
    cnk_page_write(segments, count, &object, &row);
    begin(kind);
    cnk_page_row_write(&row, &command);
    if (kind == UNFOLD) cnk_write_bytes(&command, object.data, object.len);
    cnk_writer_free(&object);
    receive();
}

static void drop(uint64_t first_index) {
    begin(DROP);
    cnk_write_le64(&command, first_index);
    cnk_write_le64(&command, 0);
    receive();
}

/* Goes on from a snapshot, and returns its length. */
static size_t restart(uint8_t version) {
    cnk_writer w;
    cnk_segment last;
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_replica_manifest_snapshot(m, &w), 0);
    ck_assert_uint_eq(w.data[4], version);
    ck_assert_int_eq(cnk_replica_manifest_restore(&m, NULL, 1, w.data, w.len), 0);
    ck_assert_int_eq(cnk_replica_manifest_last(w.data, w.len, &last), 0);
    ck_assert_uint_eq(last.section.last_index, m->end_index);
    const size_t len = w.len;
    cnk_writer_free(&w);
    return len;
}

/* At its longest: the first page is unfolded, and the next one is nearly due. */
START_TEST(a_million_segments_need_a_short_snapshot) {
    const uint64_t all = 977 * 1024 + 1;
    size_t first;
    for (uint64_t n = 1; n <= all; n++) {
        record_all(n, n);
        if (cnk_replica_manifest_foldable(m, 1024, &first))
            page(FOLD, m->segments[first].segment.section.first_index, 1024);
    }
    drop(2);
    page(UNFOLD, 2, 1024);
    commit();
    ck_assert_uint_lt(restart(2), 375000);
    ck_assert_uint_eq(m->count, 1024 + 975 + 1024);
    ck_assert_uint_eq(cnk_replica_manifest_next(m), all + 1);
}
END_TEST

/* A follower gets the next segment before it knows that the fold is committed. */
START_TEST(a_full_list_goes_on_after_its_first_fold) {
    record_all(1, CNK_MANIFEST_ROWS_MAX + 1);
    ck_assert_uint_eq(m->end_index, CNK_MANIFEST_ROWS_MAX);
    page(FOLD, 2, 1024);
    record(CNK_MANIFEST_ROWS_MAX + 1);
    commit();
    ck_assert_uint_eq(m->end_index, CNK_MANIFEST_ROWS_MAX + 1);
}
END_TEST

START_TEST(only_a_committed_fold_that_fits_changes_the_list) {
    size_t first;
    record_all(1, 3);
    record_all(5, 9);
    ck_assert_uint_eq(cnk_replica_manifest_foldable(m, 4, &first), 2);
    page(FOLD, 2, 2);
    cnk_replica_manifest_taken_back(m, --entry);
    page(FOLD, 1, 2);
    page(FOLD, 2, 3);
    page(UNFOLD, 1, 2);
    commit();
    restart(1);
    page(FOLD, 2, 2);
    page(FOLD, 2, 2);
    page(FOLD, 5, 5);
    commit();
    restart(2);
    ck_assert_uint_eq(m->count, 7);
}
END_TEST

START_TEST(an_unfolded_page_is_dropped_with_its_last_segment) {
    size_t first;
    record_all(1, 102);
    page(FOLD, 2, 100);
    commit();
    restart(2);
    drop(2);
    page(UNFOLD, 2, 100);
    for (uint64_t n = 103; n < 200; n++) record(n);
    drop(101);
    commit();
    restart(2);
    ck_assert(m->dropped_count == 100 && cnk_is_page(&m->unfolded));
    ck_assert_uint_eq(cnk_replica_manifest_foldable(m, 100, &first), 0);
    drop(102);
    commit();
    restart(2);
    ck_assert(m->dropped[100].unfolded && cnk_is_page(&m->dropped[100].segment) && !cnk_is_page(&m->unfolded));
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker: the list of segments");
    TCase *tc = tcase_create("manifest");
    tcase_add_checked_fixture(tc, NULL, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, a_million_segments_need_a_short_snapshot);
    tcase_add_test(tc, a_full_list_goes_on_after_its_first_fold);
    tcase_add_test(tc, only_a_committed_fold_that_fits_changes_the_list);
    tcase_add_test(tc, an_unfolded_page_is_dropped_with_its_last_segment);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

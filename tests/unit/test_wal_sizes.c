/* The sizes of the log's files: the rule by itself, with given times, and what a program of chronik/wal.h sees of it. */
#include <check.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <chronik/io_posix.h>
#include <chronik/wal.h>

#include "storage/wal/internal.h"

#define OK(call) ck_assert_int_eq(call, 0)
#define MILLISECOND UINT64_C(1000000)

enum { MIB = 1 << 20, FILE_BYTES = 250000000 };

/* ---- the rule --------------------------------------------------------------------------------------------------- */

static chronik_io *io;
static cnk_wal *node_log;
static cnk_wal_file *sealed_file, *open_file;
static uint64_t now_ns;

/* The file exists only in the table. */
static cnk_wal_file *file_add(cnk_wal_file_event event, uint64_t bytes) {
    cnk_wal_file *f;
    OK(cnk_wal_file_new(node_log, cnk_wal_files_take_number(node_log), &f));
    f->bytes = bytes;
    OK(cnk_wal_files_add(f, event));
    return f;
}

static void node_up(void) {
    cnk_wal_options options = CNK_WAL_OPTIONS_INIT;
    options.dir = "unused";
    options.first_file_bytes = CNK_WAL_SMALL_FILE_BYTES;
    options.file_ms = 6000;
    options.profile = CNK_WAL_OF_SINGLE_NODE;

    OK(chronik_io_posix_new(NULL, NULL, &io));
    node_log = cnk_wal_new(io, &options);
    ck_assert_ptr_nonnull(node_log);

    sealed_file = file_add(FILE_RECOVERED, 0);
    open_file = file_add(FILE_PREPARED, CNK_WAL_USUAL_FILE_BYTES);
    cnk_wal_file_turn(open_file, FILE_OPENED);
    now_ns = 0;
}

static void node_down(void) {
    cnk_wal_free(node_log);
    chronik_io_posix_free(io);
}

static void commit(unsigned count, uint64_t bytes, uint64_t every_ms) {
    for (unsigned n = 0; n < count; n++) {
        atomic_fetch_add(&node_log->next_lsn, 1);
        cnk_wal_load_note(node_log, bytes, now_ns += every_ms * MILLISECOND);
    }
}

START_TEST(only_a_young_log_has_small_files) {
    commit(10, 4096, 1000);
    ck_assert_uint_eq(cnk_wal_size_least(node_log), CNK_WAL_SMALL_FILE_BYTES);
    commit(1000, 4096, 1000);
    ck_assert_uint_eq(cnk_wal_size_least(node_log), CNK_WAL_USUAL_FILE_BYTES);
    ck_assert_uint_eq(cnk_wal_size_next(node_log), CNK_WAL_USUAL_FILE_BYTES);
}
END_TEST

START_TEST(a_light_load_keeps_one_size_and_one_spare) {
    commit(1000, 4096, 1);
    for (int second = 0; second < 300; second++) {
        commit(1000, 4096, 1);
        ck_assert_uint_eq(cnk_wal_size_next(node_log), 32 * MIB);
        ck_assert(!cnk_wal_load_needs_more(node_log, 32 * MIB));
    }
}
END_TEST

START_TEST(single_small_records_keep_the_usual_size) {
    commit(2000, 4096, 1000);
    for (int n = 0; n < 100000; n++) commit(1, cnk_wal_load_of_block(node_log, 4096, now_ns), n % 10 == 0);

    ck_assert_uint_eq(cnk_wal_size_next(node_log), CNK_WAL_USUAL_FILE_BYTES);
    ck_assert(!cnk_wal_load_needs_more(node_log, CNK_WAL_USUAL_FILE_BYTES));
}
END_TEST

START_TEST(a_burst_gets_whole_files_that_outlast_a_pause) {
    commit(2000, 4096, 1000);
    commit(12, MIB, 1);
    ck_assert_uint_eq(cnk_wal_size_next(node_log), FILE_BYTES);
    ck_assert(cnk_wal_load_outgrows(node_log, open_file->bytes));
    commit(1000, MIB, 2);
    ck_assert(cnk_wal_load_needs_more(node_log, FILE_BYTES));
    commit(1, 4096, 60000);
    ck_assert_uint_eq(cnk_wal_size_next(node_log), FILE_BYTES);
    commit(120, 4096, 1000);
    ck_assert_uint_eq(cnk_wal_size_next(node_log), CNK_WAL_USUAL_FILE_BYTES);
}
END_TEST

/* Whether the large file is the open one (0) or a spare (1). */
START_TEST(the_large_files_of_a_burst_go_after_a_minute) {
    cnk_wal_file *large = _i == 0 ? open_file : file_add(FILE_PREPARED, MIB);
    commit(2000, 4096, 1000);
    open_file->opened_ns = now_ns;
    ck_assert_uint_eq(cnk_wal_shrink_due_ns(node_log), UINT64_MAX);
    commit(30, MIB, 1);
    cnk_wal_file_resize(large, FILE_BYTES);
    ck_assert(!cnk_wal_shrinks(node_log, now_ns += 50000 * MILLISECOND));
    ck_assert(cnk_wal_shrinks(node_log, now_ns += 20000 * MILLISECOND));
    cnk_wal_space_turn(node_log, SPACE_FILE_REFUSED);
    ck_assert(!cnk_wal_shrinks(node_log, now_ns));
    cnk_wal_space_turn(node_log, SPACE_FOUND);
    commit(30, MIB, 1);
    ck_assert(!cnk_wal_shrinks(node_log, now_ns += 10000 * MILLISECOND));
}
END_TEST

static void commit_large_entry(uint64_t after_ms) {
    now_ns += after_ms * MILLISECOND;
    commit(1, cnk_wal_load_of_block(node_log, 50000000, now_ns), 0);
}

START_TEST(one_large_entry_is_no_rate) {
    commit(2000, 4096, 1000);
    for (int n = 0; n < 3; n++) {
        commit_large_entry(60000);
        ck_assert_uint_eq(cnk_wal_size_next(node_log), CNK_WAL_USUAL_FILE_BYTES);
    }
    commit_large_entry(1000);
    ck_assert_uint_eq(cnk_wal_size_next(node_log), FILE_BYTES);
}
END_TEST

START_TEST(a_backlog_gets_larger_files) {
    commit(2000, 4096, 1000);
    sealed_file->used = UINT64_C(200) * MIB;
    ck_assert_uint_eq(cnk_wal_size_next(node_log), 128 * MIB);
}
END_TEST

/* ---- a program -------------------------------------------------------------------------------------------------- */

static char dir[64];
static chronik_wal *wal;
static char entry[9 * MIB];
static uint64_t last_index;

static void dir_make(void) {
    snprintf(dir, sizeof dir, "/tmp/chronik-test-sizes-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void dir_remove(void) {
    char command[128];
    chronik_wal_close(wal);
    wal = NULL;
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    OK(system(command));
}

static void log_open(const chronik_wal_options *options) {
    OK(chronik_wal_open(dir, options, NULL, &wal));
    OK(chronik_wal_stream_create(wal, 1, NULL));
}

static int append(size_t len) { return chronik_wal_append(wal, 1, entry, len, NULL, &last_index); }

static uint64_t close_and_measure(void) {
    uint64_t bytes = 0;
    chronik_wal_close(wal);
    wal = NULL;
    DIR *d = opendir(dir);
    ck_assert_ptr_nonnull(d);
    for (const struct dirent *e; (e = readdir(d));) {
        struct stat st;
        OK(fstatat(dirfd(d), e->d_name, &st, 0));
        if (S_ISREG(st.st_mode)) bytes += (uint64_t)st.st_size;
    }
    closedir(d);
    return bytes;
}

START_TEST(one_entry_takes_less_than_a_megabyte) {
    log_open(NULL);
    OK(append(100));
    ck_assert_uint_lt(close_and_measure(), 1000000);
    OK(chronik_wal_open(dir, NULL, NULL, &wal));
    OK(append(100));
    ck_assert_uint_lt(close_and_measure(), 1000000);
}
END_TEST

/* Also where the append may not wait for another file (1). */
START_TEST(a_new_log_takes_a_large_entry) {
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    const size_t len = _i == 0 ? sizeof entry : 4 * (size_t)MIB;
    size_t got = 0;
    options.flags = _i == 0 ? 0 : CHRONIK_WAL_NO_WAIT;
    log_open(&options);
    OK(append(len));
    OK(chronik_wal_sync(wal, NULL));
    OK(chronik_wal_read(wal, 1, last_index, entry, sizeof entry, NULL, &got));
    ck_assert_uint_eq(got, len);
}
END_TEST

/* The small files and three whole ones leave room for half a file. */
START_TEST(small_files_leave_no_gap_in_the_budget) {
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    int code = 0;
    options.file_bytes = UINT64_C(8) * MIB;
    options.budget_bytes = 4 * options.file_bytes;
    options.flags = CHRONIK_WAL_SAY_FULL;
    log_open(&options);
    while (code == 0) code = append(100000);
    ck_assert_int_eq(code, CHRONIK_EFULL);
    ck_assert_uint_ge(last_index * 100000, options.budget_bytes / 4 * 3);
    ck_assert_uint_le(close_and_measure(), options.budget_bytes + 2 * options.file_bytes);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal_sizes");
    TCase *rule = tcase_create("rule"), *program = tcase_create("program");
    tcase_add_checked_fixture(rule, node_up, node_down);
    tcase_set_timeout(rule, 120);
    tcase_add_test(rule, only_a_young_log_has_small_files);
    tcase_add_test(rule, a_light_load_keeps_one_size_and_one_spare);
    tcase_add_test(rule, single_small_records_keep_the_usual_size);
    tcase_add_test(rule, a_burst_gets_whole_files_that_outlast_a_pause);
    tcase_add_loop_test(rule, the_large_files_of_a_burst_go_after_a_minute, 0, 2);
    tcase_add_test(rule, one_large_entry_is_no_rate);
    tcase_add_test(rule, a_backlog_gets_larger_files);
    suite_add_tcase(s, rule);
    tcase_add_checked_fixture(program, dir_make, dir_remove);
    tcase_set_timeout(program, 120);
    tcase_add_test(program, one_entry_takes_less_than_a_megabyte);
    tcase_add_loop_test(program, a_new_log_takes_a_large_entry, 0, 2);
    tcase_add_test(program, small_files_leave_no_gap_in_the_budget);
    suite_add_tcase(s, program);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

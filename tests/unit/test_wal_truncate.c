/* chronik_wal_truncate: what it drops and refuses, and what a power cut during it leaves. */
#include <check.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "storage/wal/public.h"

enum { STREAM = 7, ENTRY_BYTES = 3000, BATCH = 12, KEPT = 5, CUTS = 40 };

static char dir[64];
static chronik_error err;
static const chronik_wal_options small = {sizeof small, 200000, 64 << 20, 0, 0};

static void setup(void) {
    snprintf(dir, sizeof dir, "/tmp/chronik-test-truncate-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    err = (chronik_error)CHRONIK_ERROR_INIT;
}

static void teardown(void) {
    char command[96];
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    ck_assert_int_eq(system(command), 0);
}

/* An entry begins with the term that wrote it. */
static int append(chronik_wal *wal, uint64_t term, unsigned count) {
    const uint64_t entry[ENTRY_BYTES / sizeof term] = {term};
    int rc = 0;
    while (rc == 0 && count-- > 0) rc = chronik_wal_append(wal, STREAM, entry, sizeof entry, &err, &(uint64_t){0});
    return rc;
}

static uint64_t term_at(chronik_wal *wal, uint64_t index) {
    uint64_t entry[ENTRY_BYTES / sizeof index];
    ck_assert_int_eq(chronik_wal_read(wal, STREAM, index, entry, sizeof entry, &err, &(size_t){0}), 0);
    return entry[0];
}

static uint64_t last_of(chronik_wal *wal) {
    uint64_t last = 0;
    ck_assert_int_eq(chronik_wal_stream_range(wal, STREAM, &err, &(uint64_t){0}, &last), 0);
    return last;
}

static chronik_wal *open_wal(void) {
    chronik_wal *wal = NULL;
    ck_assert_msg(chronik_wal_open(dir, &small, &err, &wal) == 0, "%s", err.text);
    return wal;
}

static chronik_wal *create_wal(void) {
    chronik_wal *wal = open_wal();
    ck_assert_int_eq(chronik_wal_stream_create(wal, STREAM, &err), 0);
    return wal;
}

/* The entries fill several files, and _i reopens the WAL before the truncation. */
START_TEST(later_entries_replace_the_tail) {
    chronik_wal *wal = create_wal();
    ck_assert_int_eq(append(wal, 1, 300), 0);
    if (_i) {
        ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
        wal = open_wal();
    }

    ck_assert_int_eq(chronik_wal_truncate(wal, STREAM, 300, &err), 0);
    ck_assert_int_eq(chronik_wal_truncate(wal, STREAM, 10, &err), 0);
    ck_assert_int_eq(append(wal, 2, 100), 0);

    for (int run = 0; run < 2; run++) {
        ck_assert_uint_eq(last_of(wal), 110);
        for (uint64_t index = 1; index <= 110; index++) ck_assert_uint_eq(term_at(wal, index), index > 10 ? 2 : 1);

        ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
        wal = run == 0 ? open_wal() : NULL;
    }
}
END_TEST

START_TEST(trimmed_entries_cannot_be_dropped) {
    chronik_wal *wal = create_wal();
    ck_assert_int_eq(append(wal, 1, 10), 0);
    ck_assert_int_eq(chronik_wal_sync(wal, &err), 0);
    ck_assert_int_eq(chronik_wal_trim(wal, STREAM, 6, &err), 0);

    ck_assert_int_eq(chronik_wal_truncate(wal, STREAM + 1, 0, &err), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(chronik_wal_truncate(wal, STREAM, 4, &err), CHRONIK_EINVAL);
    ck_assert_uint_eq(last_of(wal), 10);

    ck_assert_int_eq(chronik_wal_truncate(wal, STREAM, 5, &err), 0);
    ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
    wal = open_wal();
    ck_assert_uint_eq(last_of(wal), 5);
    chronik_wal_close(wal);
}
END_TEST

/* Term T appends a batch, and then truncates it to KEPT entries. The disk forgets what was not synced. */
static void write_terms(uint64_t first_term, _Atomic uint64_t *truncated_term) {
    chronik_wal *wal = NULL;
    int rc = cnk_wal_open_lossy(dir, &small, &err, &wal);

    for (uint64_t term = first_term; rc == 0; term++) {
        rc = append(wal, term, BATCH);
        if (rc == 0 && term % 2) rc = chronik_wal_sync(wal, &err);
        if (rc == 0) rc = chronik_wal_truncate(wal, STREAM, term * KEPT, &err);
        if (rc == 0) atomic_store(truncated_term, term);
    }
    _exit(1);
}

START_TEST(a_power_cut_leaves_no_mixture) {
    _Atomic uint64_t *truncated =
        mmap(NULL, sizeof *truncated, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ck_assert(truncated != MAP_FAILED);
    ck_assert_int_eq(chronik_wal_close_sync(create_wal(), &err), 0);

    for (unsigned cut = 0; cut < CUTS; cut++) {
        const uint64_t before = atomic_load(truncated);
        const pid_t child = fork();
        if (child == 0) write_terms(before + 1, truncated);

        while (atomic_load(truncated) <= before + cut % 3) {
            ck_assert_int_eq(waitpid(child, NULL, WNOHANG), 0);
            usleep(50);
        }
        usleep(cut * 37); /* where in the next term the power fails */
        ck_assert(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);

        chronik_wal *wal = open_wal();
        const uint64_t term = atomic_load(truncated), kept = term * KEPT, last = last_of(wal);
        ck_assert(last >= kept && last <= kept + BATCH);
        for (uint64_t index = 1; index <= last; index++)
            ck_assert_uint_eq(term_at(wal, index), index > kept ? term + 1 : (index - 1) / KEPT + 1);

        ck_assert_int_eq(chronik_wal_truncate(wal, STREAM, kept, &err), 0);
        ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
    }
    munmap(truncated, sizeof *truncated);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal: truncation");
    TCase *c = tcase_create("all");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_loop_test(c, later_entries_replace_the_tail, 0, 2);
    tcase_add_test(c, trimmed_entries_cannot_be_dropped);
    tcase_add_test(c, a_power_cut_leaves_no_mixture);
    suite_add_tcase(s, c);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

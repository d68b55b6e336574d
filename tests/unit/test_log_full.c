/* A write-ahead log whose budget is spent: EFULL, the wait for a trim, and chronik_wal_room. */
#include <check.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chronik/log.h>

#include "platform/io/threads.h"

#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)

enum { FILE_BYTES = 200000, BUDGET = 5 * FILE_BYTES, ENTRY = 4000, RAW = 1, LOG = 2 };

static char root[64];
static chronik_error err;
static chronik_wal *wal;
static chronik_log *journal;
static chronik_queue *queue;
static const char data[BUDGET / 4];

static void open_with(uint64_t flags) {
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    options.file_bytes = FILE_BYTES;
    options.budget_bytes = BUDGET;
    options.flags = flags;
    strcpy(root, "/tmp/chronik-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    OK(chronik_wal_open(root, &options, &err, &wal));
    OK(chronik_wal_stream_create(wal, RAW, &err));
    OK(chronik_log_open(wal, LOG, &err, &journal));
    OK(chronik_queue_new(&err, &queue));
}

static void down(void) {
    char command[96];
    chronik_log_close(journal);
    chronik_wal_close(wal);
    chronik_queue_free(queue);
    snprintf(command, sizeof command, "rm -rf '%s'", root);
    ck_assert_int_eq(system(command), 0);
}

static int append(int stream, size_t len) {
    chronik_record record = CHRONIK_RECORD_INIT;
    uint64_t index;
    record.value = data;
    record.value_len = len;
    return stream == RAW ? chronik_wal_append(wal, RAW, data, len, &err, &index)
                         : chronik_log_append(journal, &record, 1, NULL, &err, NULL);
}

static int trim_all(int stream) {
    uint64_t first, last;
    int rc = chronik_wal_sync(wal, NULL);
    if (stream == LOG) return rc ? rc : chronik_log_trim(journal, CHRONIK_OFFSET_END, NULL);
    if (!rc) rc = chronik_wal_stream_range(wal, RAW, NULL, &first, &last);
    return rc ? rc : chronik_wal_trim(wal, RAW, last + 1, NULL);
}

static void fill(int stream) {
    int rc, count = 0;
    while ((rc = append(stream, ENTRY)) == 0) count++;
    ck_assert_msg(rc == CHRONIK_EFULL && strstr(err.text, "budget of 1000000 bytes"), "%s", err.text);
    ck_assert_int_gt(count * ENTRY, BUDGET / 2);
}

/* Returns the ROOM event's error, or 1 if none comes. */
static int room_within(int timeout_ms) {
    chronik_event *e;
    if (chronik_queue_poll(queue, timeout_ms, &e) == 0) return 1;
    ck_assert(chronik_event_type(e) == CHRONIK_EVENT_ROOM && chronik_event_opaque(e) == &wal);
    const int error = chronik_event_error(e);
    chronik_event_free(e);
    return error;
}

/* A sanitizer or an emulator may have a thread of its own, and other systems do not tell. There the flag stands in. */
START_TEST(the_only_thread_hears_that_the_log_is_full) {
#ifdef __SANITIZE_THREAD__ /* its own thread begins only with the log's first one */
    const bool alone = false;
#else
    struct stat threads; /* Linux counts a link for each thread, and two more */
    const bool alone = stat("/proc/self/task", &threads) == 0 && threads.st_nlink == 3;
#endif
    open_with(alone ? 0 : CHRONIK_WAL_SAY_FULL);
    fill(_i);
    ck_assert_int_eq(append(_i, ENTRY), CHRONIK_EFULL);
    OK(trim_all(_i));
    for (int i = 0; i < BUDGET / 3 / ENTRY; i++) OK(append(_i, ENTRY));
}
END_TEST

static atomic_int appended;
static atomic_bool finished;

/* It uses the log for the first time when the appends have stood still for longer than an EFULL takes. */
static void *trim_late(void *arg) {
    for (int still = 0, before = 0; still < 16 && !finished; before = appended) {
        const int seen = appended;
        usleep(100000);
        still = appended == seen && seen == before ? still + 1 : 0;
    }
    while (!finished && trim_all(LOG) == 0) usleep(10000);
    return arg;
}

START_TEST(an_append_waits_while_another_thread_could_trim) {
    pthread_t thread;
    open_with(0);
    ck_assert_int_eq(pthread_create(&thread, NULL, trim_late, NULL), 0);
    ck_assert(!cnk_thread_is_alone());
    for (; appended < 2 * BUDGET / ENTRY; appended++) OK(append(LOG, ENTRY));
    finished = true;
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
}
END_TEST

/* Each turn leaves a little in every file, so room comes from compaction, early seals and checkpoints. */
START_TEST(a_log_that_can_make_room_is_not_full) {
    open_with(CHRONIK_WAL_SAY_FULL);
    for (int turn = 0; turn < 30; turn++) {
        OK(append(RAW, 100));
        for (int i = 0; i < 8; i++) OK(append(LOG, (size_t)(turn % 4 + 1) * ENTRY));
        OK(trim_all(LOG));
    }
}
END_TEST

/* The budget has no room for a file of this entry's own, but for a usual one, beside which it fits. */
START_TEST(a_full_log_stays_full_without_a_trim) {
    enum { LARGE = FILE_BYTES * 72 / 100 };
    int rc;
    open_with(CHRONIK_WAL_SAY_FULL);
    while ((rc = append(RAW, LARGE)) == 0) continue;
    for (int i = 0; i < 5 && rc == CHRONIK_EFULL; i++) {
        usleep(40000);
        rc = append(RAW, LARGE);
    }
    ck_assert_int_eq(rc, CHRONIK_EFULL);
}
END_TEST

START_TEST(an_event_announces_room_or_a_full_log) {
    open_with(CHRONIK_WAL_NO_WAIT | CHRONIK_WAL_SAY_FULL);
    int rc = 0;
    while (rc == 0) {
        while ((rc = append(RAW, ENTRY)) == 0) continue;
        if (rc != CHRONIK_EAGAIN) break;
        OK(chronik_wal_room(wal, ENTRY, queue, &wal));
        rc = room_within(60000);
    }
    ck_assert_int_eq(rc, CHRONIK_EFULL);
    ck_assert_int_eq(append(RAW, ENTRY), CHRONIK_EFULL);
    OK(trim_all(RAW));
    OK(chronik_wal_room(wal, ENTRY, queue, &wal));
    ck_assert_int_eq(room_within(60000), 0);
    OK(append(RAW, ENTRY));
}
END_TEST

/* Without the flag, the event waits for a trim. In the second turn, the log is closed instead. */
START_TEST(an_event_may_wait_for_a_trim) {
    open_with(CHRONIK_WAL_NO_WAIT);
    int rc, count = 0;
    do {
        while ((rc = append(RAW, ENTRY)) == 0) count++;
        ck_assert_int_eq(rc, CHRONIK_EAGAIN);
        OK(chronik_wal_room(wal, sizeof data, queue, &wal));
    } while (room_within(count * ENTRY > BUDGET / 2 ? 0 : 200) == 0);
    if (_i == 0) {
        OK(trim_all(RAW));
        ck_assert_int_eq(room_within(60000), 0);
        OK(append(RAW, sizeof data));
        return;
    }
    chronik_log_close(journal);
    chronik_wal_close(wal);
    journal = NULL;
    wal = NULL;
    rc = room_within(0);
    ck_assert(rc == CHRONIK_ECANCELED || rc == 0); /* 0: a slow disk has made its last file only now */
}
END_TEST

START_TEST(room_that_can_never_come_is_refused) {
    open_with(CHRONIK_WAL_NO_WAIT);
    ck_assert_int_eq(chronik_wal_room(wal, SIZE_MAX, queue, &wal), CHRONIK_ETOOLARGE);
    OK(chronik_wal_room(wal, sizeof data + 1, queue, &wal)); /* it may be the estimate for a log's records */
    chronik_log_close(journal);
    journal = NULL;
    chronik_wal_close(wal);
    (void)room_within(60000);
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    options.file_bytes = FILE_BYTES;
    options.budget_bytes = BUDGET;
    OK(chronik_wal_open(root, &options, &err, &wal));
    ck_assert_int_eq(chronik_wal_room(wal, sizeof data + 1, queue, &wal), CHRONIK_ETOOLARGE);
    OK(chronik_wal_room(wal, ENTRY, queue, &wal));
    ck_assert_int_eq(room_within(60000), 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("log_full");
    TCase *t = tcase_create("full");
    tcase_add_checked_fixture(t, NULL, down);
    tcase_add_loop_test(t, the_only_thread_hears_that_the_log_is_full, RAW, LOG + 1);
    tcase_add_test(t, an_append_waits_while_another_thread_could_trim);
    tcase_add_test(t, a_log_that_can_make_room_is_not_full);
    tcase_add_test(t, a_full_log_stays_full_without_a_trim);
    tcase_add_test(t, an_event_announces_room_or_a_full_log);
    tcase_add_loop_test(t, an_event_may_wait_for_a_trim, 0, 2);
    tcase_add_test(t, room_that_can_never_come_is_refused);
    tcase_set_timeout(t, 120);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

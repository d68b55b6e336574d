/* chronik/log.h as a program uses it: what is appended, synced and read; sources that send again; reopening; trims; several
 * threads; every way to be refused; closing in any order; forked children; no memory; damage; and a writer that is killed. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <chronik/log.h>

#include "platform/base/mem.h"
#include "unit/leave_libcheck.h"

enum { SINCE = 1700000000 }; /* the time of record 0, in ms; each one is a ms later */

/* The WAL's writer may take what was appended before anybody syncs. Only while syncs are held is it sure not to become durable. */
static atomic_bool fail_sync, hold_sync;

int fdatasync(int fd) {
    while (atomic_load(&hold_sync)) usleep(100);
    if (!atomic_load(&fail_sync)) return (int)syscall(SYS_fdatasync, fd);
    errno = EIO;
    return -1;
}

static char dir[64], wal_dir[80];
static chronik_wal_options options;
static chronik_error err;
static chronik_wal *wal;

static void wal_open(void) {
    err = (chronik_error)CHRONIK_ERROR_INIT;
    ck_assert_msg(chronik_wal_open(wal_dir, &options, &err, &wal) == 0, "%s", err.text);
}

static void setup(void) {
    snprintf(dir, sizeof dir, "/tmp/chronik-test-log-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(wal_dir, sizeof wal_dir, "%s/log", dir);
    options = (chronik_wal_options)CHRONIK_WAL_OPTIONS_INIT;
    options.file_bytes = 1 << 20;
    options.budget_bytes = 8 << 20;
    wal_open();
}

static void teardown(void) {
    char command[128];
    atomic_store(&hold_sync, false);
    chronik_wal_close(wal);
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    ck_assert_int_eq(system(command), 0);
}

static chronik_log *log_open(uint64_t stream) {
    chronik_log *log = NULL;
    ck_assert_msg(chronik_log_open(wal, stream, &err, &log) == 0, "%s", err.text);
    return log;
}

static void reopen(chronik_log **log, uint64_t stream) {
    chronik_log_close(*log);
    chronik_wal_close(wal);
    wal_open();
    *log = log_open(stream);
}

static void sync_wal(void) { ck_assert_msg(chronik_wal_sync(wal, &err) == 0, "%s", err.text); }

/* Record n: the value says its number. */
enum { TEXT = 32 };
static chronik_record record_of(int64_t n, char text[TEXT]) {
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = text;
    r.value_len = (size_t)snprintf(text, TEXT, "record %lld", (long long)n);
    r.timestamp_ms = SINCE + n;
    return r;
}

/* Appends records with the numbers from `first` on. */
static int append_from(chronik_log *log, int64_t source, int64_t first, size_t count, int64_t *ret_offset) {
    char text[100][TEXT];
    chronik_record r[100];
    const chronik_log_source s = {source, first};
    ck_assert_uint_le(count, 100);
    for (size_t i = 0; i < count; i++) r[i] = record_of(first + (int64_t)i, text[i]);
    return chronik_log_append(log, r, count, source < 0 ? NULL : &s, &err, ret_offset);
}

static void append(chronik_log *log, int64_t first, size_t count) {
    int64_t offset = -1;
    ck_assert_msg(append_from(log, -1, first, count, &offset) == 0, "%s", err.text);
    ck_assert_int_eq(offset, first);
}

static int64_t find(chronik_log *log, int64_t offset) {
    int64_t found = -1;
    ck_assert_msg(chronik_log_find(log, offset, &err, &found) == 0, "%s", err.text);
    return found;
}

/* Reads all from an offset on, which are the records with these numbers. */
static void verify(chronik_log *log, int64_t from, int64_t end, int64_t difference, uint32_t bytes_max) {
    int64_t next = from;
    for (bool more = true; more;) {
        chronik_event *e = NULL;
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_msg(chronik_log_read(log, next, bytes_max, &err, &e) == 0, "%s", err.text);
        more = false;
        while (chronik_event_record(e, &r) == 1) {
            char text[TEXT];
            const chronik_record want = record_of(next + difference, text);
            ck_assert_int_eq(r.offset, next++);
            ck_assert_int_eq(r.timestamp_ms, want.timestamp_ms);
            ck_assert_uint_eq(r.value_len, want.value_len);
            ck_assert_int_eq(memcmp(r.value, text, r.value_len), 0);
            more = true;
        }
        ck_assert_int_eq(chronik_event_next_offset(e), next);
        chronik_event_free(e);
    }
    ck_assert_int_eq(next, end);
}

/* ---- what is read -------------------------------------------------------------------------------------------------- */

START_TEST(only_what_is_synced_is_read) {
    chronik_log *log = log_open(7);
    verify(log, 0, 0, 0, 100);
    append(log, 0, 3);
    sync_wal();
    verify(log, 0, 3, 0, 100);
    atomic_store(&hold_sync, true); /* nothing becomes durable from here on */
    append(log, 3, 1);
    atomic_store(&fail_sync, true);
    atomic_store(&hold_sync, false);
    ck_assert_int_eq(chronik_wal_sync(wal, &err), CHRONIK_EFENCED);
    verify(log, 0, 3, 0, 100);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), 3);
    ck_assert_int_eq(append_from(log, -1, 4, 1, NULL), CHRONIK_EFENCED);
    ck_assert_int_eq(chronik_log_trim(log, 1, &err), CHRONIK_EFENCED);
    atomic_store(&fail_sync, false);
    chronik_log_close(log);
}
END_TEST

START_TEST(all_of_a_record_comes_back) {
    chronik_log *log = log_open(1);
    const chronik_header headers[2] = {{"a", 1, "x", 1}, {"none", 4, NULL, 0}};
    chronik_record r[3] = {CHRONIK_RECORD_INIT, CHRONIK_RECORD_INIT, CHRONIK_RECORD_INIT}, got = CHRONIK_RECORD_INIT;
    r[0].key = "k", r[0].key_len = 1, r[0].headers = headers, r[0].header_count = 2, r[0].timestamp_ms = 5;
    r[1].value = "", r[1].value_len = 0;
    int64_t offset = -1;
    ck_assert_int_eq(chronik_log_append(log, r, 3, NULL, &err, &offset), 0);
    ck_assert_int_eq(offset, 0);
    sync_wal();
    chronik_event *e = NULL;
    ck_assert_int_eq(chronik_log_read(log, 0, 0, NULL, &e), 0); /* one batch always comes */
    ck_assert_int_eq(chronik_event_record(e, &got), 1);
    ck_assert_uint_eq(got.key_len, 1);
    ck_assert_ptr_null(got.value);
    ck_assert_int_eq(got.timestamp_ms, 5);
    ck_assert_uint_eq(got.header_count, 2);
    ck_assert_int_eq(memcmp(got.headers[1].name, "none", 4), 0);
    ck_assert_int_eq(chronik_event_record(e, &got), 1);
    ck_assert_ptr_nonnull(got.value);
    ck_assert_uint_eq(got.value_len, 0);
    ck_assert_int_gt(got.timestamp_ms, SINCE); /* now */
    ck_assert_int_eq(chronik_event_record(e, &got), 1);
    ck_assert_int_eq(chronik_event_record(e, &got), 0);
    chronik_event_free(e);
    chronik_log_close(log);
}
END_TEST

START_TEST(an_event_says_where_it_is) {
    chronik_log *log = log_open(1);
    chronik_event *e = NULL;
    chronik_record r = CHRONIK_RECORD_INIT;
    size_t len = 0;
    const char *name, *value;
    for (int64_t n = 0; n < 30; n += 10) append(log, n, 10);
    sync_wal();
    ck_assert_int_eq(chronik_log_trim(log, 3, &err), 0);
    ck_assert_int_eq(chronik_log_read(log, 14, 100000, &err, &e), 0);
    ck_assert_int_eq(chronik_event_type(e), CHRONIK_EVENT_FETCHED);
    ck_assert_str_eq(chronik_event_name(e), "fetched");
    ck_assert_int_eq(chronik_event_error(e), 0);
    ck_assert_str_eq(chronik_event_text(e), "");
    ck_assert_int_eq(chronik_event_offset(e), 14);
    ck_assert_int_eq(chronik_event_start_offset(e), 3);
    ck_assert_int_eq(chronik_event_end_offset(e), 30);
    ck_assert_int_eq(chronik_event_next_offset(e), 30);
    ck_assert_int_eq(chronik_event_partition(e), -1);
    ck_assert_ptr_null(chronik_event_topic(e));
    ck_assert_int_eq(chronik_event_next_partition(e), 0);
    ck_assert_int_eq(chronik_event_next_value(e, &name, &value), 0);
    ck_assert_int_eq(chronik_event_a(e), 30);
    ck_assert_int_eq(chronik_event_b(e), 3);
    ck_assert_ptr_nonnull(chronik_event_data(e, 0, &len)); /* whole batches: the first begins at 10 */
    ck_assert_ptr_null(chronik_event_data(e, 1, &len));
    ck_assert_uint_gt(len, 2 * 61);
    ck_assert_int_eq(chronik_event_record(e, &r), 1);
    ck_assert_int_eq(r.offset, 14);
    chronik_event_free(e);
    chronik_log_close(log);
}
END_TEST

/* Several logs whose batches lie between each other's, in files as in memory. */
START_TEST(logs_share_a_wal) {
    chronik_log *log[3];
    const uint32_t sizes[] = {0, 500, 5000, 1 << 30};
    for (uint64_t i = 0; i < 3; i++) log[i] = log_open(i + 1);
    for (int64_t n = 0; n < 3000; n += 10) {
        for (int i = 0; i < 3; i++) append(log[i], n, 10);
        if (n % 500 == 0) sync_wal();
    }
    sync_wal();
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3; i++)
            for (size_t k = 0; k < 4; k++) verify(log[i], 7 * i, 3000, 0, sizes[k]);
        for (int i = 1; i < 3; i++) chronik_log_close(log[i]);
        reopen(&log[0], 1);
        for (uint64_t i = 1; i < 3; i++) log[i] = log_open(i + 1);
    }
    for (int i = 0; i < 3; i++) chronik_log_close(log[i]);
}
END_TEST

START_TEST(offsets_are_found) {
    chronik_log *log = log_open(1);
    chronik_event *e = NULL;
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), 0);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), 0);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(0)), 0);
    for (int64_t n = 0; n < 200; n += 20) append(log, n, 20);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(0)), find(log, CHRONIK_OFFSET_START));
    sync_wal();
    for (int round = 0; round < 2; round++) {
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), 200);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(SINCE + 119)), 119);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(SINCE + 199)), 199);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(SINCE + 200)), 200);
        ck_assert_int_eq(find(log, 12345), 12345);
        verify(log, find(log, CHRONIK_OFFSET_SINCE(SINCE + 50)), 200, 0, 1000);
        reopen(&log, 1);
    }
    const int64_t asked[] = {CHRONIK_OFFSET_START, CHRONIK_OFFSET_END, CHRONIK_OFFSET_SINCE(SINCE + 50), 200};
    const int64_t got[] = {0, 200, 50, 200};
    for (size_t i = 0; i < 4; i++) {
        ck_assert_int_eq(chronik_log_read(log, asked[i], 1, &err, &e), 0);
        ck_assert_int_eq(chronik_event_offset(e), got[i]);
        chronik_event_free(e);
    }
    /* A batch stays whole where the log starts in it, but what is before the start is not found. */
    ck_assert_int_eq(chronik_log_trim(log, 33, &err), 0);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_SINCE(SINCE + 22)), 33);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), 33);
    ck_assert_int_eq(chronik_log_read(log, 32, 1, &err, &e), CHRONIK_EOFFSETRANGE);
    ck_assert_int_eq(chronik_log_read(log, 201, 1, &err, &e), CHRONIK_EOFFSETRANGE);
    ck_assert_int_eq(chronik_log_read(log, -3, 1, &err, &e), CHRONIK_EINVAL);
    verify(log, 33, 200, 0, 1);
    chronik_log_close(log);
}
END_TEST

/* ---- sources -------------------------------------------------------------------------------------------------------- */

/* What a source sends again is left out, however it cuts its records into calls; also after a new start. */
START_TEST(what_comes_again_is_left_out) {
    chronik_log *log = log_open(1);
    int64_t offset = -1;
    ck_assert_int_eq(append_from(log, 0, 0, 10, &offset), 0);
    ck_assert_int_eq(append_from(log, 0, 10, 10, &offset), 0);
    ck_assert_int_eq(offset, 10);
    for (int round = 0; round < 2; round++) {
        const int64_t end = 20 + 5 * round;
        ck_assert_int_eq(append_from(log, 0, 0, 10, &offset), 0); /* the same call */
        ck_assert_int_eq(offset, end);
        ck_assert_int_eq(append_from(log, 0, 3, 14, &offset), 0); /* other calls, with nothing new */
        ck_assert_int_eq(offset, end);
        ck_assert_int_eq(append_from(log, 0, end - 1, 1, &offset), 0);
        ck_assert_int_eq(offset, end);
        ck_assert_int_eq(append_from(log, 0, end - 15, 20, &offset), 0); /* the last five are new */
        ck_assert_int_eq(offset, end);
        err.text[0] = '\0';
        ck_assert_int_eq(append_from(log, 0, end + 6, 1, &offset), CHRONIK_EOUTOFORDER); /* one is missing */
        ck_assert_ptr_nonnull(strstr(err.text, "up to"));
        ck_assert_int_eq(offset, end);
        sync_wal();
        verify(log, 0, end + 5, 0, 1000);
        reopen(&log, 1);
    }
    chronik_log_close(log);
}
END_TEST

START_TEST(sources_are_apart) {
    chronik_log *log = log_open(1), *other = log_open(2);
    int64_t offset = -1;
    ck_assert_int_eq(append_from(log, 5, 1000, 3, &offset), 0); /* a new one begins with any number */
    ck_assert_int_eq(append_from(log, INT64_MAX, 0, 3, &offset), 0);
    ck_assert_int_eq(append_from(other, 5, 1, 3, &offset), 0);
    ck_assert_int_eq(offset, 0);
    ck_assert_int_eq(append_from(log, -1, 7, 1, &offset), 0); /* none: never left out */
    ck_assert_int_eq(append_from(log, -1, 7, 1, &offset), 0);
    ck_assert_int_eq(append_from(log, 5, 1003, 1, &offset), 0);
    ck_assert_int_eq(offset, 8);
    ck_assert_int_eq(append_from(log, 5, 1005, 1, &offset), CHRONIK_EOUTOFORDER);
    ck_assert_int_eq(append_from(log, INT64_MAX, 4, 1, &offset), CHRONIK_EOUTOFORDER);
    ck_assert_int_eq(append_from(log, INT64_MAX, 2, 2, &offset), 0);
    ck_assert_int_eq(offset, 9);
    chronik_log_close(log);
    chronik_log_close(other);
}
END_TEST

/* A batch keeps 31 bits of a number. */
START_TEST(numbers_may_be_large) {
    chronik_log *log = log_open(1);
    int64_t offset = -1, expected = 0;
    char text[TEXT];
    const chronik_record two[] = {record_of(0, text), record_of(0, text)};
    const chronik_log_source last = {9, INT64_MAX}, after = {9, 5};
    const int64_t starts[] = {INT32_MAX - 5, INT64_C(5) << 31, INT64_MAX - 2 * (int64_t)SINCE};
    for (int64_t id = 0; id < 3; id++) {
        for (int64_t n = 0; n < 50; n += 10) {
            ck_assert_int_eq(append_from(log, id, starts[id] + n, 10, &offset), 0);
            ck_assert_int_eq(offset, expected);
            expected += 10;
            ck_assert_int_eq(append_from(log, id, starts[id], 10, &offset), 0);
            ck_assert_int_eq(offset, expected);
            ck_assert_int_eq(append_from(log, id, starts[id] + n + 11, 10, &offset), CHRONIK_EOUTOFORDER);
        }
    }
    ck_assert_int_eq(chronik_log_append(log, two, 2, &last, &err, &offset), 0);
    ck_assert_int_eq(offset, expected);
    ck_assert_int_eq(chronik_log_append(log, two, 2, &after, &err, &offset), CHRONIK_EOUTOFORDER);
    chronik_log_close(log);
}
END_TEST

START_TEST(opening_costs_less_than_appending) {
    chronik_log *log = log_open(1);
    const clock_t begun = clock();
    for (int64_t n = 0; n < 20000; n++) append(log, n, 1);
    const clock_t appending = clock() - begun;
    chronik_log_close(log);
    chronik_wal_close(wal);
    wal_open();
    const clock_t opened = clock();
    log = log_open(1);
    ck_assert_int_lt(clock() - opened, appending);
    chronik_log_close(log);
}
END_TEST

START_TEST(sources_are_remembered_up_to_a_limit) {
    enum { PROMISED = 20000, SOURCES = 24000 };
    chronik_log *log = log_open(1);
    int64_t offset = -1;
    for (int64_t id = 0; id < SOURCES; id++) ck_assert_int_eq(append_from(log, id, 0, 1, &offset), 0);
    sync_wal();
    reopen(&log, 1);
    ck_assert_int_eq(append_from(log, 0, 0, 1, &offset), 0); /* left out: all are known */
    ck_assert_int_eq(offset, SOURCES);

    /* Those of the last open that were heard first make way. */
    ck_assert_int_eq(append_from(log, SOURCES, 0, 1, &offset), 0);
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), SOURCES + 1);

    ck_assert_int_eq(append_from(log, SOURCES - PROMISED, 0, 1, &offset), 0);
    ck_assert_int_eq(append_from(log, SOURCES, 0, 1, &offset), 0);
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), SOURCES + 1);

    ck_assert_int_eq(append_from(log, 0, 0, 1, &offset), 0);
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), SOURCES + 2);
    chronik_log_close(log);
}
END_TEST

/* ---- trims ---------------------------------------------------------------------------------------------------------- */

START_TEST(a_log_starts_where_it_was_trimmed) {
    chronik_log *log = log_open(1);
    for (int64_t n = 0; n < 100; n += 10) append(log, n, 10);
    ck_assert_int_eq(chronik_log_trim(log, 1, &err), CHRONIK_EOFFSETRANGE); /* nothing is durable */
    sync_wal();
    ck_assert_int_eq(chronik_log_trim(log, 101, &err), CHRONIK_EOFFSETRANGE);
    const int64_t to[] = {0, 35, 40, 20, CHRONIK_OFFSET_START, CHRONIK_OFFSET_SINCE(SINCE + 77), 100};
    const int64_t start[] = {0, 35, 40, 40, 40, 77, 100};
    for (size_t i = 0; i < 7; i++) {
        ck_assert_msg(chronik_log_trim(log, to[i], &err) == 0, "%s", err.text);
        verify(log, start[i], 100, 0, 200);
        sync_wal();
        reopen(&log, 1);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), start[i]);
        verify(log, start[i], 100, 0, 200);
    }
    append(log, 100, 5);
    sync_wal(); /* now a file is open, so the next append needs no sync */
    atomic_store(&hold_sync, true);
    append(log, 105, 5);
    ck_assert_int_eq(chronik_log_trim(log, CHRONIK_OFFSET_END, &err), 0); /* 105: the rest is not durable */
    atomic_store(&hold_sync, false);
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), 105);
    verify(log, 105, 110, 0, 200);
    chronik_log_close(log);
}
END_TEST

/* Several times the budget goes through. The sources of what is gone are known all the same, also where the log is not opened in
 * one of the WAL's lives. */
START_TEST(trims_make_room) {
    enum { VALUE = 4000, RECORDS = 3000 };
    static char value[VALUE];
    chronik_log *log = log_open(1), *busy = NULL;
    int64_t offset = -1;
    ck_assert_int_eq(append_from(log, 42, 0, 10, &offset), 0);
    sync_wal();
    ck_assert_int_eq(chronik_log_trim(log, 10, &err), 0);
    for (int life = 0; life < 3; life++) {
        if (life != 1) busy = log_open(2);
        for (int64_t n = 0; n < RECORDS && life != 1; n++) {
            chronik_record r = CHRONIK_RECORD_INIT;
            r.value = value, r.value_len = sizeof value;
            const chronik_log_source s = {0, n + life / 2 * RECORDS};
            ck_assert_msg(chronik_log_append(busy, &r, 1, &s, &err, &offset) == 0, "%s", err.text);
            ck_assert_int_eq(offset, s.sequence);
            if (n % 100 != 99) continue;
            sync_wal();
            ck_assert_int_eq(chronik_log_trim(busy, offset - 50, &err), 0);
        }
        if (life != 1) chronik_log_close(busy);
        if (life == 0) chronik_log_close(log);
        chronik_wal_close(wal);
        wal_open();
    }
    log = log_open(1);
    busy = log_open(2);
    ck_assert_int_eq(find(busy, CHRONIK_OFFSET_START), 2 * RECORDS - 51);
    ck_assert_int_eq(find(busy, CHRONIK_OFFSET_END), 2 * RECORDS);
    ck_assert_int_eq(append_from(busy, 0, 2 * RECORDS - 60, 60, &offset), 0);
    ck_assert_int_eq(offset, 2 * RECORDS);
    ck_assert_int_eq(append_from(log, 42, 5, 5, &offset), 0);
    ck_assert_int_eq(offset, 10);
    ck_assert_int_eq(append_from(log, 42, 11, 1, &offset), CHRONIK_EOUTOFORDER);
    chronik_log_close(log);
    chronik_log_close(busy);
}
END_TEST

/* ---- refusals, and closing in any order ------------------------------------------------------------------------------ */

START_TEST(a_stream_holds_a_log_or_entries) {
    chronik_log *log = log_open(1), *second = NULL;
    uint64_t index = 0, first, last;
    ck_assert_int_eq(chronik_log_open(wal, 1, &err, &second), CHRONIK_EBUSY);
    ck_assert_int_eq(chronik_wal_stream_delete(wal, 1, &err), CHRONIK_EBUSY);
    ck_assert_int_eq(chronik_wal_append(wal, 1, "x", 1, &err, &index), CHRONIK_EBUSY);
    append(log, 0, 2);
    sync_wal();
    for (int round = 0; round < 3; round++) { /* open; closed; not opened yet */
        ck_assert_int_eq(chronik_wal_append(wal, 1, "x", 1, &err, &index), CHRONIK_EBUSY);
        ck_assert_ptr_nonnull(strstr(err.text, "chronik_log_append"));
        ck_assert_int_eq(chronik_wal_trim(wal, 1, 2, &err), CHRONIK_EBUSY);
        ck_assert_int_eq(chronik_wal_stream_range(wal, 1, &err, &first, &last), 0);
        ck_assert_uint_eq(last, 1);
        if (round == 0) chronik_log_close(log);
        if (round == 1) chronik_wal_close(wal);
        if (round == 1) wal_open();
    }
    log = log_open(1);
    verify(log, 0, 2, 0, 100);
    chronik_log_close(log);
    log = log_open(1);
    append(log, 2, 1);
    chronik_log_close(log);
    ck_assert_int_eq(chronik_wal_stream_delete(wal, 1, &err), 0);
    ck_assert_int_eq(chronik_log_open(wal, 1, &err, &log), CHRONIK_EEXIST);
    ck_assert_int_eq(chronik_wal_stream_create(wal, 2, &err), 0);
    ck_assert_int_eq(chronik_wal_append(wal, 2, "x", 1, &err, &index), 0);
    ck_assert_int_eq(chronik_log_open(wal, 2, &err, &log), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_wal_append(wal, 2, "x", 1, &err, &index), 0);
    ck_assert_int_eq(chronik_wal_stream_create(wal, 3, &err), 0); /* one without entries may become a log */
    log = log_open(3);
    append(log, 0, 1);
    chronik_log_close(log);
}
END_TEST

START_TEST(nothing_is_given) {
    chronik_log *log = log_open(1), *none = NULL;
    chronik_event *e = NULL;
    chronik_record r = CHRONIK_RECORD_INIT, wrong = CHRONIK_RECORD_INIT;
    const chronik_log_source sources[] = {{-1, 0}, {0, -1}};
    int64_t offset = -1;
    wrong.size = 1;
    ck_assert_int_eq(chronik_log_open(NULL, 1, &err, &none), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_open(wal, 0, &err, &none), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_open(wal, 9, &err, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_append(NULL, &r, 1, NULL, &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_append(log, NULL, 1, NULL, &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_append(log, &r, 0, NULL, &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_append(log, &(chronik_record){0}, 1, NULL, &err, &offset), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "CHRONIK_RECORD_INIT"));
    ck_assert_int_eq(chronik_log_append(log, &wrong, 1, NULL, &err, &offset), CHRONIK_EINVAL);
    for (int i = 0; i < 2; i++)
        ck_assert_int_eq(chronik_log_append(log, &r, 1, &sources[i], &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_read(NULL, 0, 1, &err, &e), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_read(log, 0, 1, &err, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_find(NULL, 0, &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_find(log, 0, &err, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_find(log, -3, &err, &offset), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_trim(NULL, 0, &err), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_trim(log, -3, &err), CHRONIK_EINVAL);
    chronik_log_close(NULL);
    ck_assert_int_eq(offset, -1);
    ck_assert_ptr_null(none);
    ck_assert_ptr_null(e);
    ck_assert_int_eq(chronik_log_append(log, &r, 1, NULL, NULL, NULL), 0); /* these may be missing */
    chronik_log_close(log);
}
END_TEST

/* The WAL is closed before its logs, and these before an event. */
START_TEST(closed_in_any_order) {
    chronik_log *a = log_open(1), *b = log_open(2);
    chronik_event *e = NULL;
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_wal *other = NULL;
    append(a, 0, 10);
    chronik_wal_close(wal); /* which syncs */
    verify(a, 0, 10, 0, 100);
    append(b, 0, 5);
    ck_assert_int_eq(chronik_wal_open(wal_dir, &options, &err, &other), CHRONIK_EBUSY);
    chronik_log_close(b);
    ck_assert_int_eq(chronik_log_read(a, 0, 1, &err, &e), 0);
    chronik_log_close(a);
    wal_open();
    ck_assert_int_eq(chronik_event_record(e, &r), 1);
    ck_assert_uint_eq(r.value_len, strlen("record 0"));
    chronik_event_free(e);
    b = log_open(2);
    verify(b, 0, 5, 0, 100);
    chronik_log_close(b);
}
END_TEST

static void end(int which, chronik_log *log, chronik_event *event) {
    if (which == 0) chronik_wal_close(wal);
    if (which == 1) chronik_log_close(log);
    if (which == 2) chronik_event_free(event);
}

/* The loop's number says the order. What is left works until its own end. */
START_TEST(frees_in_each_order) {
    static const int orders[6][3] = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
    chronik_log *log = log_open(1);
    chronik_event *e = NULL;
    bool gone[3] = {false};
    append(log, 0, 4);
    sync_wal();
    ck_assert_int_eq(chronik_log_read(log, 0, 1000, &err, &e), 0);
    for (int i = 0; i < 3; i++) {
        chronik_record r = CHRONIK_RECORD_INIT;
        end(orders[_i][i], log, e);
        gone[orders[_i][i]] = true;
        if (!gone[0]) sync_wal();
        if (!gone[1]) verify(log, 0, 4, 0, 1000);
        if (gone[2]) continue;
        ck_assert_int_eq(chronik_event_record(e, &r), 1);
        ck_assert_int_eq(r.offset, i);
        ck_assert_uint_eq(r.value_len, strlen("record 0"));
    }
    wal_open(); /* nobody has the directory any more */
}
END_TEST

START_TEST(a_batch_has_a_limit) {
    static const size_t limits[] = {2 << 20, 64 << 20};
    for (int i = 0; i < 2; i++) {
        chronik_log *log = log_open(1);
        chronik_record r = CHRONIK_RECORD_INIT;
        chronik_event *e = NULL;
        int64_t offset = -1;
        char *value = calloc(1, limits[i]);
        ck_assert_ptr_nonnull(value);
        r.value = value;
        r.value_len = limits[i] - 50; /* a header has 61 bytes */
        ck_assert_int_eq(chronik_log_append(log, &r, 1, NULL, &err, &offset), CHRONIK_EMESSAGETOOLARGE);
        r.value_len = limits[i] - 100;
        ck_assert_msg(chronik_log_append(log, &r, 1, NULL, &err, &offset) == 0, "%s", err.text);
        ck_assert_int_eq(offset, i);
        sync_wal();
        ck_assert_int_eq(chronik_log_read(log, i, 1, &err, &e), 0);
        ck_assert_int_eq(chronik_event_record(e, &r), 1);
        ck_assert_uint_eq(r.value_len, limits[i] - 100);
        chronik_event_free(e);
        free(value);
        chronik_log_close(log);
        chronik_wal_close(wal);
        options.budget_bytes = 1 << 30;
        wal_open();
    }
}
END_TEST

/* ---- several threads ------------------------------------------------------------------------------------------------- */

enum { THREADS = 4, CALLS = 150 };
typedef struct worker {
    chronik_log *log;
    int64_t id;
    pthread_t thread;
    int code;
} worker;

/* Each is a source of its own in one log, sends everything twice, and reads what the others have written meanwhile. */
static void *work(void *arg) {
    worker *k = arg;
    chronik_error why = CHRONIK_ERROR_INIT;
    int64_t next = 0;
    for (int64_t n = 0; n < CALLS && k->code == 0; n++) {
        char text[TEXT];
        const chronik_record r = record_of(n, text);
        const chronik_log_source s = {k->id, n};
        chronik_event *e = NULL;
        chronik_record got = CHRONIK_RECORD_INIT;
        for (int twice = 0; twice < 2 && k->code == 0; twice++)
            k->code = chronik_log_append(k->log, &r, 1, &s, &why, NULL);
        if (k->code == 0 && n % 5 == 0) k->code = chronik_wal_sync(wal, &why);
        if (k->code == 0) k->code = chronik_log_read(k->log, next, 2000, &why, &e);
        if (k->code) break;
        while (chronik_event_record(e, &got) == 1)
            if (got.offset != next++) k->code = -1000;
        chronik_event_free(e);
    }
    return NULL;
}

START_TEST(from_several_threads) {
    chronik_log *log = log_open(1);
    worker workers[THREADS] = {0};
    for (int i = 0; i < THREADS; i++) {
        workers[i].log = log;
        workers[i].id = i;
        ck_assert_int_eq(pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(workers[i].thread, NULL);
        ck_assert_int_eq(workers[i].code, 0);
    }
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), THREADS * CALLS);
    chronik_log_close(log);
}
END_TEST

/* One log for each, opened and closed again and again; the last one to close it closes the WAL. */
static void *open_and_close(void *arg) {
    worker *k = arg;
    for (int64_t n = 0; n < 50 && k->code == 0; n++) {
        char text[TEXT];
        const chronik_record r = record_of(n, text);
        int64_t offset = -1;
        k->code = chronik_log_append(k->log, &r, 1, NULL, NULL, &offset);
        if (k->code == 0 && offset != n) k->code = -1000;
        if (k->code || n == 49) break;
        chronik_log_close(k->log);
        k->code = chronik_log_open(wal, (uint64_t)k->id, NULL, &k->log);
    }
    return NULL;
}

START_TEST(opened_and_closed_from_several_threads) {
    worker workers[THREADS] = {0};
    for (int i = 0; i < THREADS; i++) {
        workers[i].id = i + 1;
        workers[i].log = log_open((uint64_t)i + 1);
        ck_assert_int_eq(pthread_create(&workers[i].thread, NULL, open_and_close, &workers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(workers[i].thread, NULL);
        ck_assert_int_eq(workers[i].code, 0);
    }
    chronik_wal_close(wal);
    for (int i = 0; i < THREADS; i++) chronik_log_close(workers[i].log);
    wal_open();
    for (uint64_t i = 1; i <= THREADS; i++) {
        chronik_log *log = log_open(i);
        verify(log, 0, 50, 0, 1000);
        chronik_log_close(log);
    }
}
END_TEST

/* ---- a forked child --------------------------------------------------------------------------------------------------- */

/* How many of the test's files this process has open. */
static int files_open(void) {
    int n = 0;
    for (int fd = 0; fd < 256; fd++) {
        char link[64], name[512] = "";
        snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        if (readlink(link, name, sizeof name - 1) > 0) n += strncmp(name, dir, strlen(dir)) == 0;
    }
    return n;
}

enum { FILE_LEFT = 12 };

/* 0, or which expectation fails. libcheck is the parent's. */
static int in_a_child(chronik_log *log, chronik_event *event, int order) {
    chronik_log *none = NULL;
    chronik_event *e = NULL;
    chronik_record r = CHRONIK_RECORD_INIT;
    int64_t offset = -1;
    alarm(60); /* a lock that another thread of the parent held would never be free */
    for (int call = 0; call < 7; call++) {
        int rc = 0;
        err = (chronik_error)CHRONIK_ERROR_INIT;
        switch (call) {
        case 0: rc = order < 2 ? chronik_log_open(wal, 9, &err, &none) : chronik_log_trim(log, 0, &err); break;
        case 1: rc = chronik_log_append(log, &r, 1, NULL, &err, &offset); break;
        case 2: rc = chronik_log_read(log, 0, 1, &err, &e); break;
        case 3: rc = chronik_log_read(log, CHRONIK_OFFSET_END, 1, &err, &e); break;
        case 4: rc = chronik_log_find(log, 0, &err, &offset); break;
        case 5: rc = chronik_log_find(log, CHRONIK_OFFSET_SINCE(SINCE), &err, &offset); break;
        default: rc = chronik_log_trim(log, CHRONIK_OFFSET_START, &err);
        }
        if (rc != CHRONIK_EFORKED || !strstr(err.text, "open one here") || none || e || offset != -1) return 1 + call;
    }
    if (chronik_event_record(event, &r) != 1 || r.value_len != strlen("record 0")) return 10;
    chronik_event_free(event);
    if (files_open() != 0) return FILE_LEFT; /* the fork has closed them */
    if (order == 1) chronik_wal_close(wal);
    if (order != 1) chronik_log_close(log);
    if (files_open() != 0) return FILE_LEFT;
    const int mine = open("/dev/null", O_RDONLY | O_CLOEXEC); /* perhaps with a number that the log had */
    if (order == 0) chronik_wal_close(wal);
    if (order == 1) chronik_log_close(log);
    return fcntl(mine, F_GETFD) < 0 ? 13 : 0;
}

static atomic_bool enough;
static void *append_on(void *arg) {
    worker *k = arg;
    char text[TEXT];
    const chronik_record r = record_of(0, text);
    /* Fewer than the budget holds: nobody trims. */
    for (int n = 0; n < 20000 && !atomic_load(&enough) && k->code == 0; n++)
        k->code = chronik_log_append(k->log, &r, 1, NULL, NULL, NULL);
    return NULL;
}

/* Children come while the log is in use, and close log and WAL; WAL and log; or the log of a WAL that was closed before.
 * Rarely one misses a file that the parent was just opening (io/descriptors.h). */
START_TEST(a_forked_child) {
    enum { CHILDREN = 10 };
    int status[CHILDREN], left = 0;
    worker k = {.log = log_open(1)};
    chronik_event *e = NULL;
    append(k.log, 0, 1);
    sync_wal();
    ck_assert_int_eq(chronik_log_read(k.log, 0, 1, &err, &e), 0);
    if (_i == 2) chronik_wal_close(wal);
    atomic_store(&enough, false);
    ck_assert_int_eq(pthread_create(&k.thread, NULL, append_on, &k), 0);
    for (int i = 0; i < CHILDREN; i++) {
        const pid_t child = fork();
        if (child == 0) _exit(in_a_child(k.log, e, _i));
        if (waitpid(child, &status[i], 0) != child) status[i] = -1;
    }
    atomic_store(&enough, true);
    pthread_join(k.thread, NULL); /* before any assertion, which would take its stack */
    for (int i = 0; i < CHILDREN; i++) {
        const int code = WIFEXITED(status[i]) ? WEXITSTATUS(status[i]) : -1;
        ck_assert_msg(code == 0 || code == FILE_LEFT, "status %x", (unsigned)status[i]);
        left += code == FILE_LEFT;
    }
    ck_assert_int_lt(left, CHILDREN / 2);
    ck_assert_int_eq(k.code, 0);
    chronik_event_free(e);
    ck_assert_int_eq(chronik_log_read(k.log, 0, 1, &err, &e), 0);
    chronik_event_free(e);
    chronik_log_close(k.log);
    if (_i == 2) wal_open();
}
END_TEST

/* ---- what goes wrong ------------------------------------------------------------------------------------------------- */

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
/* Until it works; the allocation that fails may be the WAL's. */
#define AGAIN(call)                                                                                                    \
    do {                                                                                                               \
        const int again_rc = (call);                                                                                   \
        if (again_rc == 0) break;                                                                                      \
        cnk_mem_fail_at(-1);                                                                                           \
        ck_assert_msg(again_rc == CHRONIK_ENOMEM, "%ld: %d %s", n, again_rc, err.text);                                \
    } while (true)

/* Everything that a program does with a log that was recovered, while the n-th allocation fails. The second try works. */
static long use_without(long n) {
    const uint64_t stream = (uint64_t)n + 1;
    chronik_log *log = NULL;
    chronik_event *e = NULL;
    chronik_record r = CHRONIK_RECORD_INIT;
    int64_t offset = -1;
    int rc;
    const long before = cnk_mem_count();
    cnk_mem_fail_at(n);
    AGAIN(chronik_log_open(wal, stream, &err, &log));
    AGAIN(append_from(log, 3, 15, 10, &offset));
    ck_assert_int_eq(offset, 20);
    AGAIN(append_from(log, 4, 0, 1, &offset));
    ck_assert_int_eq(offset, 25);
    AGAIN(chronik_wal_sync(wal, &err));
    AGAIN(chronik_log_find(log, CHRONIK_OFFSET_SINCE(SINCE + 7), &err, &offset));
    ck_assert_int_eq(offset, 7);
    AGAIN(chronik_log_read(log, CHRONIK_OFFSET_START, 1000, &err, &e));
    while ((rc = chronik_event_record(e, &r)) != 0) ck_assert(rc == 1 || rc == CHRONIK_ENOMEM);
    chronik_event_free(e);
    AGAIN(chronik_log_trim(log, 12, &err));
    chronik_log_close(log);
    AGAIN(chronik_log_open(wal, 1000 + stream, &err, &log));
    AGAIN(append_from(log, -1, 0, 1, &offset));
    chronik_log_close(log);
    cnk_mem_fail_at(-1);
    return cnk_mem_count() - before;
}

START_TEST(no_memory) {
    enum { LOGS_MAX = 200 };
    long needed = 1;
    for (uint64_t stream = 1; stream <= LOGS_MAX; stream++) {
        chronik_log *log = log_open(stream);
        ck_assert_int_eq(append_from(log, 3, 0, 10, NULL), 0);
        ck_assert_int_eq(append_from(log, 3, 10, 10, NULL), 0);
        chronik_log_close(log);
    }
    chronik_wal_close(wal);
    wal_open();
    for (long n = 0; n < needed; n++) {
        ck_assert_int_lt(n, LOGS_MAX);
        needed = use_without(n);
        chronik_log *log = log_open((uint64_t)n + 1);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), 12);
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), 26);
        chronik_log_close(log);
    }
    ck_assert_int_gt(needed, 20);
}
END_TEST
#endif

/* Flips a byte in each place where a text stands in the log's files. */
static int damage(const char *text) {
    char pattern[128];
    glob_t files;
    int found = 0;
    snprintf(pattern, sizeof pattern, "%s/*.wal", wal_dir);
    ck_assert_int_eq(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        FILE *f = fopen(files.gl_pathv[i], "r+b");
        ck_assert_ptr_nonnull(f);
        fseek(f, 0, SEEK_END);
        const size_t size = (size_t)ftell(f);
        char *data = malloc(size);
        rewind(f);
        ck_assert_uint_eq(fread(data, 1, size, f), size);
        for (char *at = data; (at = memmem(at, size - (size_t)(at - data), text, strlen(text))); at++, found++) {
            fseek(f, at - data, SEEK_SET);
            fputc('R', f);
        }
        free(data);
        fclose(f);
    }
    globfree(&files);
    return found;
}

/* Files are given back, so that there is a checkpoint, which has the state of the log that is read at the next start. */
static void turn_over(chronik_log *log) {
    static char value[10000];
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = value;
    r.value_len = sizeof value;
    for (int n = 0; n < 1000; n++) {
        int64_t offset = -1;
        ck_assert_int_eq(chronik_log_append(log, &r, 1, NULL, &err, &offset), 0);
        if (n % 50 != 49) continue;
        sync_wal();
        ck_assert_int_eq(chronik_log_trim(log, offset, &err), 0);
    }
}

/* Numbers such as epoch << 32 | n have the same lower bits as earlier ones. The log knows the upper bits from its memory, from its
 * entries, and from a checkpoint after the entries are trimmed. */
START_TEST(a_jump_of_the_numbers_is_no_repeat) {
    static const int64_t firsts[] = {0, INT32_MAX - 15, INT64_C(1) << 32, (INT64_C(7) << 32) - 15};
    const int64_t first = firsts[_i],
                  jumps[] = {INT64_C(1) << 31, INT64_C(1) << 32, INT64_C(1) << 62, -(INT64_C(1) << 32)};
    chronik_log *log = log_open(1);
    int64_t offset = -1;

    for (int64_t end = 10; end <= 50; end += 10) {
        ck_assert_int_eq(append_from(log, 8, first + end - 10, 10, &offset), 0);
        sync_wal();
        if (end >= 40) {
            chronik_log *other = log_open(2);
            ck_assert_int_eq(chronik_log_trim(log, end, &err), 0);
            turn_over(other);
            chronik_log_close(other);
        }
        if (end >= 20) reopen(&log, 1);

        for (size_t i = 0; i < sizeof jumps / sizeof *jumps; i++)
            for (int64_t n = 0; n <= end && first + jumps[i] >= 0; n += 5)
                ck_assert_int_eq(append_from(log, 8, first + jumps[i] + n, 10, &offset), CHRONIK_EOUTOFORDER);
        ck_assert_int_eq(append_from(log, 8, first, 10, &offset), 0);
        ck_assert_int_eq(offset, end);
    }
    chronik_log_close(log);
}
END_TEST

/* Batches are damaged: those before are read, and it is told. A repair leaves them out, and the log goes on. */
START_TEST(damage_is_told) {
    chronik_log *log = log_open(1);
    chronik_event *e = NULL;
    int64_t offset = -1;
    for (int64_t n = 0; n < 100; n += 10) ck_assert_int_eq(append_from(log, 8, n, 10, &offset), 0);
    sync_wal();
    reopen(&log, 1); /* the file gets its footer, so that nobody reads the batches at a start */
    append(log, 100, 1);
    sync_wal();
    reopen(&log, 1);
    chronik_log_close(log);
    chronik_wal_close(wal);
    ck_assert_int_eq(damage("record 55") + damage("record 77"), 2);
    wal_open();
    log = log_open(1);
    ck_assert_int_eq(chronik_log_read(log, 0, 100000, &err, &e), 0);
    ck_assert_int_eq(chronik_event_next_offset(e), 50);
    chronik_event_free(e);
    ck_assert_int_eq(chronik_log_read(log, 50, 100000, &err, &e), CHRONIK_ECORRUPT);
    ck_assert_ptr_nonnull(strstr(err.text, "offsets 50 to 59"));
    ck_assert_int_eq(chronik_log_find(log, CHRONIK_OFFSET_SINCE(SINCE + 55), &err, &offset), CHRONIK_ECORRUPT);
    verify(log, 80, 101, 0, 100000);
    chronik_log_close(log);
    chronik_wal_close(wal);
    ck_assert_int_eq(chronik_wal_fsck(wal_dir, 0, NULL, NULL, &err), CHRONIK_ECORRUPT);
    ck_assert_msg(chronik_wal_fsck(wal_dir, CHRONIK_WAL_FSCK_CUT, NULL, NULL, &err) == 0, "%s", err.text);
    wal_open();
    log = log_open(1);
    for (int round = 0; round < 3; round++) {
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_int_eq(chronik_log_read(log, 50, 1, &err, &e), 0);
        ck_assert_int_eq(chronik_event_record(e, &r), 1);
        ck_assert_int_eq(r.offset, 60);
        chronik_event_free(e);
        verify(log, 80, 101 + round, 0, 100000);
        append(log, 101 + round, 1);
        ck_assert_int_eq(append_from(log, 8, 95, 5, &offset), 0);
        ck_assert_int_eq(offset, 102 + round);
        sync_wal();
        reopen(&log, 1);
    }
    chronik_log *other = log_open(2);
    turn_over(other);
    chronik_log_close(other);
    reopen(&log, 1);
    verify(log, 80, 104, 0, 100000);
    ck_assert_int_eq(append_from(log, 8, 95, 5, &offset), 0);
    ck_assert_int_eq(offset, 104);
    chronik_log_close(log);
}
END_TEST

/* Checkpoints alone had the log's state, and where its first entries were. After a repair it goes on from the first entry that is left,
 * without its sources; also where nobody opens it while new checkpoints are taken. */
START_TEST(checkpoints_are_lost) {
    chronik_log *log = log_open(1), *other = log_open(2);
    char pattern[128];
    glob_t files;
    int64_t offset = -1;
    for (int64_t n = 0; n < 100; n += 10) ck_assert_int_eq(append_from(log, 8, n, 10, &offset), 0);
    sync_wal();
    ck_assert_int_eq(chronik_log_trim(log, 100, &err), 0);
    turn_over(other);
    for (int64_t n = 100; n < 150; n += 10) append(log, n, 10);
    sync_wal();
    ck_assert_int_eq(chronik_log_trim(log, 115, &err), 0);
    chronik_log_close(log);
    chronik_log_close(other);
    chronik_wal_close(wal);
    snprintf(pattern, sizeof pattern, "%s/*.checkpoint*", wal_dir);
    ck_assert_int_eq(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) ck_assert_int_eq(truncate(files.gl_pathv[i], 100), 0);
    globfree(&files);
    ck_assert_int_eq(chronik_wal_open(wal_dir, &options, &err, &wal), CHRONIK_ECORRUPT);
    ck_assert_msg(chronik_wal_fsck(wal_dir, CHRONIK_WAL_FSCK_CUT, NULL, NULL, &err) == 0, "%s", err.text);
    wal_open();
    for (int life = 0; life < 3; life++) {
        other = log_open(2);
        turn_over(other);
        chronik_log_close(other);
        chronik_wal_close(wal);
        wal_open();
    }
    log = log_open(1);
    for (int64_t end = 150; end < 153; end++) {
        ck_assert_int_eq(find(log, CHRONIK_OFFSET_START), 115);
        verify(log, 115, end, 0, 1000);
        append(log, end, 1);
        sync_wal();
        reopen(&log, 1);
    }
    chronik_log_close(log);
}
END_TEST

/* ---- a writer that is killed ----------------------------------------------------------------------------------------- */

enum { LOGS = 3, GROUP = 7 };

/* Sends the records of a source to each log, in groups, from where the log has them for sure, and says what is synced. */
static void write_until_killed(int told) {
    leave_libcheck();
    chronik_log *log[LOGS];
    int64_t next[LOGS];
    wal_open();
    for (int i = 0; i < LOGS; i++) {
        log[i] = log_open((uint64_t)i + 1);
        next[i] = find(log[i], CHRONIK_OFFSET_END);
        next[i] = next[i] > 20 ? next[i] - 20 : 0; /* it is not sure, and sends again */
    }
    for (int64_t turn = 0;; turn++) {
        for (int i = 0; i < LOGS; i++) {
            if (append_from(log[i], i, next[i], GROUP, NULL)) abort();
            next[i] += GROUP;
        }
        if (turn % 3 == 0) continue;
        if (chronik_wal_sync(wal, &err)) abort();
        if (write(told, next, sizeof next) != sizeof next) abort();
        if (turn % 10 == 0 && chronik_log_trim(log[2], next[2] > 500 ? next[2] - 500 : 0, &err)) abort();
    }
}

START_TEST(killed_at_any_moment) {
    int64_t synced[LOGS] = {0};
    chronik_wal_close(wal);
    for (unsigned life = 0; life < 12; life++) {
        int told[2];
        ck_assert_int_eq(pipe(told), 0);
        const pid_t child = fork();
        if (child == 0) {
            close(told[0]);
            write_until_killed(told[1]);
        }
        close(told[1]);
        for (unsigned n = 0; n <= life * 13 % 60; n++)
            ck_assert_int_eq(read(told[0], synced, sizeof synced), sizeof synced);
        usleep(life * 211 % 900);
        kill(child, SIGKILL);
        while (read(told[0], synced, sizeof synced) == sizeof synced) {
        }
        close(told[0]);
        int status;
        waitpid(child, &status, 0);
        ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
        wal_open();
        for (int i = 0; i < LOGS; i++) {
            chronik_log *log = log_open((uint64_t)i + 1);
            const int64_t end = find(log, CHRONIK_OFFSET_END);
            ck_assert_int_ge(end, synced[i]);
            verify(log, find(log, CHRONIK_OFFSET_START), end, 0, 10000); /* in order, none missing, none twice */
            chronik_log_close(log);
        }
        chronik_wal_close(wal);
    }
    ck_assert_int_gt(synced[0], 500);
    wal_open();
}
END_TEST

/* ---- on an event loop ------------------------------------------------------------------------------------------------ */

static chronik_queue *queue;

static void queue_setup(void) { ck_assert_int_eq(chronik_queue_new(&err, &queue), 0); }
static void queue_teardown(void) { chronik_queue_free(queue); }

static void expect_done(const void *opaque, int code, int64_t end) {
    chronik_event *event = NULL;
    ck_assert_int_eq(chronik_queue_poll(queue, -1, &event), 1);
    ck_assert(chronik_event_type(event) == CHRONIK_EVENT_DONE && chronik_event_opaque(event) == opaque);
    ck_assert_int_eq(chronik_event_error(event), code);
    ck_assert_int_eq(chronik_event_a(event), end);
    ck_assert(!chronik_event_text(event)[0] == !code && !chronik_event_next_partition(event));
    chronik_event_free(event);
}

START_TEST(events_follow_the_sync) {
    chronik_log *log = log_open(1);
    char call[5];
    atomic_store(&hold_sync, true);
    append(log, 0, 3);
    ck_assert_int_eq(chronik_log_wait(log, 3, -1, queue, call), 0);
    ck_assert_int_eq(chronik_log_wait(log, 2, 1000000, queue, call + 1), 0);
    ck_assert_int_eq(chronik_wal_flush(wal, queue, call + 2), 0);
    ck_assert_int_eq(chronik_wal_flush(wal, queue, call + 3), 0);
    ck_assert_int_eq(chronik_log_wait(log, CHRONIK_OFFSET_END, 20, queue, call + 4), 0);
    expect_done(call + 4, CHRONIK_ETIMEDOUT, 0);
    atomic_store(&hold_sync, false);
    expect_done(call + 1, 0, 3);
    expect_done(call + 2, 0, -1);
    expect_done(call + 3, 0, -1);
    reopen(&log, 1);
    expect_done(call, CHRONIK_ECANCELED, 3);
    ck_assert_int_eq(chronik_log_wait(log, 2, 0, queue, call), 0);
    expect_done(call, 0, 3);
    ck_assert_int_eq(chronik_wal_flush(wal, queue, call), 0);
    expect_done(call, 0, -1);
    chronik_log_close(log);
}
END_TEST

START_TEST(a_failed_sync_ends_waits) {
    chronik_log *log = log_open(1);
    sync_wal();
    ck_assert_int_eq(chronik_log_wait(log, 0, -1, queue, log), 0);
    atomic_store(&hold_sync, true);
    append(log, 0, 1);
    ck_assert_int_eq(chronik_wal_flush(wal, queue, wal), 0);
    atomic_store(&fail_sync, true);
    atomic_store(&hold_sync, false);
    for (int i = 0; i < 2; i++) {
        expect_done(wal, CHRONIK_EFENCED, -1);
        expect_done(log, CHRONIK_EFENCED, 0);
        ck_assert(!chronik_wal_flush(wal, queue, wal) && !chronik_log_wait(log, 0, -1, queue, log));
    }
    atomic_store(&fail_sync, false);
    chronik_log_close(log);
}
END_TEST

START_TEST(appends_need_not_wait) {
    static char value[100000];
    const chronik_record r = {.size = sizeof r, .value = value, .value_len = sizeof value};
    chronik_log *log = NULL;
    uint64_t index = 0;
    int64_t count = 0;
    int rc;
    options.flags = CHRONIK_WAL_NO_WAIT;
    reopen(&log, 1);
    ck_assert_int_eq(chronik_wal_stream_create(wal, 2, &err), 0);
    while ((rc = chronik_log_append(log, &r, 1, NULL, &err, NULL)) == 0) count++;
    ck_assert(rc == CHRONIK_EAGAIN && strstr(err.text, "no room"));
    while ((rc = chronik_wal_append(wal, 2, value, sizeof value, &err, &index)) == 0) continue;
    ck_assert_int_eq(rc, CHRONIK_EAGAIN);
    ck_assert_int_eq(chronik_wal_stream_delete(wal, 2, &err), 0);
    for (const int64_t goal = count + 100; count < goal;) { /* more than the budget */
        rc = chronik_log_append(log, &r, 1, NULL, &err, NULL);
        count += rc == 0;
        if (rc == 0) continue;
        ck_assert(rc == CHRONIK_EAGAIN && chronik_log_trim(log, CHRONIK_OFFSET_END, &err) == 0);
        usleep(1000);
    }
    sync_wal();
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), count);
    options.flags = UINT64_C(1) << 40;
    ck_assert_int_eq(chronik_wal_open(wal_dir, &options, &err, &wal), CHRONIK_EINVAL);
    options.size = offsetof(chronik_wal_options, flags); /* as in 0.1.0 */
    reopen(&log, 1);
    chronik_log_close(log);
}
END_TEST

static uint64_t stream_after(uint64_t after) {
    uint64_t stream = 0;
    const int rc = chronik_wal_stream_next(wal, after, &err, &stream);
    ck_assert_int_eq(rc, stream ? 0 : CHRONIK_ENOTFOUND);
    return stream;
}

START_TEST(streams_are_listed) {
    ck_assert_uint_eq(stream_after(0), 0);
    chronik_log *log = log_open(UINT64_MAX);
    for (uint64_t id = 90; id > 0; id -= 3) ck_assert_int_eq(chronik_wal_stream_create(wal, id, &err), 0);
    for (uint64_t id = 0; id < 90; id++) ck_assert_uint_eq(stream_after(id), id - id % 3 + 3);
    ck_assert_int_eq(chronik_wal_stream_delete(wal, 6, &err), 0);
    for (int life = 0; life < 2; life++, reopen(&log, UINT64_MAX))
        ck_assert(stream_after(3) == 9 && stream_after(90) == UINT64_MAX && stream_after(UINT64_MAX) == 0);
    chronik_log_close(log);
}
END_TEST

START_TEST(waits_are_misused) {
    chronik_log *log = log_open(1);
    uint64_t stream = 0;
    int status = -1;
    sync_wal();
    ck_assert_int_eq(chronik_wal_flush(NULL, queue, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_wal_flush(wal, NULL, NULL), 0);
    ck_assert_int_eq(chronik_wal_stream_next(NULL, 0, NULL, &stream), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_wal_stream_next(wal, 0, NULL, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_wait(NULL, 0, 0, queue, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_wait(log, 0, 0, NULL, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_wait(log, -3, 0, queue, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_log_wait(log, 0, -2, queue, NULL), CHRONIK_EINVAL);
    const pid_t child = fork();
    if (child == 0)
        _exit(chronik_wal_flush(wal, NULL, NULL) != CHRONIK_EFORKED ||
              chronik_log_wait(log, 0, 0, queue, NULL) != CHRONIK_EFORKED ||
              chronik_wal_stream_next(wal, 0, NULL, &stream) != CHRONIK_EFORKED);
    ck_assert(waitpid(child, &status, 0) == child && status == 0);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    for (long n = 0; n < 6; n++) {
        cnk_mem_fail_at(n);
        int rc = chronik_wal_stream_next(wal, 0, NULL, &stream);
        if (!rc) rc = chronik_wal_flush(wal, queue, NULL);
        if (!rc) rc = chronik_log_wait(log, 0, 1000000, queue, NULL);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
    }
#endif
    chronik_log_close(log);
}
END_TEST

START_TEST(frees_with_waits_under_way) {
    static const char *const orders[] = {"qlw", "qwl", "lqw", "lwq", "wql", "wlq"};
    chronik_log *log = log_open(1);
    append(log, 0, 1);
    ck_assert(!chronik_wal_flush(wal, queue, NULL) && !chronik_log_wait(log, 5, 1000000, queue, NULL));
    for (const char *turn = orders[_i]; *turn; turn++) {
        if (*turn == 'q') chronik_queue_free(queue);
        if (*turn == 'l') chronik_log_close(log);
        if (*turn == 'w') chronik_wal_close(wal);
    }
    queue = NULL;
    wal_open();
    log = log_open(1);
    ck_assert_int_eq(find(log, CHRONIK_OFFSET_END), 1);
    chronik_log_close(log);
}
END_TEST

static TCase *loop_tests(void) {
    TCase *c = tcase_create("loop");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_checked_fixture(c, queue_setup, queue_teardown);
    tcase_add_test(c, events_follow_the_sync);
    tcase_add_test(c, a_failed_sync_ends_waits);
    tcase_add_test(c, appends_need_not_wait);
    tcase_add_test(c, streams_are_listed);
    tcase_add_test(c, waits_are_misused);
    tcase_add_loop_test(c, frees_with_waits_under_way, 0, 6);
    return c;
}

int main(void) {
    Suite *s = suite_create("log_api");
    TCase *c = tcase_create("all");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_test(c, only_what_is_synced_is_read);
    tcase_add_test(c, all_of_a_record_comes_back);
    tcase_add_test(c, an_event_says_where_it_is);
    tcase_add_test(c, logs_share_a_wal);
    tcase_add_test(c, offsets_are_found);
    tcase_add_test(c, what_comes_again_is_left_out);
    tcase_add_test(c, sources_are_apart);
    tcase_add_loop_test(c, a_jump_of_the_numbers_is_no_repeat, 0, 4);
    tcase_add_test(c, numbers_may_be_large);
    tcase_add_test(c, opening_costs_less_than_appending);
    tcase_add_test(c, sources_are_remembered_up_to_a_limit);
    tcase_add_test(c, a_log_starts_where_it_was_trimmed);
    tcase_add_test(c, trims_make_room);
    tcase_add_test(c, a_stream_holds_a_log_or_entries);
    tcase_add_test(c, nothing_is_given);
    tcase_add_test(c, closed_in_any_order);
    tcase_add_loop_test(c, frees_in_each_order, 0, 6);
    tcase_add_test(c, a_batch_has_a_limit);
    tcase_add_test(c, from_several_threads);
    tcase_add_test(c, opened_and_closed_from_several_threads);
    tcase_add_loop_test(c, a_forked_child, 0, 3);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(c, no_memory);
#endif
    tcase_add_test(c, damage_is_told);
    tcase_add_test(c, checkpoints_are_lost);
    tcase_add_test(c, killed_at_any_moment);
    suite_add_tcase(s, c);
    suite_add_tcase(s, loop_tests());
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

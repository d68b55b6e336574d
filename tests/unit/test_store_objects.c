/* Objects as files: the right bytes, and how many requests they take. Jobs run when the test says so, and the clock stands still. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "storage/store/store.h"

enum { MIB = 1 << 20, LENGTH = 24 * MIB, JOBS_MAX = 16 };

static chronik_job *jobs[JOBS_MAX];
static int job_count, requests, failure;
static uint64_t moved;
static cnk_objects *objects;
static const chronik_io *io;

/* Each page is filled with a byte that depends on the key and the place. */
static uint8_t byte_at(char key, uint64_t pos) { return (uint8_t)((uint64_t)key + pos / 4096 % 251); }

static int64_t get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                   uint64_t *ret_length) {
    (void)self, (void)err;
    if (ret_length) *ret_length = LENGTH;
    requests++;
    moved += len;
    ck_assert_uint_lt(pos, LENGTH);
    if (len > LENGTH - pos) len = LENGTH - pos;
    for (size_t at = 0; at < len; at += 4096) memset((char *)buf + at, byte_at(key[0], pos + at), 4096);
    return failure ? failure : (int64_t)len;
}

static void submit(void *self, unsigned lane, chronik_job *job) {
    (void)self, (void)lane;
    ck_assert_int_lt(job_count, JOBS_MAX);
    jobs[job_count++] = job;
}

static uint64_t now_ns(void *self) { return (void)self, 1; }

static void run_jobs(void) {
    for (; job_count > 0; job_count--) jobs[job_count - 1]->step(jobs[job_count - 1]);
}

static void setup(void) {
    static const chronik_store_ops store = {.size = sizeof store, .get = get};
    static const chronik_jobs_ops jobs_ops = {.size = sizeof jobs_ops, .submit = submit, .now_ns = now_ns};
    requests = failure = 0, moved = 0;
    ck_assert_int_eq(cnk_objects_new(&(chronik_io){.jobs_ops = &jobs_ops}, &(cnk_store){.ops = &store}, true, &objects),
                     0);
    io = cnk_objects_io(objects);
}

static void teardown(void) {
    run_jobs();
    cnk_objects_free(objects);
}

static void read_at(chronik_file *file, char key, uint64_t pos, size_t len) {
    static uint8_t buf[MIB];
    ck_assert_int_eq(io->disk_ops->read(io->disk, file, buf, len, pos, NULL), (int64_t)len);
    for (size_t at = 0; at < len; at += 4096)
        if (buf[at] != byte_at(key, pos + at)) ck_abort_msg("a wrong byte at %zu", at);
}

static chronik_file *open_object(char key) {
    chronik_file *file = NULL;
    ck_assert_int_eq(io->disk_ops->open(io->disk, (char[]){key, 0}, 0, NULL, &file), 0);
    read_at(file, key, LENGTH - 4096, 4096);
    return file;
}

START_TEST(a_seek_takes_two_requests) {
    chronik_file *file = open_object('a');
    read_at(file, 'a', 8 * MIB - 4096, MIB);
    run_jobs();
    ck_assert_int_eq(requests, 2);
    ck_assert_uint_lt(moved / MIB, 2);
    io->disk_ops->close(io->disk, file);
}
END_TEST

START_TEST(a_long_index_takes_no_further_request) {
    const uint64_t index = LENGTH - 3 * MIB + 4096;
    cnk_objects_index(io, "a", index, LENGTH);
    chronik_file *file = open_object('a');
    read_at(file, 'a', index + MIB, 65536);
    read_at(file, 'a', index - MIB, 4096);
    run_jobs();
    ck_assert_int_eq(requests, 2);
    io->disk_ops->close(io->disk, file);
}
END_TEST

START_TEST(a_reader_finds_its_data_fetched_also_in_the_next_object) {
    int waits = 0;
    for (char key = 'a'; key <= 'e'; key++) {
        chronik_file *file = open_object(key);
        for (uint64_t pos = 0; pos < LENGTH; pos += MIB) {
            requests = 0;
            read_at(file, key, pos, MIB);
            waits += requests;
            cnk_objects_ahead ahead = cnk_objects_beyond(io, file, pos + MIB == LENGTH);
            cnk_objects_fetch(io, (char[]){(char)(key + 1), 0}, LENGTH, &ahead);
            run_jobs();
        }
        io->disk_ops->close(io->disk, file);
    }
    ck_assert_int_eq(waits, 2);
}
END_TEST

START_TEST(many_readers_do_not_push_each_other_out) {
    chronik_file *files[20];
    for (int i = 0; i < 20; i++) files[i] = open_object((char)('a' + i));
    for (uint64_t pos = 0; pos < LENGTH; pos += MIB)
        for (int i = 0; i < 20; i++) read_at(files[i], (char)('a' + i), pos, MIB), run_jobs();
    ck_assert_uint_lt(moved / LENGTH, 26);
    for (int i = 0; i < 20; i++) io->disk_ops->close(io->disk, files[i]);
}
END_TEST

/* The jobs fail, or never get their turn. */
START_TEST(a_reader_does_not_depend_on_jobs) {
    chronik_file *file = open_object('a');
    for (uint64_t pos = 0; pos < LENGTH; pos += MIB) {
        read_at(file, 'a', pos, MIB);
        failure = CHRONIK_EAGAIN;
        if (_i) run_jobs();
        failure = 0;
    }
    io->disk_ops->close(io->disk, file);
}
END_TEST

int main(void) {
    Suite *s = suite_create("store: objects as files");
    TCase *tc = tcase_create("objects");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 120);
    tcase_add_test(tc, a_seek_takes_two_requests);
    tcase_add_test(tc, a_long_index_takes_no_further_request);
    tcase_add_test(tc, a_reader_finds_its_data_fetched_also_in_the_next_object);
    tcase_add_test(tc, many_readers_do_not_push_each_other_out);
    tcase_add_loop_test(tc, a_reader_does_not_depend_on_jobs, 0, 2);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

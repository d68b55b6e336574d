/* What a host needs of the library: a close with a result, interrupts, a logger, its own files, and few threads. */
#include <check.h>
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <chronik/chronik.h>

#include "storage/wal/public.h"

enum { PATH_BYTES = 128, SHORT_WAIT_MS = 50 };

static char root[64];
static chronik_error err;
static const chronik_wal_options small = {sizeof small, 100000, 400000, 0, 0};

/* glibc takes this out of each thread's stack. */
static _Thread_local volatile char scratch[2 << 20];

static const char *path_of(const char *name, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/%s", root, name);
    return path;
}

static void shell(const char *command) {
    char line[256];
    snprintf(line, sizeof line, "cd '%s' && %s", root, command);
    ck_assert_int_eq(system(line), 0);
}

static void setup(void) {
    snprintf(root, sizeof root, "/tmp/chronik-test-hosting-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    err = (chronik_error)CHRONIK_ERROR_INIT;
    scratch[sizeof scratch - 1] = 1;
}

static void teardown(void) { shell("rm -rf \"$PWD\""); }

static chronik_node *open_node(const char *name, const char *const *settings) {
    char path[PATH_BYTES];
    chronik_node *node = NULL;
    ck_assert_msg(chronik_node_open(path_of(name, path), settings, NULL, &err, &node) == 0, "%s", err.text);
    return node;
}

static void produce(chronik_node *node) {
    chronik_record record = CHRONIK_RECORD_INIT;
    record.value = "v", record.value_len = 1;
    ck_assert_msg(chronik_produce_sync(node, "t", -1, &record, 1, &err, NULL) == 0, "%s", err.text);
}

/* ---- closing ---- */

static chronik_node *open_with_store(const char *name, const char *option) {
    char url[PATH_BYTES];
    snprintf(url, sizeof url, "file://%s/store", root);
    return open_node(name, (const char *[]){option, url, "shutdown.timeout.ms", "4000", NULL});
}

START_TEST(a_free_makes_the_last_backup) {
    shell("mkdir store");
    chronik_node *node = open_with_store("data", "object.store.url");
    produce(node);
    chronik_node_free(node);

    chronik_range *range = NULL;
    const chronik_message *message = NULL;
    node = open_with_store("restored", "recover.from");
    ck_assert_int_eq(chronik_range_open(node, "t", 0, 0, 1, &err, &range), 0);
    ck_assert_int_eq(chronik_range_next_sync(range, &err, &message), 1);

    chronik_range_free(range);
    ck_assert_int_eq(chronik_node_close(node, &err), 0);
}
END_TEST

START_TEST(a_close_tells_of_a_missing_backup) {
    shell("mkdir store");
    chronik_node *node = open_with_store("data", "object.store.url");
    produce(node);
    shell("mv store gone");
    produce(node);

    ck_assert_int_eq(chronik_node_close(node, &err), CHRONIK_ESTORAGE);
    ck_assert_msg(strstr(err.text, "backup"), "%s", err.text);
}
END_TEST

/* ---- interrupts ---- */

static void *interrupt_reader(void *reader) {
    usleep(SHORT_WAIT_MS * 1000); /* either order must work */
    chronik_reader_interrupt(reader);
    return NULL;
}

START_TEST(an_interrupt_ends_one_wait_of_a_reader) {
    chronik_node *node = open_node("data", NULL);
    chronik_reader *reader = NULL;
    const chronik_message *message = NULL;
    pthread_t other;
    produce(node);
    ck_assert_int_eq(chronik_reader_open(node, "t", "g", NULL, &err, &reader), 0);
    ck_assert_int_eq(chronik_reader_next_sync(reader, -1, &err, &message), 1);

    ck_assert_int_eq(pthread_create(&other, NULL, interrupt_reader, reader), 0);
    ck_assert_int_eq(chronik_reader_next_sync(reader, -1, &err, &message), 0);
    ck_assert_int_eq(pthread_join(other, NULL), 0);

    chronik_reader_interrupt(reader);
    ck_assert_int_eq(chronik_reader_next_sync(reader, -1, &err, &message), 0);

    produce(node);
    ck_assert_int_eq(chronik_reader_next_sync(reader, -1, &err, &message), 1);
    ck_assert_int_eq(chronik_reader_commit_sync(reader, &err), 0);
    chronik_reader_free(reader);
    ck_assert_int_eq(chronik_node_close(node, &err), 0);
}
END_TEST

START_TEST(an_interrupt_ends_a_wait_of_a_pipe_and_of_a_queue) {
    chronik_node *node = open_node("data", NULL);
    chronik_pipe *pipe = NULL;
    const chronik_message *message = NULL;
    produce(node);
    ck_assert_int_eq(chronik_pipe_open(node, "t", "g", "id", NULL, &err, &pipe), 0);
    ck_assert_int_eq(chronik_pipe_next_sync(pipe, -1, &err, &message), 1);
    chronik_pipe_interrupt(pipe);
    ck_assert_int_eq(chronik_pipe_next_sync(pipe, -1, &err, &message), 0);
    chronik_pipe_free(pipe);
    chronik_node_free(node);

    chronik_queue *queue = NULL;
    chronik_event *event = NULL;
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    chronik_queue_interrupt(queue);
    ck_assert_int_eq(chronik_queue_poll(queue, -1, &event), 0);
    chronik_queue_free(queue);
}
END_TEST

/* ---- the log, and the WAL ---- */

static void count_line(void *count, int level, const char *directory, const char *text) {
    if (level >= 0 && strstr(directory, root) && text[0]) atomic_fetch_add((atomic_int *)count, 1);
}

START_TEST(a_node_without_a_queue_logs_to_the_callback) {
    atomic_int lines = 0;
    chronik_logger_set(count_line, &lines);
    chronik_node_free(open_node("data", (const char *[]){"log.level", "info", NULL}));
    chronik_logger_set(NULL, NULL);
    ck_assert_int_gt(lines, 0);
}
END_TEST

static void *sleep_until_closed(void *fd) { return read(*(int *)fd, &(char){0}, 1) == 0 ? NULL : fd; }

START_TEST(an_append_to_a_full_wal_ends_beside_another_thread) {
    static const char entry[10000];
    chronik_wal *wal = NULL;
    pthread_t idle;
    int ends[2], rc = 0;
    ck_assert(pipe(ends) == 0 && pthread_create(&idle, NULL, sleep_until_closed, &ends[0]) == 0);

    ck_assert_int_eq(chronik_wal_open(root, &small, &err, &wal), 0);
    ck_assert_int_eq(chronik_wal_stream_create(wal, 1, &err), 0);
    cnk_wal_trim_patience_set(wal, SHORT_WAIT_MS);
    while (rc == 0) rc = chronik_wal_append(wal, 1, entry, sizeof entry, &err, &(uint64_t){0});
    ck_assert_int_eq(rc, CHRONIK_EFULL);

    ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
    ck_assert(close(ends[1]) == 0 && pthread_join(idle, NULL) == 0 && close(ends[0]) == 0);
}
END_TEST

START_TEST(a_wal_keeps_the_hosts_files) {
    chronik_wal *wal = NULL;
    shell("touch snapshot.tmp upload-17.part.tmp 17.tmp");
    ck_assert_int_eq(chronik_wal_open(root, &small, &err, &wal), 0);
    ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
    shell("ls snapshot.tmp upload-17.part.tmp 17.tmp >/dev/null");
}
END_TEST

/* ---- threads ---- */

static atomic_int threads_left = 1 << 20;

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *arg) {
    int (*create)(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
    *(void **)&create = dlsym(RTLD_NEXT, "pthread_create");
    return atomic_fetch_sub(&threads_left, 1) > 0 ? create(thread, attributes, run, arg) : EAGAIN;
}

/* Whatever has opened needs no further thread. */
START_TEST(an_open_with_few_threads_fails_or_works) {
    char path[PATH_BYTES];
    chronik_node *node = NULL;
    chronik_wal *wal = NULL;

    threads_left = _i;
    int rc = chronik_node_open(path_of("data", path), NULL, NULL, &err, &node);
    ck_assert_msg(rc == 0 || (rc == CHRONIK_EAGAIN && strstr(err.text, "thread")), "%s", err.text);
    if (rc == 0) produce(node);
    ck_assert_int_eq(chronik_node_close(node, &err), 0);

    threads_left = _i;
    rc = chronik_wal_open(path_of("wal", path), &small, &err, &wal);
    ck_assert_msg(rc == 0 || rc == CHRONIK_EAGAIN, "%s", err.text);
    if (rc == 0) ck_assert_int_eq(chronik_wal_stream_create(wal, 1, &err), 0);
    ck_assert_int_eq(chronik_wal_close_sync(wal, &err), 0);
    threads_left = 1 << 20;
}
END_TEST

int main(void) {
    Suite *s = suite_create("hosting");
    TCase *c = tcase_create("all");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_test(c, a_free_makes_the_last_backup);
    tcase_add_test(c, a_close_tells_of_a_missing_backup);
    tcase_add_test(c, an_interrupt_ends_one_wait_of_a_reader);
    tcase_add_test(c, an_interrupt_ends_a_wait_of_a_pipe_and_of_a_queue);
    tcase_add_test(c, a_node_without_a_queue_logs_to_the_callback);
    tcase_add_test(c, an_append_to_a_full_wal_ends_beside_another_thread);
    tcase_add_test(c, a_wal_keeps_the_hosts_files);
    tcase_add_loop_test(c, an_open_with_few_threads_fails_or_works, 0, 13);
    suite_add_tcase(s, c);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

/* A directory as a store: whole objects or none, whatever is killed; order; threads. And chronik_store_check, against stores that
 * do one thing wrong each. */
#include <check.h>
#include <dirent.h>
#include <ftw.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "storage/store/internal.h"

enum { LARGE = 600000 };

static char dir[256];
static chronik_error err;
static cnk_store store;
static chronik_store *handle;
static const cnk_store_options options;

static void setup(void) {
    const char *tmp = getenv("TMPDIR");
    snprintf(dir, sizeof dir, "%s/chronik-store-XXXXXX", tmp ? tmp : "/tmp");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    err = (chronik_error)CHRONIK_ERROR_INIT;
    ck_assert_int_eq(cnk_store_open(dir, &options, &err, &store), 0);
}

static void free_handle(void *self) {
    (void)self;
    chronik_store_free(handle);
}

/* The same directory, as a store that a host supplies. */
static void setup_supplied(void) {
    setup();
    ck_assert_int_eq(chronik_store_new(store.ops, store.self, store.free, &err, &handle), 0);
    store.ops = chronik_store_ops_get(handle, &store.self);
    store.free = free_handle;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where) {
    (void)st, (void)type, (void)where;
    return remove(path);
}

static void teardown(void) {
    cnk_store_close(&store);
    nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

/* Entries of the directory itself. */
static int entries(void) {
    int count = 0;
    DIR *d = opendir(dir);
    while (readdir(d)) count++;
    closedir(d);
    return count - 2;
}

static int read_text(void *arg, uint64_t pos, void *buf, size_t len) {
    memcpy(buf, (const char *)arg + pos, len);
    return 0;
}

static chronik_store_body body_of(const char *text) {
    return (chronik_store_body){.size = sizeof(chronik_store_body),
                                .length = strlen(text),
                                .crc32c = cnk_crc32c(0, text, strlen(text)),
                                .read = read_text,
                                .arg = (void *)(uintptr_t)text};
}

static int put(const char *key, const char *text, int only_new) {
    const chronik_store_body body = body_of(text);
    return store.ops->put(store.self, key, &body, only_new, &err);
}

static void expect(const char *key, const char *text) {
    char buf[100];
    uint64_t length = 0;
    const int64_t n = store.ops->get(store.self, key, 0, buf, sizeof buf, &err, &length);
    ck_assert_int_eq(n, text ? (int64_t)strlen(text) : CHRONIK_ENOTFOUND);
    if (text) ck_assert(length == strlen(text) && memcmp(buf, text, length) == 0);
}

static char listed[400];
static int stop_after;

static int on_object(void *arg, const chronik_store_object *object) {
    (void)arg;
    snprintf(listed + strlen(listed), sizeof listed - strlen(listed), "%s:%d ", object->key, (int)object->length);
    ck_assert_int_gt(object->time_ms, INT64_C(1500000000000));
    return --stop_after == 0 ? 7 : 0;
}

static const char *list(const char *prefix, const char *after) {
    listed[0] = '\0';
    ck_assert_int_eq(store.ops->list(store.self, prefix, after, on_object, NULL, &err), 0);
    return listed;
}

START_TEST(there_and_back) {
    char buf[8];
    uint64_t length = 0;
    ck_assert_int_eq(put("a/b/c", "hello", 1), 0);
    ck_assert_int_eq(put("a/b/c", "again", 1), CHRONIK_EEXIST);
    expect("a/b/c", "hello");
    ck_assert_int_eq(put("a/b/c", "other", 0), 0);
    expect("a/b/c", "other");
    ck_assert_int_eq(store.ops->get(store.self, "a/b/c", 3, buf, sizeof buf, &err, NULL), 2);
    ck_assert(memcmp(buf, "er", 2) == 0);
    ck_assert_int_eq(store.ops->get(store.self, "a/b/c", 9, buf, sizeof buf, &err, NULL), 0);
    ck_assert_int_eq(store.ops->get(store.self, "a/b/c", 0, NULL, 0, &err, &length), 0);
    ck_assert_uint_eq(length, 5);
    expect("a/b", NULL); /* a folder is no object */
    expect("a/b/c/d", NULL);
    ck_assert_int_eq(put("empty", "", 1), 0);
    expect("empty", "");
    ck_assert_int_eq(store.ops->remove(store.self, "a/b/c", &err), 0);
    ck_assert_int_eq(store.ops->remove(store.self, "a/b/c", &err), 0);
    expect("a/b/c", NULL);
    ck_assert_int_eq(entries(), 1); /* the folders have gone with it */
    ck_assert_int_eq(put("../x", "", 1), CHRONIK_EINVAL);
}
END_TEST

START_TEST(the_order_is_that_of_the_bytes) {
    static const char *const keys[] = {"b", "a/b", "a.b", "a-b", "a0", "a/c/d", "a/a"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) ck_assert_int_eq(put(keys[i], keys[i], 1), 0);
    ck_assert_str_eq(list("", NULL), "a-b:3 a.b:3 a/a:3 a/b:3 a/c/d:5 a0:2 b:1 ");
    ck_assert_str_eq(list("a/", NULL), "a/a:3 a/b:3 a/c/d:5 ");
    ck_assert_str_eq(list("a/c", NULL), "a/c/d:5 ");
    ck_assert_str_eq(list("", "a/b"), "a/c/d:5 a0:2 b:1 ");
    ck_assert_str_eq(list("a", "a/c"), "a/c/d:5 a0:2 ");
    ck_assert_str_eq(list("c", NULL), "");
    stop_after = 2, listed[0] = '\0';
    ck_assert_int_eq(store.ops->list(store.self, "", NULL, on_object, NULL, &err), 7);
    ck_assert_str_eq(listed, "a-b:3 a.b:3 ");
}
END_TEST

static int read_nothing(void *arg, uint64_t pos, void *buf, size_t len) {
    (void)arg, (void)buf, (void)len;
    return pos ? CHRONIK_ECANCELED : 0;
}

START_TEST(what_fails_leaves_nothing) {
    chronik_store_body body = body_of("hello");
    body.crc32c ^= 1;
    ck_assert_int_eq(store.ops->put(store.self, "a/b", &body, 0, &err), CHRONIK_ECORRUPT);
    body = (chronik_store_body){.size = sizeof body, .length = LARGE, .read = read_nothing};
    ck_assert_int_eq(store.ops->put(store.self, "a/b", &body, 0, &err), CHRONIK_ECANCELED);
    ck_assert_int_eq(entries(), 0);
}
END_TEST

static int read_and_die(void *arg, uint64_t pos, void *buf, size_t len) {
    (void)arg;
    memset(buf, 0, len);
    if (pos > 0) raise(SIGKILL);
    return 0;
}

START_TEST(what_a_killed_process_leaves_is_cleaned_up) {
    int status;
    const pid_t child = fork();
    if (child == 0) {
        const chronik_store_body body = {.size = sizeof body, .length = LARGE, .read = read_and_die};
        store.ops->put(store.self, "a/b", &body, 0, &err);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    ck_assert_int_eq(entries(), 1);
    ck_assert_str_eq(list("", NULL), "");
    cnk_store again = {0};
    ck_assert_int_eq(cnk_store_open(dir, &options, &err, &again), 0);
    cnk_store_close(&again);
    ck_assert_int_eq(entries(), 0);
    ck_assert_int_eq(put("a/b", "hello", 1), 0);
    expect("a/b", "hello");
}
END_TEST

/* Another process comes while an object is written: it has to leave the file alone. */
static int read_and_open(void *arg, uint64_t pos, void *buf, size_t len) {
    cnk_store other = {0};
    ck_assert_int_eq(cnk_store_open(dir, &options, &err, &other), 0);
    cnk_store_close(&other);
    return read_text(arg, pos, buf, len);
}

START_TEST(what_is_being_written_is_left_alone) {
    chronik_store_body body = body_of("hello");
    body.read = read_and_open;
    ck_assert_int_eq(store.ops->put(store.self, "a", &body, 1, &err), 0);
    expect("a", "hello");
    ck_assert_int_eq(entries(), 1);
}
END_TEST

enum { THREADS = 8, ROUNDS = 50 };

static atomic_int strange; /* the first code that should not have come; libcheck cannot be told from other threads */

static void want(int rc, int other) {
    int none = 0;
    if (rc && rc != other) atomic_compare_exchange_strong(&strange, &none, rc);
}

static void *race(void *arg) {
    int *won = arg;
    char key[32];
    const chronik_store_body body = body_of("hello");
    for (int i = 0; i < ROUNDS; i++) {
        snprintf(key, sizeof key, "race/%d", i);
        const int rc = store.ops->put(store.self, key, &body, 1, NULL);
        want(rc, CHRONIK_EEXIST);
        won[i] = rc == 0;
        snprintf(key, sizeof key, "folder/%p", arg); /* with its folder, which the others need, too */
        want(store.ops->put(store.self, key, &body, 0, NULL), 0);
        want(store.ops->remove(store.self, key, NULL), 0);
    }
    return NULL;
}

START_TEST(of_many_writers_one_wins) {
    static int won[THREADS][ROUNDS];
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++) ck_assert_int_eq(pthread_create(&threads[i], NULL, race, won[i]), 0);
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    ck_assert_int_eq(strange, 0);
    for (int round = 0; round < ROUNDS; round++) {
        int winners = 0;
        for (int i = 0; i < THREADS; i++) winners += won[i][round];
        ck_assert_int_eq(winners, 1);
    }
    ck_assert_int_eq(entries(), 1);
}
END_TEST

/* The disk with it is not mounted any more, say. */
START_TEST(without_the_directory_no_object_is_missing) {
    char buf[8];
    ck_assert_int_eq(rmdir(dir), 0);
    ck_assert_int_eq(store.ops->get(store.self, "a", 0, buf, sizeof buf, &err, NULL), CHRONIK_EIO);
    ck_assert_int_eq(store.ops->list(store.self, "", NULL, on_object, NULL, &err), CHRONIK_EIO);
    ck_assert_int_eq(store.ops->remove(store.self, "a", &err), CHRONIK_EIO);
    ck_assert_int_eq(put("a/b", "hello", 0), CHRONIK_EIO);
}
END_TEST

START_TEST(another_directory_at_its_path_is_refused) {
    char buf[8], away[300];
    snprintf(away, sizeof away, "%s.away", dir);
    ck_assert_int_eq(put("a", "hello", 0), 0);
    ck_assert_int_eq(rename(dir, away), 0);
    ck_assert_int_eq(mkdir(dir, 0700), 0);
    ck_assert_int_eq(store.ops->get(store.self, "a", 0, buf, sizeof buf, &err, NULL), CHRONIK_EIO);
    ck_assert_int_eq(store.ops->list(store.self, "", NULL, on_object, NULL, &err), CHRONIK_EIO);
    ck_assert_int_eq(store.ops->remove(store.self, "a", &err), CHRONIK_EIO);
    ck_assert_int_eq(put("b", "hello", 0), CHRONIK_EIO);
    ck_assert_ptr_nonnull(strstr(err.text, "is no longer the directory"));
    ck_assert_int_eq(err.sys_errno, CNK_STORE_REPLACED);
    ck_assert_int_eq(rename(away, dir), 0); /* so the other one is empty */
    expect("a", "hello");
}
END_TEST

START_TEST(which_urls_are_stores) {
    char url[300];
    cnk_store other = {0};
    snprintf(url, sizeof url, "file://%s/", dir);
    ck_assert_int_eq(cnk_store_open(url, &options, &err, &other), 0);
    cnk_store_close(&other);
    snprintf(url, sizeof url, "%s/none", dir);
    ck_assert_int_eq(cnk_store_open(url, &options, &err, &other), CHRONIK_ENOTFOUND);
    static const char *const bad[] = {"", "ftp://bucket", "file://host/dir", "http://localhost/bucket"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_int_eq(cnk_store_open(bad[i], &options, &err, &other), CHRONIK_EINVAL);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    int rc = CHRONIK_ENOMEM;
    ck_assert_int_eq(put("a/b", "hello", 0), 0);
    for (long n = 0; rc; n++) {
        cnk_store other = {0};
        const chronik_store_body body = body_of("hello");
        listed[0] = '\0';
        cnk_mem_fail_at(n);
        rc = cnk_store_open(dir, &options, &err, &other);
        if (!rc) rc = other.ops->put(other.self, "a/b", &body, 0, &err);
        if (!rc) rc = other.ops->list(other.self, "", NULL, on_object, NULL, &err);
        cnk_mem_fail_at(-1);
        cnk_store_close(&other);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
        ck_assert_int_eq(entries(), 1);
        ck_assert_int_lt(n, 50);
    }
    ck_assert_str_eq(listed, "a/b:5 ");
}
END_TEST
#endif

/* ---- chronik_store_check ----------------------------------------------------------------------------------------- */

/* What the store in between does wrong. */
typedef enum fault {
    NONE,
    REPLACES,
    NO_SUMS,
    WHOLE_ONLY,
    STALE_LIST,
    NOT_GONE,
    SLOW_CLOCK,
    REFUSES,
    CANNOT_REMOVE
} fault;
static fault wrong;

static int bad_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *e) {
    chronik_store_body mine = *body;
    char *bytes = malloc(body->length);
    if (wrong == REFUSES) {
        *e = (chronik_error){.code = CHRONIK_EACCES, .text = "no"};
        free(bytes);
        return CHRONIK_EACCES;
    }
    ck_assert_int_eq(body->read(body->arg, 0, bytes, body->length), 0);
    if (wrong == NO_SUMS) mine.crc32c = cnk_crc32c(0, bytes, body->length);
    free(bytes);
    return store.ops->put(self, key, &mine, wrong != REPLACES && only_new, e);
}

static int64_t bad_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *e,
                       uint64_t *ret_length) {
    return store.ops->get(self, key, wrong == WHOLE_ONLY ? 0 : pos, buf, len, e, ret_length);
}

typedef struct between {
    int (*each)(void *arg, const chronik_store_object *object);
    void *arg;
} between;

static int pass_on(void *arg, const chronik_store_object *object) {
    const between *b = arg;
    chronik_store_object mine = *object;
    if (wrong == SLOW_CLOCK) mine.time_ms -= 7200000;
    return b->each(b->arg, &mine);
}

static int bad_list(void *self, const char *prefix, const char *after,
                    int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *e) {
    between b = {each, arg};
    return wrong == STALE_LIST ? 0 : store.ops->list(self, prefix, after, pass_on, &b, e);
}

static int bad_remove(void *self, const char *key, chronik_error *e) {
    if (wrong == CANNOT_REMOVE) {
        if (e) *e = (chronik_error){.code = CHRONIK_EACCES, .text = "no"};
        return CHRONIK_EACCES;
    }
    return wrong == NOT_GONE ? 0 : store.ops->remove(self, key, e);
}

static char lines[4000];

static void on_line(void *arg, const char *text) {
    (void)arg;
    snprintf(lines + strlen(lines), sizeof lines - strlen(lines), "%s\n", text);
}

START_TEST(a_check_finds_each_fault) {
    static const chronik_store_ops ops = {sizeof ops, bad_put, bad_get, bad_list, bad_remove};
    static const struct {
        fault fault;
        int rc, left;
        const char *told; /* in a line, or in the error */
    } cases[] = {{NONE, 0, 0, "It removes objects."},
                 {REPLACES, 0, 0, "a second cluster"},
                 {NO_SUMS, 0, 0, "noticed when it is read"},
                 {SLOW_CLOCK, 0, 0, "are 7200 s apart"},
                 {WHOLE_ONLY, CHRONIK_EUNSUPPORTED, 0, "a part of an object"},
                 {STALE_LIST, CHRONIK_EUNSUPPORTED, 0, "not in the list"},
                 {REFUSES, CHRONIK_EACCES, 0, "no"},
                 {CANNOT_REMOVE, CHRONIK_EACCES, 1, "may be left behind"},
                 {NOT_GONE, CHRONIK_EUNSUPPORTED, 1, "after it has been removed"}};
    const cnk_store bad = {&ops, store.self, NULL};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        wrong = cases[i].fault, lines[0] = '\0', err = (chronik_error)CHRONIK_ERROR_INIT;
        const int rc = cnk_store_check(&bad, i, on_line, NULL, &err);
        ck_assert_msg(rc == cases[i].rc && (strstr(lines, cases[i].told) || strstr(err.text, cases[i].told)),
                      "%d: %d %s%s", (int)i, rc, lines, err.text);
        if (cases[i].left == 0) ck_assert_msg(entries() == 0, "%d leaves something", (int)i);
    }
}
END_TEST

static TCase *all_tests(const char *name, void (*open_store)(void)) {
    TCase *t = tcase_create(name);
    tcase_set_timeout(t, 0);
    tcase_add_checked_fixture(t, open_store, teardown);
    tcase_add_test(t, there_and_back);
    tcase_add_test(t, the_order_is_that_of_the_bytes);
    tcase_add_test(t, what_fails_leaves_nothing);
    if (open_store == setup) /* it writes in a forked child, which a handle refuses */
        tcase_add_test(t, what_a_killed_process_leaves_is_cleaned_up);
    tcase_add_test(t, what_is_being_written_is_left_alone);
    tcase_add_test(t, of_many_writers_one_wins);
    tcase_add_test(t, without_the_directory_no_object_is_missing);
    tcase_add_test(t, another_directory_at_its_path_is_refused);
    tcase_add_test(t, which_urls_are_stores);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    tcase_add_test(t, a_check_finds_each_fault);
    return t;
}

int main(void) {
    Suite *s = suite_create("store_local");
    suite_add_tcase(s, all_tests("local", setup));
    suite_add_tcase(s, all_tests("supplied", setup_supplied));
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

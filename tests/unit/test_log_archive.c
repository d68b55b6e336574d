/* Stores of the host, and a chronik_log over them: archiving, reading back, trimming, stores that fail, repairs, and misuse. */
#include <check.h>
#include <errno.h>
#include <glob.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chronik/log.h>

#include "platform/base/mem.h"

#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define FAILS(call, code) ck_assert_int_eq(call, CHRONIK_##code)

enum { SINCE = 1700000000, BATCH = 5, OBJECTS_MAX = 200 };

/* ---- a store in memory ---- */

typedef enum fault {
    SOUND,
    DOWN,
    ANSWER_LOST,
    FORGETS,
    SPOILS,
    OVERREADS,
    NONSENSE,
    NO_DELETES,
    SHORT_READS,
    NO_COUNT,
    ERRNO
} fault;

static struct object {
    char key[128];
    uint8_t *data;
    size_t len;
} objects[OBJECTS_MAX];
static pthread_mutex_t objects_mutex = PTHREAD_MUTEX_INITIALIZER;
static int object_count, releases;
static fault mood;
static void (*before_get)(void);

static struct object *object_named(const char *key) {
    for (int i = 0; i < object_count; i++)
        if (strcmp(objects[i].key, key) == 0) return &objects[i];
    return NULL;
}

static int memory_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *why) {
    (void)why;
    if (mood == DOWN || mood == FORGETS || mood == NONSENSE) return mood == DOWN ? CHRONIK_EAGAIN : mood == NONSENSE;
    if (mood == OVERREADS) return body->read(body->arg, body->length - 1, (char[2]){0}, 2);
    if (only_new && object_named(key)) return CHRONIK_EEXIST;
    pthread_mutex_lock(self);
    struct object *o = object_named(key);
    ck_assert_int_lt(object_count, OBJECTS_MAX);
    if (o) free(o->data);
    if (!o) o = &objects[object_count++];
    *o = (struct object){.data = malloc(body->length), .len = body->length};
    snprintf(o->key, sizeof o->key, "%s", key);
    ck_assert(body->read(body->arg, 0, o->data, o->len) == 0 && chronik_crc32c(0, o->data, o->len) == body->crc32c);
    o->data[o->len - 20] ^= mood == SPOILS;
    pthread_mutex_unlock(self);
    return mood == ANSWER_LOST ? CHRONIK_EAGAIN : 0;
}

static int64_t memory_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *why,
                          uint64_t *ret_length) {
    (void)why;
    if (before_get) before_get();
    if (mood == ERRNO) return -28;
    if (mood == SHORT_READS && len > 100) len = 100;
    if (mood == NO_COUNT) len = 0;
    if (mood == DOWN || mood == NONSENSE) return mood == DOWN ? CHRONIK_EAGAIN : (int64_t)len + 1;
    pthread_mutex_lock(self);
    const struct object *o = object_named(key);
    if (o && len > o->len - pos) len = o->len - pos;
    if (o) memcpy(buf, o->data + pos, len);
    if (o && ret_length) *ret_length = o->len;
    pthread_mutex_unlock(self);
    return o ? (int64_t)len : CHRONIK_ENOTFOUND;
}

/* A log needs no right to list. */
static int memory_list(void *self, const char *prefix, const char *after,
                       int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *why) {
    (void)self, (void)prefix, (void)after, (void)each, (void)arg, (void)why;
    return CHRONIK_EACCES;
}

static int memory_remove(void *self, const char *key, chronik_error *why) {
    (void)why;
    if (mood == NO_DELETES) return CHRONIK_EACCES;
    pthread_mutex_lock(self);
    struct object *o = object_named(key);
    if (o) free(o->data);
    if (o) *o = objects[--object_count];
    pthread_mutex_unlock(self);
    return 0;
}

static void memory_release(void *self) { releases += self == &objects_mutex; }

static const chronik_store_ops memory = {sizeof memory, memory_put, memory_get, memory_list, memory_remove};

/* ---- a log over it ---- */

static char dir[64];
static _Thread_local chronik_error err;
static chronik_wal_options options;
static chronik_wal *wal;
static chronik_log *journal;
static chronik_store *store;
static int64_t appended;

static void close_log(void) {
    chronik_log_close(journal);
    chronik_wal_close(wal);
    journal = NULL;
    wal = NULL;
}

static void reopen(bool with_store) {
    close_log();
    OK(chronik_wal_open(dir, &options, &err, &wal));
    OK(chronik_log_open(wal, 7, &err, &journal));
    if (with_store) OK(chronik_log_store_set(journal, store, "a/b", &err));
}

static void setup(void) {
    snprintf(dir, sizeof dir, "/tmp/chronik-test-archive-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    options = (chronik_wal_options){.size = sizeof options, .file_bytes = 200000, .budget_bytes = 2000000};
    appended = releases = 0;
    mood = SOUND;
    OK(chronik_store_new(&memory, &objects_mutex, memory_release, &err, &store));
    reopen(true);
}

static void teardown(void) {
    char command[128];
    close_log();
    chronik_store_free(store);
    ck_assert_int_eq(releases, 1);
    while (object_count > 0) free(objects[--object_count].data);
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    ck_assert_int_eq(system(command), 0);
}

/* A record's key is its offset. */
static void append(int batches, size_t value_len) {
    static char value[4000];
    for (; batches > 0; batches--) {
        const chronik_log_source source = {1, appended};
        chronik_record r[BATCH];
        int64_t keys[BATCH];
        for (int i = 0; i < BATCH; i++) {
            keys[i] = appended++;
            r[i] = (chronik_record){sizeof *r, 0, SINCE + keys[i], &keys[i], sizeof *keys, value, value_len, NULL, 0};
        }
        OK(chronik_log_append(journal, r, BATCH, &source, &err, NULL));
    }
    OK(chronik_wal_sync(wal, &err));
}

static int archive(int64_t offset) { return chronik_log_archive(journal, offset, &err); }

static void add_segments(int count, int batches, size_t value_len) {
    for (; count > 0; count--) {
        append(batches, value_len);
        OK(archive(CHRONIK_OFFSET_END));
    }
}

/* The offset after one read, or its error. */
static int64_t read_once(int64_t offset, uint32_t bytes_max) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *event = NULL;
    int rc = chronik_log_read(journal, offset, bytes_max, &err, &event);
    if (rc) return rc;
    if (offset == CHRONIK_OFFSET_START) offset = chronik_event_start_offset(event);
    for (; (rc = chronik_event_record(event, &r)) == 1; offset++)
        ck_assert(r.offset == offset && memcmp(r.key, &offset, sizeof offset) == 0);
    chronik_event_free(event);
    return rc ? rc : offset;
}

static int64_t find(int64_t offset) {
    const int rc = chronik_log_find(journal, offset, &err, &offset);
    return rc ? rc : offset;
}

static int64_t since(int64_t record) { return CHRONIK_OFFSET_SINCE(SINCE + record); }

static void verify(int64_t start) {
    ck_assert(find(CHRONIK_OFFSET_START) == start && find(CHRONIK_OFFSET_END) == appended && find(since(0)) == start);
    for (int64_t at = start, next; at < appended; at = next) {
        next = read_once(at, 100000);
        ck_assert_msg(next > at, "%s", err.text);
    }
}

START_TEST(offsets_and_times_stay) {
    append(10, 10);
    OK(archive(4));
    ck_assert_int_eq(object_count, 0);
    OK(archive(17));
    OK(archive(since(40)));
    OK(archive(20));
    FAILS(archive(51), EOFFSETRANGE);
    ck_assert_int_eq(object_count, 2);
    ck_assert_ptr_nonnull(strstr(objects[1].key, "a/b/7/00000000000000000015-00000000000000000039."));
    for (int life = 0; life < 2; life++, reopen(true)) {
        verify(0);
        for (int64_t n = 0; n < 50; n++) ck_assert(find(since(n)) == n && read_once(n, 1) == n - n % BATCH + BATCH);
    }
    appended = 0; /* the source sends archived records again */
    append(11, 10);
    verify(0);
}
END_TEST

START_TEST(the_list_outlives_the_files_of_the_wal) {
    add_segments(12, 15, 4000); /* more than the budget */
    chronik_log_close(journal);
    journal = NULL;
    for (int life = 0; life < 2; life++) {
        close_log();
        OK(chronik_wal_open(dir, &options, &err, &wal));
    }
    reopen(true);
    verify(0);
}
END_TEST

/* The store is down until appends have been refused for a while. */
START_TEST(archiving_frees_a_spent_budget) {
    static char value[10000];
    const chronik_record r = {sizeof r, 0, SINCE, &appended, sizeof appended, value, sizeof value, NULL, 0};
    options.flags = CHRONIK_WAL_NO_WAIT;
    add_segments(1, 1, 10);
    append(1, 10);
    reopen(true);
    mood = DOWN;
    for (int refused = 0; refused < 100; usleep(1000)) {
        const int rc = chronik_log_append(journal, &r, 1, NULL, &err, NULL);
        ck_assert(rc == 0 || (rc == CHRONIK_EAGAIN && archive(CHRONIK_OFFSET_END) == CHRONIK_EAGAIN));
        appended += rc == 0;
        refused = rc ? refused + 1 : 0;
    }
    mood = SOUND;
    OK(archive(CHRONIK_OFFSET_END));
    verify(0);
    while (chronik_log_append(journal, &r, 1, NULL, &err, NULL) != 0) usleep(1000);
}
END_TEST

START_TEST(nothing_is_skipped_without_the_store) {
    add_segments(1, 4, 10);
    append(1, 10);
    reopen(false);
    FAILS(read_once(CHRONIK_OFFSET_START, 1), EACCES);
    FAILS(find(since(3)), EACCES);
    FAILS(archive(25), EINVAL);
    ck_assert(read_once(20, 1) == 25 && find(since(22)) == 22);
    FAILS(chronik_log_store_set(journal, store, "other", &err), ENOTFOUND);
    OK(chronik_log_store_set(journal, store, "a/b/", &err));
    mood = DOWN;
    FAILS(read_once(0, 1), EAGAIN);
    ck_assert_ptr_nonnull(strstr(err.text, objects[0].key));
    mood = NONSENSE;
    FAILS(read_once(0, 1), EIO);
    mood = SOUND;
    objects[0].data[4096 + 300] ^= 1; /* in the second batch */
    ck_assert_int_eq(read_once(0, 10000), 5);
    FAILS(read_once(5, 10000), ECORRUPT);
    objects[0].data[4096 + 300] ^= 1;
    verify(0);
}
END_TEST

START_TEST(a_faulty_get_is_not_taken_for_damage) {
    add_segments(2, 4, 10);
    mood = NO_COUNT;
    FAILS(read_once(0, 1), EIO);
    mood = ERRNO;
    FAILS(read_once(0, 1), EIO);
    mood = SHORT_READS;
    verify(0);
}
END_TEST

START_TEST(the_loss_of_the_newest_segment_spares_the_others) {
    add_segments(2, 4, 10);
    if (_i)
        objects[1].data[objects[1].len - 20] ^= 1;
    else
        free(objects[--object_count].data);
    reopen(false);
    FAILS(chronik_log_store_set(journal, store, "other", &err), ENOTFOUND);
    OK(chronik_log_store_set(journal, store, "a/b", &err));
    ck_assert_int_eq(read_once(0, 10000), 20);
    ck_assert_int_eq(read_once(20, 1), _i ? CHRONIK_ECORRUPT : CHRONIK_ENOTFOUND);
    add_segments(1, 4, 10);
    ck_assert_int_eq(read_once(40, 10000), 60);
}
END_TEST

/* Lists the keys in `self`, and ignores the callback's result. */
static int careless_list(void *self, const char *prefix, const char *after,
                         int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *why) {
    (void)prefix, (void)after, (void)why;
    for (const char **key = self; *key; key++)
        (void)each(arg, &(chronik_store_object){.size = sizeof(chronik_store_object), .key = *key});
    return 0;
}

static int count_object(void *count, const chronik_store_object *object) {
    (void)object;
    ++*(int *)count;
    return 0;
}

START_TEST(a_wrong_list_fails) {
    struct {
        const char *keys[4];
        int code, count;
    } cases[] = {
        {{"a/2", "a/2/", "a/3"}, 0, 2},   {{"a/3", "a/2", "a/4"}, CHRONIK_EIO, 1}, {{"a/2", "a/2"}, CHRONIK_EIO, 1},
        {{"a/1", "a/2"}, CHRONIK_EIO, 0}, {{"a/2", "b/3"}, CHRONIK_EIO, 1},
    };
    chronik_store_ops careless = memory;
    careless.list = careless_list;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        chronik_store *s = NULL;
        void *self = NULL;
        int count = 0;
        OK(chronik_store_new(&careless, cases[i].keys, NULL, &err, &s));
        const chronik_store_ops *ops = chronik_store_ops_get(s, &self);
        ck_assert_int_eq(ops->list(self, "a/", "a/1", count_object, &count, &err), cases[i].code);
        ck_assert_int_eq(count, cases[i].count);
        chronik_store_free(s);
    }
}
END_TEST

static int remove_like_posix(void *self, const char *key, chronik_error *why) {
    (void)self, (void)key, (void)why;
    return -1;
}

START_TEST(a_result_of_minus_one_is_explained) {
    chronik_store_ops careless = memory;
    chronik_store *s = NULL;
    void *self = NULL;
    careless.remove = remove_like_posix;
    OK(chronik_store_new(&careless, NULL, NULL, &err, &s));

    const chronik_store_ops *ops = chronik_store_ops_get(s, &self);
    FAILS(ops->remove(self, "a", &err), ENOMEM);
    ck_assert_ptr_nonnull(strstr(err.text, "returned -1"));
    chronik_store_free(s);
}
END_TEST

START_TEST(trims_delete_whole_segments) {
    add_segments(3, 4, 10);
    append(2, 10);
    OK(chronik_log_trim(journal, 39, &err));
    mood = NO_DELETES;
    FAILS(archive(65), EACCES);
    ck_assert_int_eq(object_count, 4);
    mood = SOUND;
    OK(archive(0));
    ck_assert_int_eq(object_count, 3);
    reopen(true);
    verify(39);
    FAILS(read_once(38, 1), EOFFSETRANGE);
    OK(chronik_log_trim(journal, 67, &err));
    OK(archive(0));
    ck_assert_int_eq(object_count, 0);
    reopen(true);
    OK(archive(70));
    verify(67);
}
END_TEST

static atomic_bool disk_broken;

int fdatasync(int fd) {
    errno = EIO;
    return disk_broken ? -1 : (int)syscall(SYS_fdatasync, fd);
}

START_TEST(only_a_durable_trim_deletes) {
    add_segments(2, 1, 10);
    disk_broken = true;
    (void)chronik_log_trim(journal, BATCH, &err); /* refused, if another sync has failed first */
    (void)archive(0);
    disk_broken = false;
    ck_assert(err.code == CHRONIK_EFENCED && object_count == 2);
    reopen(true);
    verify(find(CHRONIK_OFFSET_START));
}
END_TEST

/* Afterwards a trim takes nothing, a part or all of the unfinished segment. */
START_TEST(a_failed_upload_loses_and_leaves_nothing) {
    static const int codes[] = {[DOWN] = CHRONIK_EAGAIN, CHRONIK_EAGAIN, CHRONIK_ENOTFOUND,
                                CHRONIK_ECORRUPT,        CHRONIK_EINVAL, CHRONIK_EIO};
    const int64_t start = _i % 3 * 12;
    uint64_t first = 0, last = 0;
    append(6, 10);
    mood = (fault)(DOWN + _i / 3);
    for (int try = 0; try < 3; try++) ck_assert_int_eq(archive(20), codes[mood]);
    OK(chronik_wal_stream_range(wal, 7, &err, &first, &last));
    ck_assert(first == 1 && last == 7); /* one command for all tries */
    if (_i % 2) reopen(true);
    verify(0);
    mood = SOUND;
    OK(chronik_log_trim(journal, start, &err));
    OK(archive(30));
    ck_assert_int_eq(object_count, start ? 1 : 2);
    reopen(true);
    verify(start);
}
END_TEST

static void delete_oldest_segment(void) {
    before_get = NULL;
    OK(chronik_log_trim(journal, find(CHRONIK_OFFSET_START) + BATCH, &err));
    OK(archive(0));
}

START_TEST(a_segment_goes_while_it_is_read) {
    add_segments(3, 1, 10);
    before_get = delete_oldest_segment;
    FAILS(read_once(0, 1), EOFFSETRANGE);
    before_get = delete_oldest_segment;
    ck_assert_int_eq(read_once(CHRONIK_OFFSET_START, 1), 15);
}
END_TEST

static void *archive_and_read(void *done) {
    while (!atomic_load((atomic_bool *)done)) {
        OK(archive(CHRONIK_OFFSET_END));
        ck_assert_msg(read_once(CHRONIK_OFFSET_START, 1000) >= 0 && find(since(0)) >= 0, "%s", err.text);
    }
    return NULL;
}

START_TEST(from_several_threads) {
    atomic_bool done = false;
    pthread_t threads[2];
    for (int i = 0; i < 2; i++) ck_assert_int_eq(pthread_create(&threads[i], NULL, archive_and_read, &done), 0);
    for (int i = 0; i < 40; i++) {
        append(3, 10);
        if (i % 4 == 3) OK(chronik_log_trim(journal, appended - 7, &err));
    }
    atomic_store(&done, true);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    verify(appended - 7);
    OK(chronik_log_trim(journal, appended, &err));
    OK(archive(0));
    ck_assert_int_eq(object_count, 0);
}
END_TEST

START_TEST(a_lost_list_is_told_and_deletes_nothing) {
    char pattern[128];
    glob_t files;
    add_segments(12, 15, 4000);
    append(1, 10);
    close_log();
    snprintf(pattern, sizeof pattern, "%s/*.checkpoint*", dir);
    ck_assert_int_eq(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) ck_assert_int_eq(truncate(files.gl_pathv[i], 50), 0);
    globfree(&files);
    OK(chronik_wal_fsck(dir, CHRONIK_WAL_FSCK_CUT, NULL, NULL, &err));
    reopen(true);
    FAILS(read_once(0, 1), ECORRUPT);
    const int64_t next = atoll(strrchr(err.text, ' '));
    OK(archive(CHRONIK_OFFSET_END));
    ck_assert_int_eq(object_count, 13);
    OK(chronik_log_trim(journal, next, &err));
    verify(next);
}
END_TEST

/* ---- misuse ---- */

static chronik_node *node_with(const char *option, const char *value) {
    chronik_config *config = NULL;
    chronik_node *node = NULL;
    OK(chronik_config_new(&config));
    OK(chronik_config_set(config, option, value, &err));
    OK(chronik_node_new(config, NULL, &err, &node));
    chronik_config_free(config);
    return node;
}

START_TEST(wrong_arguments_and_states) {
    chronik_store_ops small = memory, partial = memory;
    chronik_store *none = NULL;
    chronik_node *node = node_with("recover.from", "host:"), *configured = node_with("object.store.url", dir);
    char prefix[514] = "";
    void *self = NULL;
    small.size--;
    partial.remove = NULL;
    FAILS(chronik_store_new(NULL, NULL, NULL, NULL, &none), EINVAL);
    FAILS(chronik_store_new(&memory, NULL, NULL, NULL, NULL), EINVAL);
    FAILS(chronik_store_new(&small, &objects_mutex, memory_release, NULL, &none), EINVAL);
    FAILS(chronik_store_new(&partial, NULL, NULL, NULL, &none), EINVAL);
    FAILS(chronik_store_open(NULL, NULL, NULL, &none), EINVAL);
    FAILS(chronik_store_open(NULL, "host:", NULL, &none), EINVAL);
    FAILS(chronik_store_open(NULL, dir, NULL, NULL), EINVAL);
    ck_assert(!none && !chronik_store_ops_get(NULL, &self) && !chronik_store_ops_get(store, NULL));
    ck_assert_uint_eq(chronik_crc32c(chronik_crc32c(chronik_crc32c(0, NULL, 0), "1234", 4), "56789", 5), 0xe3069283);
    const chronik_store_ops *ops = chronik_store_ops_get(store, &self);
    FAILS(ops->put(self, "k", NULL, 0, NULL), EINVAL);
    FAILS(ops->get(self, "k", 0, NULL, 1, NULL, NULL), EINVAL);
    FAILS(ops->list(self, "", NULL, NULL, NULL, NULL), EINVAL);
    FAILS(ops->remove(self, "../k", NULL), EINVAL);
    FAILS(chronik_node_store_set(NULL, store, NULL), EINVAL);
    FAILS(chronik_node_store_set(node, NULL, NULL), EINVAL);
    FAILS(chronik_node_store_set(configured, store, NULL), EINVAL);
    for (int i = 0; i < 2; i++) OK(chronik_node_store_set(node, store, &err));
    FAILS(chronik_log_archive(NULL, 0, NULL), EINVAL);
    FAILS(archive(-3), EINVAL);
    FAILS(chronik_log_store_set(NULL, store, "", NULL), EINVAL);
    FAILS(chronik_log_store_set(journal, store, "", NULL), EEXIST);
    reopen(false);
    FAILS(chronik_log_store_set(journal, NULL, "", NULL), EINVAL);
    FAILS(chronik_log_store_set(journal, store, "/a", NULL), EINVAL);
    FAILS(chronik_log_store_set(journal, store, memset(prefix, 'x', 513), NULL), EINVAL);
    OK(chronik_log_store_set(journal, store, NULL, NULL));
    chronik_node_free(node);
    chronik_node_free(configured);
}
END_TEST

START_TEST(frees_in_each_order) {
    static const char *const orders[] = {"sln", "snl", "lsn", "lns", "nsl", "nls"};
    chronik_node *node = node_with("shards", "1");
    OK(chronik_node_store_set(node, store, &err));
    for (const char *turn = orders[_i]; *turn; turn++) {
        ck_assert_int_eq(releases, 0);
        if (journal) add_segments(1, 1, 10);
        if (*turn == 's') chronik_store_free(store);
        if (*turn == 'l') close_log();
        if (*turn == 'n') chronik_node_free(node);
    }
    store = NULL;
}
END_TEST

START_TEST(a_forked_child) {
    chronik_node *node = node_with("shards", "1");
    void *self = NULL;
    const chronik_store_ops *ops = chronik_store_ops_get(store, &self);
    int status = -1;
    add_segments(1, 1, 10);
    const pid_t child = fork();
    if (child == 0) {
        const bool refused = archive(0) == CHRONIK_EFORKED && ops->remove(self, "k", NULL) == CHRONIK_EFORKED &&
                             chronik_log_store_set(journal, store, "", NULL) == CHRONIK_EFORKED &&
                             chronik_node_store_set(node, store, NULL) == CHRONIK_EFORKED;
        close_log();
        chronik_store_free(store);
        _exit(!refused || releases > 0);
    }
    ck_assert(waitpid(child, &status, 0) == child && status == 0);
    verify(0);
    chronik_node_free(node);
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
static int use_everything(chronik_node *node) {
    chronik_store *opened = NULL, *supplied = NULL;
    int64_t rc = chronik_store_open(NULL, dir, &err, &opened);
    if (!rc) rc = chronik_store_new(&memory, &objects_mutex, NULL, &err, &supplied);
    if (!rc) rc = chronik_node_store_set(node, opened, &err);
    if (!rc) rc = chronik_log_store_set(journal, supplied, "a/b", &err);
    if (!rc) rc = archive(CHRONIK_OFFSET_END);
    if (!rc) rc = read_once(0, 1000);
    chronik_store_free(opened);
    chronik_store_free(supplied);
    return rc < 0 ? (int)rc : 0;
}

START_TEST(each_allocation_may_fail) {
    chronik_node *node = node_with("shards", "1");
    int failures = 0;
    options.file_bytes = 4 << 20;
    options.budget_bytes = 32 << 20;
    reopen(true);
    add_segments(1, 1, 10);
    for (long n = 0, used = 1; n <= used; n++) {
        append(1, 10);
        chronik_log_close(journal);
        OK(chronik_log_open(wal, 7, &err, &journal));
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = use_everything(node);
        cnk_mem_fail_at(-1);
        used = cnk_mem_count() - before;
        ck_assert_msg(rc == 0 || rc == CHRONIK_ENOMEM, "%ld: %s", n, err.text);
        failures += rc != 0;
        (void)chronik_log_store_set(journal, store, "a/b", NULL);
        OK(archive(CHRONIK_OFFSET_END));
    }
    ck_assert(failures > 30 && object_count == appended / BATCH);
    verify(0);
    chronik_node_free(node);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("log_archive");
    TCase *c = tcase_create("all");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_test(c, offsets_and_times_stay);
    tcase_add_test(c, the_list_outlives_the_files_of_the_wal);
    tcase_add_test(c, archiving_frees_a_spent_budget);
    tcase_add_test(c, nothing_is_skipped_without_the_store);
    tcase_add_test(c, a_faulty_get_is_not_taken_for_damage);
    tcase_add_loop_test(c, the_loss_of_the_newest_segment_spares_the_others, 0, 2);
    tcase_add_test(c, a_wrong_list_fails);
    tcase_add_test(c, a_result_of_minus_one_is_explained);
    tcase_add_test(c, trims_delete_whole_segments);
    tcase_add_test(c, only_a_durable_trim_deletes);
    tcase_add_loop_test(c, a_failed_upload_loses_and_leaves_nothing, 0, 3 * NONSENSE);
    tcase_add_test(c, a_segment_goes_while_it_is_read);
    tcase_add_test(c, from_several_threads);
    tcase_add_test(c, a_lost_list_is_told_and_deletes_nothing);
    tcase_add_test(c, wrong_arguments_and_states);
    tcase_add_loop_test(c, frees_in_each_order, 0, 6);
    tcase_add_test(c, a_forked_child);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(c, each_allocation_may_fail);
#endif
    suite_add_tcase(s, c);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

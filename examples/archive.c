/* A journal that keeps its newest 64 MiB on the disk, and older records in an object store.
 *
 *     cc archive.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY [COUNT [LOCAL]]
 *
 * The program appends COUNT records of 4 KiB (default 25000), and prints `synced N` whenever all before N are safe. The newest LOCAL
 * records (default 16384) stay on the disk; eight times as many stay in the log. It reads all of them at its start and at its end.
 *
 * The store is the program's own. It counts bytes, and passes each call on to the directory DIRECTORY.store. Yours may encrypt
 * the objects, or keep them in a database. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <chronik/log.h>

enum { STREAM = 1, RECORD_BYTES = 4096, KEPT = 8 };

/* ---- the store ---- */

typedef struct meter {
    chronik_store *below;
    const chronik_store_ops *ops;
    void *self;
    atomic_ullong put_bytes;
} meter;

static int meter_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    meter *m = self;
    m->put_bytes += body->length;
    return m->ops->put(m->self, key, body, only_new, err);
}

static int64_t meter_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         uint64_t *ret_length) {
    const meter *m = self;
    return m->ops->get(m->self, key, pos, buf, len, err, ret_length);
}

static int meter_list(void *self, const char *prefix, const char *after,
                      int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const meter *m = self;
    return m->ops->list(m->self, prefix, after, each, arg, err);
}

static int meter_remove(void *self, const char *key, chronik_error *err) {
    const meter *m = self;
    return m->ops->remove(m->self, key, err);
}

static void meter_release(void *self) { chronik_store_free(((meter *)self)->below); }

static int meter_open(meter *m, const char *dir, chronik_error *err, chronik_store **ret_store) {
    static const chronik_store_ops ops = {sizeof ops, meter_put, meter_get, meter_list, meter_remove};
    char url[4096];
    snprintf(url, sizeof url, "%s.store", dir);
    mkdir(url, 0700);
    int code = chronik_store_open(NULL, url, err, &m->below);
    if (code) return code;
    m->ops = chronik_store_ops_get(m->below, &m->self);
    code = chronik_store_new(&ops, m, meter_release, err, ret_store);
    if (code) meter_release(m);
    return code;
}

/* ---- the journal ---- */

static void fill(int64_t offset, char value[RECORD_BYTES]) {
    memset(value, (int)('a' + offset % 26), RECORD_BYTES);
    snprintf(value, RECORD_BYTES, "record %lld", (long long)offset);
}

/* A store that does not answer loses nothing: the records stay on the disk until the next call. */
static int make_room(chronik_log *log, int64_t end, int64_t local, chronik_error *err) {
    int code = end > KEPT * local ? chronik_log_trim(log, end - KEPT * local, err) : 0;
    if (!code && end > local) code = chronik_log_archive(log, end - local, err);
    if (code == CHRONIK_EAGAIN) printf("later: %s\n", err->text);
    return code == CHRONIK_EAGAIN ? 0 : code;
}

static int write_records(chronik_wal *wal, chronik_log *log, int64_t count, int64_t local, chronik_error *err) {
    char value[RECORD_BYTES];
    chronik_record r = CHRONIK_RECORD_INIT;
    int64_t end = 0;
    r.value = value;
    r.value_len = sizeof value;
    int code = chronik_log_find(log, CHRONIK_OFFSET_END, err, &end);
    if (!code) code = make_room(log, end, local, err);
    while (!code && count-- > 0) {
        fill(end++, value);
        code = chronik_log_append(log, &r, 1, NULL, err, NULL);
        if (code || (count > 0 && end % (local / 4 + 1) != 0)) continue;
        if ((code = chronik_wal_sync(wal, err)) != 0) break;
        printf("synced %lld\n", (long long)end);
        code = make_room(log, end, local, err);
    }
    return code;
}

/* The same call reads from the store and from the disk. */
static int read_records(chronik_log *log, chronik_error *err) {
    int64_t start = 0, end = 0;
    int code = chronik_log_find(log, CHRONIK_OFFSET_START, err, &start);
    if (!code) code = chronik_log_find(log, CHRONIK_OFFSET_END, err, &end);
    for (int64_t next = start; !code && next < end;) {
        char value[RECORD_BYTES];
        chronik_record r = CHRONIK_RECORD_INIT;
        chronik_event *event = NULL;
        code = chronik_log_read(log, next, 4 << 20, err, &event);
        int more = 0;
        for (; !code && (more = chronik_event_record(event, &r)) == 1; next++) {
            fill(next, value);
            if (r.offset == next && r.value_len == sizeof value && !memcmp(r.value, value, sizeof value)) continue;
            snprintf(err->text, sizeof err->text, "record %lld is wrong or missing", (long long)next);
            code = CHRONIK_ECORRUPT;
        }
        chronik_event_free(event);
        if (more < 0) {
            snprintf(err->text, sizeof err->text, "record %lld: %s", (long long)next, chronik_strerror(more));
            code = more;
        }
    }
    if (!code) printf("read %lld to %lld\n", (long long)start, (long long)end - 1);
    return code;
}

int main(int argc, char **argv) {
    const char *dir = argc > 1 ? argv[1] : "journal";
    const int64_t count = argc > 2 ? atoll(argv[2]) : 25000, local = argc > 3 ? llabs(atoll(argv[3])) : 16384;
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_wal_options options = CHRONIK_WAL_OPTIONS_INIT;
    chronik_wal *wal = NULL;
    chronik_log *log = NULL;
    chronik_store *store = NULL;
    meter m = {0};
    setvbuf(stdout, NULL, _IOLBF, 0);
    options.file_bytes = (uint64_t)local * RECORD_BYTES / 8 + 200000; /* space comes back in whole files */
    int code = chronik_wal_open(dir, &options, &err, &wal);
    if (!code) code = chronik_log_open(wal, STREAM, &err, &log);
    if (!code) code = meter_open(&m, dir, &err, &store);
    if (!code) code = chronik_log_store_set(log, store, "journal", &err);
    chronik_store_free(store); /* the log has a reference of its own */
    if (!code) code = read_records(log, &err);
    if (!code) code = write_records(wal, log, count, local, &err);
    if (!code) code = read_records(log, &err);
    chronik_log_close(log);
    chronik_wal_close(wal);
    if (code)
        fprintf(stderr, "%s\n", err.text);
    else
        printf("uploaded %llu bytes\ndone\n", atomic_load(&m.put_bytes));
    return code != 0;
}

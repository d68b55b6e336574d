/* The tier over a real WAL on real files: what leaves the WAL is found in packs, byte for byte, whatever happens
 * between. The proof under crashes of a machine is tests/sim's. */
#include <check.h>
#include <dirent.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chronik/io_posix.h>
#include <chronik/wal.h>

#include "cold_read.h"
#include "leave_libcheck.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "platform/io/event.h"
#include "storage/segment/pack.h"
#include "storage/tier/internal.h"
#include "storage/tier/space.h"
#include "storage/wal/internal.h"

enum { STREAMS_MAX = 64, PORTS = 2, ENTRIES_MAX = 100000, FILE_BYTES = 1 << 20 };

/* ---- entries: all of an entry follows from its stream and index ---- */

static bool long_entries; /* so long that a WAL file stays with its pack */

static uint64_t mix(uint64_t stream, uint64_t index) {
    uint64_t v = stream * UINT64_C(0x9e3779b97f4a7c15) ^ (index + 1) * UINT64_C(0xbf58476d1ce4e5b9);
    v ^= v >> 29;
    return v * UINT64_C(0x94d049bb133111eb) ^ v >> 31;
}

static cnk_wal_entry entry_of(uint64_t stream, uint64_t index) {
    uint64_t v = mix(stream, index);
    cnk_wal_entry e = {.index = index, .term = 1 + (uint32_t)(index / 500), .max_timestamp = -1};
    e.kind = index == 1        ? CNK_ENTRY_CONFIG
             : index % 41 == 0 ? CNK_ENTRY_LEADER
             : index % 37 == 0 ? CNK_ENTRY_COMMAND
                               : CNK_ENTRY_DATA;
    e.len = e.kind == CNK_ENTRY_LEADER ? 0 : e.kind != CNK_ENTRY_DATA ? 40 : (uint32_t)(100 + v % 3000);
    if (e.kind == CNK_ENTRY_DATA && long_entries) e.len = (uint32_t)(12000 + v % 20000);
    if (e.kind == CNK_ENTRY_DATA && v % 301 == 0) e.len = 400000;
    if (e.kind == CNK_ENTRY_DATA) {
        e.count = 1 + (uint32_t)(v >> 20) % 7;
        e.max_timestamp = (int64_t)(index * 10 + (v >> 30) % 50);
    }
    memcpy(e.aux, &v, 6);
    return e;
}

static void payload_of(uint64_t stream, uint64_t index, uint8_t *buf, uint32_t len) {
    cnk_rng rng;
    cnk_rng_seed(&rng, mix(stream, index));
    cnk_rng_fill(&rng, buf, len);
}

/* Offsets of a stream's entries, by index, computed as far as is asked. */
typedef struct offsets {
    int64_t base[ENTRIES_MAX + 1];
    uint64_t known;
} offsets;
static offsets *offsets_of[STREAMS_MAX];

static int64_t base_offset(uint64_t stream, uint64_t index) {
    offsets *o = offsets_of[stream];
    if (!o) o = offsets_of[stream] = calloc(1, sizeof *o), o->known = 1;
    ck_assert_uint_le(index, ENTRIES_MAX);
    for (; o->known < index; o->known++) o->base[o->known + 1] = o->base[o->known] + entry_of(stream, o->known).count;
    return o->base[index];
}

/* The first DATA entry that ends after the offset. */
static uint64_t index_at(uint64_t stream, int64_t offset, uint64_t from) {
    uint64_t i = from ? from : 1;
    while (entry_of(stream, i).kind != CNK_ENTRY_DATA || base_offset(stream, i) + entry_of(stream, i).count <= offset)
        i++;
    return i;
}

/* ---- a disk that can be told to fail ---- */

static chronik_io *real;
static chronik_io faulty;
static chronik_disk_ops faulty_ops;
static chronik_jobs_ops faulty_jobs_ops;
static _Atomic long pack_reads;     /* and of the catalog file */
static long fail_next_open = -1;    /* of the calls of the next start */
static long starve_next_open = -1;  /* of its allocations */
static _Atomic long calls, fail_at; /* calls that concern packs; the one that fails, or -1 */
static _Atomic int fail_code;
static _Atomic bool full;         /* packs get no space */
static _Atomic bool no_dir_sync;  /* of theirs */
static bool one_name;             /* files cannot have two */
static _Atomic bool catalog_full; /* the catalog file cannot be written */
static const char *unreadable;    /* the path of a file that cannot be opened, or NULL */
static _Atomic bool hasty;        /* the clock is seconds ahead whenever it is looked at */
static _Atomic(chronik_file *) pack_files[4096];

static _Atomic(chronik_file *) *slot_of(const chronik_file *f) { return &pack_files[((uintptr_t)f >> 4) % 4096]; }
static bool is_pack(const chronik_file *f) { return f && atomic_load(slot_of(f)) == f; }

static int fault(bool ours, chronik_error *err) {
    if (!ours) return 0;
    long n = atomic_fetch_add(&calls, 1);
    if (n != fail_at) return 0;
    int code = fail_code;
    if (err) snprintf(err->text, sizeof err->text, "injected"), err->code = code;
    return code;
}

static _Atomic(void (*)(void)) before_open; /* happens while the next pack is being opened */

static int f_open(void *d, const char *path, unsigned flags, chronik_error *err, chronik_file **ret) {
    bool ours = strstr(path, "/packs/") != NULL;
    void (*first)(void) = strstr(path, "/packs/0") ? atomic_exchange(&before_open, NULL) : NULL;
    if (first) first();
    int rc = fault(ours, err);
    if (catalog_full && strstr(path, "/packs/catalog")) rc = CHRONIK_ENOSPC;
    if (unreadable && strcmp(path, unreadable) == 0) rc = cnk_error(err, CHRONIK_EIO, 0, "%s: injected", path);
    if (rc == 0) rc = real->disk_ops->open(d, path, flags, err, ret);
    if (rc == 0 && ours) atomic_store(slot_of(*ret), *ret);
    return rc;
}
static void f_close(void *d, chronik_file *f) {
    if (is_pack(f)) atomic_store(slot_of(f), NULL);
    real->disk_ops->close(d, f);
}
static int f_write(void *d, chronik_file *f, const struct iovec *iov, int n, uint64_t pos, chronik_error *err) {
    int rc = fault(is_pack(f), err);
    return rc ? rc : real->disk_ops->write(d, f, iov, n, pos, err);
}
static int64_t f_read(void *d, chronik_file *f, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    pack_reads += is_pack(f);
    int rc = fault(is_pack(f), err);
    return rc ? rc : real->disk_ops->read(d, f, buf, len, pos, err);
}
static int f_size(void *d, chronik_file *f, chronik_error *err, uint64_t *ret) {
    int rc = fault(is_pack(f), err);
    return rc ? rc : real->disk_ops->size_get(d, f, err, ret);
}
static int f_sync(void *d, chronik_file *f, chronik_error *err) {
    int rc = fault(is_pack(f), err);
    return rc ? rc : real->disk_ops->sync(d, f, err);
}
static int f_allocate(void *d, chronik_file *f, uint64_t len, chronik_error *err) {
    if (full && is_pack(f)) {
        if (err) snprintf(err->text, sizeof err->text, "no space (injected)"), err->code = CHRONIK_ENOSPC;
        return CHRONIK_ENOSPC;
    }
    int rc = fault(is_pack(f), err);
    return rc ? rc : real->disk_ops->allocate(d, f, len, err);
}

/* After a directory could not be synced, nobody knows what becomes of the names that it had got since the last time. */
static char last_name[200]; /* of a pack, or of what stays with it */
static bool last_name_unsure;
static _Atomic bool unsure_name_given;
static void name_given(const char *path) {
    if (!strstr(path, "/packs/0")) return;
    if (last_name_unsure && strncmp(path, last_name, (size_t)(strrchr(path, '.') - path)) == 0)
        unsure_name_given = true;
    snprintf(last_name, sizeof last_name, "%s", path);
    last_name_unsure = false;
}

static _Atomic int packs_named, packs_gone, named_before_the_third; /* that went */

static _Atomic int unlink_code, rename_code; /* of packs; 0: they work */

static int f_rename(void *d, const char *from, const char *to, chronik_error *err) {
    if (rename_code && strstr(to, ".pack")) return cnk_error(err, rename_code, 0, "%s cannot be renamed", from);
    name_given(to);
    int rc = fault(strstr(from, "/packs/") != NULL, err);
    packs_named += rc == 0 && strstr(to, "/packs/0") != NULL;
    return rc ? rc : real->disk_ops->rename(d, from, to, err);
}
static int f_link(void *d, const char *from, const char *to, chronik_error *err) {
    name_given(to);
    int rc = fault(true, err);
    return rc ? rc : real->disk_ops->link(d, from, to, err);
}

/* What the job does when packs are deleted, in order: p, w: a pack, or the WAL file that had stayed with it, loses its name; s: the
 * directory is synced; c: a file is cut shorter. */
static char deeds[4096];
static _Atomic size_t deed_count;
static void deed(char what) {
    const size_t n = atomic_fetch_add(&deed_count, 1);
    if (n < sizeof deeds) deeds[n] = what;
}

static int f_unlink(void *d, const char *path, chronik_error *err) {
    if (unlink_code && strstr(path, ".pack")) return cnk_error(err, unlink_code, 0, "%s cannot be unlinked", path);
    int rc = fault(strstr(path, "/packs/") != NULL, err);
    if (rc == 0 && strstr(path, "/packs/0")) deed(strstr(path, ".wal") ? 'w' : 'p');
    if (rc == 0 && strstr(path, "/packs/0") && strstr(path, ".pack") && ++packs_gone == 3)
        named_before_the_third = packs_named;
    return rc ? rc : real->disk_ops->unlink(d, path, err);
}
static int f_sync_dir(void *d, const char *path, chronik_error *err) {
    int rc = fault(strstr(path, "/packs") != NULL, err);
    if (no_dir_sync && strstr(path, "/packs")) rc = CHRONIK_ENOSPC;
    last_name_unsure |= rc != 0;
    if (rc == 0) rc = real->disk_ops->sync_dir(d, path, err);
    if (rc == 0 && strstr(path, "/packs")) deed('s');
    return rc;
}
static int f_truncate(void *d, chronik_file *f, uint64_t len, chronik_error *err) {
    int rc = fault(is_pack(f), err);
    if (is_pack(f)) deed('c');
    return rc ? rc : real->disk_ops->truncate(d, f, len, err);
}

static atomic_bool link_count_lies;

static int f_names(void *d, chronik_file *f) { return link_count_lies ? 0 : real->disk_ops->names(d, f); }

static uint64_t f_now(void *jobs) {
    static _Atomic uint64_t ns;
    return hasty ? atomic_fetch_add(&ns, 600000000) : real->jobs_ops->now_ns(jobs);
}

static _Atomic(chronik_job *) to_park; /* its next submission is left to the test, and clears this */

static void f_submit(void *jobs, unsigned lane, chronik_job *job) {
    if (job == to_park)
        to_park = NULL;
    else
        real->jobs_ops->submit(jobs, lane, job);
}

static void faulty_make(void) {
    faulty = *real;
    faulty_ops = *real->disk_ops;
    faulty_ops.open = f_open;
    faulty_ops.close = f_close;
    faulty_ops.write = f_write;
    faulty_ops.read = f_read;
    faulty_ops.size_get = f_size;
    faulty_ops.sync = f_sync;
    faulty_ops.allocate = f_allocate;
    faulty_ops.rename = f_rename;
    faulty_ops.unlink = f_unlink;
    faulty_ops.link = one_name ? NULL : f_link;
    faulty_ops.sync_dir = f_sync_dir;
    faulty_ops.truncate = f_truncate;
    faulty_ops.names = f_names;
    faulty.disk_ops = &faulty_ops;
    faulty_jobs_ops = *real->jobs_ops;
    faulty_jobs_ops.now_ns = f_now;
    faulty_jobs_ops.submit = f_submit;
    faulty.jobs_ops = &faulty_jobs_ops;
    calls = 0;
    unlink_code = rename_code = 0;
    fail_at = -1;
    full = catalog_full = no_dir_sync = false;
}

/* ---- the world ---- */

typedef struct world {
    char dir[64], wal_dir[80], pack_dir[80], catalog[90];
    cnk_event_loop *loop;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_wal_port *wal_ports[PORTS];
    cnk_tier_port *ports[PORTS];
    cnk_wal_stream *streams[STREAMS_MAX];
    uint64_t durable[STREAMS_MAX], commit_limit[STREAMS_MAX]; /* limit 0: all that is durable is committed */
    chronik_timer *tick;
    int drained, wal_drained;
    unsigned writable, paused, resumed, fenced, rested;
    _Atomic unsigned damaged; /* told by jobs, too; the others by home */
    uint64_t damaged_stream;
    chronik_error damage;
    bool attach_may_fail, start_may_fail;
    uint64_t budget;
    uint32_t open_files_max; /* 0: the default */
    uint32_t merge_bytes;    /* 0: the default */
    uint32_t merge_packs;    /* 0: packs stay as they are */
    uint64_t calm_bytes_per_s;
    uint64_t open_bytes_max; /* likewise */
    bool hasty;              /* while packs are opened */
    unsigned progress;
    uint64_t progress_done;
    uint64_t wal_checkpoint; /* the newest when it was closed */
    int report_fd;           /* where a child tells what is durable */
} world;

static world w;

static void commit(uint64_t id) {
    uint64_t to = w.durable[id], limit = w.commit_limit[id];
    cnk_wal_stream_commit_set(w.streams[id], limit && limit < to ? limit : to);
}

/* By which `w` has it: a copy's stream has a name of its own. */
static uint64_t group_of(const cnk_wal_stream *s) { return CNK_STREAM_GROUP(cnk_wal_stream_state(s)->id); }

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    (void)arg;
    uint64_t id = group_of(s);
    w.durable[id] = index;
    commit(id);
    if (w.report_fd) {
        uint64_t told[2] = {id, index};
        ck_assert_int_eq((int)write(w.report_fd, told, sizeof told), (int)sizeof told);
    }
}
static void on_durable_end(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) {
    (void)arg, (void)why;
    w.fenced++;
}
static void on_writable(void *arg) {
    (void)arg;
    w.writable++;
    cnk_event_loop_stop(w.loop);
}
static void on_sealed(void *arg, uint32_t seq) {
    (void)arg;
    cnk_tier_sealed(w.tier, seq);
}
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg, (void)out;
    *ret_applied_index = w.durable[group_of(s)];
    return 0;
}
static const cnk_wal_port_events wal_events = {on_durable,  on_durable_end, on_fenced,
                                               on_writable, on_sealed,      on_snapshot};

static void on_paused(void *arg, const chronik_error *why) {
    (void)arg, (void)why;
    w.paused++;
}
static void on_resumed(void *arg) {
    (void)arg;
    w.resumed++;
}
static void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    (void)arg;
    w.damaged_stream = stream;
    w.damage = *what;
    w.damaged++;
}
static void on_progress(void *arg, uint64_t done, uint64_t all) {
    (void)arg;
    ck_assert_uint_ge(done, w.progress_done);
    ck_assert_uint_le(done, all);
    w.progress++;
    w.progress_done = done;
}
static void on_rested(void *arg) {
    (void)arg;
    ck_assert_uint_eq(w.tier->pool.count, 0);
    w.rested++;
}
static const cnk_tier_events tier_events = {on_paused, on_resumed, on_damaged, on_progress, on_rested};

static void on_tick(void *arg) {
    (void)arg;
    cnk_event_loop_stop(w.loop);
}

/* Runs the loop for a moment. */
static void turn(unsigned ms) {
    const chronik_loop *l = cnk_event_loop_get(w.loop);
    l->ops->timer_set(l->self, w.tick, l->ops->now_ns(l->self) + ms * UINT64_C(1000000));
    cnk_event_loop_run(w.loop);
}

static void world_open(void) {
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    faulty_make();
    ck_assert_int_eq(cnk_event_loop_new(NULL, &err, &w.loop), 0);
    const chronik_loop *l = cnk_event_loop_get(w.loop);
    ck_assert_int_eq(l->ops->timer_new(l->self, on_tick, NULL, &w.tick), 0);
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = w.wal_dir;
    wo.file_bytes = FILE_BYTES;
    wo.budget_bytes = 64 << 20;
    wo.cache_bytes = 4 << 20;
    ck_assert_msg(cnk_wal_open(&faulty, &wo, NULL, NULL, &err, &w.wal) == 0, "%s", err.text);
    cnk_tier_options to = CNK_TIER_OPTIONS_INIT;
    to.dir = w.pack_dir;
    to.retry_ms = 1;
    to.calm_bytes_per_s = w.calm_bytes_per_s;
    to.pool_bytes = 4 << 20;
    to.row_cache_bytes = 100 << 10;
    to.budget_bytes = w.budget;
    to.merge_packs = w.merge_packs;
    if (w.merge_bytes) to.merge_bytes_max = w.merge_bytes;
    if (long_entries) to.stay_bytes = 4096;
    if (w.open_files_max) to.open_files_max = w.open_files_max;
    if (w.open_bytes_max) to.open_bytes_max = w.open_bytes_max;
    hasty = w.hasty;
    calls = 0;
    fail_at = fail_next_open;
    cnk_mem_fail_at(starve_next_open);
    int opened = cnk_tier_open(&faulty, w.wal, &to, &tier_events, NULL, &err, &w.tier);
    cnk_mem_fail_at(-1);
    ck_assert_msg(opened == 0 || w.start_may_fail, "%s", err.text);
    fail_at = -1;
    hasty = false;
    if (opened) {
        w.tier = NULL;
        cnk_wal_free(w.wal);
        l->ops->timer_free(l->self, w.tick);
        cnk_event_loop_free(w.loop);
        chronik_io_posix_free(real);
        return;
    }
    for (int i = 0; i < PORTS; i++) {
        ck_assert_int_eq(cnk_wal_port_open(w.wal, l, &wal_events, NULL, &w.wal_ports[i]), 0);
        ck_assert_int_eq(cnk_tier_port_open(w.tier, l, w.wal_ports[i], &w.ports[i]), 0);
    }
    memset(w.streams, 0, sizeof w.streams);
    size_t it = 0;
    for (cnk_wal_stream *s; (s = cnk_wal_recovered_next(w.wal, &it));) {
        const uint64_t id = group_of(s), last = cnk_wal_stream_state(s)->last_index;
        ck_assert_uint_ge(last, w.durable[id]);
        w.streams[id] = s;
        w.durable[id] = last;
        cnk_wal_stream_attach(w.wal_ports[id % PORTS], s, NULL);
        int rc = cnk_tier_stream_attach(w.ports[id % PORTS], s, &err);
        ck_assert_msg(rc == 0 || w.attach_may_fail, "%s", err.text);
        commit(id);
    }
    cnk_tier_start(w.tier);
}

static void world_new(void) {
    memset(&w, 0, sizeof w);
    const char *tmp = getenv("TMPDIR"), *memory = "/dev/shm"; /* thousands of starts: a real disk takes twice as long */
    snprintf(w.dir, sizeof w.dir, "%s/chronik-tier-XXXXXX", tmp ? tmp : access(memory, W_OK) == 0 ? memory : "/tmp");
    ck_assert_ptr_nonnull(mkdtemp(w.dir));
    snprintf(w.wal_dir, sizeof w.wal_dir, "%s/wal", w.dir);
    snprintf(w.pack_dir, sizeof w.pack_dir, "%s/packs", w.dir);
    snprintf(w.catalog, sizeof w.catalog, "%s/catalog", w.pack_dir);
    world_open();
}

static void on_tier_drained(void *arg) {
    (void)arg;
    w.drained++;
}
static void on_wal_drained(void *arg, int code) {
    (void)arg, (void)code;
    w.wal_drained++;
}

static void world_close(void) {
    w.drained = w.wal_drained = 0;
    cnk_tier_drain(w.tier, on_tier_drained, NULL);
    while (!w.drained) turn(2);
    for (int i = 0; i < PORTS; i++) {
        int before = w.wal_drained;
        cnk_wal_drain(w.wal_ports[i], on_wal_drained, NULL);
        while (w.wal_drained == before) turn(2);
    }
    for (int i = PORTS; i-- > 0;) {
        cnk_tier_port_close(w.ports[i]);
        cnk_wal_port_close(w.wal_ports[i]);
    }
    cnk_tier_free(w.tier);
    w.wal_checkpoint = cnk_wal_checkpoint_file_number(w.wal);
    cnk_wal_free(w.wal);
    const chronik_loop *l = cnk_event_loop_get(w.loop);
    l->ops->timer_free(l->self, w.tick);
    cnk_event_loop_free(w.loop);
    chronik_io_posix_free(real);
}

static void world_remove(void) {
    world_close();
    char command[128];
    snprintf(command, sizeof command, "rm -rf '%s'", w.dir);
    ck_assert_int_eq(system(command), 0);
    for (int i = 0; i < STREAMS_MAX; i++) free(offsets_of[i]), offsets_of[i] = NULL;
}

static void world_reopen(void) {
    world_close();
    world_open();
}

static cnk_tier_stats stats(void) {
    cnk_tier_stats s;
    cnk_tier_stats_get(w.tier, &s);
    return s;
}

/* ---- filling ---- */

static void stream_new(uint64_t id) {
    ck_assert_int_eq(cnk_wal_stream_new(w.wal_ports[id % PORTS], id, NULL, &w.streams[id]), 0);
    w.durable[id] = 0;
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(cnk_tier_stream_attach(w.ports[id % PORTS], w.streams[id], &err), 0);
}

static void append(uint64_t id) {
    static uint8_t buf[400000];
    const cnk_wal_state *st = cnk_wal_stream_state(w.streams[id]);
    cnk_wal_entry e = entry_of(id, st->last_index + 1);
    e.base_offset = base_offset(id, e.index);
    ck_assert_int_eq(e.base_offset, st->next_offset);
    payload_of(id, e.index, buf, e.len);
    cnk_wal_payload p = {.iov = {{buf, e.len}}, .iov_count = 1, .crc = cnk_crc32c(0, buf, e.len)};
    for (;;) {
        int rc = cnk_wal_append(w.streams[id], &e, &p);
        if (rc == 0) return;
        ck_assert_int_eq(rc, CHRONIK_EAGAIN);
        cnk_wal_kick(w.wal_ports[id % PORTS]);
        turn(5);
    }
}

static void kick(void) {
    for (int i = 0; i < PORTS; i++) cnk_wal_kick(w.wal_ports[i]);
}

/* Appends to streams 1 to n in turn, mixed; an eighth of the entries where they are long. */
static void fill(uint64_t n, int entries) {
    if (long_entries) entries /= 8;
    for (int i = 0; i < entries; i++) {
        append(1 + mix(n, (uint64_t)i) % n);
        if (i % 64 == 63) {
            kick();
            turn(0);
        }
    }
    kick();
}

/* No pack is made, thinned out, merged or deleted, nor will be without a cause that is still to come. */
static bool at_rest(void) { return w.tier->phase == TIER_IDLE && !w.tier->worked && w.tier->wake_at_ns == 0; }

/* Until all is durable, and all sealed files are converted and gone. */
static void settle(void) {
    cnk_wal_stats wal;
    for (int quiet = 0; quiet < 5; quiet++) {
        kick();
        turn(2);
        for (uint64_t id = 0; id < STREAMS_MAX; id++)
            if (w.streams[id] && w.durable[id] < cnk_wal_stream_state(w.streams[id])->last_index) quiet = -1;
        cnk_wal_stats_get(w.wal, &wal);
        if (stats().files_waiting > 0) quiet = -1;
        if (w.damaged == 0 && wal.files_live > 1 + stats().files_kept) quiet = -1; /* what is damaged stays */
    }
}

/* ---- checking ---- */

static uint8_t expected[400000];

/* Reads offsets [from, released) of the stream from the tier, `max` bytes at a time, and compares all. */
static uint64_t check_cold(uint64_t id, int64_t from, uint32_t max) {
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    const cnk_wal_state *st = cnk_wal_stream_state(w.streams[id]);
    int64_t end = st->released_offset;
    uint64_t index = 0, batches = 0;
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    while (from < end) {
        chronik_error err = CHRONIK_ERROR_INIT;
        out.len = 0;
        ck_assert_uint_gt(cold->bytes_hint(cold->self, id, from, end, max), 0);
        int rc = cold_read(cold, id, from, end, max, true, &out, &err);
        ck_assert_msg(rc == 0, "stream %d offset %lld: %s", (int)id, (long long)from, err.text);
        ck_assert_uint_gt(out.len, 0);
        index = index_at(id, from, index);
        ck_assert(out.len <= max || out.len == entry_of(id, index).len);
        for (size_t at = 0; at < out.len; batches++) {
            index = index_at(id, from, index);
            cnk_wal_entry e = entry_of(id, index);
            ck_assert_uint_le(e.len, out.len - at);
            payload_of(id, index, expected, e.len);
            ck_assert_mem_eq(out.data + at, expected, e.len);
            at += e.len;
            from = base_offset(id, index) + e.count;
        }
    }
    cnk_writer_free(&out);
    return batches;
}

static void check_hot(uint64_t id) {
    const cnk_wal_state *st = cnk_wal_stream_state(w.streams[id]);
    for (uint64_t i = st->released_index + 1; i <= st->last_index; i++) {
        cnk_wal_place p;
        ck_assert_int_eq(cnk_wal_find_index(w.streams[id], i, &p), 0);
        cnk_wal_entry e = entry_of(id, i);
        ck_assert_uint_eq(p.entry.len, e.len);
        ck_assert_int_eq(p.entry.base_offset, base_offset(id, i));
    }
    if (st->released_index > 0) ck_assert_int_eq(st->released_offset, base_offset(id, st->released_index + 1));
}

/* All streams, all of each: nothing is missing between packs and the WAL. */
static uint64_t check_all(uint32_t max) {
    uint64_t batches = 0;
    for (uint64_t id = 0; id < STREAMS_MAX; id++) {
        if (!w.streams[id]) continue;
        const cnk_wal_state *st = cnk_wal_stream_state(w.streams[id]);
        ck_assert_uint_ge(st->last_index, w.durable[id]);
        batches += check_cold(id, st->start_offset, max);
        check_hot(id);
    }
    return batches;
}

/* Nothing is missing or damaged, also after a new start; the end of a test. */
static void ends_whole(void) {
    check_all(100000);
    world_reopen();
    check_all(100000);
    ck_assert_int_eq((int)w.damaged, 0);
    world_remove();
}

/* ---- tests ---- */

START_TEST(files_become_packs_and_are_read_back) {
    long_entries = _i == 1;
    world_new();
    for (uint64_t id = 1; id <= 20; id++) stream_new(id);
    fill(20, 8000);
    settle();
    cnk_tier_stats s = stats();
    ck_assert_uint_gt(s.files_converted, 5);
    ck_assert_uint_gt(s.packs_written, 5);
    ck_assert_uint_eq(s.packs, s.packs_written);
    ck_assert_int_eq((int)w.damaged, 0);
    uint64_t batches = check_all(100000);
    ck_assert_uint_gt(batches, long_entries ? 500 : 4000);
    ck_assert_uint_ge(s.packs_in_place, long_entries ? s.packs_written / 2 : 0);
    if (!long_entries) ck_assert_uint_eq(s.packs_in_place, 0);
    ck_assert_uint_eq(check_all(2000000), batches);
    ck_assert_uint_eq(check_all(1), batches);
    for (int round = 0; round < 3; round++) {
        world_reopen();
        ck_assert_uint_ge(check_all(50000), batches);
        fill(20, 700);
        settle();
        batches = check_all(300000);
    }
    ck_assert_int_eq((int)w.damaged, 0);
    /* What was converted is free: the WAL does not grow with what has been written. */
    cnk_wal_stats wal;
    for (int i = 0; i < 200; i++) {
        cnk_wal_stats_get(w.wal, &wal);
        if (wal.files_live <= 4) break;
        turn(5);
    }
    ck_assert_uint_le(wal.files_live, 4);
    world_remove();
}
END_TEST

/* Opening packs tells how far it is, each second, and nothing where it is done before. */
START_TEST(slow_starts_tell_their_progress) {
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    uint64_t packs = stats().packs;
    ck_assert_uint_gt(packs, 5);
    world_reopen();
    ck_assert_uint_eq(w.progress, 0);
    w.hasty = true;
    world_reopen();
    ck_assert_uint_ge(w.progress, (unsigned)packs / 2 - 1);
    ck_assert_uint_gt(w.progress_done, packs / 2);
    w.hasty = false;
    check_all(100000);
    world_remove();
}
END_TEST

START_TEST(offsets_timestamps_and_limits_are_found) {
    world_new();
    stream_new(3);
    for (int i = 0; i < 3000; i++) {
        append(3);
        if (i % 50 == 0) kick(), turn(0);
    }
    settle();
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    int64_t end = cnk_wal_stream_state(w.streams[3])->released_offset;
    uint64_t last = cnk_wal_stream_state(w.streams[3])->released_index;
    ck_assert_int_gt(end, 2000);
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    for (int64_t offset = 0; offset < end; offset += 37) { /* every offset leads to the batch that holds it */
        uint64_t index = index_at(3, offset, 0);
        if (index > last) break;
        cnk_wal_entry e = entry_of(3, index);
        out.len = 0;
        ck_assert_int_eq(cold_read(cold, 3, offset, end, 0, true, &out, &err), 0);
        ck_assert_uint_eq(out.len, 0); /* bytes_max 0 asks for nothing */
        ck_assert_int_eq(cold_read(cold, 3, offset, end, 1, true, &out, &err), 0);
        ck_assert_uint_eq(out.len, e.len);
        out.len = 0;
        ck_assert_int_eq(cold_read(cold, 3, offset, end, e.len - 1, false, &out, &err), 0);
        ck_assert_uint_eq(out.len, 0);
        ck_assert_int_eq(cold_read(cold, 3, offset,
                                   offset < base_offset(3, index) ? base_offset(3, index) + 1 : offset + 1, 1 << 20,
                                   true, &out, &err),
                         0);
        ck_assert_uint_eq(out.len, e.len);
    }
    for (int64_t time = 0; time < 28000; time += 173) {
        int64_t base = -1, want = -1, from = time % 900;
        for (uint64_t i = 1; i <= last && want < 0; i++) {
            cnk_wal_entry e = entry_of(3, i);
            if (e.kind == CNK_ENTRY_DATA && e.max_timestamp >= time && base_offset(3, i) + e.count > from)
                want = base_offset(3, i);
        }
        int rc = cold->find_timestamp(cold->self, 3, time, from, end, &base, &err);
        ck_assert_int_eq(rc, want >= 0 ? 0 : CHRONIK_ENOTFOUND);
        ck_assert_int_eq(base, want);
    }
    out.len = 0;
    ck_assert_int_eq(cold_read(cold, 4, 0, 100, 1000, true, &out, &err), 0);
    ck_assert_uint_eq(out.len, 0);
    ck_assert_uint_eq(cold->bytes_hint(cold->self, 4, 0, 100, 1000), 0);
    ck_assert_uint_eq(cold->bytes_hint(cold->self, 3, end, end + 100, 1000), 0);
    cnk_writer_free(&out);
    world_remove();
}
END_TEST

/* A stream whose entries are not committed when their file is converted: they are rewritten, and go into a pack later,
 * before what came after them. */
static void say_wal(void *arg, const char *text) {
    (void)arg;
    if (getenv("CNK_TEST_SAY")) puts(text);
}

static void checkpoint_spoil(uint64_t number, bool remove_it) {
    char path[160];
    snprintf(path, sizeof path, "%s/%020llu.checkpoint", w.wal_dir, (unsigned long long)number);
    if (remove_it) {
        ck_assert_int_eq(unlink(path), 0);
        return;
    }
    FILE *f = fopen(path, "r+b");
    ck_assert_ptr_nonnull(f);
    ck_assert_int_eq(fseek(f, 70, SEEK_SET), 0);
    int c = fgetc(f);
    ck_assert_int_eq(fseek(f, 70, SEEK_SET), 0);
    fputc(c ^ 1, f);
    ck_assert_int_eq(fclose(f), 0);
}

/* The newest checkpoint is damaged (0), gone (1), or both that are kept are damaged (2) or gone (3), and most of the data has
 * left for packs. Either the log opens, or it says what to do, and the repair makes it open. Nothing acknowledged is lost: what
 * the log does not have any more is in packs. */
START_TEST(packs_make_up_for_a_lost_checkpoint) {
    world_new();
    for (uint64_t id = 1; id <= 4; id++) stream_new(id);
    fill(4, 3000);
    settle();
    fill(4, 1500);
    settle();
    ck_assert_uint_gt(stats().packs, 3);
    world_reopen(); /* begins a file, in which each stream has something: what is only in packs, fsck cannot know of */
    for (uint64_t id = 1; id <= 4; id++) append(id);
    settle();
    uint64_t newest = cnk_wal_checkpoint_file_number(w.wal);
    world_close();
    newest = newest > w.wal_checkpoint ? newest : w.wal_checkpoint;
    checkpoint_spoil(newest, _i % 2);
    if (_i >= 2) checkpoint_spoil(newest - 1, _i % 2);
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    int rc = cnk_wal_fsck(real, w.wal_dir, 0, say_wal, NULL, &err);
    if (rc) {
        ck_assert_int_eq(rc, CHRONIK_ECORRUPT);
        rc = cnk_wal_fsck(real, w.wal_dir, CHRONIK_WAL_FSCK_CUT, say_wal, NULL, &err);
        ck_assert_msg(rc == 0, "%s", err.text);
    }
    chronik_io_posix_free(real);
    world_open();
    check_all(100000);
    ck_assert_int_eq((int)w.damaged, 0);
    fill(4, 500);
    settle();
    check_all(100000);
    world_reopen();
    check_all(100000);
    world_remove();
}
END_TEST

START_TEST(what_is_uncommitted_waits_and_keeps_its_place) {
    world_new();
    for (uint64_t id = 1; id <= 4; id++) stream_new(id);
    w.commit_limit[2] = 30;
    w.commit_limit[3] = 1;
    fill(4, 3000);
    settle();
    ck_assert_uint_gt(stats().files_converted, 2);
    ck_assert_uint_le(cnk_wal_stream_state(w.streams[2])->released_index, 30);
    ck_assert_uint_le(cnk_wal_stream_state(w.streams[3])->released_index, 1);
    check_all(70000);
    for (int round = 1; round < 6; round++) {
        w.commit_limit[2] += 150;
        w.commit_limit[3] += 301;
        commit(2);
        commit(3);
        fill(4, 700);
        settle();
        check_all(70000);
        if (round == 3) world_reopen();
    }
    w.commit_limit[2] = w.commit_limit[3] = 0;
    fill(4, 2000);
    settle();
    check_all(70000);
    ck_assert_uint_gt(cnk_wal_stream_state(w.streams[2])->released_index, 1000);
    ck_assert_int_eq((int)w.damaged, 0);
    world_remove();
}
END_TEST

static _Atomic bool packing;

static void hold(void) {
    packing = true;
    while (packing) usleep(1000);
}

/* Stream 2 gets no more entries, and its last become committed after its file was walked: the file goes all the same. */
START_TEST(what_is_committed_while_its_pack_is_made_does_not_keep_its_file) {
    cnk_wal_place p;
    cnk_wal_stats wal;
    world_new();
    for (uint64_t id = 1; id <= 2; id++) stream_new(id);
    w.commit_limit[2] = 1;
    for (int i = 0; i < 9; i++) append(2);
    while (w.durable[2] < 9) kick(), turn(1);
    ck_assert_int_eq(cnk_wal_find_index(w.streams[2], 9, &p), 0);
    uint32_t file = p.file_seq;
    before_open = hold;
    while (!packing) fill(1, 10), turn(1);
    w.commit_limit[2] = 0;
    commit(2);
    packing = false;
    bool there = true;
    for (int i = 0; there && i < 60000; i++) {
        turn(2);
        cnk_wal_stats_get(w.wal, &wal);
        there = (cnk_wal_find_index(w.streams[2], 9, &p) == 0 && p.file_seq == file) || wal.files_live > 2;
    }
    ck_assert(!there);
    check_all(100000);
    fill(1, 1500);
    settle();
    ck_assert_uint_eq(cnk_wal_stream_state(w.streams[2])->released_index, 9);
    ends_whole();
}
END_TEST

static void wait_collected(uint64_t packs_max) {
    for (int i = 0; i < 60000 && stats().packs > packs_max; i++) turn(2);
    ck_assert_uint_le(stats().packs, packs_max);
}

/* Streams 1 to n lose all but the last few entries of what has left the WAL. */
static void trim(uint64_t n) {
    for (uint64_t id = 1; id <= n; id++) {
        uint64_t to = cnk_wal_stream_state(w.streams[id])->released_index - 5;
        ck_assert_int_eq(cnk_wal_trim(w.streams[id], to, base_offset(id, to)), 0);
        cnk_tier_stream_trimmed(w.ports[id % PORTS], w.streams[id]);
    }
    kick();
}

static void drop(uint64_t first, uint64_t last) {
    for (uint64_t id = first; id <= last; id++) {
        ck_assert_int_eq(cnk_wal_stream_drop(w.streams[id]), 0);
        cnk_tier_stream_dropped(w.ports[id % PORTS], id);
        w.streams[id] = NULL;
        w.durable[id] = 0;
    }
    kick();
}

/* All entries of a file are dropped, and the WAL frees it, between the walk and the job that copies them. */
START_TEST(a_file_that_is_freed_after_its_walk_is_no_failure) {
    world_new();
    stream_new(1);
    settle();
    to_park = &w.tier->job.job;
    while (to_park) fill(1, 10), turn(1);
    ck_assert_int_eq(w.tier->phase, TIER_WRITING);
    const uint32_t file = w.tier->sealed[0];
    drop(1, 1);
    for (cnk_wal_file *f; (f = cnk_wal_file_pin(w.wal, file)); turn(2)) cnk_wal_file_unpin(f);
    real->jobs_ops->submit(real->jobs, CHRONIK_LANE_BACKGROUND, &w.tier->job.job);
    settle();
    ck_assert_uint_eq(w.paused, 0);
    ck_assert_uint_gt(stats().files_converted, 0);
    world_remove();
}
END_TEST

START_TEST(dropped_streams_give_their_space_back) {
    long_entries = _i == 1;
    world_new();
    for (uint64_t id = 1; id <= 8; id++) stream_new(id);
    fill(8, 4000);
    settle();
    cnk_tier_stats before = stats();
    ck_assert_uint_gt(before.packs, 3);
    drop(1, 6);
    for (int i = 0; i < 60000 && stats().pack_bytes > before.pack_bytes / 3 * 2; i++) turn(2);
    ck_assert_uint_le(stats().pack_bytes, before.pack_bytes / 3 * 2); /* packs more than half alive stay as they are */
    ck_assert_uint_gt(stats().packs_rewritten, 2);
    check_all(100000);
    world_reopen();
    check_all(100000);
    drop(7, 8);
    wait_collected(0);
    ck_assert_uint_eq(stats().pack_bytes, 0);
    world_reopen();
    ck_assert_uint_eq(stats().packs, 0);
    world_remove();
}
END_TEST

/* Otherwise a node would purge further topics, and make deletions final, for space that it has already freed. */
START_TEST(dropped_streams_count_as_free_before_their_sections_die) {
    world_new();
    for (uint64_t id = 1; id <= 8; id++) stream_new(id);
    fill(8, 4000);
    settle();
    const uint64_t live = stats().live_bytes;
    ck_assert_uint_lt(cnk_tier_space_account(w.tier).expected_bytes, live);

    drop(1, 8);
    ck_assert_uint_eq(stats().live_bytes, live);
    ck_assert_uint_ge(cnk_tier_space_account(w.tier).expected_bytes, live);

    wait_collected(0);
    ck_assert_uint_lt(cnk_tier_space_account(w.tier).expected_bytes, live);
    world_remove();
}
END_TEST

START_TEST(trimmed_logs_give_their_space_back) {
    long_entries = _i == 1;
    world_new();
    stream_new(1);
    stream_new(2);
    fill(2, 3000);
    settle();
    cnk_tier_stats before = stats();
    trim(2);
    wait_collected(2); /* where the last entries happen to lie in two */
    ck_assert_uint_lt(stats().pack_bytes, before.pack_bytes);
    check_all(100000);
    world_reopen();
    check_all(100000);
    fill(2, 1000);
    settle();
    check_all(100000);
    ck_assert_int_eq((int)w.damaged, 0);
    world_remove();
}
END_TEST

/* Under load there is always a file that is to be converted. Dead packs go all the same, or the disk would fill; also where the
 * first of them has an entry without bytes that is wanted, as each start makes one in a quiet partition. */
START_TEST(space_comes_back_while_files_wait) {
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    while (cnk_wal_stream_state(w.streams[3])->last_index < 40) append(3);
    fill(2, 800);
    append(3);
    ck_assert_uint_eq(entry_of(3, 41).len, 0);
    fill(2, 3000);
    settle();
    ck_assert_uint_gt(stats().packs, 4);
    w.tier->started = false;
    trim(2);
    fill(2, 8000);
    const cnk_tier_stats before = stats();
    ck_assert_uint_gt(before.files_waiting, 5);
    w.tier->started = true;
    packs_named = packs_gone = 0;
    named_before_the_third = -1;
    cnk_tier_move(w.tier);
    for (int i = 0; i < 60000 && stats().packs_deleted < before.packs_deleted + 3; i++) turn(1);
    ck_assert_int_ge(named_before_the_third, 0);
    ck_assert_uint_lt((unsigned)named_before_the_third, before.files_waiting / 2);
    settle();
    ends_whole();
}
END_TEST

/* Returns the bytes that packs have given back. A file that is sealed late does not change the result. */
static uint64_t bytes_given_back(void) {
    const cnk_tier_stats now = stats();
    return now.bytes_converted > now.pack_bytes ? now.bytes_converted - now.pack_bytes : 0;
}

/* A pack gives back what is trimmed of a stream that has more in it. */
START_TEST(half_trimmed_packs_shrink) {
    long_entries = _i == 1;
    world_new();
    stream_new(1);
    fill(1, 3000);
    settle();
    const cnk_tier_stats before = stats();
    ck_assert_uint_gt(before.packs, 1);
    const tier_pack *p = CNK_CONTAINER(w.tier->packs.next, tier_pack, link);
    const cnk_pack_section s = p->pack->sections[0];
    const uint64_t wanted = bytes_given_back() + cnk_pack_bytes(p->pack) / 2;
    for (uint64_t part = 1; part <= 3; part++) { /* a little, which is not worth it; more than half; half of the rest */
        static const uint64_t hundredths[] = {0, 10, 60, 85};
        uint64_t to = s.first_index + (s.last_index - s.first_index) * hundredths[part] / 100;
        ck_assert_int_eq(cnk_wal_trim(w.streams[1], to, base_offset(1, to)), 0);
        cnk_tier_stream_trimmed(w.ports[1], w.streams[1]);
        kick();
        for (int i = 0; i < 60000 && stats().packs_rewritten < part - 1; i++) turn(2);
        for (int i = 0; i < 60000 && stats().packs_deleted < before.packs_deleted + part - 1; i++) turn(2);
        ck_assert_uint_eq(stats().packs_rewritten, part - 1);
        check_all(100000);
    }
    for (int i = 0; i < 60000 && bytes_given_back() <= wanted; i++) turn(2);
    ck_assert_uint_gt(bytes_given_back(), wanted);
    ends_whole();
}
END_TEST

typedef struct counted {
    const char *suffix;
    int count;
} counted;

static int count_one(void *arg, const char *name) {
    counted *c = arg;
    size_t len = strlen(name), n = strlen(c->suffix);
    c->count += len > n && strcmp(name + len - n, c->suffix) == 0;
    return 0;
}

static int files_with(const char *suffix) {
    counted c = {suffix, 0};
    ck_assert_int_eq(real->disk_ops->list(real->disk, w.pack_dir, count_one, &c, NULL), 0);
    return c.count;
}

/* A pack has the WAL file beside it, as long as it lives; one without a pack is removed by the next start. */
START_TEST(the_wal_file_stays_as_long_as_its_pack) {
    char path[200];
    long_entries = true;
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    const uint64_t packs = stats().packs_in_place;
    ck_assert_uint_gt(packs, 5);
    ck_assert_int_eq(files_with(".wal"), (int)packs);
    ck_assert_uint_gt(stats().pack_bytes, packs * (FILE_BYTES / 4 * 3));
    snprintf(path, sizeof path, "%s/%016x.wal", w.pack_dir, 0xabcd);
    fclose(fopen(path, "w"));
    world_reopen();
    ck_assert_int_eq(access(path, F_OK), -1);
    ck_assert_uint_gt(w.tier->next_seq, 0xabcd);
    ck_assert_int_eq(files_with(".wal"), (int)packs);
    check_all(100000);
    trim(3);
    wait_collected(3);
    for (int i = 0; i < 60000 && !at_rest(); i++) turn(2);
    ck_assert_int_le(files_with(".wal"), (int)stats().packs);
    ends_whole();
}
END_TEST

/* A pack whose deletion may come undone must find its WAL file then. */
START_TEST(the_wal_file_stays_where_a_deletion_cannot_be_synced) {
    long_entries = true;
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    const int sources = files_with(".wal");
    ck_assert_int_gt(sources, 5);
    no_dir_sync = true;
    drop(1, 3);
    wait_collected(0);
    ck_assert_int_eq(files_with(".pack"), 0);
    ck_assert_int_eq(files_with(".wal"), sources);
    world_reopen();
    ck_assert_int_eq(files_with(".wal"), 0);
    world_remove();
}
END_TEST

/* On some file systems a file has one name: there all is copied, as short entries are anywhere. */
START_TEST(where_a_file_has_one_name_all_is_copied) {
    long_entries = one_name = true;
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    ck_assert_uint_gt(stats().packs, 5);
    ck_assert_uint_eq(stats().packs_in_place, 0);
    ck_assert_int_eq(files_with(".wal"), 0);
    ck_assert_uint_eq(w.paused, 0);
    ends_whole();
}
END_TEST

/* Until no packs are merged any more, and those that were are gone. */
static void wait_merged(void) {
    uint64_t packs = 0;
    for (int still = 0; still < 20; still++) {
        if (packs != stats().packs || w.tier->phase != TIER_IDLE || w.tier->cutting.busy) still = 0;
        packs = stats().packs;
        turn(2);
    }
}

START_TEST(small_packs_become_one) {
    long_entries = _i == 1;
    world_new();
    for (uint64_t id = 1; id <= 5; id++) stream_new(id);
    fill(5, 8000);
    settle();
    cnk_tier_stats before = stats();
    ck_assert_uint_gt(before.packs, 12);
    w.merge_packs = 3;
    world_reopen();
    wait_merged();
    cnk_tier_stats after = stats();
    ck_assert_uint_lt(after.packs, before.packs / 2);
    ck_assert_uint_gt(after.packs_merged, before.packs / 2);
    ck_assert_uint_lt(after.pack_bytes, before.pack_bytes + before.pack_bytes / 10);
    ck_assert_uint_ge(after.live_bytes, before.live_bytes);
    check_all(100000);
    trim(4); /* what was merged gives back what is trimmed, also from the middle of a pack */
    for (int i = 0; i < 60000 && stats().pack_bytes > before.pack_bytes / 3; i++) turn(2);
    ck_assert_uint_le(stats().pack_bytes, before.pack_bytes / 3);
    ends_whole();
}
END_TEST

static uint64_t live_sections(void) {
    uint64_t count = 0;
    CNK_LIST_EACH (it, &w.tier->packs) count += CNK_CONTAINER(it, tier_pack, link)->live_sections;
    return count;
}

START_TEST(full_packs_are_sorted_by_stream_in_several_rounds) {
    long_entries = false;
    world_new();
    for (uint64_t id = 1; id <= 60; id++) stream_new(id);
    fill(60, 24000);
    settle();
    const uint64_t before = live_sections(), packs = stats().packs;
    w.merge_packs = 3;
    w.merge_bytes = FILE_BYTES;
    world_reopen();
    wait_merged();
    ck_assert_uint_lt(live_sections(), before / 2);
    ck_assert_uint_gt(stats().packs_spread, packs); /* one round takes each pack once at most */
    ends_whole();
}
END_TEST

/* Merging is slow on purpose, and files are sealed meanwhile: these come first. */
START_TEST(merging_gives_way_to_sealed_files) {
    world_new();
    for (uint64_t id = 1; id <= 2; id++) stream_new(id);
    fill(2, 5000);
    settle();
    ck_assert_uint_gt(stats().packs, 6);
    w.merge_packs = 3;
    w.calm_bytes_per_s = 1 << 20;
    world_reopen();
    for (int i = 0; i < 60000 && w.tier->job.old_count < 3; i++) turn(1);
    ck_assert_uint_eq(w.tier->job.old_count, 3);
    const uint64_t merged = stats().packs_merged, converted = stats().files_converted;
    fill(2, 2500);
    for (int i = 0; i < 60000 && stats().files_converted == converted; i++) turn(1);
    ck_assert_uint_gt(stats().files_converted, converted);
    ck_assert_uint_eq(stats().packs_merged, merged);
    w.calm_bytes_per_s = 0;
    world_reopen();
    settle();
    wait_merged();
    ck_assert_uint_gt(stats().packs_merged, 0);
    ends_whole();
}
END_TEST

/* ---- what goes wrong ---- */

START_TEST(a_full_disk_pauses_and_loses_nothing) {
    long_entries = _i == 1;
    world_new();
    for (uint64_t id = 1; id <= 5; id++) stream_new(id);
    fill(5, 3000);
    settle();
    unsigned rested = w.rested;
    ck_assert_uint_gt(rested, 0);
    full = true;
    fill(5, 2000);
    for (int i = 0; i < 200 && !w.paused; i++) turn(2);
    ck_assert_uint_gt(w.paused, 0);
    ck_assert_uint_eq(w.resumed, 0);
    ck_assert(stats().paused);
    check_all(50000);
    for (int i = 0; i < 60000 && w.tier->phase != TIER_PAUSED; i++) turn(1);
    ck_assert_uint_gt(w.rested, rested); /* a pause may last */
    full = false;
    rested = w.rested;
    settle();
    ck_assert_uint_gt(w.rested, rested);
    rested = w.rested;
    cnk_tier_move(w.tier);
    ck_assert_uint_eq(w.rested, rested); /* nothing was done since */
    ck_assert_uint_eq(w.resumed, w.paused);
    ck_assert(!stats().paused);
    check_all(50000);
    world_remove();
}
END_TEST

START_TEST(the_budget_holds_up_conversion) {
    world_new();
    world_close();
    w.budget = 3 << 20;
    world_open();
    for (uint64_t id = 1; id <= 5; id++) stream_new(id);
    for (int i = 0; i < 3000 && !w.paused; i++) fill(5, 5), turn(1);
    ck_assert_uint_gt(w.paused, 0);
    ck_assert_uint_ge(stats().pack_bytes, 3 << 20);
    check_all(50000);
    /* Room is made by deleting. */
    drop(1, 4);
    settle();
    ck_assert_uint_gt(w.resumed, 0);
    check_all(50000);
    world_remove();
}
END_TEST

#if defined __SANITIZE_THREAD__ || defined __SANITIZE_ADDRESS__
enum { CALLS_APART = 5 }; /* each of them would take minutes */
#else
enum { CALLS_APART = 1 };
#endif

/* Each call that concerns packs fails once, with a new start after it: nothing is lost, and conversion goes on. */
START_TEST(each_failed_call_is_survived) {
    static const int codes[] = {CHRONIK_EIO, CHRONIK_ENOSPC};
    long_entries = _i == 1;
    for (long n = 0;; n += CALLS_APART) {
        world_new();
        for (uint64_t id = 1; id <= 4; id++) stream_new(id);
        fail_code = codes[n % 2];
        fail_at = n;
        calls = 0;
        fill(4, 1500);
        settle();
        bool reached = calls > n;
        fail_at = -1;
        ck_assert_uint_eq(w.fenced, 0);
        check_all(90000);
        world_reopen();
        settle();
        check_all(90000);
        ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
        ck_assert(!unsure_name_given);
        world_remove();
        if (!reached) {
            ck_assert_int_gt(n, 20);
            break;
        }
    }
}
END_TEST

static char sentences[20000];
static void say_all(void *arg, const char *sentence) {
    size_t n = strlen(sentences);
    (void)arg;
    snprintf(sentences + n, sizeof sentences - n, "%s\n", sentence);
}

static int check_tier(bool quarantine) {
    chronik_error err = CHRONIK_ERROR_INIT;
    sentences[0] = 0;
    return cnk_tier_check(real, w.pack_dir, NULL, quarantine, say_all, NULL, &err);
}

static void flip(const char *path, uint64_t pos) {
    FILE *f = fopen(path, "r+b");
    ck_assert_ptr_nonnull(f);
    fseek(f, (long)pos, SEEK_SET);
    int c = fgetc(f);
    fseek(f, (long)pos, SEEK_SET);
    fputc(c ^ 4, f);
    fclose(f);
}

static void say(void *arg, const char *sentence) {
    (void)sentence;
    ++*(int *)arg;
}

static char damaged_path[200];
static int64_t damaged_first, damaged_end;

static void pack_path(char path[200], unsigned seq) { snprintf(path, 200, "%s/%016x.pack", w.pack_dir, seq); }

/* The first pack but one in which the stream has a good part. Which one that is follows from the order of events: of what is
 * appended in turn to two ports, one's may get into a file and the other's into the next. Nor need each number be a pack's. */
static cnk_pack *pack_with(const chronik_io *io, uint64_t stream) {
    for (unsigned seq = 2;; seq++) {
        char path[200];
        cnk_pack *p = NULL;
        chronik_error err = CHRONIK_ERROR_INIT;
        pack_path(path, seq);
        const int rc = cnk_pack_open(io, path, &err, &p);
        if (rc == CHRONIK_ENOTFOUND && seq < 100) continue;
        ck_assert_msg(rc == 0, "%s", err.text);
        const cnk_pack_section *s = cnk_pack_find(p, stream);
        if (s && (long_entries ? p->source && s->entries > 5 : s->entries > 50)) return p;
        cnk_pack_unref(p);
    }
}

/* Its name, while no world is open. */
static unsigned seq_with(uint64_t stream) {
    chronik_io *io;
    ck_assert_int_eq(chronik_io_posix_new(NULL, NULL, &io), 0);
    cnk_pack *p = pack_with(io, stream);
    unsigned seq = (unsigned)p->seq;
    cnk_pack_unref(p);
    chronik_io_posix_free(io);
    return seq;
}

/* Where the section's first payload lies that has stayed in the WAL file. */
static uint64_t stayed(const cnk_pack *p, const cnk_pack_section *s) {
    uint8_t *buf = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    const uint8_t *rows;
    cnk_pack_cursor c;
    ck_assert_int_eq(cnk_pack_block_read(p, s->block_first, buf, NULL, &rows), 0);
    ck_assert_int_eq(cnk_pack_cursor_init(&c, p, s, s->block_first, rows), 0);
    do ck_assert_int_eq(cnk_pack_cursor_next(&c), 1);
    while (c.row.pos < p->file_bytes);
    cnk_pages_free(buf, CNK_PACK_BLOCK_BUFFER_BYTES);
    return c.row.pos - p->file_bytes;
}

/* Damages a payload, the rows, or the directory of a pack, or a payload beside it, where stream 2 has its part of it. */
static void damage(int what) {
    cnk_pack *p = pack_with(real, 2);
    const cnk_pack_section *s = cnk_pack_find(p, 2);
    snprintf(damaged_path, sizeof damaged_path, "%s", what == 3 ? p->source_path : p->path);
    uint64_t at = what == 0   ? s->pos + s->control_bytes + s->data_bytes / 2
                  : what == 1 ? p->blocks[s->block_first].pos + 90
                  : what == 3 ? stayed(p, s) + 100
                              : p->file_bytes - 30;
    damaged_first = s->first_offset;
    damaged_end = s->end_offset;
    cnk_pack_unref(p);
    flip(damaged_path, at);
}

/* Where nothing is left of what has left the WAL, a reader is told so, rather than given nothing for ever. */
START_TEST(what_is_missing_to_the_end_is_asked_for_and_told) {
    char command[300];
    world_new();
    stream_new(1);
    fill(1, 3000);
    settle();
    int64_t end = cnk_wal_stream_state(w.streams[1])->released_offset;
    ck_assert_int_gt(end, 0);
    world_close();
    snprintf(command, sizeof command, "rm '%s'/*.pack", w.pack_dir);
    ck_assert_int_eq(system(command), 0);
    w.attach_may_fail = true;
    world_open();
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    for (int64_t offset = 0; offset < end; offset += end / 3 + 1) {
        chronik_error err = CHRONIK_ERROR_INIT;
        cnk_writer out;
        cnk_writer_growing(&out, 0);
        ck_assert_uint_gt(cold->bytes_hint(cold->self, 1, offset, end, 1000), 0);
        ck_assert_int_eq(cold_read(cold, 1, offset, end, 1000, true, &out, &err), CHRONIK_ECORRUPT);
        cnk_writer_free(&out);
    }
    world_remove();
}
END_TEST

/* A pack is gone from among its neighbours: merging these does not hide it. */
START_TEST(what_is_missing_is_told_after_merging) {
    char path[300];
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_pack *gone;
    cnk_writer out;
    world_new();
    for (uint64_t id = 1; id <= 2; id++) stream_new(id);
    fill(2, 5000);
    settle();
    ck_assert_uint_gt(stats().packs, 8);
    world_close();
    snprintf(path, sizeof path, "%s/0000000000000004.pack", w.pack_dir);
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_int_eq(cnk_pack_open(real, path, &err, &gone), 0);
    const cnk_pack_section s = *cnk_pack_find(gone, 1);
    cnk_pack_unref(gone);
    chronik_io_posix_free(real);
    ck_assert_int_eq(unlink(path), 0);
    w.merge_packs = 3;
    w.attach_may_fail = true;
    world_open();
    wait_merged();
    ck_assert_uint_gt(stats().packs_merged, 4);
    w.damaged = 0;
    world_reopen();
    ck_assert_uint_ge(w.damaged, 2); /* both streams say so */
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    const int64_t end = cnk_wal_stream_state(w.streams[1])->released_offset;
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cold_read(cold, 1, s.first_offset, end, 1, true, &out, &err), CHRONIK_ECORRUPT);
    ck_assert_int_eq(cold_read(cold, 1, s.end_offset - 1, end, 1, true, &out, &err), CHRONIK_ECORRUPT);
    cnk_writer_free(&out);
    ck_assert_uint_gt(check_cold(1, s.end_offset, 100000), 0);
    world_remove();
}
END_TEST

/* The entries of a stream that readers pass over, from the first offset to the last; all others are right. */
static int passed_over(uint64_t id, int64_t end) {
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    int passed = 0;
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    for (int64_t offset = 0; offset < end;) {
        chronik_error err = CHRONIK_ERROR_INIT;
        out.len = 0;
        ck_assert_msg(cold_read(cold, id, offset, end, 1, true, &out, &err) == 0, "%s", err.text);
        for (;; passed++) {
            uint64_t index = index_at(id, offset, 0);
            cnk_wal_entry e = entry_of(id, index);
            offset = base_offset(id, index) + e.count;
            payload_of(id, index, expected, e.len);
            if (out.len == e.len && memcmp(out.data, expected, e.len) == 0) break;
            ck_assert_int_ge(base_offset(id, index), damaged_first);
            ck_assert_int_le(offset, damaged_end);
            if (offset >= end) return cnk_writer_free(&out), passed + 1;
        }
    }
    cnk_writer_free(&out);
    return passed;
}

/* fsck says what is damaged, and, if told to, makes a new pack of what is whole. Readers pass over what is lost. */
static void quarantine_keeps_what_is_whole(int what) {
    chronik_error err = CHRONIK_ERROR_INIT;
    int said = 0;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_int_eq(cnk_tier_check(real, w.pack_dir, NULL, false, say, &said, &err), CHRONIK_ECORRUPT);
    ck_assert_int_gt(said, 1);
    ck_assert_int_eq(files_with(".damaged"), 0);
    ck_assert_msg(check_tier(true) == 0, "%s", sentences);
    ck_assert_ptr_nonnull(strstr(sentences, "put aside"));
    ck_assert_int_eq(files_with(".damaged"), what == 3 ? 2 : 1); /* what stays with a pack goes with it */
    ck_assert_int_eq(files_with(".tmp"), 0);
    ck_assert_int_eq(check_tier(false), 0);
    ck_assert_int_eq(strstr(sentences, "are empty; they were lost") != NULL, what != 2);
    chronik_io_posix_free(real);
    w.attach_may_fail = false;
    w.damaged = 0;
    for (int round = 0; round < 2; round++) {
        world_open();
        ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
        int lost = passed_over(2, cnk_wal_stream_state(w.streams[2])->released_offset);
        if (what == 0 || what == 3) ck_assert_int_eq(lost, 1);
        if (what == 1) ck_assert_int_gt(lost, 5);
        if (what == 2) ck_assert_int_eq(lost, 0); /* the directory has been made anew */
        check_cold(1, 0, 100000), check_cold(3, 0, 100000);
        if (round == 0) settle(), world_close();
    }
    world_remove();
}

START_TEST(damage_takes_its_range_and_nothing_else) {
    long_entries = _i == 3;
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 3000);
    settle();
    damage(_i);
    w.attach_may_fail = true;
    world_reopen();
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    int64_t end = cnk_wal_stream_state(w.streams[2])->released_offset, offset = 0;
    int bad = 0;
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    while (offset < end) { /* one batch after the other: what can be read is right, what cannot lies in the range */
        chronik_error err = CHRONIK_ERROR_INIT;
        uint64_t index = index_at(2, offset, 0);
        cnk_wal_entry e = entry_of(2, index);
        out.len = 0;
        int rc = cold_read(cold, 2, offset, end, 1, true, &out, &err);
        if (rc) {
            ck_assert_int_eq(rc, CHRONIK_ECORRUPT);
            ck_assert_uint_eq(out.len, 0);
            ck_assert_int_ge(offset, damaged_first);
            ck_assert_int_lt(offset, damaged_end);
            ck_assert(strstr(err.text, "0000000000000002") != NULL);
            if (_i == 3) ck_assert_ptr_nonnull(strstr(err.text, damaged_path));
            bad++;
        } else {
            payload_of(2, index, expected, e.len);
            ck_assert_uint_eq(out.len, e.len);
            ck_assert_mem_eq(out.data, expected, e.len);
        }
        offset = base_offset(2, index) + e.count;
    }
    if (_i == 0 || _i == 3) ck_assert_int_eq(bad, 1);
    if (_i == 1 || _i == 2) ck_assert_int_gt(bad, 5);
    ck_assert_int_eq((int)(w.damaged > 0), _i == 2);
    if (_i != 2) check_cold(1, 0, 100000), check_cold(3, 0, 100000);
    cnk_writer_free(&out);
    world_close();
    quarantine_keeps_what_is_whole(_i);
}
END_TEST

START_TEST(damage_in_the_wal_keeps_one_stream_there) {
    world_new();
    for (uint64_t id = 1; id <= 4; id++) stream_new(id);
    full = true;
    fill(4, 1500);
    for (int i = 0; i < 500 && !w.paused; i++) turn(2);
    cnk_wal_place p;
    uint64_t index = cnk_wal_stream_state(w.streams[2])->released_index + 20;
    while (entry_of(2, index).len == 0) index++;
    ck_assert_int_eq(cnk_wal_find_index(w.streams[2], index, &p), 0);
    ck_assert_uint_gt(p.file_seq, 0);
    char path[160];
    snprintf(path, sizeof path, "%s/%020u.wal", w.wal_dir, p.file_seq);
    flip(path, p.file_pos + p.entry.len / 2);
    full = false;
    settle();
    ck_assert_uint_gt(w.damaged, 0);
    ck_assert_uint_eq(w.damaged_stream, 2);
    ck_assert_uint_lt(cnk_wal_stream_state(w.streams[2])->released_index, index);
    for (uint64_t id = 1; id <= 4; id++)
        if (id != 2) ck_assert_uint_gt(cnk_wal_stream_state(w.streams[id])->released_index, 100);
    ck_assert_uint_eq(w.resumed, w.paused);
    check_all(100000);
    world_remove();
}
END_TEST

/* ---- the catalog file ---- */

/* How many packs of the directory it tells of; -1: it is not there, or ends early. */
static int told_packs(void) {
    cnk_map told = {0};
    tier_catalog c = {.bytes = 0};
    uint64_t seq_max;
    chronik_io *io;
    ck_assert_int_eq(chronik_io_posix_new(NULL, NULL, &io), 0); /* also while no world is open */
    int rc = cnk_tier_catalog_read(io, w.pack_dir, &c, &told, &seq_max, NULL), n = (int)told.count;
    cnk_tier_catalog_packs_free(&told);
    chronik_io_posix_free(io);
    return rc ? -1 : n;
}

static void wait_catalog(void) {
    for (int i = 0; i < 60000 && (told_packs() != (int)stats().packs || !at_rest()); i++) turn(2);
    ck_assert_int_eq(told_packs(), (int)stats().packs);
}

/* Three streams in some packs, all told of; closed. */
static uint64_t world_with_packs(void) {
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 2500);
    settle();
    wait_catalog();
    uint64_t packs = stats().packs;
    ck_assert_uint_gt(packs, 3);
    world_close();
    return packs;
}

static long catalog_len(void) {
    struct stat st;
    return stat(w.catalog, &st) ? -1 : (long)st.st_size;
}

/* It opens, nothing is missing or damaged, and the file is made good. */
static void opens_as_if_nothing_were(void) {
    world_open();
    check_all(100000);
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    wait_catalog();
    world_close();
}

START_TEST(a_start_reads_no_pack_of_which_the_catalog_tells) {
    long_entries = _i == 1;
    uint64_t packs = world_with_packs();
    pack_reads = 0;
    world_open();
    ck_assert_int_eq((int)pack_reads, 1); /* the file's */
    ck_assert_uint_eq(stats().packs, packs);
    ck_assert_uint_gt(stats().pack_bytes, 3 << 20);
    check_all(100000);
    ck_assert_int_gt((int)pack_reads, (int)packs);
    fill(3, 1500); /* what comes is appended */
    settle();
    ck_assert_uint_gt(stats().packs, packs);
    wait_catalog();
    ck_assert_uint_eq(stats().catalog_failures, 0);
    world_close();
    pack_reads = 0;
    world_open();
    ck_assert_int_eq((int)pack_reads, 1);
    check_all(100000);
    ck_assert_int_eq((int)w.damaged, 0);
    world_remove();
}
END_TEST

static void *read_all(void *arg) {
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    const int64_t *ends = arg;
    size_t bytes = 0;
    for (uint64_t id = 1; id <= 3; id++) {
        cnk_writer out;
        cnk_writer_growing(&out, 0);
        ck_assert_int_eq(cold_read(cold, id, 0, ends[id], UINT32_MAX, true, &out, NULL), 0);
        bytes += out.len;
        cnk_writer_free(&out);
    }
    return (void *)bytes;
}

START_TEST(many_may_be_the_first_to_read) {
    (void)world_with_packs();
    world_open();
    pthread_t threads[4];
    int64_t ends[4] = {0};
    void *bytes[4];
    for (uint64_t id = 1; id <= 3; id++) ends[id] = cnk_wal_stream_state(w.streams[id])->released_offset;
    for (int i = 0; i < 4; i++) ck_assert_int_eq(pthread_create(&threads[i], NULL, read_all, ends), 0);
    for (int i = 0; i < 4; i++) ck_assert_int_eq(pthread_join(threads[i], &bytes[i]), 0);
    for (int i = 0; i < 4; i++) ck_assert_ptr_eq(bytes[i], bytes[0]);
    check_all(100000);
    world_remove();
}
END_TEST

/* Descriptors of this process that are packs, or WAL files that stay with one. */
static unsigned pack_descriptors(unsigned *ret_packs) {
    const size_t dir_len = strlen(w.pack_dir);
    unsigned n = 0;
    *ret_packs = 0;
    DIR *d = opendir("/proc/self/fd");
    ck_assert_ptr_nonnull(d);
    for (struct dirent *e; (e = readdir(d));) {
        char to[PATH_MAX];
        ssize_t len = readlinkat(dirfd(d), e->d_name, to, sizeof to);
        if (len < (ssize_t)dir_len || memcmp(to, w.pack_dir, dir_len) != 0) continue;
        n++;
        *ret_packs += memcmp(to + len - 5, ".pack", 5) == 0;
    }
    closedir(d);
    return n;
}

/* But for the one that a job is making, or reading. */
static void few_are_open(void) {
    unsigned packs;
    for (int i = 0; i < 60000 && !at_rest(); i++) turn(2);
    const unsigned files = pack_descriptors(&packs);
    ck_assert_uint_eq(stats().packs_open, packs);
    ck_assert(files <= w.open_files_max || packs == 1);
}

/* However many packs there are: descriptors are for those that were read last. */
START_TEST(few_packs_are_open_at_once) {
    char command[200];
    unsigned packs;
    long_entries = _i == 1;
    world_new();
    w.open_files_max = 4;
    world_reopen();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    ck_assert_uint_gt(stats().packs, 5);
    few_are_open(); /* of those that were made */
    for (int i = 0; i < 2; i++) {
        ck_assert_uint_gt(check_all(100000), long_entries ? 125 : 1000);
        few_are_open(); /* of those that were read */
        ck_assert_uint_ge(pack_descriptors(&packs), 3);
        ck_assert_uint_le(packs, long_entries ? 3 : 4);
    }
    wait_catalog();
    world_reopen();
    few_are_open();
    check_all(100000);
    few_are_open();
    snprintf(command, sizeof command, "rm '%s'", w.catalog);
    ck_assert_int_eq(system(command), 0);
    world_reopen(); /* opens each of them */
    few_are_open();
    check_all(100000);
    trim(3);
    wait_collected(3); /* thinned out, and deleted; each is opened for it */
    few_are_open();
    w.open_files_max = 100;
    w.open_bytes_max = 1; /* the last one is kept all the same */
    fill(3, 3000);
    settle();
    world_reopen();
    ck_assert_uint_gt(stats().packs, 3);
    check_all(100000);
    (void)pack_descriptors(&packs);
    ck_assert_uint_eq(packs, 1);
    ends_whole();
}
END_TEST

/* Each takes away what the others have opened, but not while they read. */
START_TEST(many_may_read_where_few_are_open) {
    (void)world_with_packs();
    w.open_files_max = 1;
    world_open();
    pthread_t threads[4];
    int64_t ends[4] = {0};
    void *bytes[4];
    for (uint64_t id = 1; id <= 3; id++) ends[id] = cnk_wal_stream_state(w.streams[id])->released_offset;
    for (int round = 0; round < 5; round++) {
        for (int i = 0; i < 4; i++) ck_assert_int_eq(pthread_create(&threads[i], NULL, read_all, ends), 0);
        for (int i = 0; i < 4; i++) ck_assert_int_eq(pthread_join(threads[i], &bytes[i]), 0);
        for (int i = 0; i < 4; i++) ck_assert_ptr_eq(bytes[i], bytes[0]);
    }
    check_all(100000);
    few_are_open();
    ends_whole();
}
END_TEST

static void delete_all(void) {
    drop(1, 3);
    wait_collected(0);
}

static bool cut_any(void) { return memchr(deeds, 'c', deed_count) != NULL; }

static void wait_rest(void) {
    for (int i = 0; i < 60000 && !at_rest(); i++) turn(1);
    ck_assert(at_rest());
}

static void world_at_rest(void) {
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 4000);
    settle();
    wait_rest();
    ck_assert_uint_gt(stats().packs, 3);
    deed_count = 0;
}

/* No pack is thinned out, since all of it dies before the tier looks. */
static void delete_all_at_once(void) {
    w.tier->started = false;
    drop(1, 3);
    while (!cnk_tier_deaths_settle(w.tier)) turn(1);
    w.tier->started = true;
    cnk_tier_move(w.tier);
    wait_collected(0);
    wait_rest();
}

/* Such a pack is no damaged one, and holds up no conversion. */
START_TEST(a_pack_that_cannot_be_unlinked_is_deleted_later) {
    world_at_rest();
    w.tier->options.retry_ms = 1;
    unlink_code = CHRONIK_EIO;
    drop(1, 3);
    stream_new(4);
    const uint64_t converted = stats().files_converted;
    for (uint32_t i = 0; i < 60000 && (w.paused == 0 || stats().files_converted < converted + 2); i++) {
        append(4);
        kick();
        turn(1);
    }
    ck_assert_uint_gt(w.paused, 0);
    ck_assert_uint_ge(stats().files_converted, converted + 2);
    ck_assert_int_eq((int)w.damaged, 0);

    unlink_code = 0;
    settle();
    drop(4, 4);
    wait_collected(0);
    world_remove();
}
END_TEST

/* Somebody removes the temporary file, or the new pack reads back wrong. Neither says anything about the old pack. */
START_TEST(a_failed_rewrite_blames_no_old_pack) {
    world_at_rest();
    const uint64_t rewritten = stats().packs_rewritten;
    rename_code = _i == 0 ? CHRONIK_ENOTFOUND : CHRONIK_ECORRUPT;
    drop(1, 2);
    for (int i = 0; i < 60000 && w.paused == 0 && w.damaged == 0; i++) turn(1);
    ck_assert_int_eq((int)w.damaged, 0);

    rename_code = 0;
    for (int i = 0; i < 60000 && stats().packs_rewritten == rewritten; i++) turn(1);
    ck_assert_uint_gt(stats().packs_rewritten, rewritten);
    ends_whole();
}
END_TEST

/* A large pack is cut in steps, after its deletion is durable. Its source goes after it, and is never cut. */
START_TEST(the_space_of_deleted_packs_is_freed_in_steps) {
    long_entries = _i == 1;
    world_at_rest();
    const uint64_t packs = stats().packs;
    uint64_t deleted = 0, steps = 0;
    delete_all_at_once();
    ck_assert_uint_lt(deed_count, sizeof deeds);
    for (size_t i = 0; i < deed_count; i++) {
        deleted += deeds[i] == 'p';
        steps += deeds[i] == 'c';
        if (deeds[i] == 'w') ck_assert_int_eq(deeds[i - 1], 's');
        if (deeds[i] == 'c') ck_assert(deeds[i - 1] == 's' || deeds[i - 1] == 'c');
    }
    ck_assert_uint_eq(deleted, packs);
    if (!long_entries) ck_assert_uint_ge(steps, packs);
    ends_whole();
}
END_TEST

/* Links a copy of the files whose names match, and deletes all packs. The copy must stay whole. */
static void delete_all_beside_links(const char *pattern) {
    char command[400];
    snprintf(command, sizeof command, "cd '%s' && mkdir copy && cp -al packs/%s copy && cp -a copy same", w.dir,
             pattern);
    ck_assert_int_eq(system(command), 0);

    delete_all_at_once();

    snprintf(command, sizeof command, "cd '%s' && diff -r copy same", w.dir);
    ck_assert_int_eq(system(command), 0);
}

/* Others may have a file under a name of their own. */
START_TEST(a_file_with_another_name_is_not_cut) {
    long_entries = _i == 1;
    world_at_rest();
    delete_all_beside_links("0*");
    ck_assert(!cut_any());
    world_remove();
}
END_TEST

START_TEST(a_false_link_count_cuts_no_kept_file) {
    long_entries = true;
    link_count_lies = true;
    world_at_rest();
    ck_assert_uint_gt(stats().packs_in_place, 0);
    ends_whole();
    link_count_lies = false;
}
END_TEST

START_TEST(a_false_link_count_cuts_no_source) {
    long_entries = true;
    world_at_rest();

    link_count_lies = true;
    delete_all_beside_links("0*.wal");
    world_remove();
    link_count_lies = false;
}
END_TEST

START_TEST(a_false_link_count_cuts_no_found_pack) {
    world_at_rest();
    link_count_lies = true;
    world_reopen();

    delete_all_beside_links("0*.pack");
    world_remove();
    link_count_lies = false;
}
END_TEST

START_TEST(a_false_link_count_cuts_no_found_wal_file) {
    char command[400];
    world_new();
    w.tier->started = false;
    stream_new(1);
    fill(1, 2500);
    world_close();
    snprintf(command, sizeof command, "cd '%s' && ln wal/%020d.wal copy && cp copy same", w.dir, 1);
    ck_assert_int_eq(system(command), 0);

    link_count_lies = true;
    world_open();
    fill(1, 2500);
    settle();
    wait_rest();

    snprintf(command, sizeof command, "cd '%s' && test ! -e wal/%020d.wal && cmp copy same", w.dir, 1);
    ck_assert_int_eq(system(command), 0);
    world_remove();
    link_count_lies = false;
}
END_TEST

/* The count is right at the start, so the log checks it after each commit. */
START_TEST(a_false_link_count_fences_no_log) {
    world_new();
    link_count_lies = true;
    stream_new(1);
    fill(1, 1000);
    settle();

    ck_assert(!atomic_load(&w.wal->fenced));
    ends_whole();
    link_count_lies = false;
}
END_TEST

/* A file is not cut while it is being read, or if a crash may undo its deletion. */
START_TEST(what_may_be_missed_is_not_cut) {
    cnk_pack *packs[64];
    size_t count = 0;
    world_at_rest();
    cnk_tier_lock(w.tier);
    CNK_LIST_EACH (it, &w.tier->packs)
        if (_i == 0) packs[count++] = cnk_tier_pack_use_locked(w.tier, CNK_CONTAINER(it, tier_pack, link));
    cnk_tier_unlock(w.tier);
    no_dir_sync = _i == 1;
    delete_all_at_once();
    ck_assert(!cut_any());
    while (count > 0) {
        uint64_t bytes;
        ck_assert_int_eq(real->disk_ops->size_get(real->disk, packs[--count]->file, NULL, &bytes), 0);
        ck_assert_uint_eq(bytes, packs[count]->file_bytes);
        cnk_tier_pack_unuse(w.tier, packs[count]);
    }
    no_dir_sync = false;
    world_remove();
}
END_TEST

/* Whoever found a pack before it died reads it, even where it is deleted before he comes to open it. */
START_TEST(a_pack_deleted_under_its_first_reader_is_read) {
    chronik_error err = CHRONIK_ERROR_INIT;
    (void)world_with_packs();
    world_open();
    settle();
    int64_t end = cnk_wal_stream_state(w.streams[1])->released_offset;
    uint64_t index = index_at(1, 0, 0);
    cnk_wal_entry e = entry_of(1, index);
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    before_open = delete_all;
    int rc = cold_read(cnk_tier_cold(w.tier), 1, 0, end, 1, true, &out, &err);
    ck_assert_msg(rc == 0, "%s", err.text);
    ck_assert(atomic_load(&before_open) == NULL);
    ck_assert_uint_eq(stats().packs, 0);
    payload_of(1, index, expected, e.len);
    ck_assert_uint_eq(out.len, e.len);
    ck_assert_mem_eq(out.data, expected, e.len);
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    cnk_writer_free(&out);
    world_remove();
}
END_TEST

/* A file of an earlier time comes back: packs that it tells of are gone, others have come, and names are not used again. */
START_TEST(a_catalog_with_a_hard_link_is_replaced) {
    char linked[100];
    struct stat st;
    const uint64_t packs = world_with_packs();
    const long len = catalog_len();
    snprintf(linked, sizeof linked, "%s/linked", w.dir);
    ck_assert_int_eq(link(w.catalog, linked), 0);

    world_open();
    fill(3, 1500);
    settle();
    wait_catalog();
    ck_assert_uint_gt(stats().packs, packs);
    ck_assert_uint_eq(stats().catalog_failures, 0);

    ck_assert_int_eq(stat(linked, &st), 0);
    ck_assert_int_eq(st.st_size, len);
    world_remove();
}
END_TEST

START_TEST(a_stale_catalog_does_no_harm) {
    char command[300];
    uint64_t packs = world_with_packs();
    snprintf(command, sizeof command, "cp '%s' '%s/stale'", w.catalog, w.dir);
    ck_assert_int_eq(system(command), 0);
    world_open();
    trim(_i == 0 ? 2 : 3); /* the packs of what is not trimmed are thinned out, not deleted */
    const uint64_t gone =
        _i == 0 ? 2 : packs - 3; /* most of a pack may be of stream 3; the last of each lies in three at most */
    for (int i = 0; i < 60000 && stats().packs_deleted + stats().packs_rewritten < gone; i++) turn(2);
    ck_assert_uint_ge(stats().packs_deleted + stats().packs_rewritten, gone);
    wait_catalog();
    world_close();
    snprintf(command, sizeof command, "mv '%s/stale' '%s'", w.dir, w.catalog);
    ck_assert_int_eq(system(command), 0);
    uint64_t stale = (uint64_t)told_packs();
    ck_assert_uint_eq(stale, packs);
    world_open();
    check_all(100000);
    fill(3, 900);
    settle();
    wait_catalog();
    check_all(100000);
    world_reopen();
    check_all(100000);
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    world_remove();
}
END_TEST

/* Since the start none was written. */
static void write_until_pack(uint64_t id) {
    stream_new(id);
    while (stats().packs_written == 0) {
        for (int i = 0; i < 40; i++) append(id);
        kick();
        turn(1);
    }
}

/* All packs are deleted, then the file of before comes back: the next pack is not named like one that it tells of. */
START_TEST(names_that_a_catalog_tells_of_are_not_used_again) {
    char command[300], path[200];
    world_new();
    stream_new(1);
    fill(1, 1500);
    settle();
    wait_catalog();
    uint64_t last = stats().packs_written;
    snprintf(command, sizeof command, "cp '%s' '%s/stale'", w.catalog, w.dir);
    ck_assert_int_eq(system(command), 0);
    drop(1, 1);
    wait_collected(0);
    world_close();
    snprintf(command, sizeof command, "mv '%s/stale' '%s'", w.dir, w.catalog);
    ck_assert_int_eq(system(command), 0);
    world_open();
    write_until_pack(2);
    pack_path(path, (unsigned)last + 1);
    ck_assert_int_eq(access(path, F_OK), 0);
    settle();
    ends_whole();
}
END_TEST

/* Cut at some place: what comes before it is used. */
START_TEST(a_torn_catalog_costs_time_alone) {
    static const int tenths[] = {0, 3, 5, 9};
    (void)world_with_packs();
    for (int i = 0; i < 10; i++) {
        long len = i < 6 ? (long[]){0, 1, 39, 40, 41, 60}[i] : catalog_len() * tenths[i - 6] / 10 + 13;
        ck_assert_int_eq(truncate(w.catalog, len), 0);
        opens_as_if_nothing_were();
    }
    world_open();
    check_all(100000);
    world_remove();
}
END_TEST

START_TEST(a_flipped_bit_in_the_catalog_costs_time_alone) {
    (void)world_with_packs();
    for (int i = 0; i < 10; i++) {
        flip(w.catalog, (uint64_t)(catalog_len() * i / 10));
        opens_as_if_nothing_were();
    }
    world_open();
    check_all(100000);
    world_remove();
}
END_TEST

static void store_right(uint8_t *header) {
    uint32_t crc = cnk_crc32c(0, header, 36);
    memcpy(header + 36, &crc, 4);
}

/* Missing (0), of another kind (1), of a newer version (2), with a must-understand bit in its header (3), empty but for zeros (4). */
START_TEST(a_strange_catalog_costs_time_alone) {
    uint8_t header[40];
    (void)world_with_packs();
    for (int i = 0; i < 5; i++) {
        FILE *f = fopen(w.catalog, "r+b");
        ck_assert_uint_eq(fread(header, 1, sizeof header, f), sizeof header);
        if (i == 1) memcpy(header, "#!/bin/sh\n", 10);
        if (i == 2) header[8] = 2, store_right(header);
        if (i == 3) header[11] = 0x80, store_right(header);
        if (i == 4) memset(header, 0, sizeof header);
        rewind(f);
        ck_assert_uint_eq(fwrite(header, 1, sizeof header, f), sizeof header);
        fclose(f);
        if (i == 0) ck_assert_int_eq(unlink(w.catalog), 0);
        opens_as_if_nothing_were();
    }
    world_open();
    world_remove();
}
END_TEST

/* Whoever comes later may append records of other kinds: passed over (0), or, with a must-understand bit, the end (1). */
START_TEST(later_kinds_of_records_are_passed_over_or_respected) {
    uint8_t header[40], seed[24], record[30] = {0};
    uint64_t packs = world_with_packs();
    long len = catalog_len();
    FILE *f = fopen(w.catalog, "r+b");
    ck_assert_uint_eq(fread(header, 1, sizeof header, f), sizeof header);
    memcpy(seed, header + 16, 16);
    cnk_store_le64(seed + 16, (uint64_t)len);
    cnk_store_le32(record + 4, sizeof record);
    cnk_store_le16(record + 8, 77);
    cnk_store_le16(record + 10, _i ? 2 : 0);
    cnk_store_le32(record, cnk_crc32c(cnk_crc32c(0, seed, sizeof seed), record + 4, sizeof record - 4));
    fseek(f, len, SEEK_SET);
    ck_assert_uint_eq(fwrite(record, 1, sizeof record, f), sizeof record);
    fclose(f);
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_int_eq(told_packs(), _i ? -1 : (int)packs);
    chronik_io_posix_free(real);
    pack_reads = 0;
    world_open();
    ck_assert_int_eq((int)pack_reads, 1 + _i); /* no pack: the catalog, and again as catalog.before */
    ck_assert_int_eq(catalog_len() > 0, _i == 0);
    check_all(100000);
    world_remove();
}
END_TEST

/* A pack becomes another one of the same name and length: whoever reads it is told, once, and the next start takes it as it
 * is. */
START_TEST(a_replaced_pack_is_told_by_the_first_read) {
    char path[200];
    uint8_t t[64];
    (void)world_with_packs();
    unsigned seq = seq_with(1);
    pack_path(path, seq);
    FILE *f = fopen(path, "r+b");
    ck_assert_int_eq(fseek(f, -64, SEEK_END), 0);
    ck_assert_uint_eq(fread(t, 1, sizeof t, f), sizeof t);
    t[20] ^= 1; /* its uid */
    cnk_store_le32(t + 52, cnk_crc32c(0, t, 52));
    ck_assert_int_eq(fseek(f, -64, SEEK_END), 0);
    ck_assert_uint_eq(fwrite(t, 1, sizeof t, f), sizeof t);
    fclose(f);
    world_open();
    ck_assert_int_eq((int)w.damaged, 0);
    ck_assert_int_gt((int)catalog_len(), 0);
    const tier_stream *s = cnk_tier_stream_locked(w.tier, 1, false);
    size_t at = 0;
    while (at < s->count && s->sections[at].in->pack->seq != seq) at++;
    ck_assert_uint_lt(at, s->count);
    int64_t first = s->sections[at].s->first_offset, end = s->sections[at].s->end_offset;
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    for (int64_t offset = first; offset < end; offset += end - first - 1 ? end - first - 1 : 1) {
        chronik_error err = CHRONIK_ERROR_INIT;
        int64_t base;
        cnk_writer out;
        cnk_writer_growing(&out, 0);
        ck_assert_int_eq(cold_read(cold, 1, offset, end, 1, true, &out, &err), CHRONIK_ECORRUPT);
        ck_assert_ptr_nonnull(strstr(err.text, "0000000000000001"));
        ck_assert_ptr_nonnull(strstr(err.text, path));
        ck_assert_int_eq(cold->find_timestamp(cold->self, 1, 0, offset, end, &base, &err), CHRONIK_ECORRUPT);
        cnk_writer_free(&out);
    }
    ck_assert_int_eq((int)w.damaged, 1);
    ck_assert_int_eq((int)catalog_len(), -1);
    fill(3, 600); /* nor does it come back */
    settle();
    ck_assert_int_eq((int)catalog_len(), -1);
    world_close();
    w.damaged = 0;
    opens_as_if_nothing_were();
    world_open();
    world_remove();
}
END_TEST

/* A pack that is damaged (0), or gone while it is in use (1): told by the first read; cut short (2): by the start. */
START_TEST(a_pack_spoilt_behind_the_catalog_is_told) {
    char path[200];
    (void)world_with_packs();
    pack_path(path, seq_with(1));
    w.attach_may_fail = true;
    struct stat st;
    ck_assert_int_eq(stat(path, &st), 0);
    if (_i == 0) flip(path, (uint64_t)st.st_size - 30);
    if (_i == 2) ck_assert_int_eq(truncate(path, st.st_size - 4096), 0);
    world_open();
    if (_i == 1) ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(w.damaged > 0, _i == 2);
    chronik_error err = CHRONIK_ERROR_INIT;
    int64_t end = cnk_wal_stream_state(w.streams[1])->released_offset;
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    unsigned bad = 0;
    for (uint64_t i = 1; base_offset(1, i) < end; i++) {
        cnk_writer out;
        cnk_writer_growing(&out, 0);
        int rc = entry_of(1, i).count ? cold_read(cold, 1, base_offset(1, i), end, 1, true, &out, &err) : 0;
        if (rc) ck_assert_int_eq(rc, CHRONIK_ECORRUPT);
        bad += rc != 0;
        cnk_writer_free(&out);
    }
    ck_assert_uint_gt(bad, 10);
    ck_assert_uint_gt(w.damaged, 0);
    unsigned told = w.damaged;
    if (_i < 2) ck_assert_uint_eq(told, 1);
    w.damaged = 0;
    world_reopen(); /* told again by the start, as it opens all packs */
    ck_assert_uint_gt(w.damaged, 0);
    world_remove();
}
END_TEST

/* Each call of a start fails in turn, and each second allocation: it does not start, and does so the next time, or nothing is
 * wrong. */
START_TEST(a_start_survives_each_failed_call) {
    long_entries = _i == 1;
    uint64_t packs = world_with_packs();
    for (long n = 0; n < 1000; n++) {
        w.start_may_fail = true;
        fail_next_open = n;
        world_open();
        bool reached = calls > n;
        if (!w.tier) continue;
        ck_assert_uint_ge(stats().packs, packs);
        ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
        check_all(200000);
        wait_catalog();
        world_close();
        if (!reached) {
            ck_assert_int_gt((int)n, 10);
            break;
        }
    }
    fail_next_open = -1;
    unsigned starved = 0;
    for (starve_next_open = 0;; starve_next_open += 2) {
        world_open();
        if (w.tier) break;
        starved++;
    }
    ck_assert_uint_gt(starved, 10);
    starve_next_open = -1;
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    check_all(200000);
    world_remove();
}
END_TEST

/* Where the file cannot be written, it is counted, and nothing else; the next pack that comes when it can be, mends it. */
START_TEST(a_catalog_that_cannot_be_written_costs_nothing_else) {
    uint64_t packs = world_with_packs();
    world_open();
    catalog_full = true;
    fill(3, 1500);
    settle();
    uint64_t more = stats().packs;
    ck_assert_uint_gt(more, packs);
    ck_assert_uint_gt(stats().catalog_failures, 0);
    ck_assert_uint_lt((uint64_t)told_packs(), more);
    ck_assert_uint_eq(w.paused, 0);
    check_all(100000);
    catalog_full = false;
    if (_i == 0) fill(3, 1500);
    if (_i == 1) world_reopen();
    settle();
    wait_catalog();
    ends_whole();
}
END_TEST

/* What was thinned out and deleted does not stay in the file for ever. */
START_TEST(a_catalog_of_packs_that_are_gone_is_written_anew) {
    world_new();
    for (uint64_t id = 1; id <= 12; id++) stream_new(id);
    fill(12, 5000);
    settle();
    wait_catalog();
    trim(12);
    wait_collected(2);
    long full_len = 40 + (long)stats().packs_written * (16 + 56 + 12 * 96), live = 40 + 2 * (16 + 56 + 12 * 96);
    ck_assert_int_gt((int)full_len, (int)(2 * live + 1000));
    for (int i = 0; i < 60000 && catalog_len() > 2 * live + 1000; i++) turn(2);
    ck_assert_int_le((int)catalog_len(), (int)(2 * live + 1000));
    wait_catalog();
    ends_whole();
}
END_TEST

/* fsck: sound; cut; wrong about a pack. */
START_TEST(fsck_looks_at_the_catalog) {
    char path[200], aside[120];
    uint8_t t[64];
    chronik_error err = CHRONIK_ERROR_INIT;
    (void)world_with_packs();
    snprintf(aside, sizeof aside, "%s.before", w.catalog);
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_int_eq(check_tier(true), 0);
    ck_assert_ptr_nonnull(strstr(sentences, "/catalog: sound"));
    pack_path(path, 3);
    FILE *f = fopen(path, "r+b");
    ck_assert_int_eq(fseek(f, -64, SEEK_END), 0);
    ck_assert_uint_eq(fread(t, 1, sizeof t, f), sizeof t);
    uint8_t was = t[20];
    for (int round = 0; round < 2; round++) {
        t[20] = round ? was : was ^ 1;
        cnk_store_le32(t + 52, cnk_crc32c(0, t, 52));
        ck_assert_int_eq(fseek(f, -64, SEEK_END), 0);
        ck_assert_uint_eq(fwrite(t, 1, sizeof t, f), sizeof t);
        fflush(f);
        if (round) break;
        ck_assert_int_eq(check_tier(false), CHRONIK_ECORRUPT);
        ck_assert_ptr_nonnull(strstr(sentences, "another pack"));
    }
    fclose(f);
    ck_assert_int_eq(truncate(w.catalog, catalog_len() - 1), 0);
    ck_assert_int_eq(check_tier(false), 0);
    ck_assert_ptr_nonnull(strstr(sentences, "ignored"));
    ck_assert_int_eq(access(aside, F_OK), -1);
    ck_assert_int_eq(check_tier(true), 0);
    ck_assert_ptr_nonnull(strstr(sentences, "put aside"));
    ck_assert_int_eq(access(aside, F_OK), 0);
    ck_assert_int_eq(access(w.catalog, F_OK), -1);
    chronik_io_posix_free(real);
    opens_as_if_nothing_were();
    world_open();
    world_remove();
}
END_TEST

/* What fsck put aside stays: its number is not given again, so that it can come back, and no later find takes its place. */
START_TEST(a_pack_that_was_put_aside_keeps_its_number) {
    char path[200], aside[220];
    (void)world_with_packs();
    unsigned last = 64;
    do pack_path(path, --last);
    while (access(path, F_OK) != 0);
    snprintf(aside, sizeof aside, "%s.damaged", path);
    ck_assert_int_eq(truncate(path, 4096), 0);
    ck_assert_int_eq(unlink(w.catalog), 0); /* it would know the number */
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_int_eq(check_tier(true), 0);
    ck_assert_ptr_nonnull(strstr(sentences, "nobody knows what it held"));
    chronik_io_posix_free(real);
    ck_assert_int_eq(access(aside, F_OK), 0);
    w.attach_may_fail = true;
    world_open();
    write_until_pack(4);
    ck_assert_int_eq(access(path, F_OK), -1);
    pack_path(path, last + 1);
    ck_assert_int_eq(access(path, F_OK), 0);
    ck_assert_int_eq(access(aside, F_OK), 0);
    world_remove();
}
END_TEST

/* The disk reads other files, so the pack is at fault. */
START_TEST(a_start_reports_a_pack_that_stays_unreadable) {
    char path[200];
    (void)world_with_packs();
    unsigned last = 64;
    do pack_path(path, --last);
    while (access(path, F_OK) != 0);

    unreadable = path;
    w.attach_may_fail = true;
    world_open();
    ck_assert_int_gt(w.damaged, 0);
    world_close();

    unreadable = NULL;
    w.damaged = 0;
    world_open();
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    world_remove();
}
END_TEST

/* Only the catalog file knows what a pack held: its offsets stay empty, and its neighbours' are read. */
START_TEST(a_pack_that_is_cut_leaves_its_offsets_empty) {
    char path[200];
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, 3000);
    settle();
    cnk_pack *p = pack_with(real, 2);
    const cnk_pack_section *s = cnk_pack_find(p, 2);
    damaged_first = s->first_offset, damaged_end = s->end_offset;
    pack_path(path, (unsigned)p->seq);
    cnk_pack_unref(p);
    world_close();
    ck_assert_int_eq(truncate(path, 4096), 0);
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, &err, &real), 0);
    ck_assert_msg(check_tier(true) == 0, "%s", sentences);
    ck_assert_int_eq(check_tier(false), 0);
    chronik_io_posix_free(real);
    world_open();
    ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
    const int64_t released = cnk_wal_stream_state(w.streams[2])->released_offset;
    const int64_t end = damaged_end < released ? damaged_end : released;
    int held = 0;
    for (uint64_t index = index_at(2, damaged_first, 0); base_offset(2, index) < end; index++)
        held += entry_of(2, index).kind == CNK_ENTRY_DATA;
    ck_assert_int_gt(held, 0);
    ck_assert_int_eq(passed_over(2, released), held);
    world_remove();
}
END_TEST

/* Runs the command on the world's directory and the copy of it. */
static void copy_world(const char *command) {
    char text[400];
    snprintf(text, sizeof text, command, w.dir, w.dir);
    ck_assert_int_eq(system(text), 0);
}

/* Repairs with the n-th call failing; false: there were not so many. */
static bool repair_with_fault(long n) {
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(chronik_io_posix_new(NULL, NULL, &real), 0);
    faulty_make();
    fail_code = n % 2 ? CHRONIK_EIO : CHRONIK_ENOSPC;
    fail_at = n;
    int rc = cnk_tier_check(&faulty, w.pack_dir, NULL, true, NULL, NULL, &err);
    const bool failed = calls > n;
    ck_assert(rc == 0 || (failed && err.text[0]));
    fail_at = -1;
    ck_assert_msg(check_tier(true) == 0, "call %ld: %s", n, sentences);
    ck_assert_int_eq(check_tier(false), 0);
    chronik_io_posix_free(real);
    return failed;
}

/* Whichever call fails while a pack is replaced, the next attempt finds all that was whole. */
START_TEST(a_repair_survives_each_failed_call) {
    long_entries = _i == 1;
    world_new();
    for (uint64_t id = 1; id <= 3; id++) stream_new(id);
    fill(3, long_entries ? 1200 : 2000); /* less, and the second file may not be full */
    settle();
    damage(long_entries ? 3 : 0);
    world_close();
    copy_world("cp -r '%s' '%s-kept'");
    (void)repair_with_fault(100000000);
    const long all = calls, looks = all > 70 ? all - 70 : 0; /* first it only looks */
    for (long n = looks + _i; n < all; n += 2 * CALLS_APART) {
        copy_world("d='%s'; rm -r \"$d\" && cp -r \"$d-kept\" '%s'");
        (void)repair_with_fault(n);
        w.damaged = 0;
        world_open();
        ck_assert_msg(w.damaged == 0, "call %ld: %s", n, w.damage.text);
        ck_assert_int_eq(passed_over(2, cnk_wal_stream_state(w.streams[2])->released_offset), 1);
        world_close();
    }
    copy_world("rm -r '%s-kept'; true '%s'");
    world_open();
    world_remove();
}
END_TEST

/* ---- kill ---- */

static void child_run(int fd, uint64_t seed) {
    leave_libcheck();
    w.report_fd = fd;
    world_open();
    for (uint64_t id = 1; id <= 6; id++)
        if (!w.streams[id]) stream_new(id);
    for (;; seed++) {
        append(1 + mix(6, seed) % 6);
        if (seed % 16 == 0) kick(), turn(0);
    }
}

/* A process that converts all the time is killed again and again; another one finds all that was reported. */
START_TEST(a_killed_process_loses_nothing) {
    long_entries = _i == 1;
    world_new();
    world_close();
    for (int round = 0; round < 7; round++) {
        int fds[2];
        ck_assert_int_eq(pipe(fds), 0);
        pid_t child = fork();
        ck_assert_int_ge(child, 0);
        if (child == 0) {
            close(fds[0]);
            child_run(fds[1], (uint64_t)round * 100000);
            _exit(0);
        }
        close(fds[1]);
        uint64_t told[2], reports = 0;
        while (reports < 150 + (uint64_t)round * 57 && read(fds[0], told, sizeof told) == (ssize_t)sizeof told) {
            w.durable[told[0]] = told[1];
            reports++;
        }
        kill(child, SIGKILL);
        while (read(fds[0], told, sizeof told) == (ssize_t)sizeof told) w.durable[told[0]] = told[1];
        int status;
        waitpid(child, &status, 0);
        ck_assert_msg(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, "round %d: the child ended by itself", round);
        close(fds[0]);
        world_open();
        check_all(60000);
        ck_assert_msg(w.damaged == 0, "%s", w.damage.text);
        world_close();
    }
    world_open();
    settle();
    ck_assert_uint_gt(check_all(60000), 1000);
    ck_assert_uint_gt(stats().packs, 3);
    world_remove();
}
END_TEST

/* ---- entries that another node has ---- */

#define COPY ((UINT64_C(9) << 48) + 5) /* the name of a stream that copies group 5 */

typedef enum manner { WHOLE, COMPACTED, OUT_OF_ORDER, THROTTLED } manner;

static bool is_left(manner how, uint64_t index) {
    return how != COMPACTED || (index > 2 && index % 5 != 0 && (index < 100 || index > 200) && index < 290);
}

static bool takes_more;
static int takings_open;
static void on_taken(cnk_tier_taking *x) {
    free((void *)(uintptr_t)x->rows);
    cnk_free((void *)(uintptr_t)x->bytes);
    takings_open--;
}

static uint64_t copy_of(uint64_t id) { return COPY - 5 + id; }

static void take_begin(cnk_tier_taking *x, uint64_t id, uint64_t first, uint64_t last, manner how) {
    cnk_wal_place *rows = calloc((size_t)(last - first) + 1, sizeof *rows);
    cnk_writer bytes;
    *x = (cnk_tier_taking){.stream = copy_of(id),
                           .rows = rows,
                           .first_index = first,
                           .last_index = last,
                           .first_offset = base_offset(id, first),
                           .throttled = how == THROTTLED,
                           .more = takes_more,
                           .done = on_taken};
    ck_assert_ptr_nonnull(rows);
    cnk_writer_growing(&bytes, 0);
    for (uint64_t index = first; index <= last; index++) {
        if (!is_left(how, index)) continue;
        cnk_wal_place *row = &rows[x->count++];
        row->entry = entry_of(id, index);
        row->entry.base_offset = base_offset(id, index);
        payload_of(id, index, expected, row->entry.len);
        row->crc = cnk_crc32c(0, expected, row->entry.len);
        cnk_write_bytes(&bytes, expected, row->entry.len);
    }
    if (how == OUT_OF_ORDER) rows[x->count - 1].entry.index = first;
    ck_assert_int_eq(bytes.error, 0);
    x->bytes = bytes.data;
    takings_open++;
    cnk_tier_take(w.ports[id % PORTS], x);
}

static int take(uint64_t first, uint64_t last, manner how) {
    cnk_tier_taking x;
    take_begin(&x, 5, first, last, how);
    while (takings_open > 0) turn(1);
    return x.code;
}

enum { SMALL_COPIES = 20 };

/* Each has one batch. They come in descending order, and the stream of the first id never comes. */
static void take_small_copies(void) {
    cnk_tier_taking all[SMALL_COPIES + 1];
    for (uint64_t id = SMALL_COPIES; id > 0; id--) take_begin(&all[id], id, 1, 2, WHOLE);
    while (takings_open > 0) turn(1);

    for (uint64_t id = 2; id <= SMALL_COPIES; id++) {
        const cnk_wal_origin origin = {2, 1, base_offset(id, 3), 1, 0, 0, 0};
        ck_assert_int_eq(all[id].code, 0);
        ck_assert_int_eq(cnk_wal_stream_new_from(w.wal_ports[id % PORTS], copy_of(id), NULL, &origin, &w.streams[id]),
                         0);
        w.durable[id] = 2;
        ck_assert_int_eq(cnk_tier_stream_attach(w.ports[id % PORTS], w.streams[id], NULL), 0);
    }
}

/* The first one begins its pack before the others have come. */
START_TEST(small_takings_share_a_pack) {
    world_new();
    take_small_copies();
    ck_assert_uint_le(stats().packs, 2);

    world_reopen();
    for (uint64_t id = 2; id <= SMALL_COPIES; id++) ck_assert_uint_eq(check_cold(id, 0, 100000), 1);
    ends_whole();
}
END_TEST

/* Alone, each would read its row block and its batch. */
START_TEST(small_sections_share_their_reads) {
    world_new();
    take_small_copies();

    pack_reads = 0;
    for (uint64_t id = 2; id <= SMALL_COPIES; id++) ck_assert_uint_eq(check_cold(id, 0, 100000), 1);
    ck_assert_int_lt((int)pack_reads, SMALL_COPIES);
    ends_whole();
}
END_TEST

/* A replica begins with what it has got, goes on by itself, and starts again. */
START_TEST(taken_entries_are_read_back) {
    const cnk_wal_origin origin = {400, entry_of(5, 400).term, base_offset(5, 401), 1, 0, 0, 0};
    chronik_error err = CHRONIK_ERROR_INIT;
    world_new();
    ck_assert(!cnk_tier_knows(w.tier, COPY));
    ck_assert_int_eq(take(1, 250, WHOLE), 0);
    ck_assert_int_eq(take(251, 400, WHOLE), 0);
    ck_assert(cnk_tier_knows(w.tier, COPY));
    ck_assert(!cnk_tier_knows(w.tier, 5));
    ck_assert(!cnk_tier_knows(w.tier, COPY + (UINT64_C(1) << 48)));
    ck_assert_int_eq(cnk_wal_stream_new_from(w.wal_ports[5 % PORTS], COPY, NULL, &origin, &w.streams[5]), 0);
    w.durable[5] = 400;
    ck_assert_int_eq(cnk_tier_stream_attach(w.ports[5 % PORTS], w.streams[5], &err), 0);
    ck_assert_uint_gt(check_cold(5, 0, 100000), 300);
    world_reopen();
    ck_assert(cnk_tier_knows(w.tier, COPY));
    ck_assert_uint_gt(check_cold(5, 0, 100000), 300);
    for (int i = 0; i < 2000; i++) append(5);
    settle();
    ck_assert_uint_gt(cnk_wal_stream_state(w.streams[5])->released_index, 1000);
    ends_whole();
}
END_TEST

/* Beside commits, the calm rate would make its first step take weeks. */
START_TEST(throttled_entries_are_taken_at_once) {
    world_new();
    w.calm_bytes_per_s = 1;
    world_reopen();
    atomic_store(&w.wal->busy_until_ns, UINT64_MAX);
    ck_assert_int_eq(take(1, 250, THROTTLED), 0);
    ck_assert(cnk_wal_busy(w.wal));
    ck_assert(cnk_tier_knows(w.tier, COPY));
    world_remove();
}
END_TEST

/* No stream comes for the packs: the next start deletes them, or whoever has given up does. */
START_TEST(what_was_taken_in_vain_goes) {
    world_new();
    ck_assert_int_eq(take(1, 100, WHOLE), 0);
    ck_assert_int_eq(take(101, 200, WHOLE), 0);
    for (int i = 0; i < 20; i++) turn(1);
    ck_assert_uint_eq(stats().packs, 2);
    if (_i == 0)
        world_reopen();
    else
        cnk_tier_stream_dropped(w.ports[5 % PORTS], COPY);
    for (int i = 0; i < 5000 && cnk_tier_knows(w.tier, COPY); i++) turn(2);
    ck_assert(!cnk_tier_knows(w.tier, COPY));
    ck_assert_uint_eq(stats().packs, 0);
    world_remove();
}
END_TEST

START_TEST(what_cannot_be_taken_leaves_nothing) {
    world_new();
    ck_assert_int_eq(take(1, 100, OUT_OF_ORDER), CHRONIK_ECORRUPT);
    full = true;
    ck_assert_int_eq(take(1, 100, WHOLE), CHRONIK_ENOSPC);
    full = false;
    ck_assert(!cnk_tier_knows(w.tier, COPY));
    ck_assert_uint_eq(stats().packs, 0);
    ck_assert_int_eq(take(1, 100, WHOLE), 0);
    ck_assert(cnk_tier_knows(w.tier, COPY));
    world_remove();
}
END_TEST

/* All that is left up to `last`, in steps of so many bytes. */
static void check_left(uint64_t last, uint32_t bytes_max) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_tier_entries e = {.count = 0};
    uint64_t index = 1;
    for (uint64_t next = 1; next <= last;) {
        const uint64_t from = next;
        size_t at = 0;
        const int rc = cnk_tier_entries_left(w.tier, COPY, from, last, bytes_max, &e, &next, &err);
        ck_assert_msg(rc == 0, "%s", err.text);
        ck_assert_uint_gt(next, from);
        ck_assert(e.count <= 1 || e.bytes.len <= bytes_max);
        for (size_t i = 0; i < e.count; i++, index++) {
            while (!is_left(COMPACTED, index) && index <= 300) index++;
            const cnk_wal_entry wanted = entry_of(5, index), *is = &e.rows[i].entry;
            ck_assert_uint_eq(is->index, index);
            ck_assert_uint_eq(is->kind, wanted.kind);
            ck_assert_int_eq(is->base_offset, base_offset(5, index));
            ck_assert_uint_eq(is->len, wanted.len);
            payload_of(5, index, expected, wanted.len);
            if (wanted.len > 0) ck_assert_mem_eq(e.bytes.data + at, expected, wanted.len);
            at += wanted.len;
        }
        ck_assert_uint_eq(at, e.bytes.len);
        ck_assert_uint_le(index, next);
    }
    while (!is_left(COMPACTED, index) && index <= 300) index++;
    ck_assert_uint_gt(index, last);
    cnk_tier_entries_free(&e);
}

START_TEST(what_compaction_has_left_is_read_over_its_gaps) {
    static const uint32_t sizes[] = {1, 20000, 16 << 20};
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_tier_entries e = {.count = 0};
    uint64_t next;
    world_new();
    ck_assert_int_eq(take(1, 300, COMPACTED), 0);
    ck_assert_int_eq(take(301, 350, WHOLE), 0);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        check_left(350, sizes[i]);
        check_left(204, sizes[i]);
        check_left(1, sizes[i]);
    }
    ck_assert_int_eq(cnk_tier_entries_left(w.tier, COPY, 340, 351, 16 << 20, &e, &next, &err), CHRONIK_ECORRUPT);
    cnk_tier_entries_free(&e);
    world_remove();
}
END_TEST

/* The entries of check_left. One part is empty, and others begin or end in gaps. */
static int take_in_parts(void) {
    static const uint64_t ends[] = {0, 110, 150, 295, 300};
    int rc = 0;
    takes_more = true;
    for (size_t i = 1; rc == 0 && i < sizeof ends / sizeof *ends; i++) rc = take(ends[i - 1] + 1, ends[i], COMPACTED);
    takes_more = false;
    return rc ? rc : take(301, 350, WHOLE);
}

static size_t sources_on_disk(void) {
    cnk_tier_names names = {.io = real, .dir = w.pack_dir};
    ck_assert_int_eq(cnk_tier_names_list(&names, NULL), 0);
    const size_t count = names.sources.count;
    cnk_tier_names_free(&names);
    return count;
}

/* Each call fails in turn, until the pack is whole. */
START_TEST(several_takings_fill_one_pack) {
    world_new();
    fail_code = CHRONIK_ENOSPC;
    for (fail_at = calls = 0; take_in_parts() != 0; calls = 0) {
        ck_assert(!cnk_tier_knows(w.tier, COPY));
        fail_at++;
    }
    ck_assert_int_gt(fail_at, 10);
    fail_at = -1;
    ck_assert_uint_eq(stats().packs, 1);
    ck_assert_uint_lt(stats().pack_bytes, stats().live_bytes + 40000);
    check_left(350, 20000);
    world_remove();
}
END_TEST

/* After a start, a drop, a gap between two takings, and another job's failed sync of the directory. */
START_TEST(an_unfinished_pack_leaves_nothing) {
    world_new();
    takes_more = true;
    ck_assert_int_eq(take(1, 100, WHOLE), 0);
    takes_more = false;
    ck_assert(cnk_tier_knows(w.tier, COPY));
    ck_assert_uint_eq(sources_on_disk(), 1);
    if (_i == 1) cnk_tier_stream_dropped(w.ports[5 % PORTS], COPY);
    if (_i == 2) ck_assert_int_eq(take(102, 200, WHOLE), CHRONIK_ECORRUPT);
    if (_i == 3) {
        no_dir_sync = true;
        ck_assert_int_ne(cnk_tier_sync_dir(w.tier, NULL), 0);
        no_dir_sync = false;
        ck_assert_int_eq(take(101, 200, WHOLE), CHRONIK_EBUSY);
    }
    if (_i == 0 || _i == 3) world_reopen();
    for (int i = 0; i < 30000 && cnk_tier_knows(w.tier, COPY); i++) turn(2);
    ck_assert_uint_eq(sources_on_disk() + stats().packs, 0);
    world_remove();
}
END_TEST

/* Before each test: they may run in one process. */
static void entries_are_short(void) { long_entries = one_name = takes_more = false; }

int main(void) {
    TCase *t = tcase_create("tier"), *takings = tcase_create("takings");
    tcase_add_checked_fixture(takings, entries_are_short, NULL);
    tcase_set_timeout(takings, 0);
    tcase_add_checked_fixture(t, entries_are_short, NULL);
    tcase_set_timeout(t, 0);
    tcase_add_loop_test(t, files_become_packs_and_are_read_back, 0, 2);
    tcase_add_test(t, the_wal_file_stays_as_long_as_its_pack);
    tcase_add_test(t, the_wal_file_stays_where_a_deletion_cannot_be_synced);
    tcase_add_test(t, where_a_file_has_one_name_all_is_copied);
    tcase_add_test(t, offsets_timestamps_and_limits_are_found);
    tcase_add_test(t, slow_starts_tell_their_progress);
    tcase_add_test(t, what_is_uncommitted_waits_and_keeps_its_place);
    tcase_add_test(t, what_is_committed_while_its_pack_is_made_does_not_keep_its_file);
    tcase_add_loop_test(t, packs_make_up_for_a_lost_checkpoint, 0, 4);
    tcase_add_loop_test(t, dropped_streams_give_their_space_back, 0, 2);
    tcase_add_test(t, dropped_streams_count_as_free_before_their_sections_die);
    tcase_add_loop_test(t, trimmed_logs_give_their_space_back, 0, 2);
    tcase_add_test(t, space_comes_back_while_files_wait);
    tcase_add_loop_test(t, half_trimmed_packs_shrink, 0, 2);
    tcase_add_loop_test(t, small_packs_become_one, 0, 2);
    tcase_add_test(t, full_packs_are_sorted_by_stream_in_several_rounds);
    tcase_add_test(t, a_file_that_is_freed_after_its_walk_is_no_failure);
    tcase_add_test(t, merging_gives_way_to_sealed_files);
    tcase_add_test(t, what_is_missing_is_told_after_merging);
    tcase_add_loop_test(t, a_full_disk_pauses_and_loses_nothing, 0, 2);
    tcase_add_test(t, the_budget_holds_up_conversion);
    tcase_add_loop_test(t, each_failed_call_is_survived, 0, 2);
    tcase_add_test(t, what_is_missing_to_the_end_is_asked_for_and_told);
    tcase_add_loop_test(t, damage_takes_its_range_and_nothing_else, 0, 4);
    tcase_add_test(t, a_start_reports_a_pack_that_stays_unreadable);
    tcase_add_test(t, a_pack_that_is_cut_leaves_its_offsets_empty);
    tcase_add_loop_test(t, a_repair_survives_each_failed_call, 0, 2);
    tcase_add_test(t, damage_in_the_wal_keeps_one_stream_there);
    tcase_add_loop_test(t, a_start_reads_no_pack_of_which_the_catalog_tells, 0, 2);
    tcase_add_test(t, many_may_be_the_first_to_read);
    tcase_add_loop_test(t, few_packs_are_open_at_once, 0, 2);
    tcase_add_test(t, many_may_read_where_few_are_open);
    tcase_add_loop_test(t, the_space_of_deleted_packs_is_freed_in_steps, 0, 2);
    tcase_add_loop_test(t, a_file_with_another_name_is_not_cut, 0, 2);
    tcase_add_loop_test(t, what_may_be_missed_is_not_cut, 0, 2);
    tcase_add_test(t, a_pack_that_cannot_be_unlinked_is_deleted_later);
    tcase_add_loop_test(t, a_failed_rewrite_blames_no_old_pack, 0, 2);
    tcase_add_test(t, a_pack_deleted_under_its_first_reader_is_read);
    tcase_add_test(t, a_catalog_with_a_hard_link_is_replaced);
    tcase_add_loop_test(t, a_stale_catalog_does_no_harm, 0, 2);
    tcase_add_test(t, names_that_a_catalog_tells_of_are_not_used_again);
    tcase_add_test(t, a_torn_catalog_costs_time_alone);
    tcase_add_test(t, a_flipped_bit_in_the_catalog_costs_time_alone);
    tcase_add_test(t, a_strange_catalog_costs_time_alone);
    tcase_add_loop_test(t, later_kinds_of_records_are_passed_over_or_respected, 0, 2);
    tcase_add_test(t, a_replaced_pack_is_told_by_the_first_read);
    tcase_add_loop_test(t, a_pack_spoilt_behind_the_catalog_is_told, 0, 3);
    tcase_add_loop_test(t, a_start_survives_each_failed_call, 0, 2);
    tcase_add_loop_test(t, a_catalog_that_cannot_be_written_costs_nothing_else, 0, 2);
    tcase_add_test(t, a_catalog_of_packs_that_are_gone_is_written_anew);
    tcase_add_test(t, fsck_looks_at_the_catalog);
    tcase_add_test(t, a_pack_that_was_put_aside_keeps_its_number);
    tcase_add_test(takings, taken_entries_are_read_back);
    tcase_add_test(takings, throttled_entries_are_taken_at_once);
    tcase_add_loop_test(takings, what_was_taken_in_vain_goes, 0, 2);
    tcase_add_test(takings, several_takings_fill_one_pack);
    tcase_add_test(takings, small_takings_share_a_pack);
    tcase_add_test(takings, small_sections_share_their_reads);
    tcase_add_loop_test(takings, an_unfinished_pack_leaves_nothing, 0, 4);
    tcase_add_test(takings, what_cannot_be_taken_leaves_nothing);
    tcase_add_test(takings, what_compaction_has_left_is_read_over_its_gaps);
    tcase_add_loop_test(t, a_killed_process_loses_nothing, 0, 2);
    TCase *links = tcase_create("links");
    tcase_add_checked_fixture(links, entries_are_short, NULL);
    tcase_set_timeout(links, 120); /* fill() waits forever on a fenced log */
    tcase_add_test(links, a_false_link_count_cuts_no_kept_file);
    tcase_add_test(links, a_false_link_count_cuts_no_source);
    tcase_add_test(links, a_false_link_count_cuts_no_found_pack);
    tcase_add_test(links, a_false_link_count_cuts_no_found_wal_file);
    tcase_add_test(links, a_false_link_count_fences_no_log);
    Suite *s = suite_create("tier");
    suite_add_tcase(s, links);
    suite_add_tcase(s, takings);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? 0 : 1;
}

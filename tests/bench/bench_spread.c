/* How much memory old data of many partitions takes, and how it falls while packs are sorted by stream.
 *
 *   bench_spread [directory] [streams] [gigabytes]
 *
 * A node keeps a description of each section in memory. So what counts is how many there are, not how long their data is: here
 * everything is 1/250 of its size, log files and the limits of the tier included. "1000 GB" are 4,000 log files of 1 MB, each with an entry of
 * every stream. They come one after the other, as from producers that leave the tier time. Then it gets all the time that it wants. All
 * entries are read back at the end. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <chronik/io_posix.h>

#include "cold_read.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "platform/io/event.h"
#include "storage/tier/internal.h"

enum { SCALE = 250, FILE_DATA = 1000000, TOLD = 500 };

static struct {
    chronik_io *io;
    cnk_event_loop *loop;
    cnk_wal *wal;
    cnk_wal_port *wal_port;
    cnk_tier *tier;
    cnk_tier_port *port;
    chronik_timer *tick;
    uint64_t sections; /* that would be there without any sorting */
    size_t before;     /* memory, without old data */
    bool drained;
} b;

static void die(const char *what) {
    fprintf(stderr, "bench_spread: %s\n", what);
    exit(1);
}

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    (void)arg;
    cnk_wal_stream_commit_set(s, index);
}
static void on_durable_end(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) {
    (void)arg;
    die(why->text);
}
static void on_writable(void *arg) {
    (void)arg;
    cnk_event_loop_stop(b.loop);
}
static void on_sealed(void *arg, uint32_t seq) {
    (void)arg;
    cnk_tier_sealed(b.tier, seq);
}
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg, (void)out;
    *ret_applied_index = cnk_wal_stream_state(s)->durable_index;
    return 0;
}
static const cnk_wal_port_events events = {on_durable, on_durable_end, on_fenced, on_writable, on_sealed, on_snapshot};

static void on_tick(void *arg) {
    (void)arg;
    cnk_event_loop_stop(b.loop);
}
static void turn(unsigned ms) {
    const chronik_loop *l = cnk_event_loop_get(b.loop);
    l->ops->timer_set(l->self, b.tick, l->ops->now_ns(l->self) + ms * UINT64_C(1000000));
    cnk_event_loop_run(b.loop);
}
static void on_drained(void *arg) {
    (void)arg;
    b.drained = true;
    cnk_event_loop_stop(b.loop);
}
static void on_wal_drained(void *arg, int code) {
    (void)code;
    on_drained(arg);
}

static void start(const char *dir) {
    char wal_dir[300], pack_dir[300];
    chronik_error err = CHRONIK_ERROR_INIT;
    snprintf(wal_dir, sizeof wal_dir, "%s/wal", dir);
    snprintf(pack_dir, sizeof pack_dir, "%s/packs", dir);
    if (chronik_io_posix_new(NULL, &err, &b.io) || cnk_event_loop_new(NULL, &err, &b.loop)) die(err.text);
    const chronik_loop *l = cnk_event_loop_get(b.loop);
    if (l->ops->timer_new(l->self, on_tick, NULL, &b.tick)) die("no timer");
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = wal_dir;
    wo.file_bytes = 8 << 20;
    wo.budget_bytes = 64 << 20;
    wo.cache_bytes = 1 << 20;
    cnk_tier_options to = CNK_TIER_OPTIONS_INIT;
    to.dir = pack_dir;
    to.calm_bytes_per_s = 0;
    to.merge_bytes_max /= SCALE;
    to.spread_bytes /= SCALE;
    if (cnk_wal_open(b.io, &wo, NULL, NULL, &err, &b.wal)) die(err.text);
    if (cnk_tier_open(b.io, b.wal, &to, NULL, NULL, &err, &b.tier)) die(err.text);
    if (cnk_wal_port_open(b.wal, l, &events, NULL, &b.wal_port) || cnk_tier_port_open(b.tier, l, b.wal_port, &b.port))
        die("no port");
    cnk_tier_start(b.tier);
}

static void stop(void) {
    b.drained = false;
    cnk_tier_drain(b.tier, on_drained, NULL);
    while (!b.drained) turn(10);
    b.drained = false;
    cnk_wal_drain(b.wal_port, on_wal_drained, NULL);
    while (!b.drained) turn(10);
    cnk_tier_port_close(b.port);
    cnk_wal_port_close(b.wal_port);
    cnk_tier_free(b.tier);
    cnk_wal_free(b.wal);
    const chronik_loop *l = cnk_event_loop_get(b.loop);
    l->ops->timer_free(l->self, b.tick);
    cnk_event_loop_free(b.loop);
    chronik_io_posix_free(b.io);
}

static void tell(const char *when) {
    cnk_tier_stats s;
    cnk_tier_stats_get(b.tier, &s);
    printf(
        "%-22s %6llu packs %7.0f MB of memory for them (%5.1f bytes for each section that came); sorted: %llu packs\n",
        when, (unsigned long long)s.packs, (double)(mallinfo2().uordblks - b.before) / 1e6,
        (double)(mallinfo2().uordblks - b.before) / (double)b.sections, (unsigned long long)s.packs_spread);
    fflush(stdout);
}

/* An entry says whose it is, and which. */
static void append(cnk_wal_stream *stream, uint32_t len) {
    static uint8_t data[FILE_DATA];
    const cnk_wal_state *st = cnk_wal_stream_state(stream);
    cnk_wal_entry e = {.index = st->last_index + 1, .term = 1, .kind = CNK_ENTRY_DATA, .count = 1, .len = len};
    e.base_offset = st->next_offset;
    e.max_timestamp = (int64_t)e.index;
    memcpy(data, (uint64_t[]){st->id, e.index}, 16);
    cnk_wal_payload p = {.iov = {{data, len}}, .iov_count = 1, .crc = cnk_crc32c(0, data, len)};
    int rc;
    while ((rc = cnk_wal_append(stream, &e, &p)) == CHRONIK_EAGAIN) {
        cnk_wal_kick(b.wal_port);
        turn(20);
    }
    if (rc) die(chronik_strerror(rc));
}

static bool busy(uint64_t files) {
    cnk_tier_stats s;
    cnk_tier_stats_get(b.tier, &s);
    return b.tier->phase != TIER_IDLE || b.tier->cutting.busy || s.files_waiting > 0 || s.files_converted < files;
}

static uint64_t read_back(cnk_wal_stream *const *streams, uint64_t count, uint32_t len) {
    const cnk_log_cold *cold = cnk_tier_cold(b.tier);
    chronik_error err = CHRONIK_ERROR_INIT;
    uint64_t entries = 0;
    for (uint64_t i = 0; i < count; i++) {
        const cnk_wal_state *st = cnk_wal_stream_state(streams[i]);
        for (int64_t at = 0; at < st->released_offset;) {
            cnk_writer out;
            cnk_writer_growing(&out, 0);
            if (cold_read(cold, st->id, at, st->released_offset, 1 << 20, true, &out, &err)) die(err.text);
            if (out.len == 0 || out.len % len != 0) die("a read gave nothing, or half an entry");
            for (size_t pos = 0; pos < out.len; pos += len, at++)
                if (cnk_load_le64(out.data + pos) != st->id || cnk_load_le64(out.data + pos + 8) != (uint64_t)at + 1)
                    die("what was read is not what was written");
            cnk_writer_free(&out);
        }
        entries += (uint64_t)st->released_offset;
    }
    return entries;
}

int main(int argc, char **argv) {
    const char *tmp = argc > 1 ? argv[1] : "/var/tmp";
    const uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 10000,
                   gb = argc > 3 ? strtoull(argv[3], NULL, 10) : 1000;
    const uint32_t len = (uint32_t)(FILE_DATA / count);
    char dir[250], command[300], when[40];
    chronik_error err = CHRONIK_ERROR_INIT;
    if (count == 0 || len < 16) die("1 to 62500 streams");
    snprintf(dir, sizeof dir, "%s/chronik-bench-spread-XXXXXX", tmp);
    if (!mkdtemp(dir)) die("no directory");
    start(dir);
    cnk_wal_stream **streams = calloc(count, sizeof *streams);
    for (uint64_t i = 0; i < count; i++)
        if (cnk_wal_stream_new(b.wal_port, i + 1, NULL, &streams[i]) ||
            cnk_tier_stream_attach(b.port, streams[i], &err))
            die("no stream");
    b.before = mallinfo2().uordblks;
    for (uint64_t file = 1; file <= gb * 4; file++) {
        for (uint64_t i = 0; i < count; i++) append(streams[i], len);
        cnk_wal_kick(b.wal_port);
        while (cnk_wal_port_durable(b.wal_port) < cnk_wal_port_appended(b.wal_port)) turn(1);
        cnk_wal_seal(b.wal_port);
        while (busy(file)) turn(1);
        b.sections += count;
        if (file % TOLD != 0 && file != gb * 4) continue;
        snprintf(when, sizeof when, "%llu GB", (unsigned long long)file / 4);
        tell(when);
    }
    const uint64_t entries = read_back(streams, count, len);
    printf("%llu entries read back\n", (unsigned long long)entries);
    if (entries + 3 * count < gb * 4 * count) die("that is not all");
    stop();
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    free(streams);
    return system(command) != 0;
}

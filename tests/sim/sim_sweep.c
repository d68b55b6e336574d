/* Shows that files of short entries stay unsorted until a reader needs them sorted, and that readers of all streams share the reads.
 * A calm producer writes to 12 to 100 streams. Then each seed plays one scene:
 *
 *   ALL        all streams are read, in turns and on several threads: few reads of the disk, and no pack is sorted
 *              Then three groups read, at different places: each reads the sources about once
 *   BAD_READ   the same, but the read of a window fails: no reader notices
 *              and one reader keeps all its responses: their bytes stay, and the others still share reads
 *   ONE        one stream is read: no windows, and its packs are sorted afterwards
 *   PEEK       a few entries of one stream are read: no pack is sorted
 *   PADDED     each entry has a commit of its own, so the files have much padding: they are copied
 *
 * In the end no window is left in memory.
 *
 *     sim_sweep [--seeds N] [--from S] [--bug NAME] [--keep-going] */
#include <stdio.h>
#include <stdlib.h>

#include "cold_read.h"
#include "mutations/switches.h"
#include "platform/base/crc32c.h"
#include "sim/paced.h"
#include "sim/program.h"
#include "storage/tier/internal.h"

enum {
    ENTRY_BYTES = 1000,
    ENTRIES = 24000,
    COMMIT_ENTRIES = 100,
    WINDOW_BYTES = 64 << 10,
    READ_BYTES = 32 << 10,
    FILE_BYTES = 4 << 20,
    STREAMS_MAX = 100,
    READERS = 4,
    GROUPS = 3,
    FETCHES = 4 /* of a group's round */
};
enum { ALL, BAD_READ, ONE, PEEK, PADDED, SCENES };

static struct sim {
    sim_run *run;
    unsigned scene, stream_count;
    sim_world *world;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_wal_port *wal_port;
    cnk_tier_port *port;
    cnk_wal_stream *streams[STREAMS_MAX];
    int64_t offsets[STREAMS_MAX]; /* where each stream's reader goes on */
    chronik_job readers[READERS];
    unsigned next_stream, end_stream, readers_busy; /* of a round of reads */
    uint64_t appended, entries_read, source_reads;
    cnk_rope kept; /* by the slow reader */
    bool failed, drained;
} t;
static uint64_t entries_all, reads_all;

static void check(bool holds, const char *what) {
    if (holds || t.failed) return;
    t.failed = true;
    snprintf(t.run->what, sizeof t.run->what, "%u streams, %llu entries in %llu reads: %s", t.stream_count,
             (unsigned long long)t.entries_read, (unsigned long long)t.source_reads, what);
}

static void on_call(void *arg, const char *line) {
    (void)arg;
    t.source_reads += strstr(line, "read packs/") && strstr(line, ".wal");
}

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    (void)arg;
    cnk_wal_stream_commit_set(s, index);
}
static void on_nothing(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) { check(arg != &t, why->text); }
static void on_sealed(void *arg, uint32_t file_seq) { cnk_tier_sealed(((struct sim *)arg)->tier, file_seq); }
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg, (void)s, (void)out;
    *ret_applied_index = 0;
    return 0;
}
static void on_drained(void *arg) { *(bool *)arg = true; }
static void run_start(void *tier) { cnk_tier_start(tier); }
static void run_drain(void *tier) { cnk_tier_drain(tier, on_drained, &t.drained); }

static cnk_tier_stats stats(void) {
    cnk_tier_stats s;
    cnk_tier_stats_get(t.tier, &s);
    return s;
}

/* ---- writing ---- */

static void run_commit(void *arg) {
    static uint8_t payload[ENTRY_BYTES];
    (void)arg;
    for (unsigned n = t.scene == PADDED ? 1 : COMMIT_ENTRIES; n > 0; n--) {
        const uint64_t stream = t.appended++ % t.stream_count;
        const cnk_wal_state *state = cnk_wal_stream_state(t.streams[stream]);
        const cnk_wal_entry e = {state->last_index + 1, 1, CNK_ENTRY_DATA, 1, state->next_offset, .len = ENTRY_BYTES};
        cnk_store_le64(payload, (uint64_t)e.base_offset * STREAMS_MAX + stream);
        const cnk_wal_payload p = {{{payload, ENTRY_BYTES}}, 1, cnk_crc32c(0, payload, ENTRY_BYTES)};
        check(cnk_wal_append(t.streams[stream], &e, &p) == 0, "an entry is refused");
    }
    cnk_wal_kick(t.wal_port);
}

static void produce(void) {
    while (!t.failed && t.appended < (t.scene == PADDED ? ENTRIES / 8 : ENTRIES)) {
        sim_world_on(t.world, 0, run_commit, NULL);
        sim_world_run(t.world, (t.scene == PADDED ? 10 : 50) * SIM_MILLISECOND);
    }
    sim_world_run(t.world, 20 * SIM_SECOND);
    const cnk_tier_stats s = stats();
    check(s.packs > 1, "too few packs are made");
    check(t.scene != PADDED || s.packs_in_place == 0, "padding stays on the disk");
    check(t.scene == PADDED || s.bytes_converted < s.live_bytes / 10 * 13, "files that stay waste space");
    check(t.scene == PADDED || (s.packs_scattered > s.packs / 2 && s.packs_rewritten == 0), "files are written twice");
}

/* ---- reading ---- */

static void read_once(unsigned stream) {
    const int64_t end = cnk_wal_stream_state(t.streams[stream])->released_offset;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer out;
    if (t.offsets[stream] >= end) return;

    const cnk_log_cold *cold = cnk_tier_cold(t.tier);
    if (t.scene == BAD_READ && stream == 0) {
        check(cold->read(cold->self, 1, t.offsets[0], end, READ_BYTES, true, &t.kept, &t.offsets[0], &err) == 0,
              err.text);
        return;
    }

    cnk_writer_growing(&out, 0);
    check(cold_read(cold, stream + 1, t.offsets[stream], end, READ_BYTES, true, &out, &err) == 0, err.text);
    check(out.len > 0, "a read brings nothing");
    for (size_t at = 0; at < out.len; at += ENTRY_BYTES, t.entries_read++)
        check(cnk_load_le64(out.data + at) == (uint64_t)t.offsets[stream]++ * STREAMS_MAX + stream,
              "an entry has other bytes");
    cnk_writer_free(&out);
}

static int64_t reader_step(chronik_job *job) {
    (void)job;
    while (t.next_stream < t.end_stream) read_once(t.next_stream++);
    t.readers_busy--;
    return CHRONIK_JOB_DONE;
}

/* Reads once from each of the streams, as a fetch does. Returns false if they all are at their ends. */
static bool read_streams(unsigned first, unsigned end) {
    const chronik_io *io = sim_world_io(t.world);
    const uint64_t before = t.entries_read;
    t.next_stream = first;
    t.end_stream = end;
    for (t.readers_busy = 0; t.readers_busy < READERS; t.readers_busy++) {
        t.readers[t.readers_busy] = (chronik_job){.step = reader_step};
        io->jobs_ops->submit(io->jobs, CHRONIK_LANE_READ, &t.readers[t.readers_busy]);
    }
    do sim_world_run(t.world, SIM_MILLISECOND);
    while (t.readers_busy > 0);
    return !t.failed && t.entries_read > before;
}

static bool read_round(unsigned streams) { return read_streams(0, streams); }

static size_t windows_in_memory(void) {
    size_t count = 0;
    for (size_t i = 0; i < CNK_TIER_WINDOWS; i++) count += t.tier->windows[i].pages != NULL;
    return count;
}

/* A consumer learns the first offsets of its partitions at different times, so some of them begin a round earlier. */
static void read_all(void) {
    (void)read_round(t.stream_count / 2);
    for (unsigned round = 0; read_round(t.stream_count); round++)
        if (t.scene == BAD_READ && round == 3) sim_world_fail_next(t.world, SIM_READ, ".wal", CHRONIK_EIO);
    check(t.source_reads > 0 && t.source_reads * 16 < t.entries_read, "readers of all streams do not share reads");
    entries_all += t.entries_read;
    reads_all += t.source_reads;
}

/* A fetch has room for a part of the streams, so the groups' rounds overlap. */
static void read_in_groups(void) {
    int64_t offsets[GROUPS][STREAMS_MAX] = {{0}};
    const uint64_t one_group = t.source_reads, all = t.entries_read * GROUPS;
    const unsigned fetch_streams = t.stream_count / FETCHES, lead = FETCHES * (1 + (unsigned)(t.run->seed % 7));
    t.source_reads = t.entries_read = 0;

    for (unsigned fetch = 0; !t.failed && t.entries_read < all; fetch++)
        for (unsigned g = 0; g < GROUPS && fetch >= g * lead; g++) {
            const unsigned first = fetch % FETCHES * fetch_streams;
            memcpy(t.offsets, offsets[g], sizeof t.offsets);
            (void)read_streams(first, first + fetch_streams);
            memcpy(offsets[g], t.offsets, sizeof t.offsets);
        }
    check(t.source_reads <= one_group * (GROUPS + 1), "groups evict each other's windows");
}

static void check_kept(void) {
    cnk_slices at = {t.kept.slices, 0, t.kept.len};
    uint8_t entry[ENTRY_BYTES];
    for (uint64_t offset = 0; at.left > 0; offset++) {
        cnk_slices_copy(&at, entry, ENTRY_BYTES);
        check(cnk_load_le64(entry) == offset * STREAMS_MAX, "a response changes before it is sent");
    }

    sim_world_run(t.world, 10 * SIM_SECOND);
    check(windows_in_memory() == CNK_TIER_WINDOWS / 4, "a slow reader does not hold a quarter of the windows");
    cnk_rope_release(&t.kept);
}

static void play(void) {
    const uint64_t scattered = stats().packs_scattered;
    t.source_reads = 0;
    if (t.scene < ONE) read_all();
    check(t.scene != ALL || windows_in_memory() < CNK_TIER_WINDOWS * 3 / 4, "one company fills the whole cache");
    if (t.scene == BAD_READ) check_kept();
    while ((t.scene == ONE || t.scene == PEEK) && read_round(1) && t.scene == ONE) {
    }
    check(t.scene < ONE || windows_in_memory() == 0, "windows are read for one stream");
    sim_world_run(t.world, 100 * SIM_SECOND);
    check(t.scene == ONE || stats().packs_scattered == scattered, "packs are sorted that nobody needs sorted");
    check(t.scene != ONE || stats().packs_scattered < scattered, "no pack is sorted for the reader of one stream");
    check(windows_in_memory() == 0, "idle windows stay in memory");
    if (t.scene == ALL) read_in_groups();

    memset(t.offsets, 0, sizeof t.offsets);
    while (t.scene >= ONE && read_round(t.stream_count)) {
    }
}

/* ---- the world ---- */

static void start(const chronik_io *io) {
    static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};
    const chronik_loop *loop = sim_world_loop(t.world, 0);
    cnk_wal_options wal = CNK_WAL_OPTIONS_INIT;
    cnk_tier_options tier = CNK_TIER_OPTIONS_INIT;
    sim_paced_options(&wal, &tier);
    wal.dir = "wal";
    wal.file_bytes = wal.cache_bytes = FILE_BYTES;
    wal.budget_bytes = 8 * wal.file_bytes;
    tier.dir = "packs";
    tier.merge_bytes_max = FILE_BYTES;
    tier.pool_bytes = 4 << 20;
    tier.window_bytes = WINDOW_BYTES;
    if (cnk_wal_open(io, &wal, NULL, NULL, NULL, &t.wal) ||
        cnk_tier_open(io, t.wal, &tier, NULL, NULL, NULL, &t.tier) ||
        cnk_wal_port_open(t.wal, loop, &events, &t, &t.wal_port) ||
        cnk_tier_port_open(t.tier, loop, t.wal_port, &t.port))
        abort();
    for (unsigned s = 0; s < t.stream_count; s++)
        if (cnk_wal_stream_new(t.wal_port, s + 1, NULL, &t.streams[s]) ||
            cnk_tier_stream_attach(t.port, t.streams[s], NULL))
            abort();
    sim_world_on(t.world, 0, run_start, t.tier);
}

static void stop(void) {
    sim_world_on(t.world, 0, run_drain, t.tier);
    sim_world_run(t.world, 10 * SIM_SECOND);
    check(t.drained, "the tier does not stop");
    cnk_tier_port_close(t.port);
    cnk_wal_port_close(t.wal_port);
    cnk_tier_free(t.tier);
    cnk_wal_free(t.wal);
}

static bool run_seed(sim_run *run) {
    t = (struct sim){.run = run, .scene = (unsigned)(run->seed % SCENES)};
    t.stream_count = 12 + (unsigned)(run->seed / SCENES % 12 * 11 % 12 * 8);
    sim_disk *disk = sim_disk_new(run->seed, NULL);
    sim_world_options options = SIM_WORLD_OPTIONS_INIT;
    options.seed = run->seed;
    options.trace = on_call;
    t.world = sim_world_new(disk, &options);
    start(sim_world_io(t.world));
    produce();
    play();
    stop();
    run->worlds = 1;
    run->calls = sim_world_calls(t.world);
    sim_world_free(t.world);
    sim_disk_free(disk);
    return !t.failed;
}

static void bug_set(size_t bug) {
    static const enum cnk_tier_bug bugs[] = {CNK_TIER_BUG_NONE, CNK_TIER_BUG_WRONG_WINDOW,
                                             CNK_TIER_BUG_WINDOW_NOT_HELD};
    cnk_tier_bug = bugs[bug];
}

static void print_totals(void) {
    printf("readers of all streams got %llu entries with %llu reads", (unsigned long long)entries_all,
           (unsigned long long)reads_all);
}

int main(int argc, char **argv) {
    static const char *const bugs[] = {"none", "wrong-window", "window-not-held", NULL};
    return sim_main(&(sim_program){"sim_sweep", 2 * SCENES, bugs, bug_set, run_seed, print_totals}, argc, argv);
}

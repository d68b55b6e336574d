/* Shows that the pace never starves work on which producers depend. The pace is held far below the speed of a steady producer. Each seed
 * plays one scene:
 *
 *   PRESSURE   the log never fills, most files stay, and all are sorted afterwards
 *   SLOW_TOPIC one stream is trimmed and another one is not: the small disk never fills
 *   UPLOADS    uploads stay within `local_bytes` of the log
 *   CALM       the pace is not held: no file is filled with zeros, and none is made after the tenth
 *
 * In the end, all entries in packs are read back.
 *
 *     sim_pace [--seeds N] [--from S] [--bug NAME] [--keep-going] */
#include <stdio.h>
#include <stdlib.h>

#include "mutations/switches.h"
#include "platform/base/crc32c.h"
#include "sim/paced.h"
#include "sim/program.h"
#include "sim/store_sim.h"
#include "storage/wal/internal.h"

enum {
    ENTRY_BYTES = 16000,
    FILE_BYTES = 1 << 20,
    PACE_BYTES = 600000,
    SLOW_SHARE = 6, /* one entry in so many goes to the slow stream */
    FILES_MAX = 8,
    SMALL_DISK_BYTES = 32 << 20,
    LOCAL_BYTES = 4 << 20,
    BACKLOG_BYTES_MAX = 10 << 20
};
enum { FAST, SLOW, STREAMS };
enum { PRESSURE, SLOW_TOPIC, UPLOADS, CALM, SCENES };

static const struct {
    uint64_t entries, pause_us;
} loads[SCENES] = {
    [PRESSURE] = {1200, 4000}, [SLOW_TOPIC] = {3200, 4000}, [UPLOADS] = {2400, 1600}, [CALM] = {1200, 12000}};

static struct sim {
    sim_run *run;
    unsigned scene;
    sim_world *world;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_wal_port *wal_port;
    cnk_tier_port *port;
    cnk_wal_stream *streams[STREAMS];
    cnk_store store;
    chronik_job uploader;
    uint64_t appended, appended_ns, uploaded_to;
    bool failed, ended, drained;
} t;
static uint64_t files_all, files_stayed;

static void check(bool holds, const char *what) {
    if (holds || t.failed) return;
    t.failed = true;
    snprintf(t.run->what, sizeof t.run->what, "entry %llu: %s", (unsigned long long)t.appended, what);
}

static void on_call(void *arg, const char *line) {
    (void)arg;
    check(!t.wal || !cnk_wal_spare_writes_zeros(t.wal), "a file is filled with zeros although commits are long");
    check(!strstr(line, "create wal/prepare") || t.appended < 10 * FILE_BYTES / ENTRY_BYTES,
          "a freed file is not used again");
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

static void run_append(void *arg) {
    static uint8_t payload[ENTRY_BYTES];
    cnk_wal_stream *s = arg;
    const cnk_wal_state *state = cnk_wal_stream_state(s);
    const cnk_wal_entry e = {state->last_index + 1, 1, CNK_ENTRY_DATA, 1, state->next_offset, .len = ENTRY_BYTES};
    cnk_store_le64(payload, e.index * STREAMS + state->id);
    const cnk_wal_payload p = {{{payload, ENTRY_BYTES}}, 1, cnk_crc32c(0, payload, ENTRY_BYTES)};
    if (cnk_wal_append(s, &e, &p) == 0) {
        t.appended++;
        t.appended_ns = sim_world_now_ns(t.world);
    }
    if (t.scene == SLOW_TOPIC && s == t.streams[FAST] && state->released_index >= state->first_index &&
        cnk_wal_trim(s, state->released_index + 1, state->released_offset) == 0)
        cnk_tier_stream_trimmed(t.port, s);
    cnk_wal_kick(t.wal_port);
}

static void make_key(void *arg, const cnk_segment *segment, char *ret_key) {
    (void)arg;
    snprintf(ret_key, CNK_TIER_KEY_BYTES, "%llu", (unsigned long long)segment->section.first_index);
}

static int64_t upload_step(chronik_job *job) {
    cnk_tier_upload u = {t.store.ops, t.store.self,    FAST + 1,       t.uploaded_to + 1,
                         INT64_MAX,   LOCAL_BYTES / 2, .key = make_key};
    (void)job;
    if (t.ended) return CHRONIK_JOB_DONE;
    if (cnk_tier_upload_run(t.tier, &u, NULL) == 0) t.uploaded_to = u.segment.section.last_index;
    return (int64_t)SIM_MILLISECOND;
}

static void produce(void) {
    cnk_tier_stats stats;
    t.appended_ns = sim_world_now_ns(t.world);
    while (!t.failed && t.appended < loads[t.scene].entries) {
        const bool slow = t.scene != UPLOADS && t.appended % SLOW_SHARE == 0;
        const uint64_t until = sim_world_now_ns(t.world) + loads[t.scene].pause_us * SIM_MICROSECOND;
        sim_world_on(t.world, 0, run_append, t.streams[slow ? SLOW : FAST]);
        while (sim_world_now_ns(t.world) < until) {
            if (t.scene != CALM) t.wal->pace.rate = PACE_BYTES;
            sim_world_run(t.world, 200 * SIM_MICROSECOND);
        }
        const uint64_t packed = cnk_wal_stream_state(t.streams[FAST])->released_index;
        check(!cnk_wal_is_full(t.wal), "the disk is full");
        cnk_tier_stats_get(t.tier, &stats);
        check(t.scene != PRESSURE || stats.files_waiting < FILES_MAX - 2,
              "the log is full of files that wait for the pace");
        check(until < t.appended_ns + 10 * SIM_SECOND, "the producer has stopped");
        check(t.scene != UPLOADS || packed < t.uploaded_to + BACKLOG_BYTES_MAX / ENTRY_BYTES, "uploads fall behind");
    }
    t.ended = true;
}

static void read_back(const cnk_wal_state *state) {
    cnk_tier_entries e = {0};
    for (uint64_t index = state->first_index; !t.failed && index <= state->released_index;) {
        check(cnk_tier_entries_read(t.tier, state->id, index, FILE_BYTES, &e, NULL) == 0, "an entry is lost");
        for (size_t i = 0; i < e.count; i++, index++)
            check(cnk_load_le64(e.bytes.data + i * ENTRY_BYTES) == index * STREAMS + state->id,
                  "an entry has other bytes");
    }
    cnk_tier_entries_free(&e);
}

static void judge(void) {
    cnk_tier_stats busy, calm;
    cnk_tier_stats_get(t.tier, &busy);
    sim_world_run(t.world, 100 * SIM_SECOND);
    cnk_tier_stats_get(t.tier, &calm);
    files_all += busy.packs_written;
    files_stayed += busy.packs_in_place;
    check(t.scene != PRESSURE || (busy.packs_in_place * 10 >= busy.packs_written * 7 && busy.packs_scattered > 0),
          "files are copied under pressure");
    check(calm.packs_scattered == 0, "files that have stayed are never sorted");
    for (int s = 0; s < STREAMS; s++) read_back(cnk_wal_stream_state(t.streams[s]));
}

static void start(const chronik_io *io, const chronik_io *objects) {
    static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};
    const chronik_loop *loop = sim_world_loop(t.world, 0);
    cnk_wal_options wal = CNK_WAL_OPTIONS_INIT;
    cnk_tier_options tier = CNK_TIER_OPTIONS_INIT;
    sim_paced_options(&wal, &tier);
    wal.dir = "wal";
    wal.file_bytes = wal.cache_bytes = FILE_BYTES;
    wal.budget_bytes = FILES_MAX * wal.file_bytes;
    tier.dir = "packs";
    tier.calm_bytes_per_s = tier.merge_packs = 0;
    tier.pool_bytes = 4 << 20;
    tier.objects = objects;
    tier.local_bytes = t.scene == UPLOADS ? LOCAL_BYTES : 0;
    if (cnk_wal_open(io, &wal, NULL, NULL, NULL, &t.wal) ||
        cnk_tier_open(io, t.wal, &tier, NULL, NULL, NULL, &t.tier) ||
        cnk_wal_port_open(t.wal, loop, &events, &t, &t.wal_port) ||
        cnk_tier_port_open(t.tier, loop, t.wal_port, &t.port))
        abort();
    for (unsigned s = 0; s < STREAMS; s++)
        if (cnk_wal_stream_new(t.wal_port, s + 1, NULL, &t.streams[s]) ||
            cnk_tier_stream_attach(t.port, t.streams[s], NULL))
            abort();
    sim_world_on(t.world, 0, run_start, t.tier);
    if (t.scene == UPLOADS) io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &t.uploader);
}

static void stop(void) {
    sim_world_on(t.world, 0, run_drain, t.tier);
    sim_world_run(t.world, 10 * SIM_SECOND);
    check(t.drained, "the tier does not stop");
    cnk_tier_port_close(t.port);
    cnk_wal_port_close(t.wal_port);
    cnk_tier_free(t.tier);
    cnk_wal_free(t.wal);
    t.wal = NULL;
}

static bool run_seed(sim_run *run) {
    static const bool never = false;
    t = (struct sim){.run = run, .scene = (unsigned)(run->seed % SCENES), .uploader.step = upload_step};
    sim_disk *disk = sim_disk_new(run->seed, NULL);
    if (t.scene == SLOW_TOPIC) sim_disk_space_set(disk, SMALL_DISK_BYTES);
    sim_world_options options = SIM_WORLD_OPTIONS_INIT;
    if (t.scene == CALM) options.trace = on_call;
    t.world = sim_world_new(disk, &options);
    sim_store_door door = {sim_store_new(run->seed), t.world, &never};
    cnk_objects *objects;
    t.store = sim_store_of(&door);
    if (cnk_objects_new(sim_world_io(t.world), &t.store, false, &objects)) abort();
    start(sim_world_io(t.world), cnk_objects_io(objects));
    produce();
    judge();
    stop();
    run->worlds = 1;
    run->calls = sim_world_calls(t.world);
    cnk_objects_free(objects);
    sim_world_free(t.world);
    sim_store_free(door.store);
    sim_disk_free(disk);
    return !t.failed;
}

static void bug_set(size_t bug) {
    cnk_tier_bug = bug ? CNK_TIER_BUG_THINS_LATE + (enum cnk_tier_bug)(bug - 1) : CNK_TIER_BUG_NONE;
}

static void print_totals(void) {
    printf("%llu of %llu files stayed", (unsigned long long)files_stayed, (unsigned long long)files_all);
}

int main(int argc, char **argv) {
    static const char *const bugs[] = {"none", "thins-late", "pace-starves", "uploads-starve", NULL};
    return sim_main(&(sim_program){"sim_pace", SCENES, bugs, bug_set, run_seed, print_totals}, argc, argv);
}

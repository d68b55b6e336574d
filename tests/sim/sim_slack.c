/* Counts the bytes that small batches cost, and checks the bounds of lib/storage/tier/slack.c. A producer writes batches of 8 KiB to
 * several streams, each with a commit of its own. Each seed plays one scene:
 *
 *   EXPIRES   retention trims the streams at different times: no payload is written twice
 *   KEEPS     nothing expires: the same, and the files grow
 *   FIXED     the files cannot grow: packs are merged, so their number is bounded
 *   SHORT     the disk is short: padding takes its share, and then files are copied
 *   FILLS     another program fills the disk of an idle tier: the padding is given back
 *   STALLS    most entries are trimmed, and the others never: thinning out waits, but not for ever
 *   NEEDED    the same, and the disk fills: the wait ends
 *   DROPS     most streams are dropped: thinning out does not wait
 *   TRICKLES  as EXPIRES, but two quiet streams keep their entries: the remnants of thinning out are merged
 *
 * In the end all wanted entries are read.
 *
 *     sim_slack [--seeds N] [--from S] [--keep-going] */
#include <stdio.h>
#include <stdlib.h>

#include "cold_read.h"
#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "sim/paced.h"
#include "sim/program.h"
#include "storage/tier/slack.h"
#include "storage/tier/space.h"
#include "storage/tier/written.h"

enum { ENTRY_BYTES = 8400, FILE_BYTES = 512 << 10, STREAMS = 8, QUIET = 2, RETAINED = 64 /* entries a stream */ };
enum { EXPIRES, KEEPS, FIXED, SHORT, FILLS, STALLS, NEEDED, DROPS, TRICKLES, SCENES };

static struct sim {
    sim_run *run;
    unsigned scene;
    cnk_rng rng;
    sim_disk *disk;
    sim_world *world;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_wal_port *wal_port;
    cnk_tier_port *port;
    cnk_wal_stream *streams[STREAMS]; /* NULL: dropped */
    uint64_t appended;
    bool failed, drained;
} t;
static uint64_t entries_read;

static cnk_tier_stats stats(void) {
    cnk_tier_stats s;
    cnk_tier_stats_get(t.tier, &s);
    return s;
}

static unsigned percent_written(cnk_tier_cause cause) {
    return (unsigned)(cnk_tier_written_bytes(t.tier, cause) * 100 / (t.appended * ENTRY_BYTES));
}

static void check(bool holds, const char *what) {
    if (holds || t.failed) return;

    t.failed = true;
    snprintf(t.run->what, sizeof t.run->what, "%u packs; %u %% converted, %u merged, %u thinned, %u sorted: %.200s",
             (unsigned)stats().packs, percent_written(CNK_CAUSE_CONVERSION), percent_written(CNK_CAUSE_MERGING),
             percent_written(CNK_CAUSE_THINNING), percent_written(CNK_CAUSE_SORTING), what);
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

/* ---- steps ---- */

static void trim(cnk_wal_stream *stream, uint64_t first_index) {
    check(cnk_wal_trim(stream, first_index, (int64_t)first_index - 1) == 0, "a trim is refused");
    cnk_tier_stream_trimmed(t.port, stream);
}

static uint64_t next_stream(void) {
    const uint64_t n = t.appended++;
    if (t.scene != TRICKLES) return n % STREAMS;

    return cnk_rng_chance(&t.rng, 1, 24) ? cnk_rng_below(&t.rng, QUIET) : QUIET + n % (STREAMS - QUIET);
}

static void run_commit(void *arg) {
    static uint8_t payload[ENTRY_BYTES];
    const uint64_t s = next_stream();
    const cnk_wal_state *state = cnk_wal_stream_state(t.streams[s]);
    const cnk_wal_entry e = {state->last_index + 1, 1, CNK_ENTRY_DATA, 1, state->next_offset, .len = ENTRY_BYTES};
    (void)arg;

    cnk_store_le64(payload, (uint64_t)e.base_offset * STREAMS + s);
    const cnk_wal_payload p = {{{payload, ENTRY_BYTES}}, 1, cnk_crc32c(0, payload, ENTRY_BYTES)};
    check(cnk_wal_append(t.streams[s], &e, &p) == 0, "an entry is refused");

    const bool expires = t.scene == EXPIRES || (t.scene == TRICKLES && s >= QUIET);
    if (expires && e.index > RETAINED && (e.index + s) % (RETAINED / 16) == 0) trim(t.streams[s], e.index - RETAINED);
    cnk_wal_kick(t.wal_port);
}

/* Commits follow each other too quickly for a witness. */
static void produce(uint64_t entries) {
    while (!t.failed && t.appended < entries) {
        sim_world_on(t.world, 0, run_commit, NULL);
        sim_world_run(t.world, 80 * SIM_MILLISECOND);
    }
    sim_world_run(t.world, SIM_SECOND);
}

/* Two streams lose only their beginnings. */
static void run_deletions(void *arg) {
    (void)arg;
    for (unsigned s = 0; s < STREAMS; s++) {
        trim(t.streams[s], s < 2 ? 10 : cnk_wal_stream_state(t.streams[s])->last_index);
        if (s < 2 || t.scene != DROPS) continue;

        check(cnk_wal_stream_drop(t.streams[s]) == 0, "a drop is refused");
        cnk_tier_stream_dropped(t.port, s + 1);
        t.streams[s] = NULL;
    }
    cnk_wal_kick(t.wal_port);
}

static void run_report(void *space) { cnk_tier_space_report(t.tier, space); }

/* Leaves a sixth of the disk free. */
static void fill_disk(void) {
    const uint64_t used = sim_disk_space(t.disk) - sim_disk_space_free(t.disk);
    chronik_disk_space space = {.total_bytes = used + used / 5, .usable_bytes = used / 5};

    sim_disk_space_set(t.disk, space.total_bytes);
    sim_world_on(t.world, 0, run_report, &space);
    sim_world_run(t.world, 20 * SIM_SECOND);
}

static void check_space(void) {
    check(sim_disk_space_free(t.disk) >= sim_disk_space(t.disk) / 4 + cnk_tier_slack_bytes(t.tier) / 2,
          "slack takes space that the disk lacks");
}

static void check_written_once(void) {
    unsigned percent = 0;
    for (cnk_tier_cause cause = 0; cause < CNK_TIER_CAUSES; cause++) percent += percent_written(cause);
    check(percent < 10, "payloads are written twice"); /* the first file, and the rows */
}

static void check_entries(unsigned s) {
    const cnk_wal_state *state = cnk_wal_stream_state(t.streams[s]);
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer out;
    cnk_writer_growing(&out, 0);

    for (int64_t offset = state->start_offset; offset < state->released_offset && !t.failed; out.len = 0) {
        check(cold_read(cnk_tier_cold(t.tier), s + 1, offset, state->released_offset, 1 << 20, true, &out, &err) == 0,
              err.text);
        check(out.len > 0, "a read brings nothing");
        for (size_t at = 0; at < out.len; at += ENTRY_BYTES, entries_read++)
            check(cnk_load_le64(out.data + at) == (uint64_t)offset++ * STREAMS + s, "an entry has other bytes");
    }
    cnk_writer_free(&out);
}

/* ---- scenes ---- */

static void play_expires(void) {
    produce(2000);
    check_written_once();
    check(stats().pack_bytes < 2 * RETAINED * STREAMS * ENTRY_BYTES, "expired packs stay");
}

static void play_trickles(void) {
    produce(8000);
    check(stats().packs_rewritten > 100 && stats().packs < 50, "remnants pile up");
}

static void play_keeps(void) {
    produce(3000);
    check_written_once();
    check(stats().pack_bytes / stats().packs > FILE_BYTES / 4 * 5, "the files do not grow");
}

static void play_fixed(void) {
    produce(2600);
    check(stats().packs_written > 120 && stats().packs <= 105, "small packs pile up");
    check(percent_written(CNK_CAUSE_MERGING) > 15 && percent_written(CNK_CAUSE_MERGING) < 60,
          "a wrong share is merged");
}

static void play_short(void) {
    sim_disk_space_set(t.disk, 28 << 20);
    produce(1400);
    check_space();
    check(stats().packs_in_place > 5 && percent_written(CNK_CAUSE_CONVERSION) > 20, "a wrong share of the files stays");
}

static void play_fills(void) {
    produce(1000);
    check(cnk_tier_slack_bytes(t.tier) > stats().live_bytes / 5 * 2, "padding is not counted");

    fill_disk();
    check_space();
    check(percent_written(CNK_CAUSE_THINNING) > 30, "padding stays");
}

static bool is_thin(void) { return stats().pack_bytes < 2 * stats().live_bytes; }

static void play_deletions(void) {
    produce(600);
    sim_world_run(t.world, 400 * SIM_SECOND);
    sim_world_on(t.world, 0, run_deletions, NULL);
    sim_world_run(t.world, 20 * SIM_SECOND);
    check(t.scene == DROPS || percent_written(CNK_CAUSE_THINNING) == 0, "thinning out does not wait");

    if (t.scene == NEEDED) fill_disk();
    if (t.scene == STALLS) sim_world_run(t.world, 110 * SIM_SECOND);
    check_space();
    check(t.scene == NEEDED || is_thin(), "deleted entries stay");
    check(percent_written(CNK_CAUSE_THINNING) > 5, "nothing is thinned out");
}

/* ---- the world ---- */

static void start(const chronik_io *io) {
    static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};
    const chronik_loop *loop = sim_world_loop(t.world, 0);
    cnk_wal_options wal = CNK_WAL_OPTIONS_INIT;
    cnk_tier_options tier = CNK_TIER_OPTIONS_INIT;

    sim_paced_options(&wal, &tier);
    wal.dir = "wal";
    wal.file_bytes = t.scene == FIXED ? FILE_BYTES / 2 : 2 * FILE_BYTES;
    wal.file_ms = t.scene == FIXED ? 0 : 100;
    wal.cache_bytes = wal.budget_bytes = 16 * FILE_BYTES;
    tier.dir = "packs";
    tier.merge_bytes_max = 9 * FILE_BYTES;
    tier.pool_bytes = 4 << 20;
    tier.window_bytes = 64 << 10;
    tier.spread_bytes = 0;

    if (cnk_wal_open(io, &wal, NULL, NULL, NULL, &t.wal)) abort();
    sim_sized_opened(t.wal);
    if (cnk_tier_open(io, t.wal, &tier, NULL, NULL, NULL, &t.tier) ||
        cnk_wal_port_open(t.wal, loop, &events, &t, &t.wal_port) ||
        cnk_tier_port_open(t.tier, loop, t.wal_port, &t.port))
        abort();

    for (unsigned s = 0; s < STREAMS; s++)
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
    static void (*const plays[SCENES])(void) = {play_expires,   play_keeps,     play_fixed,
                                                play_short,     play_fills,     play_deletions,
                                                play_deletions, play_deletions, play_trickles};
    sim_world_options options = SIM_WORLD_OPTIONS_INIT;
    options.seed = run->seed;
    t = (struct sim){.run = run, .scene = (unsigned)(run->seed % SCENES), .disk = sim_disk_new(run->seed, NULL)};
    t.world = sim_world_new(t.disk, &options);
    cnk_rng_seed(&t.rng, run->seed);

    start(sim_world_io(t.world));
    plays[t.scene]();
    for (unsigned s = 0; s < STREAMS; s++)
        if (t.streams[s]) check_entries(s);
    stop();

    run->worlds = 1;
    run->calls = sim_world_calls(t.world);
    sim_world_free(t.world);
    sim_disk_free(t.disk);
    return !t.failed;
}

static void bug_set(size_t bug) { (void)bug; }

static void print_totals(void) { printf("%llu entries read from packs", (unsigned long long)entries_read); }

int main(int argc, char **argv) {
    static const char *const bugs[] = {"none", NULL};
    return sim_main(&(sim_program){"sim_slack", SCENES, bugs, bug_set, run_seed, print_totals}, argc, argv);
}

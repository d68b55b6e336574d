/* Which producers share fsyncs: the writer on the simulated disk. Without `paces`, no commit waits for them. */
#include <check.h>
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "sim/io_state.h"
#include "storage/wal/internal.h"

enum { BATCH_BYTES = 4096, TICK_NS = 50000, TICKS_PER_S = 20000, WARM_TICKS = 12000, WAITERS_MAX = 16 };

typedef struct load {
    unsigned producers, batches_per_s; /* they send at random times */
    unsigned waiters, pause_us;        /* each sends so long after its last response */
    unsigned waiter_ids;               /* that each uses in turn; 0: none */
    unsigned waiters_from_tick;
} load;

typedef struct outcome {
    uint64_t syncs, batches, waiter_batches, latency_ns, delays;
} outcome;

static struct state {
    sim_world *world;
    cnk_wal_port *port;
    cnk_wal_stream *stream;
    cnk_rng rng;
    unsigned tick;
    uint64_t durable;
    struct waiter {
        uint64_t index, paused_ns, sent;
    } waiters[WAITERS_MAX];
    outcome sums;
} t;

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    (void)arg;
    t.durable = index;
    cnk_wal_stream_commit_set(s, index);
}
static void on_nothing(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) { ck_assert_msg(!arg, "%s", why->text); }
static void on_sealed(void *arg, uint32_t file_seq) { (void)arg, (void)file_seq; }
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg, (void)s, (void)out;
    *ret_applied_index = 0;
    return 0;
}

/* The simulated disk's own fsyncs are so slow that batches share them anyway. */
static int sync_quickly(void *self, chronik_file *file, chronik_error *err) {
    (void)self, (void)file, (void)err;
    if (t.world->running) sim_thread_wait(t.world, t.world->now_ns + 100 * SIM_MICROSECOND);
    return 0;
}

static int64_t (*writer_step)(chronik_job *job);

static int64_t count_delays(chronik_job *job) {
    const int64_t delay_ns = writer_step(job);
    t.sums.delays += delay_ns > 0;
    return delay_ns;
}

static uint64_t append(int64_t producer, uint32_t len) {
    static uint8_t payload[BATCH_BYTES];
    const cnk_wal_state *state = cnk_wal_stream_state(t.stream);
    cnk_wal_entry e = {state->last_index + 1, 1, CNK_ENTRY_DATA, 1, state->next_offset, .len = len};
    cnk_store_le64(e.aux, (uint64_t)producer);

    const cnk_wal_payload p = {{{payload, len}}, 1, cnk_crc32c(0, payload, len)};
    ck_assert_int_eq(cnk_wal_append(t.stream, &e, &p), 0);
    cnk_wal_kick(t.port);
    t.sums.batches++;
    return e.index;
}

static void tick(void *arg) {
    const load *l = arg;
    if (cnk_rng_below(&t.rng, TICKS_PER_S) < l->batches_per_s)
        append((int64_t)cnk_rng_below(&t.rng, l->producers), BATCH_BYTES);

    for (unsigned n = 0; n < l->waiters && t.tick >= l->waiters_from_tick; n++) {
        struct waiter *w = &t.waiters[n];
        if (t.durable < w->index || (w->paused_ns += TICK_NS) < l->pause_us * SIM_MICROSECOND) continue;

        w->index = append(l->waiter_ids ? (int64_t)(1000 * (n + 1) + w->sent++ % l->waiter_ids) : -1, 100);
        w->paused_ns = 0;
        t.sums.waiter_batches++;
    }
    t.sums.latency_ns += (cnk_wal_stream_state(t.stream)->last_index - t.durable) * TICK_NS;
}

/* Returns the counts of one second, and the mean latency. */
static outcome run(load l, bool paces) {
    static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};
    sim_disk *disk = sim_disk_new(1, NULL);
    t = (struct state){.world = sim_world_new(disk, NULL)};
    sim_world_even(t.world);
    cnk_rng_seed(&t.rng, 1);

    chronik_io io = *sim_world_io(t.world);
    chronik_disk_ops disk_ops = *io.disk_ops;
    disk_ops.sync = sync_quickly;
    io.disk_ops = &disk_ops;

    cnk_wal *wal;
    cnk_wal_options options = CNK_WAL_OPTIONS_INIT;
    options.dir = "wal";
    options.file_bytes = options.cache_bytes = 4 << 20;
    options.profile = paces ? CNK_WAL_OF_CLUSTER_NODE : CNK_WAL_OF_LIBRARY;
    options.file_ms = paces ? 6000 : 0; /* so no zeros delay its commits */
    ck_assert_int_eq(cnk_wal_open(&io, &options, NULL, NULL, NULL, &wal), 0);
    writer_step = cnk_wal_writer_job(wal)->step;
    cnk_wal_writer_job(wal)->step = count_delays;
    ck_assert_int_eq(cnk_wal_port_open(wal, sim_world_loop(t.world, 0), &events, &t, &t.port), 0);
    ck_assert_int_eq(cnk_wal_stream_new(t.port, 1, NULL, &t.stream), 0);

    for (; t.tick < WARM_TICKS + TICKS_PER_S; t.tick++) {
        if (t.tick == WARM_TICKS) t.sums = (outcome){.syncs = cnk_counter_get(&wal->syncs)};
        sim_world_on(t.world, 0, tick, &l);
        sim_world_run(t.world, TICK_NS);
    }

    outcome o = t.sums;
    o.syncs = cnk_counter_get(&wal->syncs) - o.syncs;
    o.latency_ns /= o.batches;
    printf("%d batches, %d of waiters: %d fsyncs, %d us\n", (int)o.batches, (int)o.waiter_batches, (int)o.syncs,
           (int)(o.latency_ns / 1000));
    fflush(stdout);

    sim_world_run(t.world, 5 * SIM_SECOND);
    ck_assert_uint_eq(t.durable, cnk_wal_stream_state(t.stream)->last_index);
    cnk_wal_port_close(t.port);
    cnk_wal_free(wal);
    sim_world_free(t.world);
    sim_disk_free(disk);
    return o;
}

START_TEST(independent_producers_share_fsyncs) {
    const load l = {.producers = _i ? 1000 : 20, .batches_per_s = 1500};
    const outcome alone = run(l, false), shared = run(l, true);

    ck_assert_uint_gt(alone.syncs, 1000);
    ck_assert_uint_le(shared.syncs, alone.syncs / 2);
    ck_assert_uint_le(shared.latency_ns, alone.latency_ns + 750 * SIM_MICROSECOND);
}
END_TEST

static const load undelayed[] = {{.producers = 1, .batches_per_s = 1500},
                                 {.producers = 20, .batches_per_s = 500},
                                 {.waiters = 1},
                                 {.waiters = 4},
                                 {.waiters = 12, .pause_us = 5000, .waiter_ids = 1},
                                 {.producers = 20, .batches_per_s = 1500, .waiters = 1}};

START_TEST(other_loads_never_wait) {
    const outcome o = run(undelayed[_i], true);
    ck_assert_uint_gt(o.batches, 400);
    ck_assert_uint_eq(o.delays, 0);
}
END_TEST

static const load misleading[] = {
    {.waiters = 1, .waiter_ids = 100},
    {.producers = 20, .batches_per_s = 1500, .waiters = 1, .waiters_from_tick = WARM_TICKS}};

START_TEST(a_waiting_writer_ends_the_sharing) {
    const outcome before = run(misleading[_i], false), o = run(misleading[_i], true);
    ck_assert_uint_ge(o.waiter_batches, before.waiter_batches * 9 / 10);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal_sharing");
    TCase *c = tcase_create("sharing");
    tcase_set_timeout(c, 60);
    tcase_add_loop_test(c, independent_producers_share_fsyncs, 0, 2);
    tcase_add_loop_test(c, other_loads_never_wait, 0, sizeof undelayed / sizeof *undelayed);
    tcase_add_loop_test(c, a_waiting_writer_ends_the_sharing, 0, sizeof misleading / sizeof *misleading);
    suite_add_tcase(s, c);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}

/* A single node's start applies all of its metadata, or else drops no stream. */
#include "broker/shard/shard.h"
#include "broker_sim.h"

enum { STEPS_MAX = 10 };

static cnk_wal *open_wal(sim_world *sim) {
    cnk_wal_options options = CNK_WAL_OPTIONS_INIT;
    cnk_wal *wal;
    options.dir = "wal";
    options.file_bytes = 100000;
    ck_assert_int_eq(cnk_wal_open(sim_world_io(sim), &options, NULL, NULL, NULL, &wal), 0);
    return wal;
}

static void run_make_stream(void *shard) {
    static const cnk_replica_events none;
    cnk_replica *replica;
    ck_assert_int_eq(cnk_replica_create(shard, CNK_META_STREAM, &none, NULL, NULL, &replica), 0);
}

static void run_drain_shard(void *shard) { cnk_replica_shard_drain(shard, on_stopped, NULL); }

/* The writer may sync a new stream ahead of its first entries. */
static void write_empty_metadata(void) {
    sim_world *sim = sim_world_new(w.disk, NULL);
    cnk_replica_shard_options options = {.io = sim_world_io(sim), .loop = sim_world_loop(sim, 0), .wal = open_wal(sim)};
    cnk_replica_shard *shard;
    ck_assert_int_eq(cnk_replica_shard_open(&options, &shard), 0);

    sim_world_on(sim, 0, run_make_stream, shard);
    sim_world_run(sim, SIM_SECOND);
    sim_world_on(sim, 0, run_drain_shard, shard);
    sim_world_run(sim, SIM_SECOND);
    ck_assert(w.stopped);

    cnk_replica_shard_close(shard);
    cnk_wal_free(options.wal);
    sim_world_free(sim);
}

static void run_checkpoint(void *arg) { (void)arg, cnk_wal_checkpoint(cnk_shard_port(cnk_broker_shard(w.broker, 0))); }

static void checkpoint_after(int steps) {
    while (steps-- > 0) (void)sim_world_step(w.sim);
    sim_world_on(w.sim, 0, run_checkpoint, NULL);
    sim_world_run(w.sim, SIM_SECOND);
}

static void produce_to_all(int64_t expected_offset) {
    const cnk_record_spec record = {.timestamp = now_ms(), .value = "v", .value_len = 1};
    cnk_batch_builder builder;
    cnk_writer_growing(&bytes, 0);
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&builder, &record), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&builder, &bytes), 0);
    cnk_batch_builder_free(&builder);

    for (int32_t i = 0; i < PARTITIONS; i++) {
        part = (cnk_produce_part){
            .route = {.topic = {"t", 1}, .partition = i}, .data = bytes.data, .len = (uint32_t)bytes.len};
        do_it(run_produce);
        ck_assert_msg(part.error == 0, "partition %d: %s", (int)i, chronik_strerror(part.error));
        ck_assert_int_eq(part.base_offset, expected_offset);
    }
    cnk_writer_free(&bytes);
}

START_TEST(records_survive_a_checkpoint_from_before_the_first_commit) {
    write_empty_metadata();
    boot_begin(2);
    checkpoint_after(_i);
    make_topic();
    produce_to_all(0);

    down(false);
    sim_disk_crash(w.disk, SIM_CRASH_PROCESS);
    boot(2);
    produce_to_all(1);
}
END_TEST

static void on_dropped(void *arg, uint64_t stream) {
    (void)arg;
    ck_abort_msg("stream %d is dropped", (int)stream);
}

START_TEST(a_start_with_another_identity_drops_nothing) {
    boot(2);
    make_topic();
    produce_to_all(0);
    down(true);

    sim_world *sim = sim_world_new(w.disk, NULL);
    const chronik_loop *loop = sim_world_loop(sim, 0);
    cnk_wal *wal = open_wal(sim);
    cnk_broker_options options = CNK_BROKER_OPTIONS_INIT;
    options.loops = &loop;
    options.shard_count = 1;
    options.dropped = on_dropped;
    ck_assert_int_eq(cnk_broker_open(sim_world_io(sim), wal, &options, NULL, &w.broker), CHRONIK_EINVAL);
    cnk_wal_free(wal);
    sim_world_free(sim);

    boot(2);
    produce_to_all(1);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_founding");
    TCase *t = tcase_create("founding");
    tcase_set_timeout(t, 0);
    tcase_add_checked_fixture(t, world_new, teardown);
    tcase_add_loop_test(t, records_survive_a_checkpoint_from_before_the_first_commit, 0, STEPS_MAX);
    tcase_add_test(t, a_start_with_another_identity_drops_nothing);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

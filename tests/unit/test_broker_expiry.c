/* Producers that are idle for longer than producer.id.expiration.ms are forgotten: a broker in the simulated world,
 * with its clock, over orderly stops, kills and power cuts, and other numbers of shards. */
#include "broker_sim.h"

static void setup(void) {
    world_new();
    w.options.producer_expiration_ms = 24 * HOUR;
    w.options.producer_check_ms = HOUR;
    boot(1);
}

/* One message of the producer, with sequence `sequence` and a timestamp so long ago: the error, and its offset. */
static int put(int64_t id, int32_t sequence, int32_t partition, int64_t age_ms, int64_t *ret_offset) {
    cnk_batch_builder b;
    cnk_record_spec r = {.timestamp = now_ms() - age_ms, .value = "v", .value_len = 1};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, id, 0, sequence);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){
        .route.topic = {"t", 1}, .route.partition = partition, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    if (ret_offset) *ret_offset = part.base_offset;
    return part.error;
}

static uint64_t known(void) {
    uint64_t all = 0;
    for (unsigned n = 0; n < w.shards; n++) {
        cnk_shard_stats s;
        cnk_shard_stats_get(cnk_broker_shard(w.broker, n), &s);
        all += s.producers;
    }
    return all;
}

START_TEST(test_a_day) {
    int64_t first, offset;
    do_it(run_create);
    for (int32_t p = 0; p < PARTITIONS; p++) ck_assert_int_eq(put(10 + p, 0, p, 0, NULL), 0);
    ck_assert_int_eq(put(1, 5, 0, 0, &first), 0);
    ck_assert_uint_eq(known(), PARTITIONS + 1);
    sim_world_run(w.sim, HOURS(12));
    for (int32_t p = 0; p < PARTITIONS; p++) ck_assert_int_eq(put(20 + p, 0, p, 0, NULL), 0);
    sim_world_run(w.sim, HOURS(11));
    ck_assert_uint_eq(known(), 2 * PARTITIONS + 1); /* 23 hours */
    ck_assert_int_eq(put(1, 5, 0, 0, &offset), 0);  /* a retry: the same message */
    ck_assert_int_eq(offset, first);
    sim_world_run(w.sim, HOURS(3));
    ck_assert_uint_eq(known(), PARTITIONS); /* 26 hours */
    ck_assert_int_eq(put(1, 5, 0, 0, &offset), 0);
    ck_assert_int_gt(offset, first);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        ck_assert_int_eq(put(20 + p, 2, p, 0, NULL), CHRONIK_EOUTOFORDER); /* still known */
        ck_assert_int_eq(put(20 + p, 1, p, 0, NULL), 0);
    }
    sim_world_run(w.sim, HOURS(27));
    ck_assert_uint_eq(known(), 0);
}
END_TEST

/* What was forgotten stays so after every kind of end; what was not is known. */
START_TEST(test_restarts) {
    static const unsigned shards[] = {3, 1, 2, 2, 3, 1};
    int64_t first, offset;
    do_it(run_create);
    for (int i = 0; i < 6; i++) {
        int64_t id = 100 + 10 * i;
        for (int32_t p = 0; p < PARTITIONS; p++) {
            ck_assert_int_eq(put(id, 0, p, 0, NULL), 0);
            ck_assert_int_eq(put(id + 1, 0, p, 30 * HOUR, &first), 0);
        }
        if (i % 2) again(shards[i]); /* before anybody looks */
        sim_world_run(w.sim, HOURS(3));
        ck_assert_uint_eq(known(), PARTITIONS * (uint64_t)(i + 1)); /* all with the old timestamps are gone */
        again(shards[i]);
        ck_assert_int_eq(put(id + 1, 7, PARTITIONS - 1, 0, &offset), 0); /* as a new one */
        ck_assert_int_gt(offset, first);
        ck_assert_int_eq(put(id + 1, 6, PARTITIONS - 1, 0, NULL), CHRONIK_EOUTOFORDER);
        ck_assert_int_eq(put(id, 1, PARTITIONS - 1, 0, NULL), 0);
        ck_assert_int_eq(put(id, 3, PARTITIONS - 1, 0, NULL), CHRONIK_EOUTOFORDER);
        sim_world_run(w.sim, HOURS(30)); /* all */
        ck_assert_uint_eq(known(), 0);
        again(shards[i]);
        ck_assert_uint_eq(known(), 0);
        for (int k = 0; k <= i; k++) /* so that the next round has something to count */
            for (int32_t p = 0; p < PARTITIONS; p++) ck_assert_int_eq(put(1000 + 100 * i + k, 0, p, 0, NULL), 0);
    }
}
END_TEST

/* Who copies old messages is not forgotten while it writes. */
START_TEST(test_old_timestamps) {
    do_it(run_create);
    for (int32_t n = 0; n < 200; n++) {
        ck_assert_int_eq(put(1, n, 0, 1000 * HOUR, NULL), 0);
        ck_assert_int_eq(put(1, n + 2, 0, 1000 * HOUR, NULL), CHRONIK_EOUTOFORDER);
        sim_world_run(w.sim, HOURS(1) / 2);
    }
    sim_world_run(w.sim, HOURS(3));
    ck_assert_uint_eq(known(), 0);
}
END_TEST

/* The clock jumps: all producers are kept until it is trusted. */
START_TEST(test_clock) {
    do_it(run_create);
    ck_assert_int_eq(put(1, 0, 0, 0, NULL), 0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_int_eq(put(2, 0, 0, 0, NULL), 0);
    sim_world_wall_jump(w.sim, -20 * 365 * 24 * HOUR);
    sim_world_run(w.sim, HOURS(5));
    ck_assert_uint_eq(known(), 2);
    ck_assert_int_eq(put(2, 1, 0, 0, NULL), 0);
    sim_world_wall_jump(w.sim, 40 * 365 * 24 * HOUR);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_uint_eq(known(), 2);
    ck_assert_int_eq(put(2, 3, 0, 0, NULL), CHRONIK_EOUTOFORDER);
    sim_world_run(w.sim, HOURS(3));
    ck_assert_uint_eq(known(), 0);
}
END_TEST

/* Who could not be forgotten, for the partitions refused it, is in the next round. */
START_TEST(test_refused) {
    do_it(run_create);
    for (int32_t p = 0; p < PARTITIONS; p++) ck_assert_int_eq(put(10 + p, 0, p, 0, NULL), 0);
    refuse(CHRONIK_ENOTLEADER);
    sim_world_run(w.sim, HOURS(30));
    ck_assert_uint_eq(known(), PARTITIONS);
    refuse(0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_uint_eq(known(), 0);
}
END_TEST

static Suite *suite(void) {
    Suite *s = suite_create("broker: producers expire");
    TCase *tc = tcase_create("expiry");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_day);
    tcase_add_test(tc, test_restarts);
    tcase_add_test(tc, test_old_timestamps);
    tcase_add_test(tc, test_clock);
    tcase_add_test(tc, test_refused);
    suite_add_tcase(s, tc);
    return s;
}

int main(void) {
    SRunner *r = srunner_create(suite());
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

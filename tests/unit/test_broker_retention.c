/* Old records go, by age and by size, and nothing else does: a broker in the simulated world, with its clock. */
#include "broker_sim.h"

#define DAY (24 * HOUR)
#define DAYS(n) HOURS(24 * (n))

static void setup(void) {
    world_new();
    w.options.data_dir = "wal"; /* the only directory here; the log ignores other names in it */
    boot(1);
}

/* ---- operations --------------------------------------------------------------------------------------------------- */

/* A batch of one record of `len` bytes. */
static void put_stamped(int32_t partition, int64_t timestamp, size_t len) {
    static char value[10000];
    cnk_batch_builder b;
    cnk_record_spec r = {.timestamp = timestamp, .key = "k", .key_len = 1, .value = value, .value_len = len};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){
        .route.topic = {"t", 1}, .route.partition = partition, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    ck_assert_int_eq(part.error, 0);
}
/* Stamped so long ago; the age of -1: without a timestamp. */
static void put_to(int32_t partition, int64_t age_ms, size_t len) {
    put_stamped(partition, age_ms < 0 ? -1 : now_ms() - age_ms, len);
}
static void put(int64_t age_ms, size_t len) { put_to(0, age_ms, len); }

static int32_t asked_partition;
static cnk_list_offsets_part asked;
static cnk_list_offsets list;
static void list_done(cnk_list_offsets *op) { (void)op, w.over = true; }
static void run_list(void) {
    asked = (cnk_list_offsets_part){.route.topic = {"t", 1},
                                    .route.partition = asked_partition,
                                    .leader_epoch = -1,
                                    .timestamp = CNK_OFFSET_EARLIEST};
    list = (cnk_list_offsets){.parts = &asked, .part_count = 1, .done = list_done};
    if (cnk_broker_list_offsets(cnk_broker_shard(w.broker, 0), &list) == CNK_DONE) w.over = true;
}
static int64_t start_of(int32_t partition) {
    asked_partition = partition;
    do_it(run_list);
    ck_assert_int_eq(asked.error, 0);
    return asked.offset;
}
static int64_t log_start(void) { return start_of(0); }

/* ---- tests -------------------------------------------------------------------------------------------------------- */

/* A record each hour for two days; a day is kept. In the log's files and in packs, and over all kinds of ends. */
START_TEST(test_age) {
    w.seal_after_ms = _i ? 1000 * 3600 * 4 : 0;
    again(1);
    set("retention.ms", "86400000");
    make_topic();
    int64_t stamps[48];
    for (int64_t n = 0; n < 48; n++) {
        stamps[n] = now_ms();
        put(0, 100);
        sim_world_run(w.sim, HOURS(1));
        if (n % 9 == 8) again(1 + (unsigned)n % 3);
    }
    int64_t start = log_start();
    ck_assert_int_gt(start, 0);
    ck_assert_int_gt(now_ms() - stamps[start - 1], DAY);
    ck_assert_int_lt(now_ms() - stamps[start],
                     DAY + 3 * HOUR); /* it moves in steps of an hour, and after a start there may be one of doubt */
    again(2);
    ck_assert_int_ge(log_start(), start - 2); /* a cut that was not durable may be back */
    sim_world_run(w.sim, DAYS(2));
    ck_assert_int_eq(log_start(), 48);
}
END_TEST

/* The default is a week; without `delete` and with -1 records stay for ever. */
START_TEST(test_policies) {
    static const struct {
        const char *name, *value;
        int64_t start;
    } rows[] = {{"retention.ms", "604800000", 1},
                {"retention.ms", "-1", 0},
                {"cleanup.policy", "compact", 0},
                {"cleanup.policy", "compact,delete", 1}};
    if (_i > 0) set(rows[_i].name, rows[_i].value);
    make_topic();
    put(0, 10);
    sim_world_run(w.sim, DAYS(6));
    ck_assert_int_eq(log_start(), 0);
    sim_world_run(w.sim, DAYS(3));
    ck_assert_int_eq(log_start(), rows[_i].start);
    ck_assert_str_eq(w.notice, rows[_i].start ? "retention deletes 1 offsets of topic t" : "");
}
END_TEST

/* At least so many bytes stay, and not a batch more than that takes. */
START_TEST(test_size) {
    w.seal_after_ms = _i ? 1000 * 3600 : 0;
    again(1);
    set("retention.bytes", "50000");
    set("retention.ms", "-1");
    make_topic();
    for (int64_t n = 0; n < 100; n++) {
        put(0, 5000);
        if (n % 20 == 19) sim_world_run(w.sim, HOURS(2));
    }
    ck_assert_int_eq(log_start(), 100 - 10); /* ten batches of some more than 5,000 bytes */
    again(1);
    sim_world_run(w.sim, HOURS(3));
    ck_assert_int_eq(log_start(), 100 - 10);
}
END_TEST

START_TEST(test_changes_count_at_once) {
    make_topic();
    put(10 * HOUR, 10);
    put(0, 10);
    sim_world_run(w.sim, HOURS(1));
    set("retention.ms", "18000000"); /* five hours */
    alter_topic();
    sim_world_run(w.sim, HOURS(1) / 60);
    ck_assert_int_eq(log_start(), 1);
    ck_assert_ptr_nonnull(strstr(w.notice, "retention deletes 1 offsets of topic t"));
    set("retention.ms", "-1");
    alter_topic();
    sim_world_run(w.sim, DAYS(100));
    ck_assert_int_eq(log_start(), 1);
}
END_TEST

static uint64_t usable_bytes;

static int on_space(void *arg, uint64_t *ret_total_bytes, uint64_t *ret_usable_bytes) {
    (void)arg;
    *ret_total_bytes = UINT64_C(100) << 30;
    *ret_usable_bytes = usable_bytes;
    return 0;
}

/* A grace ends after the check interval, or when the disk gets short of room. */
START_TEST(test_grace) {
    usable_bytes = UINT64_C(50) << 30;
    w.options.graces = true;
    w.options.grace_ms = DAY;
    w.options.space = on_space;
    again(1);
    set("cleanup.policy", "compact");
    make_topic();
    put(10 * DAY, 10);
    put(0, 10);
    set("cleanup.policy", "delete");
    alter_topic();
    sim_world_run(w.sim, 200 * SIM_SECOND);
    ck_assert_ptr_nonnull(strstr(w.notice, "chronik-ctl config set t cleanup.policy=compact"));
    ck_assert_msg(log_start() == 0, "LOST within the grace");
    if (_i) usable_bytes = 0;
    sim_world_run(w.sim, (_i ? 10 : 110) * SIM_SECOND);
    ck_assert_int_eq(log_start(), 1);
}
END_TEST

static void start_with(const char *retention_ms, unsigned shards) {
    static cnk_broker_config_row row = {.name = "log.retention.ms", .set = true};

    down(true);
    row.value = retention_ms;
    w.options.configs = &row;
    w.options.config_count = 1;
    w.options.graces = true;
    w.options.grace_ms = DAY;
    boot(shards);
}

/* The deadline stays where it is through stops, kills and checkpoints. */
START_TEST(test_grace_after_a_start) {
    start_with("-1", 1);
    make_topic();
    put(10 * DAY, 10);
    start_with("86400000", 2);

    for (unsigned hour = 1; hour < 24; hour++) {
        for (int n = 0; n < 5; n++) put_to(1, 0, 10000);
        sim_world_run(w.sim, HOURS(1));
        ck_assert_msg(log_start() == 0, "LOST after %u hours", hour);

        down(hour % 2);
        sim_disk_crash(w.disk, SIM_CRASH_PROCESS);
        boot(1 + hour % 3);
    }

    sim_world_run(w.sim, HOURS(2));
    ck_assert_int_eq(log_start(), 1);
}
END_TEST

/* A broker's retention of 0 deletes only for disk space, and the oldest records of all shards first. */
START_TEST(test_retention_of_zero) {
    usable_bytes = UINT64_C(50) << 30;
    w.options.space = on_space;
    start_with("0", 2);
    make_topic();
    put(30 * DAY, 10);
    put(DAY, 10);
    put_to(1, 10 * DAY, 10);

    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(log_start() + start_of(1), 0);

    usable_bytes = 0;
    for (int s = 0; s < 60 && log_start() == 0; s++) sim_world_run(w.sim, SIM_SECOND);
    usable_bytes = UINT64_C(50) << 30;

    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(log_start(), 1);
    ck_assert_int_eq(start_of(1), 0);
}
END_TEST

/* Without a timestamp a record is as old as the broker's clock said when it came. */
START_TEST(test_no_timestamps) {
    set("retention.ms", "86400000");
    make_topic();
    for (int n = 0; n < 10; n++) put(-1, 10);
    sim_world_run(w.sim, HOURS(20));
    ck_assert_int_eq(log_start(), 0);
    sim_world_run(w.sim, HOURS(8));
    ck_assert_int_eq(log_start(), 10);
}
END_TEST

/* Retentions that are short beside the time between two rounds are kept to, of new topics, too, and after a start. */
START_TEST(test_short) {
    int64_t stamps[200];
    w.options.retention_check_ms = DAY;
    again(1);
    set("retention.ms", "60000");
    make_topic();
    for (int64_t n = 0; n < 200; n++) {
        stamps[n] = now_ms();
        put(0, 10);
        if (n == 100) again(2);
        sim_world_run(w.sim, 5 * SIM_SECOND);
        if (n % 50 < 20) continue;
        const int64_t start = log_start();
        ck_assert_int_gt(now_ms() - stamps[start - 1], 60000);
        ck_assert_int_lt(now_ms() - stamps[start], 60000 + 15000);
    }
}
END_TEST

/* The first round finds that what it needs is not in force yet. All partitions have their turn when it is. */
START_TEST(test_first_round) {
    w.seal_after_ms = 1000;
    w.options.retention_check_ms = 30 * DAY;
    again(1);
    set("retention.ms", "604800000");
    partition_count = 100; /* so that the search takes longer than the feature does */
    make_topic();
    for (int32_t n = 0; n < partition_count; n++) put_to(n, 10 * DAY, 10), put_to(n, 0, 10);
    sim_world_run(w.sim, 10 * SIM_SECOND);
    again(1);
    sim_world_run(w.sim, HOURS(1));
    for (int32_t n = 0; n < partition_count; n++) ck_assert_int_eq(start_of(n), 1);
    partition_count = PARTITIONS;
}
END_TEST

/* Somebody sets the clock to a wrong year, and back: nothing has gone. */
START_TEST(test_clock) {
    make_topic();
    for (int n = 0; n < 10; n++) put(0, 10);
    sim_world_run(w.sim, HOURS(2));
    sim_world_wall_jump(w.sim, 10 * 365 * DAY);
    sim_world_run(w.sim, HOURS(1) / 2);
    ck_assert_ptr_nonnull(strstr(w.notice, "clock"));
    sim_world_wall_jump(w.sim, -10 * 365 * DAY);
    sim_world_run(w.sim, DAYS(2));
    ck_assert_int_eq(log_start(), 0);
    down(true); /* a start at which the clock is far from its last reading */
    w.leap_ms = 10 * 365 * DAY;
    boot(1);
    sim_world_run(w.sim, HOURS(1) / 2);
    ck_assert_int_eq(log_start(), 0);
}
END_TEST

/* Producers' timestamps say nothing about the broker's clock: one in microseconds, or only old ones. */
START_TEST(test_timestamps_pause_nothing) {
    set("retention.ms", "86400000");
    set("message.timestamp.after.max.ms", "9223372036854775807");
    make_topic();
    sim_world_run(w.sim, HOURS(3)); /* the reading of the first start is old now */
    put_stamped(1, _i ? now_ms() * 1000 : now_ms() - 2 * HOUR, 10);
    down(true);
    boot(1 + 2 * (unsigned)_i);
    put(2 * DAY, 10);
    sim_world_run(w.sim, HOURS(1) / 6);
    ck_assert_ptr_null(strstr(w.notice, "clock"));
    ck_assert_int_eq(log_start(), 1);
}
END_TEST

/* A start with a leapt clock: the log says so, sizes still count, and another start does not end the pause. */
START_TEST(test_pause_after_a_start) {
    set("retention.ms", "86400000");
    set("retention.bytes", "20000");
    make_topic();
    put_to(1, 0, 10);
    down(true);
    w.leap_ms = 365 * DAY;
    boot(3);
    sim_world_run(w.sim, 40 * SIM_SECOND);
    ck_assert_ptr_nonnull(strstr(w.notice, "retention will delete 1 offsets of topic t in 60 minutes"));
    for (int n = 0; n < 10; n++) put(0, 10000);
    sim_world_run(w.sim, HOURS(1) / 4);
    ck_assert_int_eq(log_start(), 8);
    ck_assert_msg(start_of(1) == 0, "LOST: a record expired by a clock that may be wrong");
    down(true);
    w.leap_ms = 365 * DAY;
    boot(2);
    ck_assert_ptr_nonnull(strstr(w.notice, "before the last stop"));
    sim_world_run(w.sim, HOURS(1) / 2);
    ck_assert_msg(start_of(1) == 0, "LOST: a start ended the pause");
    sim_world_run(w.sim, HOURS(1) / 2);
    ck_assert_int_eq(start_of(1), 1);
}
END_TEST

/* The first start after an earlier release: one partition with a recent record vouches for the clock. */
START_TEST(test_start_without_a_reading) {
    set("message.timestamp.after.max.ms", "9223372036854775807");
    make_topic();
    put_stamped(1, now_ms() * 1000, 10);
    put_to(2, _i ? 2 * HOUR : 0, 10);
    down(true);
    w.options.data_dir = "packs"; /* which has no reading */
    boot(2);
    ck_assert_int_eq(strstr(w.notice, "newest records") != NULL, _i);
    put(7 * DAY + HOUR, 10);
    sim_world_run(w.sim, HOURS(1) / 6);
    ck_assert_int_eq(log_start(), _i ? 0 : 1);
}
END_TEST

static void run_cut_then_refuse(void) {
    run_cut();
    refuse_all(cnk_broker_shard(w.broker, 0), CHRONIK_ENOTLEADER);
}

/* Where the metadata and the partitions refuse, records go later. */
START_TEST(test_refused) {
    set("retention.ms", "86400000");
    make_topic();
    for (int n = 0; n < 10; n++) put(0, 10);
    refuse(CHRONIK_ENOTLEADER);
    sim_world_run(w.sim, DAYS(2));
    ck_assert_int_eq(log_start(), 0);
    ck_assert_int_eq(w.notice[0], 0);
    refuse(0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_int_eq(log_start(), 10);
    for (int n = 0; n < 10; n++) put(0, 10);
    refuse(CHRONIK_ENOTLEADER);
    sim_world_run(w.sim, DAYS(2));
    ck_assert_int_eq(log_start(), 10);
    refuse(0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_int_eq(log_start(), 20);
}
END_TEST

/* Who cuts a log is told, unless it was proposed before: then it goes through. */
START_TEST(test_cut_refused) {
    set("retention.ms", "86400000");
    make_topic();
    put(2 * DAY, 10);
    for (int n = 0; n < 3; n++) put(0, 10);
    sim_world_run(w.sim, HOURS(2)); /* one has expired, so cuts are entries from here on */
    ck_assert_int_eq(log_start(), 1);
    refuse(CHRONIK_ENOTLEADER);
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 2};
    do_it(run_cut);
    ck_assert_int_eq(cut_part.error, CHRONIK_ENOTLEADER);
    ck_assert_int_eq(log_start(), 1);
    refuse(0);
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 2};
    do_it(run_cut_then_refuse);
    ck_assert_int_eq(cut_part.error, 0);
    ck_assert_int_eq(cut_part.low_watermark, 2);
    ck_assert_int_eq(log_start(), 2);
}
END_TEST

static Suite *suite(void) {
    Suite *s = suite_create("broker: records expire");
    TCase *tc = tcase_create("retention");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_loop_test(tc, test_age, 0, 2);
    tcase_add_loop_test(tc, test_policies, 0, 4);
    tcase_add_loop_test(tc, test_size, 0, 2);
    tcase_add_test(tc, test_changes_count_at_once);
    tcase_add_loop_test(tc, test_grace, 0, 2);
    tcase_add_test(tc, test_grace_after_a_start);
    tcase_add_test(tc, test_retention_of_zero);
    tcase_add_test(tc, test_no_timestamps);
    tcase_add_test(tc, test_short);
    tcase_add_test(tc, test_first_round);
    tcase_add_test(tc, test_clock);
    tcase_add_loop_test(tc, test_timestamps_pause_nothing, 0, 2);
    tcase_add_test(tc, test_pause_after_a_start);
    tcase_add_loop_test(tc, test_start_without_a_reading, 0, 2);
    tcase_add_test(tc, test_refused);
    tcase_add_test(tc, test_cut_refused);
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

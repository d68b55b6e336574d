/* The conditions that the broker's own callers put on a batch: an expected end (E13), a first sequence (E10), and a
 * leader epoch. sim_cluster tests them while leaders change. */
#include "broker_sim.h"

enum { PARTS_MAX = 3 };

static cnk_produce_part parts[PARTS_MAX];
static cnk_writer batches[PARTS_MAX];
static size_t part_count;

static void setup(void) {
    world_new();
    boot(1);
    make_topic();
    produce = (cnk_produce){
        .acks = -1, .timeout_ms = 60000, .version = CNK_PRODUCE_VERSION_INTERNAL, .parts = parts, .done = produce_done};
}

/* One record; -1: no sequence, or no expected end. */
static void add(int32_t sequence, int64_t expected_end) {
    const cnk_record_spec r = {.timestamp = now_ms(), .value = "v", .value_len = 1};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    if (sequence >= 0) cnk_batch_builder_producer(&b, 7, 0, sequence);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    batches[part_count] = bytes;
    parts[part_count++] = (cnk_produce_part){.route.topic = {"t", 1},
                                             .data = bytes.data,
                                             .len = (uint32_t)bytes.len,
                                             .compares = expected_end >= 0,
                                             .expected_end = expected_end};
}

static void run_parts(void) {
    produce.part_count = part_count;
    const int rc = cnk_broker_produce(cnk_broker_shard(w.broker, 0), &produce);
    ck_assert_int_ge(rc, 0);
    w.over = rc == CNK_DONE;
}

static void send_parts(void) {
    do_it(run_parts);
    while (part_count > 0) cnk_writer_free(&batches[--part_count]);
}

START_TEST(test_uncommitted_batches_count_for_the_end) {
    add(-1, 0);
    add(-1, _i ? 0 : 2);
    add(-1, 1);
    send_parts();
    ck_assert_int_eq(parts[0].base_offset, 0);
    ck_assert_int_eq(parts[1].error, CHRONIK_ECONFLICT);
    ck_assert_int_eq(parts[1].end_offset, 1);
    ck_assert_int_eq(parts[2].base_offset, 1);
}
END_TEST

START_TEST(test_a_retry_does_not_conflict_with_itself) {
    add(0, 0);
    add(-1, -1);
    add(0, 0);
    send_parts();
    ck_assert_int_eq(parts[2].error, 0);
    ck_assert_int_eq(parts[2].base_offset, 0);
}
END_TEST

START_TEST(test_a_damaged_batch_is_no_conflict) {
    add(-1, 5);
    batches[0].data[batches[0].len - 2] ^= 1;
    send_parts();
    ck_assert_int_eq(parts[0].error, CHRONIK_ECORRUPTMESSAGE);
}
END_TEST

START_TEST(test_a_forwarding_producer_begins_with_sequence_0) {
    produce.forwarded = produce.sequenced = true;
    add(1, -1);
    add(0, -1);
    add(1, -1);
    send_parts();
    ck_assert_int_eq(parts[0].error, CHRONIK_EUNKNOWNPRODUCER);
    ck_assert_int_eq(parts[1].base_offset, 0);
    ck_assert_int_eq(parts[2].base_offset, 1);
}
END_TEST

START_TEST(test_a_batch_for_another_leader_epoch_is_refused) {
    add(-1, -1);
    parts[0].pinned = true;
    parts[0].leader_epoch = 1000;
    send_parts();
    ck_assert_int_eq(parts[0].error, CHRONIK_ENOTLEADER);
    const int32_t epoch = parts[0].route.leader.epoch;
    add(-1, -1);
    parts[0].pinned = true;
    parts[0].leader_epoch = epoch;
    send_parts();
    ck_assert_int_eq(parts[0].base_offset, 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker: conditions on a batch");
    TCase *tc = tcase_create("compare");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_loop_test(tc, test_uncommitted_batches_count_for_the_end, 0, 2);
    tcase_add_test(tc, test_a_retry_does_not_conflict_with_itself);
    tcase_add_test(tc, test_a_damaged_batch_is_no_conflict);
    tcase_add_test(tc, test_a_forwarding_producer_begins_with_sequence_0);
    tcase_add_test(tc, test_a_batch_for_another_leader_epoch_is_refused);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

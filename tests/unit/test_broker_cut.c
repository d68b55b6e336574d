/* Batches whose entries are cut off, or whose replica leaves, before they are committed. ENOTLEADER tells a caller in this process that
 * its batch is not in the log, so it must not be said while another leader may still commit the batch.
 *
 * Only five voters can bring a cut entry back (Raft, figure 8). Here the produce is told of a cut, and the entry stays in the log. */
#include "broker/shard/shard.h"
#include "broker/request/produce.h"
#include "broker_sim.h"

static cnk_partition *partition;

static void setup(void) {
    world_new();
    boot(1);
    make_topic();
    const cnk_record_spec r = {.timestamp = now_ms(), .value = "v", .value_len = 1};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){.route.topic = {"t", 1}, .data = bytes.data, .len = (uint32_t)bytes.len};
    produce = (cnk_produce){.acks = -1,
                            .timeout_ms = 60000,
                            .version = CNK_PRODUCE_VERSION_INTERNAL,
                            .parts = &part,
                            .part_count = 1,
                            .done = produce_done};
}

static void end(void) {
    cnk_writer_free(&bytes);
    teardown();
}

static void run_appended(void) {
    cnk_shard *shard = cnk_broker_shard(w.broker, 0);
    ck_assert_int_eq(cnk_broker_produce(shard, &produce), CNK_PENDING);
    partition = cnk_shard_partition(shard, part.route.stream);
    ck_assert_uint_gt(part.index, cnk_replica_commit_index(partition->replica));
}

static void run_cut_off(void) {
    run_appended();
    cnk_produce_truncated(partition, part.index - 1);
}

START_TEST(test_a_cut_batch_that_comes_back_is_acknowledged) {
    do_it(run_cut_off);
    ck_assert_msg(part.error == 0, "DOUBLED: %s, though the batch is committed", chronik_error_name(part.error));
    ck_assert_int_eq(part.base_offset, 0);
}
END_TEST

static uint64_t further; /* the batch's index lies so far behind the entry that is committed next */

/* The entry that is committed next stands for a later leader's. */
static void run_replaced(void) {
    run_cut_off();
    part.term--;
    part.index += further;
}

START_TEST(test_a_commit_of_a_later_term_refuses_it) {
    further = (uint64_t)_i;
    do_it(run_replaced);
    ck_assert_int_eq(part.error, CHRONIK_ENOTLEADER);
}
END_TEST

static void run_further(void) {
    run_cut_off();
    part.index++;
}

START_TEST(test_a_commit_of_its_own_term_before_it_decides_nothing) {
    do_it(run_further);
    ck_assert_int_eq(part.error, CHRONIK_ETIMEDOUT);
}
END_TEST

static bool is_cut;

static void run_left(void) {
    (is_cut ? run_cut_off : run_appended)();
    cnk_produce_gone(partition, CHRONIK_ENOTLEADER);
}

START_TEST(test_a_replica_that_leaves_keeps_the_outcome_open) {
    produce.certain = _i & 1;
    is_cut = _i & 2;
    do_it(run_left);
    ck_assert_int_eq(part.error, produce.certain ? CHRONIK_ESTORAGE : CHRONIK_ETIMEDOUT);
}
END_TEST

START_TEST(test_a_kafka_client_is_sent_elsewhere_at_once) {
    produce.version = 11;
    do_it(run_cut_off);
    ck_assert_int_eq(part.error, CHRONIK_ENOTLEADER);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker: batches that are cut off");
    TCase *tc = tcase_create("cut");
    tcase_add_checked_fixture(tc, setup, end);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_cut_batch_that_comes_back_is_acknowledged);
    tcase_add_loop_test(tc, test_a_commit_of_a_later_term_refuses_it, 0, 2);
    tcase_add_test(tc, test_a_commit_of_its_own_term_before_it_decides_nothing);
    tcase_add_loop_test(tc, test_a_replica_that_leaves_keeps_the_outcome_open, 0, 4);
    tcase_add_test(tc, test_a_kafka_client_is_sent_elsewhere_at_once);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

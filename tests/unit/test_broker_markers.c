/* A partition refuses a marker of an older epoch. The coordinator may complete its transaction only if none is open there. */
#include "broker/shard/shard.h"
#include "broker/request/markers.h"
#include "broker_sim.h"

enum { PRODUCER = 7, EPOCH = 5 };

static const cnk_txn_partition where = {.topic = {"t", 1}};
static cnk_marker marker;
static int outcome;

static void run_begin(void) {
    cnk_shard *shard = cnk_broker_shard(w.broker, 0);
    const cnk_partition *p =
        cnk_shard_partition(shard, cnk_meta_topic_by_name(cnk_shard_image(shard), "t", 1)->partitions[0].stream);
    cnk_replica_place place;
    cnk_batch batch;
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    ck_assert_int_eq(cnk_replica_propose_batch(p->replica, &batch, -1, true, &place), 0);
    w.over = true;
}

static void setup(void) {
    world_new();
    boot(1);
    make_topic();
    const cnk_record_spec r = {.timestamp = now_ms(), .value = "v", .value_len = 1};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, PRODUCER, EPOCH, 0);
    b.attributes = CNK_BATCH_TRANSACTIONAL;
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    do_it(run_begin);
    cnk_writer_free(&bytes);
}

static void on_marked(void *arg, int code) {
    (void)arg;
    outcome = code;
    w.over = true;
}

static void run_mark(void) {
    cnk_coord_marks *marks;
    ck_assert_int_eq(
        cnk_request_markers_send(cnk_broker_shard(w.broker, 0), &marker, &where, 1, on_marked, NULL, &marks), 0);
}

static void on_written(cnk_write_marker *op) { (void)op, w.over = true; }

static void run_write(void) {
    static cnk_write_marker op;
    op = (cnk_write_marker){.marker = marker, .partitions = &where, .errors = &outcome, .count = 1, .done = on_written};
    ck_assert_int_eq(cnk_broker_write_marker(cnk_broker_shard(w.broker, 0), &op), CNK_PENDING);
}

static int mark(void (*run)(void), int16_t epoch) {
    marker = (cnk_marker){.producer_id = PRODUCER, .producer_epoch = epoch, .commit = true};
    do_it(run);
    return outcome;
}

START_TEST(test_a_refusal_ends_nothing_while_a_transaction_is_open) {
    ck_assert_msg(mark(run_mark, EPOCH - 1) == CHRONIK_ETXNSTATE, "LOST: the coordinator would complete it");
    ck_assert_ptr_nonnull(strstr(w.notice, "partition 0 of topic t refuses a marker of producer 7"));
    ck_assert_int_eq(mark(run_write, EPOCH - 1), CHRONIK_EPRODUCEREPOCH); /* WriteTxnMarkers */
    ck_assert_int_eq(mark(run_write, EPOCH), 0);
    ck_assert_int_eq(mark(run_mark, EPOCH - 1), 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker: markers");
    TCase *tc = tcase_create("markers");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_refusal_ends_nothing_while_a_transaction_is_open);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

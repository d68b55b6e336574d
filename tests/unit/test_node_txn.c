/* What a program reads in its own process of transactions that Kafka clients make: records come once they are committed, and aborted
 * ones never. */
#include <check.h>
#include <unistd.h>

#include "kafka_txn.h"
#include "node_host.h"

static chronik_node *node;
static wire w;
static const char *const here[] = {"advertised.addr", "kafka.test:19092", NULL};

static void setup(void) {
    static const char *const settings[] = {"shards", "2", NULL};
    char dir[128];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    ck_assert_msg(chronik_node_open(dir, settings, NULL, &err, &node) == 0, "%s", err.text);
    ck_assert_int_eq(wire_open(&w, node, false, here, &err), 0);
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = 1;
    ck_assert_int_eq(chronik_topic_create_sync(node, "t", &o, &err), 0);
}

static void teardown(void) {
    wire_close(&w);
    chronik_node_free(node);
    root_remove();
}

/* ---- a reader ------------------------------------------------------------------------------------------------------- */

static int64_t next;

/* The first letters of all that a fetch from the offset gives. */
static const char *fetched(int64_t offset) {
    static char letters[32];
    chronik_fetch_options o = CHRONIK_FETCH_OPTIONS_INIT;
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *event;
    size_t n = 0;
    o.max_wait_ms = 0;
    ck_assert_msg(chronik_fetch_sync(node, "t", 0, offset, &o, &err, &event) == 0, "%s", err.text);
    while (chronik_event_record(event, &r) == 1) letters[n++] = *(const char *)r.value;
    next = chronik_event_next_offset(event);
    letters[n] = 0;
    chronik_event_free(event);
    return letters;
}

START_TEST(records_come_once_they_are_committed) {
    txn_producer a = txn_begin(&w, "a", "t"), b = txn_begin(&w, "b", "t"), c = txn_begin(&w, "c", "t");
    txn_produce(&w, &a, "a0");
    txn_produce(&w, &b, "b0");
    ck_assert_str_eq(fetched(0), "");
    ck_assert_int_eq(next, 0);
    txn_produce(&w, &a, "a1");
    txn_end(&w, &a, true);
    ck_assert_str_eq(fetched(0), "a");
    ck_assert_int_eq(next, 1); /* b is open */
    txn_end(&w, &b, false);
    ck_assert_str_eq(fetched(0), "aa");
    ck_assert_int_eq(next, 5); /* behind both markers */
    b = txn_begin(&w, "b", "t");
    txn_produce(&w, &b, "B");
    txn_produce(&w, &c, "c");
    txn_end(&w, &b, true); /* the same producer, committed: not passed over for what it has aborted */
    txn_end(&w, &c, true);
    ck_assert_str_eq(fetched(0), "aaBc");
    ck_assert_str_eq(fetched(1), "aBc");
}
END_TEST

START_TEST(a_consumer_reads_up_to_what_is_decided) {
    txn_producer a = txn_begin(&w, "a", "t"), b = txn_begin(&w, "b", "t");
    chronik_consumer *consumer;
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *event = NULL;
    int records = 0;
    for (int i = 0; i < 20; i++) txn_produce(&w, &a, "a");
    txn_end(&w, &a, false);
    a = txn_begin(&w, "a", "t");
    for (int i = 0; i < 20; i++) txn_produce(&w, &a, "A");
    txn_end(&w, &a, true);
    txn_produce(&w, &b, "b");
    ck_assert_msg(chronik_consumer_new(node, NULL, NULL, &err, &consumer) == 0, "%s", err.text);
    ck_assert_int_eq(chronik_consumer_subscribe(consumer, "t", 0, CHRONIK_OFFSET_START, &err), 0);
    while (chronik_consumer_poll_sync(consumer, CHRONIK_UNTIL_END, &err, &event) == 1) {
        while (chronik_event_record(event, &r) == 1) {
            ck_assert_int_eq(*(const char *)r.value, 'A');
            records++;
        }
        chronik_event_free(event);
    }
    ck_assert_int_eq(records, 20);
    chronik_consumer_free(consumer);
}
END_TEST

/* ---- epochs ----------------------------------------------------------------------------------------------------------- */

START_TEST(a_late_batch_does_not_fence_the_one_behind_it) {
    cnk_writer frames;
    txn_producer late = txn_begin(&w, "a", "t");
    txn_end(&w, &late, false);
    txn_producer next_one = txn_begin(&w, "a", "t");
    cnk_writer_growing(&frames, 0);
    txn_produce_frame(&frames, &late, "l");
    txn_produce_frame(&frames, &next_one, "n");
    ck_assert(wire_put(&w, frames.data, frames.len));
    cnk_writer_free(&frames);
    ck_assert_int_eq(txn_produced(&w), 47); /* INVALID_PRODUCER_EPOCH */
    ck_assert_int_eq(txn_produced(&w), 0);
    txn_end(&w, &next_one, true);
    ck_assert_str_eq(fetched(0), "n");
}
END_TEST

/* Its EndTxn looks like one that is repeated, since version 5 raises the epoch. */
START_TEST(a_fenced_producer_is_not_told_the_epoch_of_an_older_client) {
    const txn_producer fenced = txn_begin(&w, "a", "t");
    txn_end(&w, &fenced, true);
    const txn_producer older = txn_begin(&w, "a", "t");
    const cnk_end_txn_request in = {CNK_KAFKA_STRING("a"), fenced.pid, fenced.epoch, true};
    cnk_end_txn_response out;
    ck_assert_int_eq(older.epoch, fenced.epoch + 1);
    txn_end(&w, &older, true);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_END_TXN, 5, &in, &out));
    ck_assert_int_eq(out.error_code, 90); /* PRODUCER_FENCED */
}
END_TEST

int main(void) {
    Suite *s = suite_create("transactions in a program");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, records_come_once_they_are_committed);
    tcase_add_test(t, a_consumer_reads_up_to_what_is_decided);
    tcase_add_test(t, a_late_batch_does_not_fence_the_one_behind_it);
    tcase_add_test(t, a_fenced_producer_is_not_told_the_epoch_of_an_older_client);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

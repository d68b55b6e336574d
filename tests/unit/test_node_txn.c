/* What a program reads in its own process of transactions that Kafka clients make: records come once they are committed, and aborted
 * ones never. */
#include <check.h>
#include <unistd.h>

#include <chronik/producer.h>

#include "broker/coord/txn.h"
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

/* The client takes over an id that the library's producer has had. */
START_TEST(a_clients_transaction_outlives_a_restart) {
    char dir[128];
    chronik_producer *own = NULL;
    ck_assert_int_eq(chronik_producer_new(node, "a", NULL, NULL, &err, &own), 0);
    ck_assert_int_eq(chronik_producer_start_sync(own, &err, &(int64_t){0}), 0);
    chronik_producer_free(own);
    txn_producer a = txn_begin(&w, "a", "t");
    txn_produce(&w, &a, "a");
    wire_close(&w);
    chronik_node_free(node);
    snprintf(dir, sizeof dir, "%s/data", root);
    ck_assert_msg(chronik_node_open(dir, NULL, NULL, &err, &node) == 0, "%s", err.text);
    ck_assert_int_eq(wire_open(&w, node, false, here, &err), 0);
    ck_assert_str_eq(fetched(0), "");
    txn_end(&w, &a, true);
    ck_assert_str_eq(fetched(0), "a");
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

#ifdef CNK_TEST_HOOKS
/* ---- the last epoch ------------------------------------------------------------------------------------------------- */

/* A producer whose open transaction has this epoch and a record. */
static txn_producer begin_at(int16_t epoch, const char *value) {
    cnk_coord_first_epoch = epoch;
    txn_producer p = txn_begin(&w, "a", "t");
    cnk_coord_first_epoch = 0;
    ck_assert_int_eq(p.epoch, epoch);
    txn_produce(&w, &p, value);
    return p;
}

/* On success the producer goes on with the id and the epoch of the answer. */
static int end_bumping(txn_producer *p, bool commit) {
    const cnk_end_txn_request in = {CNK_KAFKA_STRING("a"), p->pid, p->epoch, commit};
    cnk_end_txn_response out;
    do ck_assert(wire_ask(&w, CNK_KAFKA_API_END_TXN, 5, &in, &out));
    while (txn_passing(out.error_code));
    if (out.error_code == 0) *p = (txn_producer){"a", "t", out.producer_id, out.producer_epoch, 0};
    return out.error_code;
}

/* KIP-360: the producer names its id and epoch. */
static txn_producer init_again(const txn_producer *p) {
    cnk_init_producer_id_request in;
    cnk_init_producer_id_response out;
    cnk_kafka_defaults(cnk_init_producer_id_request_message.root, &in);
    in.transactional_id = cnk_kafka_string_of(p->id);
    in.transaction_timeout_ms = 60000;
    in.producer_id = p->pid;
    in.producer_epoch = p->epoch;
    do ck_assert(wire_ask(&w, CNK_KAFKA_API_INIT_PRODUCER_ID, 4, &in, &out));
    while (txn_passing(out.error_code));
    ck_assert_int_eq(out.error_code, 0);
    return (txn_producer){"a", "t", out.producer_id, out.producer_epoch, 0};
}

START_TEST(a_producer_that_begins_anew_in_its_last_epoch_gets_a_new_id) {
    const txn_producer old = begin_at(CNK_TXN_EPOCH_LAST, "o");
    const txn_producer first = init_again(&old), repeated = init_again(&old);
    ck_assert(first.pid != old.pid && first.epoch == 0);
    ck_assert(repeated.pid == first.pid && repeated.epoch == 0);
}
END_TEST

START_TEST(a_producer_that_is_fenced_in_its_last_epoch_is_not_told_of_a_commit) {
    txn_producer fenced = begin_at(CNK_TXN_EPOCH_LAST, "f"), older = txn_begin(&w, "a", "t");
    ck_assert(older.pid != fenced.pid && older.epoch == 0);
    txn_produce(&w, &older, "o");
    txn_end(&w, &older, true);
    ck_assert_msg(end_bumping(&fenced, true) == 90, "LOST: the commit of an aborted transaction is acknowledged");
    ck_assert_str_eq(fetched(0), "o");
}
END_TEST

/* Earlier releases gave out 32,767 (1). */
START_TEST(a_commit_in_the_last_epoch_is_read) {
    const txn_producer old = begin_at((int16_t)(CNK_TXN_EPOCH_LAST + _i), "c");
    txn_producer first = old, repeated = old;
    ck_assert_int_eq(end_bumping(&first, true), 0);
    ck_assert_int_eq(end_bumping(&repeated, true), 0); /* answered once the markers are written */
    ck_assert(first.pid != old.pid && first.epoch == 0);
    ck_assert(repeated.pid == first.pid && repeated.epoch == 0);
    ck_assert_msg(strcmp(fetched(0), "c") == 0, "LOST: the commit was acknowledged");
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("transactions in a program");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, records_come_once_they_are_committed);
    tcase_add_test(t, a_clients_transaction_outlives_a_restart);
    tcase_add_test(t, a_consumer_reads_up_to_what_is_decided);
    tcase_add_test(t, a_late_batch_does_not_fence_the_one_behind_it);
    tcase_add_test(t, a_fenced_producer_is_not_told_the_epoch_of_an_older_client);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, a_producer_that_begins_anew_in_its_last_epoch_gets_a_new_id);
    tcase_add_test(t, a_producer_that_is_fenced_in_its_last_epoch_is_not_told_of_a_commit);
    tcase_add_loop_test(t, a_commit_in_the_last_epoch_is_read, 0, 2);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

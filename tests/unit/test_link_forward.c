/* Forwarding: its pure parts, and an edge with its target in one process. tests/links/test_forward.py has the faults. */
#include <chronik/link.h>

#include "links/link/forward_chunk.h"
#include "links/link/forward_line.h"
#include "links/link/forward_pace.h"
#include "links/link/receipt.h"
#include "platform/codec/codec.h"
#include "unit/node_host.h"

enum { RECORDS = 300, PATIENCE_MS = 60000, HASH_DIGITS = 11, ORIGIN_BYTES = 32 };

/* ---- pure parts ----------------------------------------------------------------------------------------------------- */

/* Appends a batch whose records have the key "foobar" at even offsets, and none at odd ones. */
static void append_batch(cnk_writer *log, int64_t base, int count) {
    static const char value[100];
    const size_t at = log->len;
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (int64_t i = base; i < base + count; i++) {
        const cnk_record_spec r = {i, i % 2 ? NULL : "foobar", value, 6, sizeof value, NULL, 0};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    ck_assert_int_eq(cnk_batch_builder_finish(&b, log), 0);
    cnk_batch_place(log->data + at, base, 0);
    cnk_batch_builder_free(&b);
}

static int build_from(const cnk_writer *log, int64_t from, cnk_forward_build *ret_build) {
    static const int64_t left_out[] = {20};
    const struct iovec slice = {log->data, log->len};
    cnk_log_batch_reader reader = {0};
    *ret_build = (cnk_forward_build){.origin = "e/",
                                     .partitions = 10,
                                     .home = 1,
                                     .by_key = true,
                                     .codec = CNK_CODEC_ZSTD,
                                     .chunk_bytes = 2000,
                                     .batch_bytes = 2000,
                                     .left_out = left_out,
                                     .left_out_count = 1};
    cnk_log_batch_reader_set(&reader, &slice, 1, from, INT64_MAX);
    const int rc = cnk_forward_chunks_build(ret_build, &reader);
    cnk_log_batch_reader_free(&reader);
    return rc;
}

static void check_batch(cnk_forward_batch *made) {
    cnk_batch batch;
    cnk_records records;
    cnk_record r;
    cnk_forward_batch_stamp(made, 7, 1, 0);
    ck_assert(cnk_batch_parse(made->data, made->len, &batch) == 0 && cnk_batch_crc_valid(&batch));
    ck_assert(batch.producer_id == 7 && cnk_records_open(&batch, 2000, &records) == 0);
    for (int32_t i = 0; i < made->count; i++) {
        char origin[ORIGIN_BYTES];
        cnk_record_header h;
        ck_assert(cnk_records_next(&records, &r) == 1 && r.timestamp == made->offsets[i]);
        cnk_reader headers = cnk_record_headers(&r);
        snprintf(origin, sizeof origin, "e/%d/", (int)r.timestamp);
        ck_assert(cnk_record_header_next(&headers, &h) == 1 &&
                  cnk_text_is((cnk_text){(const char *)h.value, (size_t)h.value_len - HASH_DIGITS}, origin));
        ck_assert_int_eq(made->partition, r.key ? 6 : 1); /* Java's hash of the key is -790332482 */
    }
    cnk_records_close(&records);
}

START_TEST(chunks_cover_the_log_up_to_damage) {
    cnk_forward_build build;
    cnk_writer log;
    int64_t next = 5;
    uint64_t records = 0;
    cnk_writer_growing(&log, 0);
    append_batch(&log, 0, 200);
    const size_t second = log.len;
    append_batch(&log, 200, 10);
    log.data[second + CNK_BATCH_HEADER_BYTES] ^= 1;
    while (build_from(&log, next, &build) == 0) {
        CNK_LIST_EACH (l, &build.chunks) {
            cnk_forward_chunk *chunk = CNK_CONTAINER(l, cnk_forward_chunk, node);
            ck_assert(chunk->from == next && chunk->plain_bytes <= 2000);
            for (size_t i = 0; i < chunk->batch_count; i++) check_batch(&chunk->batches[i]);
            next = chunk->to;
            records += chunk->records;
        }
        cnk_forward_chunks_free(&build.chunks);
    }
    ck_assert(next == 200 && records == 194 && build.damaged_end == 210);
    int rc = CHRONIK_ENOMEM;
    for (long n = 0; rc == CHRONIK_ENOMEM; n++) {
        cnk_mem_fail_at(n);
        rc = build_from(&log, 170, &build);
        cnk_mem_fail_at(-1);
        ck_assert(cnk_list_empty(&build.chunks) == (rc != 0));
    }
    ck_assert_int_eq(rc, 0);
    cnk_forward_chunks_free(&build.chunks);
    cnk_writer_free(&log);
}
END_TEST

/* Forwards the record from offset 9 of a batch that begins at `base`. */
static void origin_of(const cnk_record_spec *spec, int64_t base, char ret_origin[ORIGIN_BYTES]) {
    cnk_batch_builder b;
    cnk_writer log;
    cnk_forward_build build;
    cnk_batch batch;
    cnk_records records;
    cnk_record r;
    cnk_record_header h;
    cnk_writer_growing(&log, 0);
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (int64_t i = base; i < 9; i++) ck_assert_int_eq(cnk_batch_builder_add(&b, &(cnk_record_spec){0}), 0);
    ck_assert(cnk_batch_builder_add(&b, spec) == 0 && cnk_batch_builder_finish(&b, &log) == 0);
    cnk_batch_place(log.data, base, 0);
    ck_assert_int_eq(build_from(&log, 9, &build), 0);
    const cnk_forward_batch *made = CNK_CONTAINER(build.chunks.next, cnk_forward_chunk, node)->batches;
    ck_assert(cnk_batch_parse(made->data, made->len, &batch) == 0 && cnk_records_open(&batch, 2000, &records) == 0);
    ck_assert_int_eq(cnk_records_next(&records, &r), 1);
    for (cnk_reader headers = cnk_record_headers(&r); cnk_record_header_next(&headers, &h) == 1;)
        snprintf(ret_origin, ORIGIN_BYTES, "%.*s", h.value_len, (const char *)h.value);
    cnk_records_close(&records);
    cnk_forward_chunks_free(&build.chunks);
    cnk_batch_builder_free(&b);
    cnk_writer_free(&log);
}

START_TEST(an_origin_depends_on_each_field_and_on_no_batch) {
    const uint8_t *x = (const uint8_t *)"x", *y = (const uint8_t *)"y";
    const cnk_record_header headers[] = {{x, x, 1, 1}, {x, y, 1, 1}};
    const cnk_record_spec specs[] = {
        {1, "a", "b", 1, 1, headers, 1}, {1, "a", "b", 1, 1, headers + 1, 1}, {1, "a", "b", 1, 1, NULL, 0},
        {2, "a", "b", 1, 1, NULL, 0},    {1, "c", "b", 1, 1, NULL, 0},        {1, "a", "c", 1, 1, NULL, 0},
        {1, "ab", "", 2, 0, NULL, 0},    {1, "ab", NULL, 2, 0, NULL, 0},      {1, NULL, "ab", 0, 2, NULL, 0}};
    char origins[sizeof specs / sizeof *specs][ORIGIN_BYTES], again[ORIGIN_BYTES];
    for (size_t i = 0; i < sizeof specs / sizeof *specs; i++) {
        origin_of(&specs[i], 9, origins[i]);
        origin_of(&specs[i], 3, again);
        ck_assert_str_eq(origins[i], again);
        for (size_t j = 0; j < i; j++) ck_assert_str_ne(origins[i], origins[j]);
    }
    ck_assert_str_eq(origins[0], "e/9/9SmOcAtOpIg"); /* Every release must give this text. */
}
END_TEST

START_TEST(verdicts) {
    cnk_link_receipt receipt = {.token = {{1}}, .producer_id = INT64_MAX, .epoch = INT16_MAX, .offset = 5, .nonce = 9};
    cnk_link_receipt last = receipt;
    cnk_fetch_response_aborted_transaction aborted = {INT64_MAX, 7};
    cnk_fetch_response_partition_data a = {.high_watermark = 9, .aborted_transactions = {&aborted, 1}};
    uint8_t bytes[CNK_LINK_RECEIPT_BYTES_MAX];
    cnk_writer w;
    last.epoch--;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    ck_assert_int_eq(cnk_link_receipt_write(&receipt, &last, 0, -1, &w), 2);
    cnk_batch_place(bytes, 5, 0);
    ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_UNSTABLE);
    a.last_stable_offset = 9;
    ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_EMPTY);
    a.records = (cnk_kafka_bytes){bytes, (int32_t)w.len};
    ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_COMMITTED);
    for (aborted.first_offset = 4; aborted.first_offset <= 5; aborted.first_offset++)
        ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_ABORTED);
    receipt.nonce++;
    ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_MISSING);
    bytes[w.len - 1] ^= 1;
    ck_assert_int_eq(cnk_link_receipt_judge(&receipt, &a), CNK_RECEIPT_UNREADABLE);
}
END_TEST

START_TEST(a_slow_line_costs_one_timeout) {
    cnk_forward_pace pace = cnk_forward_pace_first();
    ck_assert_uint_lt(pace.bytes / 4, 1000); /* the line carries 4 bytes a millisecond */
    pace.bytes = CNK_FORWARD_ROUND_BYTES_MAX;
    cnk_forward_pace_failed(&pace, pace.bytes, 1000, pace.timeout_ms);
    ck_assert_uint_lt(pace.bytes / 4, pace.timeout_ms);
    cnk_forward_pace_failed(&pace, 700000, 1, pace.timeout_ms);
    ck_assert_uint_ge(pace.timeout_ms, 700000 / 4);
    cnk_forward_pace_succeeded(&pace, 700000, 170000);
    cnk_forward_pace_succeeded(&pace, 100, 200);
    ck_assert(!cnk_forward_pace_extend(&pace, 100) && pace.timeout_ms == CNK_FORWARD_TIMEOUT_MS);
    ck_assert(cnk_forward_pace_extend(&pace, 700000) && pace.timeout_ms >= 700000 / 4);
    ck_assert(!cnk_forward_pace_extend(&pace, 700000));
}
END_TEST

START_TEST(the_pace_follows_the_line) {
    cnk_forward_pace pace = cnk_forward_pace_first();
    for (int i = 0; i < 5; i++) cnk_forward_pace_succeeded(&pace, pace.bytes, 10);
    ck_assert_uint_eq(pace.bytes, CNK_FORWARD_ROUND_BYTES_MAX);
    cnk_forward_pace_failed(&pace, 3000000, 100, 10000);
    ck_assert_uint_eq(pace.bytes, 1500000);
    for (int i = 0; i < 5; i++) cnk_forward_pace_succeeded(&pace, pace.bytes, 900 + pace.bytes / 125);
    ck_assert(pace.bytes / 125 > 4000 && pace.bytes / 125 < 4200);
    cnk_forward_pace_failed(&pace, 100000, 1, 20000);
    ck_assert_uint_eq(pace.timeout_ms, 40000);
    for (int i = 0; i < 50; i++) cnk_forward_pace_succeeded(&pace, pace.bytes, 7000);
    ck_assert(pace.bytes == 16384 && pace.timeout_ms == CNK_FORWARD_TIMEOUT_MS);
}
END_TEST

static void on_granted(cnk_forward_slot *slot) { ck_assert(slot->held); }

START_TEST(partitions_take_turns_after_a_timeout) {
    enum { PARTITIONS = 12 };
    cnk_forward_line line = {0};
    cnk_forward_slot slots[PARTITIONS];
    uint64_t bytes = CNK_FORWARD_ROUND_BYTES_MAX;
    for (int i = 0; i < PARTITIONS; i++) {
        cnk_forward_line_join(&line, &slots[i], on_granted);
        ck_assert(cnk_forward_line_take(&line, &slots[i]) == (i < 4));
    }
    cnk_forward_line_timed_out(&line);
    ck_assert(cnk_forward_line_limit(&line, &slots[9], &bytes) && bytes == CNK_FORWARD_FIRST_BYTES);
    bytes *= 2;
    ck_assert(!cnk_forward_line_limit(&line, &slots[9], &bytes));
    for (int turn = 0; turn < 4 * PARTITIONS; turn++) {
        const bool is_slow = turn < 2 * PARTITIONS;
        cnk_forward_slot *slot = &slots[turn % PARTITIONS];
        ck_assert(slot->held && (turn < 3 || !is_slow || line.held == 1));
        cnk_forward_line_succeeded(&line, is_slow ? 5000 : 100, true);
        cnk_forward_line_give(&line, slot);
        (void)cnk_forward_line_take(&line, slot);
    }
    ck_assert(line.held == PARTITIONS && line.slots == PARTITIONS);
}
END_TEST

/* ---- two nodes ------------------------------------------------------------------------------------------------------ */

static chronik_node *hq;

static chronik_node *open_in(const char *name, const char *const *settings) {
    char dir[100];
    chronik_node *node = NULL;
    snprintf(dir, sizeof dir, "%s/%s", root, name);
    const int rc = chronik_node_open(dir, settings, NULL, &err, &node);
    ck_assert_msg(rc == 0, "%s", err.text);
    return node;
}

static void hq_open(void) {
    root_make();
    hq = open_in("hq", (const char *[]){"kafka.enable", "true", "bind", "127.0.0.1", "kafka.port", "0", NULL});
}

static void hq_close(void) {
    chronik_node_free(hq);
    root_remove();
}

static chronik_node *edge_open(const char *name, const char *value) {
    return open_in("edge", (const char *[]){"link.hq.bootstrap.servers", chronik_node_address(hq, "kafka"),
                                            "link.hq.forward", "readings", "shards", "2", name, value, NULL});
}

/* A record's time is its number. The record `keyless` has no key. */
static void produce(chronik_node *edge, int from, int keyless) {
    static const char value[2000];
    static chronik_record records[RECORDS];
    for (int i = 0; i < RECORDS; i++) {
        records[i] = (chronik_record){.size = sizeof *records, .value = value, .value_len = sizeof value};
        records[i].timestamp_ms = from + i;
        if (from + i == keyless) continue;
        records[i].key = &records[i].timestamp_ms;
        records[i].key_len = sizeof records[i].timestamp_ms;
    }
    const int rc = chronik_produce_sync(edge, "readings", -1, records, RECORDS, &err, NULL);
    ck_assert_msg(rc == 0, "%s", err.text);
}

static void flush_gives(chronik_node *edge, int timeout_ms, int wanted) {
    const int rc = chronik_link_flush_sync(edge, "hq", timeout_ms, &err);
    ck_assert_msg(rc == wanted, "%d: %s", rc, err.text);
}

static void hq_has(int last, int missing) {
    chronik_consumer *consumer;
    ck_assert_int_eq(chronik_consumer_new(hq, NULL, NULL, &err, &consumer), 0);
    ck_assert_int_eq(chronik_consumer_subscribe(consumer, "readings", 0, CHRONIK_OFFSET_START, &err), 0);
    for (int next = 1; next <= last;) {
        chronik_event *event;
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_int_ge(chronik_consumer_poll_sync(consumer, -1, &err, &event), 0);
        for (; chronik_event_record(event, &r) == 1; next += 1 + (next + 1 == missing))
            ck_assert(r.timestamp_ms == next && r.header_count == 1);
        chronik_event_free(event);
    }
    chronik_consumer_free(consumer);
}

START_TEST(records_outlast_pauses_and_stops) {
    chronik_queue *queue;
    chronik_event *event;
    chronik_node *edge = edge_open("link.hq.paused", "true");
    ck_assert_int_eq(chronik_link_flush_sync(edge, "other", 0, &err), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(chronik_link_flush_sync(hq, "hq", 0, &err), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(chronik_link_flush_sync(edge, NULL, 0, &err), CHRONIK_EINVAL);
    flush_gives(edge, PATIENCE_MS, 0);
    produce(edge, 1, 0);
    flush_gives(edge, 10, CHRONIK_ETIMEDOUT);
    ck_assert(chronik_queue_new(&err, &queue) == 0 && chronik_link_flush(edge, "hq", -1, queue, NULL) == 0);
    chronik_node_free(edge);
    ck_assert(chronik_queue_poll(queue, 0, &event) == 1 && chronik_event_error(event) == CHRONIK_ESHUTDOWN);
    chronik_event_free(event);
    chronik_queue_free(queue);
    for (int run = 1; run <= 2; run++) {
        edge = edge_open(NULL, NULL);
        flush_gives(edge, PATIENCE_MS, 0);
        produce(edge, 1 + run * RECORDS, 0);
        if (run == 2) flush_gives(edge, PATIENCE_MS, 0);
        chronik_node_free(edge);
    }
    hq_has(3 * RECORDS, 0);
}
END_TEST

START_TEST(a_flush_reports_a_skipped_record_once) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = (const char *[]){"cleanup.policy", "compact", NULL};
    ck_assert_int_eq(chronik_topic_create_sync(hq, "readings", &options, &err), 0);
    chronik_node *edge =
        open_in("edge", (const char *[]){"link.hq.bootstrap.servers", chronik_node_address(hq, "kafka"),
                                         "link.hq.forward", "readings", "shards", "2", "link.hq.errors", "skip",
                                         "link.hq.topic.cleanup.policy", "compact", NULL});
    produce(edge, 1, 77);
    flush_gives(edge, PATIENCE_MS, CHRONIK_EOFFSETRANGE);
    flush_gives(edge, PATIENCE_MS, 0);
    chronik_node_free(edge);
    hq_has(RECORDS, 77);
}
END_TEST

START_TEST(a_full_backlog_leaves_no_outcome_open) {
    const chronik_record record = CHRONIK_RECORD_INIT;
    chronik_node *edge = open_in(
        "edge", (const char *[]){"link.hq.bootstrap.servers", chronik_node_address(hq, "kafka"), "link.hq.forward",
                                 "readings", "link.hq.paused", "true", "link.hq.backlog.bytes", "100", NULL});
    int rc = 0;
    while (rc == 0) rc = chronik_produce_sync(edge, "readings", -1, &record, 1, &err, NULL);

    ck_assert_int_eq(rc, CHRONIK_ENOSPC);
    ck_assert_int_eq(chronik_produce_sync(edge, "readings", 0, &record, 1, &err, NULL), CHRONIK_ENOSPC);
    ck_assert_ptr_nonnull(strstr(err.text, "backlog.bytes"));
    chronik_node_free(edge);
}
END_TEST

START_TEST(a_flush_without_a_backlog_fails_at_another_cluster) {
    chronik_node *edge = edge_open(NULL, NULL);
    produce(edge, 1, 0);
    flush_gives(edge, PATIENCE_MS, 0);
    chronik_node_free(edge);

    chronik_node_free(hq);
    hq = open_in("other", (const char *[]){"kafka.enable", "true", "bind", "127.0.0.1", "kafka.port", "0", NULL});
    edge = edge_open(NULL, NULL);
    flush_gives(edge, 3000, CHRONIK_ETIMEDOUT);
    ck_assert_msg(strstr(err.text, "another cluster"), "%s", err.text);
    chronik_node_free(edge);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("link_forward");
    TCase *pure = tcase_create("pure"), *nodes = tcase_create("nodes");
    tcase_set_timeout(pure, 120);
    tcase_add_test(pure, chunks_cover_the_log_up_to_damage);
    tcase_add_test(pure, an_origin_depends_on_each_field_and_on_no_batch);
    tcase_add_test(pure, verdicts);
    tcase_add_test(pure, a_slow_line_costs_one_timeout);
    tcase_add_test(pure, the_pace_follows_the_line);
    tcase_add_test(pure, partitions_take_turns_after_a_timeout);
    tcase_set_timeout(nodes, 120);
    tcase_add_checked_fixture(nodes, hq_open, hq_close);
    tcase_add_test(nodes, records_outlast_pauses_and_stops);
    tcase_add_test(nodes, a_flush_reports_a_skipped_record_once);
    tcase_add_test(nodes, a_full_backlog_leaves_no_outcome_open);
    tcase_add_test(nodes, a_flush_without_a_backlog_fails_at_another_cluster);
    suite_add_tcase(suite, pure);
    suite_add_tcase(suite, nodes);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}

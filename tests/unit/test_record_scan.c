/* The scan of a compressed batch gives the verdict that the same records get uncompressed, wherever the pieces end. */
#include <check.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "storage/record/record.h"
#include "storage/record/scan.h"

enum { NOW_MS = 1000000, AHEAD_MS = 5000 };

/* Three records: plain; with a key, a later time and two headers; a tombstone. */
static const uint8_t sample[] = {14,  0, 0, 0,   1, 2,   'a', 0, 30, 0, 0x80, 1, 2, 2, 'k', 2,
                                 'v', 4, 2, 'h', 2, 'x', 0,   1, 12, 0, 0,    4, 1, 1, 0};

static cnk_scan_options options;
static cnk_writer bytes;
static cnk_batch batch;

static void setup(void) {
    options = (cnk_scan_options){.record_bytes_max = INT32_MAX, .contexts = cnk_codec_contexts_new()};
    cnk_writer_growing(&bytes, 0);
}

static void teardown(void) {
    cnk_codec_contexts_free(options.contexts);
    cnk_writer_free(&bytes);
}

static void begin(unsigned codec, uint32_t count) {
    uint8_t header[CNK_BATCH_HEADER_BYTES] = {[16] = 2, [22] = (uint8_t)codec};
    cnk_store_be32(header + 23, count - 1);
    cnk_store_be64(header + 27, NOW_MS);
    cnk_store_be64(header + 35, NOW_MS);
    cnk_store_be64(header + 43, UINT64_MAX);
    cnk_store_be32(header + 57, count);
    bytes.len = 0;
    cnk_write_bytes(&bytes, header, sizeof header);
}

/* Compresses each `step` bytes by themselves, so that they come back as one piece. */
static void build(unsigned codec, const uint8_t *records, size_t len, size_t step) {
    enum { XERIAL_HEADER_BYTES = 16 };
    begin(codec, 3);

    for (size_t at = 0; at < len; at += step) {
        const size_t start = bytes.len;
        (void)cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, records + at, len - at < step ? len - at : step,
                                 &bytes);
        if (codec != CNK_CODEC_SNAPPY || at == 0) continue;

        bytes.len -= XERIAL_HEADER_BYTES; /* a second header would need a rewrite */
        memmove(bytes.data + start, bytes.data + start + XERIAL_HEADER_BYTES, bytes.len - start);
    }
}

static int verdict(uint64_t look_bytes_max) {
    const cnk_batch_rules rules = {.produce_version = 9,
                                   .bytes_max = INT32_MAX,
                                   .now_ms = NOW_MS,
                                   .timestamp_before_max_ms = INT64_MAX,
                                   .timestamp_after_max_ms = AHEAD_MS,
                                   .decompressed_bytes_max = 4 << 20,
                                   .look_bytes_max = look_bytes_max,
                                   .scan_later = true};
    cnk_batch_fault fault;
    cnk_store_be32(bytes.data + 8, (uint32_t)bytes.len - 12);
    cnk_store_be32(bytes.data + 17, cnk_crc32c(0, bytes.data + CNK_BATCH_CRC_FROM, bytes.len - CNK_BATCH_CRC_FROM));
    const int rc = cnk_batch_validate(bytes.data, bytes.len, &rules, &batch, &fault);
    return rc == CHRONIK_EAGAIN ? cnk_batch_scan(&batch, &rules, &options, &fault) : rc;
}

static void compare(const uint8_t *records, size_t len) {
    static const size_t steps[] = {1, 9, sizeof sample};
    build(CNK_CODEC_NONE, records, len, sizeof sample);
    const int wanted = verdict(CNK_BATCH_OPENED_MAX);
    const int64_t latest = batch.latest;

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        build(CNK_CODEC_SNAPPY, records, len, steps[i]);
        const int rc = verdict(CNK_BATCH_OPENED_MAX);
        if (rc != wanted || (rc == 0 && batch.latest != latest)) ck_abort_msg("%d, uncompressed %d", rc, wanted);
    }
}

START_TEST(each_changed_byte_and_each_cut_gets_the_plain_verdict) {
    uint8_t changed[sizeof sample];
    for (size_t at = 0; at < sizeof sample; at++) {
        compare(sample, at);
        memcpy(changed, sample, sizeof sample);
        for (unsigned value = 0; value <= UINT8_MAX; value++) {
            changed[at] = (uint8_t)value;
            compare(changed, sizeof changed);
        }
    }
}
END_TEST

START_TEST(a_refused_batch_does_not_spoil_the_contexts) {
    build((unsigned)_i, sample, sizeof sample, sizeof sample);
    const size_t whole = bytes.len;
    for (size_t len = CNK_BATCH_HEADER_BYTES; len < whole; len++) {
        bytes.len = len;
        ck_assert_int_eq(verdict(1000), CHRONIK_EINVALIDRECORD);
        bytes.len = whole;
        ck_assert_int_eq(verdict(1000), 0);
        ck_assert_int_eq(verdict(1000), 0);
        ck_assert_int_eq(batch.latest, NOW_MS + 64);
    }
}
END_TEST

START_TEST(the_limits_hold) {
    build((unsigned)_i, sample, sizeof sample, sizeof sample);
    ck_assert_int_eq(verdict(sizeof sample - 1), CHRONIK_EAGAIN);
    options.record_bytes_max = 15;
    ck_assert_int_eq(verdict(1000), 0);
    options.record_bytes_max = 14;
    ck_assert_int_eq(verdict(1000), CHRONIK_EINVALIDRECORD);
}
END_TEST

/* One raw block with one record, whose value is 2 MiB of zeros. The last byte is copied from 1 MiB back. */
START_TEST(snappy_may_refer_far_back) {
    static const uint8_t start[] = {0x8d, 0x80, 0x80, 1, 12 << 2, 0x92, 0x80, 0x80, 2,
                                    0,    0,    0,    1, 0x80,    0x80, 0x80, 2,    0};
    for (uint32_t count = 1; count <= 2; count++) {
        begin(CNK_CODEC_SNAPPY, count);
        cnk_write_bytes(&bytes, start, sizeof start);
        for (int i = 1; i < (2 << 20) / 64; i++) cnk_write_bytes(&bytes, "\xfe\x01\x00", 3);
        cnk_write_bytes(&bytes, "\xff\x00\x00\x10\x00", 5);
        ck_assert_int_eq(verdict(CNK_BATCH_OPENED_MAX), count == 1 ? 0 : CHRONIK_EINVALIDRECORD);
    }
}
END_TEST

int main(void) {
    Suite *suite = suite_create("record_scan");
    TCase *tc = tcase_create("scan");
    tcase_set_timeout(tc, 120);
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, each_changed_byte_and_each_cut_gets_the_plain_verdict);
    tcase_add_loop_test(tc, a_refused_batch_does_not_spoil_the_contexts, CNK_CODEC_GZIP, CNK_CODEC_COUNT);
    tcase_add_loop_test(tc, the_limits_hold, CNK_CODEC_GZIP, CNK_CODEC_COUNT);
    tcase_add_test(tc, snappy_may_refer_far_back);
    suite_add_tcase(suite, tc);

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Joining batches, and giving a batch a producer. Both must give the bytes that the builder makes from the records. */
#include <check.h>

#include "platform/base/rng.h"
#include "platform/codec/codec.h"
#include "storage/record/record.h"

static const uint8_t text[300] = "some bytes";

static cnk_batch_builder builder(size_t bytes_max) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, bytes_max);
    return b;
}

/* Frees the builder. */
static cnk_batch finish(cnk_batch_builder *b, cnk_writer *out) {
    cnk_batch batch;
    cnk_writer_growing(out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(b, out), 0);
    ck_assert_int_eq(cnk_batch_parse(out->data, out->len, &batch), 0);
    cnk_batch_builder_free(b);
    return batch;
}

/* A random batch, whose records also go to `all`. */
static cnk_batch random_batch(cnk_rng *rng, cnk_batch_builder *all, cnk_writer *out) {
    static const int64_t times[] = {-1, 0, 1700000000000, 1700000000001, INT64_MAX};
    static const cnk_record_header headers[] = {{text, NULL, 4, -1}, {text, text, 0, 9}};
    cnk_batch_builder b = builder(0);
    for (uint64_t n = 1 + cnk_rng_below(rng, 5); n > 0; n--) {
        cnk_record_spec r = {.value = text, .key_len = 3, .headers = headers};
        r.timestamp = times[cnk_rng_below(rng, sizeof times / sizeof *times)];
        r.key = cnk_rng_chance(rng, 1, 2) ? text : NULL;
        r.value_len = cnk_rng_below(rng, sizeof text);
        r.header_count = cnk_rng_below(rng, 3);
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
        ck_assert_int_eq(cnk_batch_builder_add(all, &r), 0);
    }
    return finish(&b, out);
}

START_TEST(test_joined_batches_are_one_batch_of_their_records) {
    cnk_batch_builder all = builder(0), joined = builder(0), small = builder(CNK_BATCH_HEADER_BYTES + 1);
    cnk_writer ours, wanted;
    cnk_rng rng;
    cnk_rng_seed(&rng, (uint64_t)_i);
    for (int i = 0; i < 100; i++) {
        const cnk_batch batch = random_batch(&rng, &all, &ours);
        const size_t before = i ? joined.out.len : CNK_BATCH_HEADER_BYTES;
        ck_assert_int_eq(cnk_batch_builder_join(&joined, &batch), 0);
        ck_assert_uint_le(joined.out.len - before, cnk_batch_joined_bytes_max(&batch));
        ck_assert_int_eq(cnk_batch_builder_join(&small, &batch), CHRONIK_ETOOLARGE);
        cnk_writer_free(&ours);
    }
    ck_assert_int_eq(small.count, 0);
    ck_assert_uint_eq(finish(&joined, &ours).len, finish(&all, &wanted).len);
    ck_assert_mem_eq(ours.data, wanted.data, ours.len);
    cnk_batch_builder_free(&small);
    cnk_writer_free(&ours);
    cnk_writer_free(&wanted);
}
END_TEST

START_TEST(test_a_new_producer_hides_no_damage) {
    cnk_batch_builder all = builder(0);
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    cnk_writer ours, wanted;
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    cnk_batch batch = random_batch(&rng, &all, &ours);
    cnk_batch_builder_producer(&all, 1234567, 8, 9);
    finish(&all, &wanted);
    cnk_batch_stamp_producer(&batch, 1234567, 8, 9, header);
    ck_assert_mem_eq(header, wanted.data, sizeof header);
    for (size_t at = CNK_BATCH_CRC_FROM; at < ours.len; at++) {
        cnk_batch stamped;
        ours.data[at] ^= 1;
        memcpy(wanted.data, ours.data, ours.len);
        cnk_batch_stamp_producer(&batch, 1234567, 8, 9, wanted.data);
        ck_assert_int_eq(cnk_batch_parse(wanted.data, wanted.len, &stamped), 0);
        ck_assert(!cnk_batch_crc_valid(&stamped));
        ours.data[at] ^= 1;
    }
    cnk_writer_free(&ours);
    cnk_writer_free(&wanted);
}
END_TEST

int main(void) {
    Suite *s = suite_create("record: joining");
    TCase *tc = tcase_create("join");
    tcase_set_timeout(tc, 0);
    tcase_add_loop_test(tc, test_joined_batches_are_one_batch_of_their_records, 0, 10);
    tcase_add_test(tc, test_a_new_producer_hides_no_damage);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}

/* The records of what has been fetched: what is read from files comes in pieces, and a batch may lie in two of them. */
#include <check.h>
#include <string.h>

#include "node/client/call.h"
#include "platform/base/mem.h"
#include "storage/log/batch_reader.h"
#include "storage/record/given.h"

enum { BATCHES = 3, RECORDS = 2 };

static cnk_writer bytes;

static void setup(void) {
    cnk_writer_growing(&bytes, 0);
    for (int i = 0; i < BATCHES; i++) {
        cnk_batch_builder b;
        cnk_writer one;
        cnk_writer_growing(&one, 0);
        cnk_batch_builder_init(&b, 0, 0, 0);
        for (int n = 0; n < RECORDS; n++)
            ck_assert_int_eq(cnk_batch_builder_add(&b, &(cnk_record_spec){.value = "value", .value_len = 5}), 0);
        ck_assert_int_eq(cnk_batch_builder_finish(&b, &one), 0);
        cnk_batch_builder_free(&b);
        cnk_batch_place(one.data, i * RECORDS, 0);
        cnk_write_bytes(&bytes, one.data, one.len);
        cnk_writer_free(&one);
    }
}
static void teardown(void) { cnk_writer_free(&bytes); }

/* Offsets come one by one, from `wanted` on. */
static void check_records(cnk_log_batch_reader *f, int64_t wanted, int64_t end) {
    int64_t taken = 0;
    int rc;
    chronik_record r = CHRONIK_RECORD_INIT;
    for (int64_t offset = wanted; (rc = cnk_log_batch_reader_record(f, &r, &taken)) == 1; offset++) {
        ck_assert_int_eq(r.offset, offset);
        ck_assert_int_eq(taken, offset + 1);
        ck_assert(r.value_len == 5 && memcmp(r.value, "value", 5) == 0);
    }
    ck_assert_int_eq(rc, 0);
    ck_assert_int_eq(taken, end);
}

START_TEST(a_batch_may_lie_in_two_slices) {
    for (size_t cut = 0; cut <= bytes.len; cut++)
        for (int64_t wanted = 0; wanted < BATCHES * RECORDS; wanted++) {
            const struct iovec slices[] = {{bytes.data, cut}, {bytes.data + cut, bytes.len - cut}};
            cnk_log_batch_reader f = {0};
            cnk_log_batch_reader_set(&f, slices, 2, wanted, INT64_MAX);
            ck_assert_int_eq(cnk_log_batch_reader_next_offset(&f), BATCHES * RECORDS);
            check_records(&f, wanted, BATCHES * RECORDS);
            cnk_log_batch_reader_free(&f);
            f = (cnk_log_batch_reader){0};
            cnk_log_batch_reader_set(&f, slices, 2, wanted, INT64_MAX);
            cnk_log_batch_reader_cut(&f, 1);
            check_records(&f, wanted, wanted + 1);
            cnk_log_batch_reader_free(&f);
        }
}
END_TEST

START_TEST(what_is_cut_short_is_an_error_once) {
    chronik_record r = CHRONIK_RECORD_INIT;
    int64_t taken;
    const struct iovec slice = {bytes.data, bytes.len - 1};
    cnk_log_batch_reader f = {0};
    cnk_log_batch_reader_set(&f, &slice, 1, 0, INT64_MAX);
    for (int i = 0; i < (BATCHES - 1) * RECORDS; i++) ck_assert_int_eq(cnk_log_batch_reader_record(&f, &r, &taken), 1);
    ck_assert_int_eq(cnk_log_batch_reader_record(&f, &r, &taken), CHRONIK_ECORRUPTMESSAGE);
    ck_assert_int_eq(cnk_log_batch_reader_record(&f, &r, &taken), 0);
    cnk_log_batch_reader_free(&f);
}
END_TEST

START_TEST(a_peek_is_whole_and_takes_nothing) {
    const struct iovec slice = {bytes.data, bytes.len};
    cnk_log_batch_reader f = {0};
    cnk_log_batch_reader_set(&f, &slice, 1, 1, 5);
    client_row row = {0};
    const chronik_event event = {.type = CHRONIK_EVENT_FETCHED, .fetched = &f, .row = &row};
    chronik_peek *peek = NULL;
    const size_t needed = 2 * (5 * sizeof(int64_t) + 5);
    ck_assert_int_eq(chronik_event_peek(&event, 3, needed - 1, &peek), CHRONIK_ETOOLARGE);
    ck_assert_int_eq(chronik_event_peek(&(chronik_event){.type = CHRONIK_EVENT_LOG}, 0, 9, &peek), CHRONIK_EINVAL);
    for (long n = 0; !peek; n++) {
        cnk_mem_fail_at(n);
        const int rc = chronik_event_peek(&event, 3, needed, &peek);
        cnk_mem_fail_at(-1);
        ck_assert_int_eq(rc, peek ? 0 : CHRONIK_ENOMEM);
    }
    size_t len;
    const int64_t *offsets = chronik_peek_column(peek, CHRONIK_PEEK_OFFSETS, &len);
    ck_assert(len == 2 * sizeof *offsets && offsets[0] == 3 && offsets[1] == 4);
    const char *values = chronik_peek_column(peek, CHRONIK_PEEK_VALUES, &len);
    ck_assert(len == 10 && memcmp(values, "valuevalue", len) == 0);
    ck_assert(!chronik_peek_column(peek, CHRONIK_PEEK_KEYS, &len) && len == 0 && !chronik_peek_column(peek, 9, NULL));
    chronik_peek_free(peek);
    check_records(&f, 1, 5);
    cnk_log_batch_reader_free(&f);
}
END_TEST

int main(void) {
    Suite *s = suite_create("fetched");
    TCase *t = tcase_create("fetched");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, a_batch_may_lie_in_two_slices);
    tcase_add_test(t, what_is_cut_short_is_an_error_once);
    tcase_add_test(t, a_peek_is_whole_and_takes_nothing);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

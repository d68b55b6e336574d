/* The codec of forwarded calls: its bytes, other releases' fields, and malformed input. tests/sim/cluster_forward.c tests
 * the calls themselves. */
#include <check.h>

#include "broker/delivery/forward.h"
#include "broker/request/forward_envelope.h"
#include "broker/request/forward_rows.h"
#include "broker/request/op_forward.h"
#include "broker/schedule/scheduler.h"

#define BYTES(literal)                                                                                                 \
    { literal, sizeof(literal) - 1 }

typedef struct item {
    cnk_text name;
} item;

typedef struct sample {
    int16_t small;
    uint32_t state;
    bool flag;
    int error;
    cnk_uuid id;
    const item *items;
    size_t item_count;
    int64_t large;
} sample;

static const cnk_field item_fields[] = {{CNK_FIELD(1, TEXT, item, name)}, {0}};
static const cnk_field fields[] = {
    {CNK_FIELD(1, INT, sample, small)},
    {CNK_FIELD(2, UINT, sample, state), .limit = 5},
    {CNK_FIELD(3, BOOL, sample, flag), .must = true},
    {CNK_FIELD(4, ERROR, sample, error)},
    {CNK_FIELD(5, UUID, sample, id)},
    {CNK_FIELD_ITEMS(6, sample, items, item_count, item_fields)},
    {CNK_FIELD(7, INT, sample, large)},
    {0},
};

static const item items[] = {{{"ab", 2}}, {{"", 0}}, {{NULL, 0}}};
static const sample full = {-2, 4, true, CHRONIK_EIO, {{1}}, items, 3, INT64_MIN};
static const cnk_text full_bytes = BYTES("\x08\x03\x10\x04\x1c\x01\x20\x05"
                                         "\x29\x10\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                                         "\x32\x0a\0\0\0\3\x09\2ab\0\x09\0\0\0"
                                         "\x38\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\0");
static cnk_arena arena;
static sample got;

static void begin(void) { cnk_arena_init(&arena, 16, 0); }
static void end(void) { cnk_arena_free(&arena); }

static int decode(cnk_text bytes, const cnk_field *table) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    return cnk_request_fields_read(&r, table, &arena, &got);
}

static cnk_text encode(const sample *s) {
    static char bytes[200];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_request_fields_write(&w, fields, s);
    ck_assert_int_eq(w.error, 0);
    return (cnk_text){bytes, w.len};
}

START_TEST(the_bytes_stay_as_they_are) {
    ck_assert(cnk_text_equal(encode(&full), full_bytes));
    ck_assert_int_eq(decode(full_bytes, fields), 0);
    ck_assert(cnk_text_equal(encode(&got), full_bytes));
}
END_TEST

START_TEST(absent_fields_are_zero) {
    got = full;
    ck_assert_int_eq(decode((cnk_text)BYTES("\0"), fields), 0);
    ck_assert_uint_eq(encode(&got).len, 1);
}
END_TEST

START_TEST(unknown_fields_are_skipped_unless_they_must_be_understood) {
    static const cnk_field earlier[] = {{CNK_FIELD(7, INT, sample, large)}, {0}};
    sample s = full;
    ck_assert_int_eq(decode(encode(&s), earlier), CHRONIK_EUNSUPPORTED);
    s.flag = false;
    got = (sample){.small = 9};
    ck_assert_int_eq(decode(encode(&s), earlier), 0);
    ck_assert(got.large == INT64_MIN && got.small == 9);
}
END_TEST

START_TEST(malformed_bytes_are_refused) {
    static const cnk_text bad[] = {
        BYTES("\x08\x80\x80\x04\0"),                 /* too large for its member */
        BYTES("\x10\x05\0"),                         /* at the limit */
        BYTES("\x18\x02\0"),                         /* no bool */
        BYTES("\x20\x02\0"),                         /* a positive error */
        BYTES("\x29\1x\0"),                          /* a short UUID */
        BYTES("\x09\0\0"),                           /* another form */
        BYTES("\x43\0\0"),                           /* an unknown form */
        BYTES("\x08\1\x08\1\0"),                     /* a tag twice */
        BYTES("\x32\5\0\0\0\xff\xff\xff\xff\x0f\0"), /* more items than bytes */
        BYTES("\x32\3\0\0\0\1\0\0\0"),               /* bytes behind the items */
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        ck_assert_msg(decode(bad[i], fields) == CHRONIK_EPROTO, "input %zu", i);
    for (size_t len = 0; len < full_bytes.len; len++)
        ck_assert_int_eq(decode((cnk_text){full_bytes.p, len}, fields), CHRONIK_EPROTO);
}
END_TEST

START_TEST(each_allocation_may_fail) {
    cnk_mem_fail_at(_i);
    ck_assert_int_eq(decode(full_bytes, fields), CHRONIK_ENOMEM);
    cnk_mem_fail_at(-1);
}
END_TEST

static void check_table(const cnk_field *table, size_t size) {
    static const size_t sizes[] = {[CNK_FIELD_BOOL] = sizeof(bool),
                                   [CNK_FIELD_ERROR] = sizeof(int),
                                   [CNK_FIELD_TEXT] = sizeof(cnk_text),
                                   [CNK_FIELD_UUID] = sizeof(cnk_uuid)};
    for (const cnk_field *f = table; f && f->type != CNK_FIELD_END; f++) {
        ck_assert_int_gt(f->tag, f == table ? 0 : f[-1].tag);
        ck_assert_uint_lt(f->offset, size);
        if (f->type == CNK_FIELD_ARRAY)
            check_table(f->items, f->size);
        else
            ck_assert(sizes[f->type] ? f->size == sizes[f->type] : f->size <= sizeof(uint64_t));
    }
}

START_TEST(every_row_has_sound_tables_and_rights) {
    check_table(cnk_request_envelope_fields, sizeof(cnk_forward_envelope));
    for (unsigned kind = 0; kind <= CNK_FORWARD_KINDS; kind++) {
        const cnk_forward_row *row = kind == CNK_FORWARD_SHARE ? &cnk_delivery_row : cnk_request_forward_row(kind);
        if (kind == CNK_FORWARD_SCHEDULE) row = &cnk_schedule_row;
        if (row == NULL) continue;
        ck_assert(row->kind == kind && (row->right != CNK_RIGHT_NONE || row->may));
        check_table(row->asked, row->args_size);
        check_table(row->answered, row->args_size);
    }
}
END_TEST

START_TEST(errors_name_the_node) {
    char why[CNK_FORWARD_WHY_BYTES];
    ck_assert(strstr(cnk_broker_forward_why(CHRONIK_ETIMEDOUT, 2, why), "node 2 did not answer"));
    ck_assert(strstr(cnk_broker_forward_why(CHRONIK_ELEADERUNAVAILABLE, -1, why), "no leader is known"));
    ck_assert_str_eq(cnk_broker_forward_why(CHRONIK_EOFFSETRANGE, 3, why), "node 3: offset out of range");
}
END_TEST

int main(void) {
    Suite *s = suite_create("request_forward");
    TCase *t = tcase_create("request_forward");
    tcase_add_checked_fixture(t, begin, end);
    tcase_add_test(t, the_bytes_stay_as_they_are);
    tcase_add_test(t, absent_fields_are_zero);
    tcase_add_test(t, unknown_fields_are_skipped_unless_they_must_be_understood);
    tcase_add_test(t, malformed_bytes_are_refused);
    tcase_add_loop_test(t, each_allocation_may_fail, 0, 2);
    tcase_add_test(t, every_row_has_sound_tables_and_rights);
    tcase_add_test(t, errors_name_the_node);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

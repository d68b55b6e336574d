/* The JSON writer: commas, values, fragments and errors. */
#include <check.h>
#include <stdio.h>

#include "platform/base/json_writer.h"

static cnk_writer out;
static cnk_writer *const w = &out;

static void setup(void) { cnk_writer_growing(w, 0); }
static void teardown(void) { cnk_writer_free(w); }

static void expect(const char *json) {
    cnk_write_u8(w, 0);
    ck_assert_int_eq(w->error, 0);
    ck_assert_str_eq((const char *)w->data, json);
}

static const char sample[] = "{\"a\":[{},[],1,\n\"[\",\n{\"b\":null}],\"c\":\":\",\"d\":true}\n";

static void write_sample(cnk_writer *to) {
    cnk_json_object(to, NULL);
    cnk_json_array(to, "a");
    cnk_json_object(to, NULL);
    cnk_json_object_end(to);
    cnk_json_array(to, NULL);
    cnk_json_array_end(to);
    cnk_json_int(to, NULL, 1);
    cnk_json_line(to);
    cnk_json_string(to, NULL, "[");
    cnk_json_line(to);
    cnk_json_object(to, NULL);
    cnk_json_null(to, "b");
    cnk_json_object_end(to);
    cnk_json_array_end(to);
    cnk_json_key(to, "c");
    cnk_json_string(to, NULL, ":");
    cnk_json_bool(to, "d", true);
    cnk_json_finish(to);
}

START_TEST(commas_stand_between_members_and_elements) {
    write_sample(w);
    expect(sample);
}
END_TEST

START_TEST(a_full_writer_keeps_its_error_and_its_bounds) {
    for (size_t limit = 1; limit < sizeof sample - 1; limit++) {
        cnk_writer small;
        cnk_writer_growing(&small, limit);
        write_sample(&small);
        ck_assert_int_eq(small.error, CHRONIK_ETOOLARGE);
        ck_assert_mem_eq(small.data, sample, small.len);
        cnk_writer_free(&small);
    }
}
END_TEST

START_TEST(numbers_reach_their_limits) {
    cnk_json_int(w, NULL, INT64_MIN);
    cnk_json_int(w, NULL, INT64_MAX);
    cnk_json_uint(w, NULL, UINT64_MAX);
    cnk_json_int_or_null(w, NULL, true, 0);
    cnk_json_int_or_null(w, NULL, false, 7);
    expect("-9223372036854775808,9223372036854775807,18446744073709551615,0,null");
}
END_TEST

START_TEST(texts_and_foreign_names_are_escaped) {
    cnk_json_key_text(w, (cnk_text){"\"\0", 2});
    cnk_json_stringf(w, NULL, "%s-%d", "\\\n\xff", 1);
    cnk_json_string(w, "none", NULL);
    cnk_json_text(w, "empty", (cnk_text){NULL, 0});
    cnk_json_base64(w, "bytes", "\xfb\xff", 2);
    expect("\"\\\"\\u0000\":\"\\\\\\u000a\xef\xbf\xbd-1\",\"none\":null,\"empty\":\"\",\"bytes\":\"+/8=\"");
}
END_TEST

START_TEST(members_are_spliced_in_and_taken_back) {
    char room[32];
    cnk_writer part;
    cnk_writer_fixed(&part, room, sizeof room);
    cnk_json_raw(&part, "a", "[1]");
    cnk_json_bool(&part, "b", false);
    cnk_json_object(w, NULL);
    const size_t before = w->len;
    cnk_json_int(w, "gone", 1);
    w->len = before;
    cnk_json_splice(w, part.data, part.len);
    cnk_json_splice(w, NULL, 0);
    cnk_json_splice(w, part.data, part.len);
    cnk_json_finish(w);
    cnk_json_message(w, "error", "why");
    expect("{\"a\":[1],\"b\":false,\"a\":[1],\"b\":false}\n{\"error\":\"why\"}\n");
}
END_TEST

/* Each kind of character meets the end of a piece that goes to the writer. */
START_TEST(a_long_text_keeps_each_character) {
    static const char characters[] = "\"\1\xf0\x9f\x99\x82\xff\x7f",
                      escaped[] = "\\\"\\u0001\xf0\x9f\x99\x82\xef\xbf\xbd\\u007f";
    char text[1200], wanted[sizeof text + sizeof escaped];
    for (int blanks = 0; blanks < 1100; blanks++) {
        snprintf(text, sizeof text, "%*s%s", blanks, "", characters);
        snprintf(wanted, sizeof wanted, "\"%*s%s\"", blanks, "", escaped);

        w->len = 0;
        cnk_json_string(w, NULL, text);
        expect(wanted);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("base_json_writer");
    TCase *t = tcase_create("base_json_writer");
    tcase_set_timeout(t, 0);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, commas_stand_between_members_and_elements);
    tcase_add_test(t, a_full_writer_keeps_its_error_and_its_bounds);
    tcase_add_test(t, numbers_reach_their_limits);
    tcase_add_test(t, texts_and_foreign_names_are_escaped);
    tcase_add_test(t, a_long_text_keeps_each_character);
    tcase_add_test(t, members_are_spliced_in_and_taken_back);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

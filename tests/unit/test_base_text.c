/* Base64 against RFC 4648 and mbedtls; the edit distance against known pairs; values in JSON text; the encodings of files. */
#include <check.h>
#include <string.h>

#include <mbedtls/base64.h>

#include "platform/base/base64.h"
#include "platform/base/edit_distance.h"
#include "platform/base/json_view.h"
#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/base/uuid.h"

static void expect_text(cnk_base64_alphabet alphabet, const char *bytes, const char *expected) {
    char text[16] = "";
    cnk_writer w;
    cnk_writer_fixed(&w, text, strlen(expected));
    cnk_base64_write(&w, alphabet, bytes, strlen(bytes));
    ck_assert_int_eq(w.error, 0);
    ck_assert_uint_eq(w.len, strlen(expected));
    ck_assert_str_eq(text, expected);
}

/* expected NULL: the text is refused, and the outputs stay untouched. */
static void expect_bytes(cnk_base64_alphabet alphabet, const char *text, const char *expected) {
    char bytes[16] = "";
    size_t len = 99;
    ck_assert_int_eq(cnk_base64_decode(alphabet, (cnk_text){text, strlen(text)}, bytes, &len), expected != NULL);
    ck_assert_uint_eq(len, expected ? strlen(expected) : 99);
    ck_assert_str_eq(bytes, expected ? expected : "");
}

START_TEST(base64_has_two_alphabets) {
    static const char *const rows[][3] = {{"", "", ""},
                                          {"f", "Zg==", "Zg"},
                                          {"fo", "Zm8=", "Zm8"},
                                          {"foo", "Zm9v", "Zm9v"},
                                          {"foob", "Zm9vYg==", "Zm9vYg"},
                                          {"fooba", "Zm9vYmE=", "Zm9vYmE"},
                                          {"foobar", "Zm9vYmFy", "Zm9vYmFy"},
                                          {"\xfb\xff", "+/8=", "-_8"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        expect_text(CNK_BASE64_STANDARD, rows[i][0], rows[i][1]);
        expect_text(CNK_BASE64_URL, rows[i][0], rows[i][2]);
        expect_bytes(CNK_BASE64_STANDARD, rows[i][1], rows[i][0]);
        expect_bytes(CNK_BASE64_URL, rows[i][2], rows[i][0]);
    }
}
END_TEST

START_TEST(base64_agrees_with_mbedtls_and_decodes_in_place) {
    uint8_t bytes[256], expected[400];
    char text[400];
    for (size_t len = 1; len <= sizeof bytes; len++) {
        size_t n = 0;
        for (size_t i = 0; i < len; i++) bytes[i] = (uint8_t)(i * 37 + len);
        ck_assert_int_eq(mbedtls_base64_encode(expected, sizeof expected, &n, bytes, len), 0);
        ck_assert_uint_eq(cnk_base64_encode(CNK_BASE64_STANDARD, bytes, len, text), n);
        ck_assert(memcmp(text, expected, n) == 0);
        ck_assert(cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){text, n}, text, &n));
        ck_assert(n == len && memcmp(text, bytes, len) == 0);
    }
}
END_TEST

START_TEST(base64_allows_only_padding_and_line_ends_after_its_digits) {
    static const char *const bad[] = {"Z", "Zm9vY", "Zg==Zg==", "Zm 9v", "Zm\n9v", "-_8", "Zg\xff"};
    char bytes[4];
    size_t len;
    expect_bytes(CNK_BASE64_STANDARD, "Zg", "f");
    expect_bytes(CNK_BASE64_STANDARD, "Zh=\r\n", "f");
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) expect_bytes(CNK_BASE64_STANDARD, bad[i], NULL);
    expect_bytes(CNK_BASE64_URL, "+/8", NULL);
    ck_assert(!cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){"Zg\0", 3}, bytes, &len));
}
END_TEST

START_TEST(base64_fails_a_writer_without_room) {
    char text[3];
    cnk_writer w;
    cnk_writer_fixed(&w, text, sizeof text);
    cnk_base64_write(&w, CNK_BASE64_STANDARD, "f", 1);
    ck_assert_int_ne(w.error, 0);
}
END_TEST

START_TEST(a_uuid_has_one_spelling) {
    cnk_uuid u;
    ck_assert_int_eq(cnk_uuid_parse("A-_AAAAAAAAAAAAAAAAAAQ", &u), 0);
    ck_assert_int_ne(cnk_uuid_parse("A-_AAAAAAAAAAAAAAAAAAR", &u), 0);
    ck_assert_int_ne(cnk_uuid_parse("A-_AAAAAAAAAAAAAAAAA==", &u), 0);
}
END_TEST

START_TEST(the_edit_distance_is_exact_below_its_limit) {
    static const struct {
        const char *a, *b;
        size_t distance;
    } rows[] = {{"", "", 0},           {"", "abc", 3},           {"topic", "topic", 0}, {"topic", "topics", 1},
                {"topic", "tpoic", 2}, {"kitten", "sitting", 3}, {"flaw", "lawn", 2},   {"intention", "execution", 5}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (size_t limit = 0; limit < 8; limit++) {
            const size_t expected = rows[i].distance < limit ? rows[i].distance : limit;
            ck_assert_uint_eq(cnk_edit_distance(rows[i].a, rows[i].b, limit), expected);
            ck_assert_uint_eq(cnk_edit_distance(rows[i].b, rows[i].a, limit), expected);
        }
}
END_TEST

START_TEST(a_name_that_is_too_long_is_near_nothing) {
    char name[CNK_EDIT_DISTANCE_BYTES_MAX + 2] = "";
    memset(name, 'a', sizeof name - 1);
    ck_assert_uint_eq(cnk_edit_distance(name, name + 1, 5), 1);
    ck_assert_uint_eq(cnk_edit_distance(name, name, 5), 5);
}
END_TEST

START_TEST(a_json_view_finds_values_as_they_are_written) {
    const char *text = "{\"ab\":{\"a\":\"}\\\"\"}, \"a\" : [ 1.0 , [2] ]} rest", *name = NULL;
    const char *array = cnk_json_view_member(text, "a"), *first = cnk_json_view_next(array, NULL);
    ck_assert_str_eq(cnk_json_view_end(text), " rest");
    ck_assert_str_eq(first, "1.0 , [2] ]} rest");
    ck_assert_str_eq(cnk_json_view_next(array, first), "[2] ]} rest");
    ck_assert_ptr_null(cnk_json_view_next(array, cnk_json_view_next(array, first)));
    ck_assert_ptr_eq(cnk_json_view_next_member(text, NULL, &name), text + 6);
    ck_assert_ptr_eq(name, text + 1);
    ck_assert_ptr_null(cnk_json_view_member(text, "b"));
    ck_assert_ptr_null(cnk_json_view_member(array, "a"));
    ck_assert_ptr_null(cnk_json_view_member(NULL, "a"));
    ck_assert_ptr_null(cnk_json_view_member("{\"b\":\"cut\\", "a"));
}
END_TEST

START_TEST(a_json_view_is_lenient_and_finds_the_mistake) {
    static const struct {
        const char *text, *rest;
        bool valid;
    } rows[] = {
        {"{}{}", "{}", true},     {"[NaN,-Infinity,+1,.5,]", "", true}, {"[1 2]", "2]", false}, {"[1}", "}", false},
        {"{a:1}", "a:1}", false}, {"\"\\u12\"", "\\u12\"", false},      {"{\"a\":", "", false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *at = rows[i].text;
        ck_assert_int_eq(cnk_json_view_check(&at), rows[i].valid);
        ck_assert_str_eq(at, rows[i].rest);
    }
    static char deep[2 * CNK_JSON_VIEW_DEPTH_MAX + 3];
    const char *outer = deep, *inner = deep + 1;
    memset(deep, '[', sizeof deep / 2);
    memset(deep + sizeof deep / 2, ']', sizeof deep / 2);
    ck_assert(cnk_json_view_check(&inner));
    ck_assert(!cnk_json_view_check(&outer));
}
END_TEST

#define BYTES(literal) literal, sizeof literal - 1

typedef struct text_file {
    const char *bytes;
    size_t len;
    cnk_text_fallback fallback;
    const char *expected; /* the text, or the start of the error */
} text_file;

START_TEST(a_whole_file_has_one_encoding) {
    static const text_file files[] = {
        {NULL, 0, CNK_TEXT_LATIN_1, ""},
        {BYTES("\xff\xfe"), CNK_TEXT_REFUSED, ""},
        {BYTES("ü€\r\n\r\n\r"), CNK_TEXT_WINDOWS_1252, "ü€\n\n\n"},
        {BYTES("\xef\xbb\xbfü"), CNK_TEXT_LATIN_1, "ü"},
        {BYTES("\xff\xfe\xfc\0\r\0\n\0\x3d\xd8\0\xde"), CNK_TEXT_REFUSED, "ü\n😀"},
        {BYTES("\xfe\xff\x65\xe5\x67\x2c"), CNK_TEXT_REFUSED, "日本"},
        {BYTES("\xfc\x80"), CNK_TEXT_LATIN_1, "ü\xc2\x80"},
        {BYTES("\xfc\x80\x81\x9f"), CNK_TEXT_WINDOWS_1252, "ü€\xc2\x81Ÿ"},
        {BYTES("\x80\x80\x80"), CNK_TEXT_WINDOWS_1252, "€€€"},
    };
    for (const text_file *f = files; f < files + sizeof files / sizeof *files; f++) {
        char *text = NULL;
        size_t len = 0;
        ck_assert_int_eq(cnk_text_file_decode((cnk_text){f->bytes, f->len}, f->fallback, "f", NULL, &text, &len), 0);
        ck_assert_str_eq(text, f->expected);
        ck_assert_uint_eq(len, strlen(f->expected));
        cnk_free(text);
    }
}
END_TEST

START_TEST(another_file_is_refused_with_its_line) {
    static const text_file files[] = {
        {BYTES("a\r\n\xfc"), CNK_TEXT_REFUSED, "f:2: the byte 0xfc"},
        {BYTES("ü\n\n\xc3"), CNK_TEXT_LATIN_1, "f:3: the byte 0xc3"},
        {BYTES("\xfc\nü"), CNK_TEXT_WINDOWS_1252, "f:1: the byte 0xfc"},
        {BYTES("\xef\xbb\xbf\r\xfc"), CNK_TEXT_WINDOWS_1252, "f:2: the byte 0xfc"},
        {BYTES("a\0b\0"), CNK_TEXT_LATIN_1, "f:1: the file holds a NUL"},
        {BYTES("\0a\0b"), CNK_TEXT_WINDOWS_1252, "f:1: the file holds a NUL"},
        {BYTES("\xff\xfe\n\0x"), CNK_TEXT_LATIN_1, "f:2: the UTF-16 is damaged"},
        {BYTES("\xff\xfe\x3d\xd8"), CNK_TEXT_REFUSED, "f:1: the UTF-16 is damaged"},
        {BYTES("\xff\xfe\x3d\xd8x\0"), CNK_TEXT_REFUSED, "f:1: the UTF-16 is damaged"},
        {BYTES("\xfe\xff\xde\0\xde\0"), CNK_TEXT_REFUSED, "f:1: the UTF-16 is damaged"},
        {BYTES("\0\0\xfe\xff\0\0\0a"), CNK_TEXT_LATIN_1, "f:1: the file is UTF-32"},
    };
    for (const text_file *f = files; f < files + sizeof files / sizeof *files; f++) {
        chronik_error err = CHRONIK_ERROR_INIT;
        char *text = NULL;
        const int rc = cnk_text_file_decode((cnk_text){f->bytes, f->len}, f->fallback, "f", &err, &text, &(size_t){0});
        ck_assert(rc == CHRONIK_EINVAL && text == NULL);
        ck_assert_msg(strstr(err.text, f->expected) == err.text && strstr(err.text, "as UTF-8"), "%s", err.text);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("base_text");
    TCase *t = tcase_create("base_text");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, base64_has_two_alphabets);
    tcase_add_test(t, base64_agrees_with_mbedtls_and_decodes_in_place);
    tcase_add_test(t, base64_allows_only_padding_and_line_ends_after_its_digits);
    tcase_add_test(t, base64_fails_a_writer_without_room);
    tcase_add_test(t, a_uuid_has_one_spelling);
    tcase_add_test(t, the_edit_distance_is_exact_below_its_limit);
    tcase_add_test(t, a_name_that_is_too_long_is_near_nothing);
    tcase_add_test(t, a_json_view_finds_values_as_they_are_written);
    tcase_add_test(t, a_json_view_is_lenient_and_finds_the_mistake);
    tcase_add_test(t, a_whole_file_has_one_encoding);
    tcase_add_test(t, another_file_is_refused_with_its_line);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

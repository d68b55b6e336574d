/* The readers of queries and paths. */
#include <check.h>

#include "platform/base/error.h"
#include "platform/http/arguments.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))

static const char *const yes[] = {"purge",   "purge=true",         "purge=True",    "purge=1",           "purge=%74rue",
                                  "&purge&", "id=1&purge&x=false", "purge&purge=1", "purged=false&purge"};
static const char *const no[] = {"",
                                 "&",
                                 "purge=false",
                                 "purge=FALSE",
                                 "purge=0",
                                 "purge=%66%61%6c%73%65",
                                 "purge=0&purge=false",
                                 "purge=",
                                 "purgeX",
                                 "purge%00",
                                 "purg",
                                 "xpurge=true",
                                 "id=purge",
                                 "id=%26purge"};
static const char *const unclear[] = {"purge=yes",
                                      "purge=no",
                                      "purge=10",
                                      "purge=truer",
                                      "purge=true%00",
                                      "purge==true",
                                      "purge=false&purge=true",
                                      "purge&purge=0",
                                      "purge=x&purge",
                                      "purge=truetruetruetrue"};

static int read_purge(const char *query, bool *ret_on) {
    static const cnk_http_param table[] = {{"purge", .kind = CNK_HTTP_FLAG}, {0}};
    char warning[CNK_HTTP_WARNING_BYTES] = "";
    cnk_http_arguments arguments = {0};
    cnk_arena arena = {0};

    const int rc = cnk_http_arguments_read(table, CNK_HTTP_LAST_COUNTS, query, &arena, warning, NULL, &arguments);
    if (rc == 0) *ret_on = cnk_http_arg_number(&arguments, "purge", 0);

    cnk_arena_free(&arena);
    return rc;
}

START_TEST(yes_is_on) {
    bool on = false;
    ck_assert_int_eq(read_purge(yes[_i], &on), 0);
    ck_assert(on);
}
END_TEST

START_TEST(no_is_off) {
    bool on = true;
    ck_assert_int_eq(read_purge(no[_i], &on), 0);
    ck_assert(!on);
}
END_TEST

START_TEST(an_unclear_value_is_refused) {
    bool on = false;
    ck_assert_int_eq(read_purge(unclear[_i], &on), CHRONIK_EINVAL);
    ck_assert(!on);
}
END_TEST

static const struct {
    const char *pattern, *path, *first, *second; /* first NULL: the path does not fit */
} paths[] = {{"/a/{x}/b", "/a/c%2Fd/b", "c%2Fd", ""},
             {"/a/{x}/b", "/a/c/d/b", NULL, NULL},
             {"/a/{x}/b", "/a//b", NULL, NULL},
             {"/a/{x}", "/a/c/", NULL, NULL},
             {"/{x}/b/{y*}", "/a/b/c/d", "a", "c/d"},
             {"/{x}/b/{y*}", "/a/b/", NULL, NULL},
             {"/a/*", "/a/", "", ""},
             {"/a/*", "/a", NULL, NULL},
             {"/a", "/ab", NULL, NULL}};

START_TEST(a_path_gives_its_names) {
    cnk_text names[CNK_HTTP_NAMES_MAX];
    const bool fits = cnk_http_path_match(paths[_i].pattern, cnk_text_of(paths[_i].path), names);

    ck_assert_int_eq(fits, paths[_i].first != NULL);
    if (paths[_i].first) ck_assert(cnk_text_is(names[0], paths[_i].first) && cnk_text_is(names[1], paths[_i].second));
}
END_TEST

int main(void) {
    Suite *s = suite_create("http_arguments");
    TCase *t = tcase_create("flags");
    tcase_add_loop_test(t, yes_is_on, 0, COUNT(yes));
    tcase_add_loop_test(t, no_is_off, 0, COUNT(no));
    tcase_add_loop_test(t, an_unclear_value_is_refused, 0, COUNT(unclear));
    tcase_add_loop_test(t, a_path_gives_its_names, 0, COUNT(paths));
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

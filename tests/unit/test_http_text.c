/* The reader of yes/no parameters. */
#include <check.h>

#include "platform/base/error.h"
#include "platform/http/text.h"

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

START_TEST(yes_is_on) {
    bool on = false;
    ck_assert_int_eq(cnk_http_flag(yes[_i], "purge", &on), 0);
    ck_assert(on);
}
END_TEST

START_TEST(no_is_off) {
    bool on = true;
    ck_assert_int_eq(cnk_http_flag(no[_i], "purge", &on), 0);
    ck_assert(!on);
}
END_TEST

START_TEST(an_unclear_value_is_refused) {
    bool on = false;
    ck_assert_int_eq(cnk_http_flag(unclear[_i], "purge", &on), CHRONIK_EINVAL);
    ck_assert(!on);
}
END_TEST

int main(void) {
    Suite *s = suite_create("http_text");
    TCase *t = tcase_create("flags");
    tcase_add_loop_test(t, yes_is_on, 0, COUNT(yes));
    tcase_add_loop_test(t, no_is_off, 0, COUNT(no));
    tcase_add_loop_test(t, an_unclear_value_is_refused, 0, COUNT(unclear));
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

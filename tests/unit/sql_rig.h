/* Shared by the unit tests of lib/sql/engine. */
#ifndef CNK_TESTS_UNIT_SQL_RIG_H
#define CNK_TESTS_UNIT_SQL_RIG_H

#include <check.h>

#include "sql/host.h"

#define COUNT(rows) ((int)(sizeof(rows) / sizeof *(rows)))

static host h;

static inline cnk_record *add(const char *topic, int32_t partition, int64_t ms, const char *key, const char *value) {
    return host_add(&h, topic, partition, ms, cnk_text_of(key), cnk_text_of(value));
}

static inline const char *rows_for(cnk_sql_request request) {
    ck_assert_msg(host_run(&h, request) == 0, "%.200s: %s", request.text.p, h.error.text);
    return (const char *)h.answer.data;
}

static inline const char *rows_of(const char *text) { return rows_for(host_request(&h, text)); }

static inline void contains(const char *text, const char *part) {
    ck_assert_msg(strstr(text, part), "%s lacks: %s", text, part);
}

static inline void clear(void) { host_clear(&h); }

static inline int run_with_sql(const char *name, TCase *tests) {
    Suite *s = suite_create(name);
    suite_add_tcase(s, tests);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    if (cnk_sql_is_built())
        srunner_run_all(r, CK_NORMAL);
    else
        puts("this build has no SQL");
    const int code = cnk_sql_is_built() ? srunner_ntests_failed(r) != 0 : 77;
    srunner_free(r);
    return code;
}

#endif

/* The statements of views: their further columns, and each allocation failing in turn. */
#include "platform/base/mem.h"
#include "unit/sql_rig.h"

static const char *const answers[][2] = {
    {"WITH e AS (SELECT _key, n FROM t) SELECT * FROM (SELECT _key, n FROM e UNION ALL SELECT _key, -n FROM e)",
     "[\"k\",7,0,0],[\"k\",-7,0,0]"},
    {"SELECT * FROM (SELECT * FROM t) WHERE n / 2 = 3.5", "[0,0,5,\"k\",\"{\\\"n\\\":7,\\\"x\\\":\\\"a\\\"}\",0,0]"},
    {"SELECT u._key, t.x + 1 FROM t JOIN latest(t) u USING (n)", "[\"k\",null]"},
    {"SELECT rank() OVER (PARTITION BY window_end ORDER BY window_start) FROM tumble(t, _timestamp, '1d', '+01:00')",
     "[1]"}};

static void fill(void) { add("t", 0, 5, "k", "{\"n\":7,\"x\":\"a\"}"); }

START_TEST(an_answer_is_whole_or_lacks_memory) {
    static const cnk_sql_traits traits = {"t", "n", CNK_SQL_HAS_FRACTIONS};
    cnk_sql_request request = host_request(&h, answers[_i][0]);
    request.for_view = request.nulls_unreadable = true;
    request.traits = &traits;
    request.traits_count = 1;
    for (long n = 0, made = 1; n <= made; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, request);
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        if (rc == CHRONIK_ENOMEM && n < made) continue;
        ck_assert_msg(rc == 0, "allocation %ld: %s", n, h.error.text);
        ck_assert_str_eq((const char *)h.answer.data, answers[_i][1]);
    }
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_loop_test(t, an_answer_is_whole_or_lacks_memory, 0, COUNT(answers));
    return run_with_sql("sql for views", t);
}

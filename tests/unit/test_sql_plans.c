/* Hash joins, stored subqueries, ROLLUP and volatile calls, also without memory and in views. tests/sql compares them with PostgreSQL. */
#include "unit/sql_rig.h"

static void fill(void) {
    add("t", 0, 0, NULL, "{\"id\":1,\"who\":\"Ann\"}");
    add("t", 0, 0, NULL, "{\"id\":2,\"who\":\"ann\"}");
    add("t", 0, 0, NULL, "{\"who\":\"Bob\"}");
}

static const char *const answers[][2] = {
    {"SELECT a.id, b.id FROM t a RIGHT JOIN t b ON a.id = b.id + 1", "[2,1],[null,2],[null,null]"},
    {"SELECT count(*) FROM t a FULL JOIN (t b JOIN t c ON b.id IS c.id) ON a.who COLLATE NOCASE = c.who", "[5]"},
    {"SELECT id, e FROM t RIGHT JOIN unnest(ARRAY[2, 3]) e ON true WHERE id IS NOT 1", "[2,2],[2,3],[null,2],[null,3]"},
    {"SELECT (id, who) IN (SELECT id, who FROM t WHERE id IS NOT 1) FROM t", "[false],[true],[null]"},
    {"SELECT (SELECT t.id), grouping(id), count(*) n FROM t GROUP BY ROLLUP (id) ORDER BY n, 1",
     "[1,0,1],[2,0,1],[null,0,1],[null,1,3]"},
    {"SELECT count(*) FROM (SELECT random() r, (SELECT random()) s FROM t WHERE r = r AND s = s) WHERE r = r", "[3]"},
    {"SELECT count(*), random() IS NULL FROM t a LEFT JOIN t b ON random() IS NULL", "[3,false]"},
    {"SELECT count(*) FROM (SELECT * FROM (SELECT DISTINCT who FROM t) s, generate_series(1, 9) LIMIT 20)", "[20]"},
    {"SELECT count(DISTINCT r) FROM (SELECT random() r FROM t) s, generate_series(1, 9)", "[3]"},
    {"SELECT count(DISTINCT r) FROM t CROSS JOIN unnest(ARRAY[random(), random()]) r", "[2]"},
    {"SELECT (WITH s AS (SELECT random() r, t.id) SELECT b.id FROM s a JOIN s b USING (r)) FROM t", "[1],[2],[null]"},
};

START_TEST(each_allocation_may_fail) {
    ck_assert_str_eq(rows_of(answers[_i][0]), answers[_i][1]);

    for (long n = 0, made = 1; n <= made; n += n < 60 ? 1 : 13) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, host_request(&h, answers[_i][0]));
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        if (rc != CHRONIK_ENOMEM)
            ck_assert_msg(rc == 0 && strcmp((char *)h.answer.data, answers[_i][1]) == 0, "%ld: %s", n, h.error.text);
    }
}
END_TEST

START_TEST(a_hash_join_spills_its_rows) {
    cnk_sql_request r =
        host_request(&h, "SELECT count(*), sum(length(pad)) FROM generate_series(1, 4000) n FULL JOIN "
                         "(SELECT m, lpad(m::text, 1000, 'x') pad FROM generate_series(1, 4000) m) ON m = n");
    r.memory_bytes = 8 << 20;
    h.checks_max = 2000; /* too few for a scan for each row */
    ck_assert_msg(host_run(&h, r) == 0, "%s", h.error.text);
    ck_assert_str_eq((char *)h.answer.data, "[4000,4000000]");
    ck_assert_int_gt(h.scratch_bytes, 0);
}
END_TEST

START_TEST(views_refuse_rollup) {
    cnk_sql_request r =
        host_request(&h, "SELECT id, count(*) FROM tumble(t, _timestamp, '1m') GROUP BY window_start, ROLLUP (id)");
    ck_assert_int_eq(host_run(&h, r), 0);

    r.for_view = r.defines_view = _i;
    if (!r.for_view) r.dialect = CNK_SQL_UNTYPED;
    ck_assert_int_eq(host_run(&h, r), CHRONIK_EINVAL);
    contains(h.error.text, "a view has no ROLLUP");
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_loop_test(t, each_allocation_may_fail, 0, COUNT(answers));
    tcase_add_test(t, a_hash_join_spills_its_rows);
    tcase_add_loop_test(t, views_refuse_rollup, 0, 2);
    return run_with_sql("sql's plans", t);
}

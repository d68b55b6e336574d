/* Hash joins, stored subqueries, ROLLUP and volatile calls, also without memory and in views. tests/sql compares them with PostgreSQL. */
#include "sql/engine/value.h"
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
    {"SELECT (SELECT max(who) FROM t WHERE id = n % 2) FROM generate_series(1, 3) n", "[\"Ann\"],[null],[\"Ann\"]"},
    {"SELECT count(DISTINCT who), count(DISTINCT who) FILTER (WHERE id > 2) FROM t", "[3,0]"},
};

static void fail_each_allocation(const char *query, const char *rows) {
    ck_assert_str_eq(rows_of(query), rows);

    for (long n = 0, made = 1; n <= made; n += n < 60 ? 1 : 13) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, host_request(&h, query));
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        if (rc != CHRONIK_ENOMEM)
            ck_assert_msg(rc == 0 && strcmp((char *)h.answer.data, rows) == 0, "%ld: %s", n, h.error.text);
    }
}

START_TEST(each_allocation_may_fail) { fail_each_allocation(answers[_i][0], answers[_i][1]); }
END_TEST

START_TEST(each_allocation_of_a_range_join_may_fail) {
    for (int i = 0; i < 40; i++) add("u", 0, 0, NULL, i % 2 ? "{\"n\":1,\"w\":\"a\"}" : "{\"n\":9,\"w\":\"b\"}");
    fail_each_allocation("SELECT count(*) FROM u a CROSS JOIN u b WHERE b.n > a.n + 0.5 AND b.w > a.w", "[400]");
}
END_TEST

START_TEST(consecutive_integers_spread_over_the_buckets) {
    enum { BUCKETS = 1 << 16 };
    static bool is_used[BUCKETS];
    int used = 0;
    for (int64_t n = 0; n < BUCKETS; n++) {
        bool *bucket = &is_used[cnk_sql_hash(1, &n, sizeof n) % BUCKETS];
        used += !*bucket;
        *bucket = true;
    }
    ck_assert_int_gt(used, BUCKETS / 2); /* chance fills 63 % */
}
END_TEST

static int samples_asked;

static int open_and_count(void *arg, const cnk_sql_scan *scan, chronik_error *err, void **ret) {
    samples_asked += scan->sample && scan->partition_max >= 0;
    return host_open(arg, scan, err, ret);
}

START_TEST(only_fields_and_compared_keys_need_a_sample) {
    static const struct {
        const char *query;
        int samples;
    } cases[] = {{"SELECT _key, _value FROM t WHERE _offset = 1", 0}, {"SELECT count(*) FROM t", 0},
                 {"SELECT _key FROM t WHERE _key = 'a'", 1},          {"SELECT _OFFSET FROM t", 1},
                 {"SELECT id FROM t WHERE _offset = 1", 1},           {"SELECT * FROM t WHERE _offset = 1", 1},
                 {"SELECT count(*) FROM t a JOIN t b USING (id)", 1}};

    for (int i = 0; i < COUNT(cases); i++) {
        cnk_sql_request r = host_request(&h, cases[i].query);
        cnk_sql_host counting = *r.host;
        counting.open = open_and_count;
        r.host = &counting;
        r.dialect = CNK_SQL_POSTGRES;
        samples_asked = 0;

        (void)rows_for(r);
        ck_assert_msg(samples_asked == cases[i].samples, "%s: %d samples", cases[i].query, samples_asked);
    }
}
END_TEST

static long allocations_of(const char *query, const char *rows) {
    const long before = cnk_mem_count();
    ck_assert_str_eq(rows_of(query), rows);
    return cnk_mem_count() - before;
}

/* Both topics are the table x0 in SQLite, and both statements call the same functions. */
START_TEST(a_database_is_used_again_unless_its_statement_failed) {
    add("u", 0, 0, NULL, "{\"who\":7}");
    for (int i = 0; i < 2; i++) {
        ck_assert_str_eq(rows_of("SELECT sum(id), max(trim(who)) FROM t WHERE who LIKE 'a%'"), "[2,\"ann\"]");
        ck_assert_str_eq(rows_of("SELECT sum(who), max(trim(who)) FROM u WHERE who LIKE '7'"), "[7,\"7\"]");
    }

    const long with_old = allocations_of("SELECT 1", "[1]");
    ck_assert_int_eq(host_run(&h, host_request(&h, "SELECT (SELECT id FROM t)")), CHRONIK_EINVAL);
    ck_assert_int_gt(allocations_of("SELECT 1", "[1]"), 2 * with_old);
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
    tcase_add_test(t, each_allocation_of_a_range_join_may_fail);
    tcase_add_test(t, consecutive_integers_spread_over_the_buckets);
    tcase_add_test(t, only_fields_and_compared_keys_need_a_sample);
    tcase_add_test(t, a_database_is_used_again_unless_its_statement_failed);
    tcase_add_test(t, a_hash_join_spills_its_rows);
    tcase_add_loop_test(t, views_refuse_rollup, 0, 2);
    return run_with_sql("sql's plans", t);
}

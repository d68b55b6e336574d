/* How expressions get their types, and what follows from them. Where PostgreSQL can be asked, the answers are its own. */
#include "unit/sql_rig.h"

static void fill(void) {
    add("orders", 0, 1798137000000, "1",
        "{\"id\":1,\"at\":\"2026-12-24T18:30:00Z\",\"total\":0.1,\"n\":7,\"status\":200,\"paid\":true,\"who\":\"Ann\","
        "\"user\":{\"id\":7,\"vip\":false},\"items\":[\"tea\",2],\"big\":18446744073709551615}");
    add("orders", 0, 1798140600000, "2",
        "{\"id\":2,\"at\":\"2026-12-24T19:30:00+01:00\",\"total\":0.2,\"n\":8,\"status\":\"503\",\"paid\":false,"
        "\"who\":\"ann\",\"user\":{\"vip\":false,\"id\":7}}");
    add("orders", 1, 1798223400000, "3",
        "{\"id\":3,\"at\":\"2026-12-25 08:00:00\",\"total\":7,\"status\":404,\"who\":\"Bob\"}");
    add("mixed", 0, 0, NULL, "{\"kind\":\"a\",\"v\":5}");
    add("mixed", 2, 0, NULL, "{\"kind\":\"b\",\"v\":\"n/a\"}");
    add("mixed", 0, 0, NULL, "{\"kind\":\"a\",\"v\":9}");
    add("apps", 0, 0, NULL,
        "{\"n\":1,\"v\":[1,9],\"id\":\"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11\",\"t\":\"09:30:00\",\"span\":\"PT2H\","
        "\"at\":\"2024-07-01T12:00:00\",\"wei\":100000000000000000000}");
    add("apps", 0, 0, NULL,
        "{\"n\":2,\"v\":[1,10],\"id\":\"00000000000000000000000000000000\",\"t\":\"10:00:00\",\"span\":\"PT10H\","
        "\"at\":\"2024-07-01T23:59:59.999999Z\",\"wei\":123456789012345678901}");
}

static const char *const answers[][2] = {
    /* Casts mean their type. */
    {"SELECT CAST(at AS DATE), count(*) FROM orders GROUP BY 1 ORDER BY 1", "[\"2026-12-24\",2],[\"2026-12-25\",1]"},
    {"SELECT CAST(who AS STRING), CAST(7 AS DECIMAL(10,2)) / 2, '12'::int + 1, 1.50::text FROM orders LIMIT 1",
     "[\"Ann\",3.5,13,\"1.50\"]"},
    {"SELECT sum(TRY_CAST(v AS integer)), count(TRY_CAST(v AS date)) FROM mixed", "[14,0]"},
    /* Times compare, group and sort as times. */
    {"SELECT id FROM orders WHERE at BETWEEN '2026-12-24 18:00:00' AND '2026-12-24 19:00:00'", "[1],[2]"},
    {"SELECT count(*) FROM orders WHERE at < ago('1h')", "[0]"},
    {"SELECT count(DISTINCT at), count(DISTINCT user) FROM orders", "[2,1]"},
    {"SELECT count(*) FROM orders GROUP BY at ORDER BY at DESC", "[1],[2]"},
    {"SELECT DISTINCT at FROM orders WHERE id > 1 ORDER BY at",
     "[\"2026-12-24T18:30:00Z\"],[\"2026-12-25T08:00:00Z\"]"},
    {"SELECT at FROM orders WHERE id > 1 EXCEPT SELECT at FROM orders WHERE id = 1", "[\"2026-12-25T08:00:00Z\"]"},
    {"SELECT count(*) FROM (SELECT at FROM orders WHERE id = 1 INTERSECT SELECT at FROM orders WHERE id = 2 UNION "
     "SELECT at FROM orders)",
     "[2]"},
    {"SELECT count(*) FROM orders a JOIN orders b USING (at)", "[5]"},
    {"SELECT id, date(_timestamp) FROM orders WHERE _timestamp > TIMESTAMP '2026-12-25' - INTERVAL '1' HOUR",
     "[3,\"2026-12-25\"]"},
    {"SELECT extract(hour FROM at AT TIME ZONE 'Europe/Berlin') = 19, _timestamp - 1 FROM orders LIMIT 1",
     "[true,1798136999999]"},
    {"SELECT count(*) OVER (ORDER BY at RANGE INTERVAL '14 hours' PRECEDING) FROM orders", "[2],[2],[3]"},
    /* Its use says how a field is read. */
    {"SELECT id FROM orders WHERE status >= 500", "[2]"},
    {"SELECT id FROM orders WHERE status IN ('200', '503') AND paid", "[1]"},
    {"SELECT o.id FROM orders o JOIN orders k ON k._key = o.id WHERE o.status = '404'", "[3]"},
    {"SELECT id FROM orders WHERE user -> 'id' > 4 AND (id, who) < (2, 'b') AND big = 18446744073709551615", "[1]"},
    {"SELECT CASE status WHEN 503 THEN 'bad' ELSE who END FROM orders", "[\"Ann\"],[\"bad\"],[\"Bob\"]"},
    {"SELECT unnest(items), items[2] FROM orders", "[\"tea\",2],[2,2]"},
    {"SELECT i, value FROM orders, jsonb_array_elements_text(items) i", "[\"tea\",\"tea\"],[\"2\",\"2\"]"},
    {"SELECT who FROM orders WHERE id = 1 UNION ALL SELECT sum(n) FROM orders", "[\"Ann\"],[15]"},
    {"SELECT CASE WHEN id = 1 THEN _timestamp ELSE 0 END FROM orders", "[1798137000000],[0],[0]"},
    {"SELECT min(_offset) FILTER (WHERE id > 2) OVER (ORDER BY id ROWS 1 PRECEDING) FROM orders", "[null],[null],[0]"},
    {"SELECT id FROM orders WHERE n IS TRUE AND id < n AND who > '1'", "[1],[2]"},
    /* Decimals are exact, and a field divides as one. */
    {"SELECT sum(total), sum(total) = 7.3, 7 / 2 FROM orders", "[7.3,true,3]"},
    {"SELECT total / 2, (SELECT max(n) FROM orders WHERE id = 1) / 2 FROM orders WHERE id = 3", "[3.5,3.5]"},
    {"SELECT x / 2 FROM (SELECT total + 0 AS x, id FROM orders) WHERE id = 3", "[3.5]"},
    {"SELECT id + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + "
     "1 + 1 + 1 + 1 "
     "+ 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 FROM orders LIMIT 1",
     "[41]"},
    /* A condition that cannot fail protects the others, wherever it stands. */
    {"SELECT v FROM mixed WHERE v > 6 AND kind = 'a'", "[9]"},
    {"WITH m AS MATERIALIZED (SELECT * FROM mixed) SELECT v FROM m WHERE v > 6 AND kind = 'a'", "[9]"},
    {"SELECT sum(v) FILTER (WHERE kind = 'a'), max(CASE WHEN kind = 'a' THEN v + 1 END) FROM mixed GROUP BY "
     "upper(kind)",
     "[14,10],[null,null]"},
    {"SELECT v > 6 AND kind = 'a' FROM mixed", "[false],[false],[true]"},
    {"SELECT count(*) FROM mixed WHERE v = 5", "[1]"},
    /* A column outside GROUP BY has one value, or stands beside a lone min or max. */
    {"SELECT who, max(total) FROM orders", "[\"Bob\",7]"},
    {"SELECT who, (SELECT count(*) FROM mixed m WHERE m.kind < o.who) FROM orders o GROUP BY id",
     "[\"Ann\",0],[\"ann\",2],[\"Bob\",0]"},
    {"WITH RECURSIVE r(x) AS (SELECT 1 UNION SELECT x * 1.5 FROM r WHERE x < 2) SELECT max(x) FROM r", "[2.25]"},
    {"SELECT string_agg(who, '' ORDER BY id DESC), percentile_cont(0.5) WITHIN GROUP (ORDER BY n) FROM orders",
     "[\"BobannAnn\",7.5]"},
    /* A RIGHT JOIN leaves the other side of a UNION ALL alone. */
    {"SELECT _timestamp + 0 * 1000 FROM orders WHERE id > 2 UNION ALL SELECT millis('2020-03-29') + 1 * 1000 FROM "
     "orders RIGHT JOIN latest(orders) l USING (id) ORDER BY 1 LIMIT 5 OFFSET 2",
     "[1585440001000],[1798223400000]"},
    /* JSON counts from 0, and an array from 1. */
    {"SELECT (v::jsonb)[0]::int, (v::jsonb)[-1]::int, (user::jsonb)['id']::int, v[1] FROM apps, orders WHERE apps.n = "
     "1 AND orders.id = 1",
     "[1,9,7,1]"},
    {"SELECT a[1], coalesce(a, a)[1], d[1]::int, (a::jsonb)[1]::int, a[0] FROM (SELECT ARRAY[7, 8] a, json_array(7, 8) "
     "d)",
     "[7,7,8,8,null]"},
    {"SELECT cardinality(ARRAY[ARRAY[1, 2], ARRAY[3, 4]]), cardinality('[{\"a\":[1,2]},null]'), cardinality('[]')",
     "[4,2,0]"},
    /* Lists sort by their elements, and documents as jsonb does. */
    {"SELECT n FROM apps ORDER BY v DESC", "[2],[1]"},
    {"SELECT max(v)[2], min(v)[2] FROM apps", "[10,9]"},
    {"SELECT ARRAY[1, 10] > ARRAY[1, 9], ARRAY[2] > ARRAY[10], ARRAY[2] > ARRAY[1, 5], ARRAY[-2] < ARRAY[-1.5], "
     "ARRAY['a', 'z'] < ARRAY['a b'], ARRAY[1, NULL] > ARRAY[1, 2]",
     "[true,false,true,true,true,true]"},
    {"SELECT '[2]'::jsonb > '[1,5]', '{\"b\":1,\"aa\":9}'::jsonb < '{\"b\":2,\"aa\":1}', '\"a\"'::jsonb < '1'::jsonb",
     "[false,true,true]"},
    {"WITH RECURSIVE r(i, p) AS (SELECT 1, ARRAY[1] UNION ALL SELECT i + 1, p || (i * 5) FROM r WHERE i < 3) SELECT "
     "p[3], (p || n)[4] FROM r, apps WHERE n = 2 ORDER BY p DESC LIMIT 1",
     "[10,2]"},
    /* A uuid has one spelling. */
    {"SELECT id::uuid FROM apps WHERE id = '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}'::uuid",
     "[\"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11\"]"},
    {"SELECT n FROM apps WHERE id::uuid IN ('A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', "
     "'11111111111111111111111111111111') AND id IN (SELECT UUID 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11')",
     "[1]"},
    {"SELECT count(*), TRY_CAST('nonsense' AS uuid), TRY_CAST(70000 AS smallint) FROM (SELECT id::uuid u FROM apps) "
     "JOIN apps ON u = id",
     "[2,null,null]"},
    /* The last microsecond belongs to its day. */
    {"SELECT date(at), date(at::timestamptz, '+1 day'), strftime('%s', at), date('1969-12-31T23:59:59.999999Z') FROM "
     "apps WHERE n = 2",
     "[\"2024-07-01\",\"2024-07-02\",\"1719878399\",\"1969-12-31\"]"},
    /* Whole results keep their digits. */
    {"SELECT (1e20 + 1)::text, (2::numeric ^ 64)::text, (100000000000000000000 / 3)::text, avg(wei)::text, 1e3::text "
     "FROM apps",
     "[\"100000000000000000001\",\"18446744073709551616\",\"33333333333333333333\",\"111728394506172839451\","
     "\"1000\"]"},
    /* A series has the type of its bounds. */
    {"SELECT d FROM generate_series('2024-01-31'::date, '2024-03-30', interval '1 month') d",
     "[\"2024-01-31T00:00:00Z\"],[\"2024-02-29T00:00:00Z\"],[\"2024-03-29T00:00:00Z\"]"},
    {"SELECT count(*) FROM generate_series((SELECT min(at) FROM apps), (SELECT max(at) FROM apps), '1 hour')", "[12]"},
    {"SELECT i / 2, x FROM generate_series(5, 2, -2) i, generate_series(0.1, 0.3, 0.2) s(x) ORDER BY 1, 2",
     "[1,0.1],[1,0.3],[2,0.1],[2,0.3]"},
};

START_TEST(answers_are_right) {
    cnk_sql_request request = host_request(&h, answers[_i][0]);
    for (request.off = 0; request.off <= (CNK_SQL_NO_PUSHDOWN | CNK_SQL_NO_GROUPING); request.off++)
        ck_assert_str_eq(rows_for(request), answers[_i][1]);
}
END_TEST

static const char *const errors[][2] = {
    {"SELECT 'nonsense'::uuid", "is not a uuid at line 1, column 8"},
    {"SELECT 70000::smallint", "is not a smallint"},
    {"SELECT 1 FROM apps WHERE at < 'infinity'", "'infinity' is not a time"},
    {"SELECT json_agg(x) FROM (SELECT 1 a) x", "A whole row is no value"},
    {"SELECT g FROM (SELECT 2 a) x, generate_series(1, x.a) g", "sees no other table of its FROM"},
    {"SELECT * FROM generate_series(1) g JOIN (SELECT 1 g) x USING (g)", "takes a start, an end"},
    {"SELECT 'a' LIKE ANY(ARRAY['a'])", "x LIKE 'a%' OR"},
    {"SELECT '[1]'::jsonb - 0", "json_remove"},
    {"SELECT 5 # 3", "exclusive or"},
    {"SELECT 1 /* a /* b */ c */", "Comments do not nest"},
    {"TABLE apps", "SELECT * FROM"},
    {"SELECT * FROM generate_series(DATE '2024-01-01', DATE '2024-01-02')",
     "generate_series does not take (date, date, integer)"},
    {"SELECT \" term\"(1, 2, 3)", "no such function"},
    {"SELECT sum(v) FROM mixed", "\"v\" of mixed, partition 2, offset 0: 'n/a' is not a number. Write TRY_CAST"},
    {"SELECT 1 FROM (SELECT * FROM mixed) WHERE v < 0", "\"v\" of mixed, partition 2, offset 0"},
    {"SELECT 1 FROM mixed WHERE v < 0", "offset 0"},
    {"SELECT v FROM mixed ORDER BY v", "'n/a'"},
    {"SELECT who, count(*) FROM orders", "\"who\""},
    {"SELECT (SELECT 1 FROM mixed m WHERE m.kind = o.who) FROM orders o GROUP BY 1 + 1", "\"who\""},
    {"SELECT (SELECT id FROM orders)", "row"},
    {"SELECT CAST(1 AS money)", "there is no such type at line 1, column 8. Write INTEGER"},
    {"SELECT 1 FROM orders WHERE _timestamp > 'last week'", "'last week' is not a time"},
    {"SELECT DATE '2026-12-24' < INTERVAL '1 day'", "cannot be compared"},
    {"SELECT sum(count(*)) FROM orders", "count() is an aggregate, which cannot stand here at line 1, column 12"},
    {"SELECT 7 / 0", "division by zero"},
    {"SELECT '[{\"a\":1,\"a\":2}]'::jsonb", "has a name twice"},
    {"SELECT 0.1::real", "Write DOUBLE PRECISION"},
    {"SELECT 1 IN (SELECT 1, 2)", "1 values are compared with 2"},
};

START_TEST(errors_name_the_value_or_the_place) {
    ck_assert_int_eq(host_run(&h, host_request(&h, errors[_i][0])), CHRONIK_EINVAL);
    contains(h.error.text, errors[_i][1]);
}
END_TEST

START_TEST(doubtful_values_warn) {
    rows_of("SELECT count(*) FROM mixed WHERE v = 5");
    contains(h.warnings, "\"v\" of mixed is compared with a value of the type number");
}
END_TEST

static const char *const doubts[][2] = {
    {"SELECT v[0] FROM apps", "counts from 1"},
    {"SELECT v[1], (ARRAY[1])[0] FROM apps", ""},
    {"SELECT 12345678901234567.89, 5000000000000000.0 + 1.5, 0.30000000000000004, 1e20 + 1, 2.0 / 3, 0.5::real", ""},
    {"SELECT sum(x * x) FROM (SELECT 4504859.63 x UNION SELECT 0.01)", ""},
    {"SELECT sum(x::float) FROM (SELECT 1e15 x UNION SELECT 0.001)", ""},
    {"SELECT '{\"a\":{\"a\":2}}'::jsonb", ""},
    {"SELECT at AT TIME ZONE 'Europe/Berlin' FROM orders WHERE id < 3", ""},
    {"SELECT at::timestamp AT TIME ZONE 'UTC' FROM apps", ""},
    {"SELECT max(t), max(span::interval) FROM apps WHERE t >= '09:30:00' AND t <> '11:00'", ""},
};

START_TEST(only_doubtful_answers_warn) {
    rows_of(doubts[_i][0]);
    contains(h.warnings, doubts[_i][1]);
    if (!doubts[_i][1][0]) ck_assert_str_eq(h.warnings, "");
}
END_TEST

/* The rows of a pinned view with types, of a query, and of a view without types. */
static const char *const by_dialect[][4] = {
    {"SELECT x / 2 FROM (SELECT n AS x FROM orders WHERE id = 1 UNION ALL SELECT sum(n) FROM orders)", "[3],[7]",
     "[3.5],[7.5]", "[3],[7]"},
    {"SELECT 100 * sum(n > 7) / 3, sum(n) / 2 FROM orders", "[33,7]", "[33,7.5]", "[33,7]"},
    {"SELECT sum(n | 1) / 5, sum(nullif(1, n)) / 2, sum(1 << id) / 4 FROM orders", "[3,1,3]", "[3.2,1.5,3]", "[3,1,3]"},
    {"SELECT sum(paid) / 2, sum(NOT paid) / 2 FROM orders", "[0,0]", "[0.5,0]", "[0,0]"},
    {"SELECT CAST(2.7 AS integer), CAST(total * 3 AS integer) FROM orders WHERE id = 2", "[2,0]", "[3,1]", "[2,0]"},
    {"SELECT n FROM orders ORDER BY n", "[null],[7],[8]", "[7],[8],[null]", "[null],[7],[8]"},
    {"SELECT count(*) FROM orders WHERE who LIKE 'a%'", "[2]", "[1]", "[2]"},
    {"SELECT paid, items, id = 1 FROM orders LIMIT 1", "[1,\"[\\\"tea\\\",2]\",1]", "[true,[\"tea\",2],true]",
     "[1,\"[\\\"tea\\\",2]\",1]"},
    {"SELECT CAST(at AS DATE), total + 0.2, status > 999 FROM orders WHERE id = 2", "[\"2026-12-24\",0.4,0]",
     "[\"2026-12-24\",0.4,false]", "[2026,0.4,1]"},
};

START_TEST(dialects_differ_on_purpose) {
    static const cnk_sql_dialect dialects[] = {CNK_SQL_RELEASED, CNK_SQL_POSTGRES, CNK_SQL_UNTYPED};

    for (int i = 0; i < COUNT(dialects); i++) {
        h.dialect = dialects[i];
        ck_assert_str_eq(rows_of(by_dialect[_i][0]), by_dialect[_i][1 + i]);
    }
}
END_TEST

START_TEST(groups_sort_by_an_ungrouped_column_only_as_released) {
    static const char text[] = "SELECT count(*) FROM orders GROUP BY id < 3 ORDER BY id DESC";
    h.dialect = CNK_SQL_RELEASED;
    ck_assert_str_eq(rows_of(text), "[1],[2]");
    h.dialect = CNK_SQL_POSTGRES;
    ck_assert_int_eq(host_run(&h, host_request(&h, text)), CHRONIK_EINVAL);
    ck_assert_str_eq(rows_of("SELECT count FROM (SELECT count(*) FROM orders) x"), "[3]");
}
END_TEST

START_TEST(old_records_refute_the_sample_about_values) {
    add("old", 0, 0, NULL, "{\"n\":7,\"s\":\"2026-12-24T00:00:00Z\"}");
    for (int i = 0; i < 6; i++) add("old", 0, 0, NULL, "{\"n\":7}");
    add("old", 0, 0, NULL, "{\"n\":\"0.5\",\"s\":\"2026-12-24T01:00:00+01:00\"}");
    add("old", 0, 0, NULL, "{\"n\":7,\"s\":5}");
    for (int i = 0; i < CNK_SQL_SAMPLE_RECORDS; i++) add("old", 0, 0, NULL, "{\"n\":7,\"s\":\"x\"}");
    ck_assert_str_eq(rows_of("SELECT count(*) FROM old WHERE s IN ('5', '6')"), "[1]");
    ck_assert_str_eq(rows_of("SELECT DISTINCT n / 2 FROM old ORDER BY 1"), "[0.25],[3.5]");
    ck_assert_str_eq(rows_of("SELECT count(*) FROM old WHERE s IS NOT NULL GROUP BY s::text"), "[1],[1],[1],[200]");
}
END_TEST

START_TEST(one_other_spelling_refutes_the_form_of_a_field) {
    static const char *const others[] = {"2026-12-24T00:00:00.5Z", "2026-12-23T23:00:01-01:00",
                                         "2026-12-24T00:00:00.500Z"};
    char value[64], wanted[64];
    for (int i = 0; i < COUNT(others); i++, clear()) {
        snprintf(value, sizeof value, "{\"at\":\"%s\",\"ok\":1}", others[i]);
        snprintf(wanted, sizeof wanted, "[\"%s\",1]", others[i]);
        add("t", 0, 0, NULL, value);
        for (int k = 0; k < CNK_SQL_SAMPLE_RECORDS; k++)
            add("t", 0, 0, NULL, "{\"at\":\"2026-12-24T00:00:00Z\",\"ok\":true}");
        ck_assert_str_eq(rows_of("SELECT max(at) > '2026-12-24', count(DISTINCT ok) FROM t"), "[true,1]");
        ck_assert_str_eq(rows_of("SELECT at, 1 FROM t ORDER BY at DESC LIMIT 1"), wanted);
    }
}
END_TEST

START_TEST(typed_conditions_are_pushed_down) {
    rows_of("WITH o AS (SELECT * FROM orders) SELECT id FROM o WHERE who = 'Bob'");
    ck_assert_int_eq(h.given, 1);
    rows_of("SELECT id FROM orders WHERE _timestamp >= DATE '2026-12-25'");
    ck_assert_int_eq(h.given, 1);
}
END_TEST

START_TEST(each_allocation_may_fail) {
    for (long n = 0, made = 1; n <= made; n += 7) {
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

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_loop_test(t, answers_are_right, 0, COUNT(answers));
    tcase_add_loop_test(t, errors_name_the_value_or_the_place, 0, COUNT(errors));
    tcase_add_test(t, doubtful_values_warn);
    tcase_add_loop_test(t, only_doubtful_answers_warn, 0, COUNT(doubts));
    tcase_add_loop_test(t, dialects_differ_on_purpose, 0, COUNT(by_dialect));
    tcase_add_test(t, groups_sort_by_an_ungrouped_column_only_as_released);
    tcase_add_test(t, old_records_refute_the_sample_about_values);
    tcase_add_test(t, one_other_spelling_refutes_the_form_of_a_field);
    tcase_add_test(t, typed_conditions_are_pushed_down);
    tcase_add_loop_test(t, each_allocation_may_fail, 0, COUNT(answers));
    return run_with_sql("sql's typing", t);
}

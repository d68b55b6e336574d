/* The grammar, the places of errors, and what names mean, whichever records the sample has. */
#include "unit/sql_rig.h"

static void add_many(const char *topic, int count, const char *value) {
    for (int i = 0; i < count; i++) add(topic, 0, i, NULL, value);
}

static void add_heartbeats(void) {
    static const char *const topics[] = {"orders", "events", "clicks"};
    for (int i = 0; i < COUNT(topics); i++) add_many(topics[i], CNK_SQL_SAMPLE_RECORDS + 50, "{\"beat\":1}");
}

static void fill(void) {
    char value[128];
    for (int i = 0; i < 10; i++) {
        snprintf(value, sizeof value, "{\"id\":%d,\"user\":{\"id\":%d},\"total\":%d,\"end\":1,\"left\":2}", i, i % 5,
                 10 * i);
        add("orders", 0, i, NULL, value);
    }
    for (int i = 0; i < 3; i++) {
        snprintf(value, sizeof value, "{\"type\":\"refund\",\"id\":%d,\"ref\":%d,\"user\":{\"id\":%d}}", i, i + 8, i);
        add("events", 0, i, NULL, value);
    }
    add_many("clicks", 2, "{\"userId\":1,\"n\":5}");
    add_many("clicks", 3, "{\"userid\":2,\"n\":6}");
    host_topic_of(&h, "empty");
}

static const char *const meanings[][2] = {
    /* An inner topic beats an outer one. */
    {"SELECT count(*) FROM orders WHERE id IN (SELECT id FROM events WHERE type = 'refund')", "[3]"},
    {"SELECT count(o.user.id) FROM orders o WHERE o.\"user.id\" IN (SELECT \"user.id\" FROM events)", "[6]"},
    {"SELECT count(*) FROM orders o WHERE EXISTS (SELECT 1 FROM events WHERE ref = total / 10)", "[2]"},
    {"SELECT id FROM orders WHERE id = (SELECT max(id) FROM events)", "[2]"},
    {"SELECT count(*) FROM orders a JOIN orders b USING (total) WHERE 2 IN (SELECT id FROM events ORDER BY -id)",
     "[10]"},
    /* The exact spelling beats another case. */
    {"SELECT count(\"userId\"), count(userid), sum(N) FROM clicks", "[2,3,28]"},
    {"SELECT count(userId) FROM (SELECT * FROM clicks)", "[2]"},
    {"SELECT count(*) FROM events WHERE TYPE = 'refund'", "[3]"},
    /* A field beats an alias, but not in ORDER BY, and not that of an aggregate in HAVING. */
    {"SELECT id AS total FROM orders WHERE total = 20", "[2]"},
    {"SELECT -id AS total FROM orders WHERE id < 2 ORDER BY total", "[-1],[0]"},
    {"SELECT id + 1 AS next FROM orders WHERE next = 3", "[3]"},
    {"SELECT sum(n) AS n FROM clicks WHERE n > 0 GROUP BY userid HAVING n > 10", "[18]"},
    {"SELECT _offset + 0 AS ref FROM events WHERE ref = 9", "[1]"},
    {"SELECT n, count(*) FROM clicks WHERE n > 0 GROUP BY n ORDER BY count DESC", "[6,3],[5,2]"},
    {"SELECT max(type) FROM events type", "[\"refund\"]"},
    /* Names pass through a subquery's `*`. */
    {"WITH p AS (SELECT * FROM orders) SELECT max(\"user.id\"), max(p.user.id), count(_value) > 0 FROM p",
     "[4,4,true]"},
    {"SELECT count(user.id) FROM (SELECT * FROM (SELECT * FROM events) UNION ALL SELECT * FROM events)", "[6]"},
    {"SELECT max(u.id) FROM (SELECT user AS u FROM orders)", "[4]"},
    /* In a join, the topic that has the field wins. */
    {"SELECT total FROM events JOIN orders o ON o.id = ref WHERE type = 'refund' ORDER BY 1", "[80],[90]"},
    {"SELECT count(id), max(id) FROM events FULL JOIN orders USING (id)", "[10,9]"},
    {"SELECT DISTINCT * FROM (SELECT id FROM events WHERE id = 1) NATURAL JOIN (SELECT total, id FROM orders)",
     "[1,10]"},
};

/* SQLite has RIGHT and FULL JOIN from 3.39 on. */
static bool lacks_join(const char *text) {
    return host_run(&h, host_request(&h, text)) == CHRONIK_EINVAL && strstr(h.error.text, "RIGHT and FULL");
}

START_TEST(the_newest_records_change_no_meaning) {
    if (lacks_join(meanings[_i][0])) return;
    ck_assert_str_eq(rows_of(meanings[_i][0]), meanings[_i][1]);
    add_heartbeats();
    ck_assert_str_eq(rows_of(meanings[_i][0]), meanings[_i][1]);
    cnk_sql_request request = host_request(&h, meanings[_i][0]);
    request.may_restart = false;
    request.rehearses = true;
    ck_assert_str_eq(rows_for(request), meanings[_i][1]);
}
END_TEST

static const char *const rivals[][2] = {
    {"SELECT max(id) FROM orders, events", "ambiguous column name: id at line 1, column 12. Write its table"},
    {"SELECT max(user.id) FROM orders, events", "ambiguous column name: user.id"},
    {"SELECT USERID FROM clicks", "Write \"userId\" or \"userid\""},
    {"SELECT count(o) FROM orders o", "o is a table"},
    {"SELECT rank() OVER () AS r FROM orders WHERE r = 1", "in QUALIFY"},
    {"SELECT count(*) AS c FROM orders WHERE c > 1", "in HAVING"},
};

START_TEST(rivals_are_refused_whatever_the_sample) {
    for (int round = 0; round < 2; round++, add_heartbeats()) {
        ck_assert_int_eq(host_run(&h, host_request(&h, rivals[_i][0])), CHRONIK_EINVAL);
        contains(h.error.text, rivals[_i][1]);
    }
}
END_TEST

START_TEST(an_old_spelling_beats_that_of_the_sample) {
    add("clicks", 0, 0, NULL, "{\"Tag\":\"old\"}");
    add_many("clicks", CNK_SQL_SAMPLE_RECORDS, "{\"tag\":\"new\"}");
    ck_assert_str_eq(rows_of("SELECT count(*) FROM clicks WHERE \"Tag\" = 'old'"), "[1]");
    ck_assert_str_eq(rows_of("SELECT DISTINCT \"Tag\" FROM clicks WHERE \"Tag\" IS NOT NULL"), "[\"old\"]");
}
END_TEST

START_TEST(an_outer_name_warns) {
    rows_of("SELECT count(*) FROM orders WHERE total IN (SELECT total FROM events)");
    contains(h.warnings, "No record of events has the field \"total\", so this name belongs to the outer query");
}
END_TEST

START_TEST(a_star_gains_the_fields_of_the_records_read) {
    cnk_sql_request request = host_request(&h, "SELECT * FROM readable(late)");
    add_many("late", 9, "{\"a\":1}");
    add("late", 0, 0, NULL, "{\"broken\":1");
    add("late", 0, 0, NULL, "{\"b\":1}");
    add_many("late", CNK_SQL_SAMPLE_RECORDS, "{\"a\":1}");
    rows_for(request);
    ck_assert_str_eq(h.columns, "_partition|_offset|_timestamp|_key|a|b");
    request.may_restart = false;
    ck_assert_int_eq(host_run(&h, request), CHRONIK_EINVAL);
    contains(h.error.text, "the field \"b\" of late");
    request.rehearses = true;
    rows_for(request);
    ck_assert_str_eq(h.columns, "_partition|_offset|_timestamp|_key|a|b");
}
END_TEST

START_TEST(runs_are_few) {
    char value[32];
    for (int i = 0; i < 400; i++) {
        snprintf(value, sizeof value, "{\"f%d\":1}", i);
        add("wide", 0, 0, NULL, value);
    }
    rows_of("SELECT * FROM wide");
    ck_assert_int_le(h.scans, 6);
}
END_TEST

START_TEST(a_restart_is_whole_or_an_error) {
    static const char text[] = "SELECT DISTINCT ON (total) total FROM orders o WHERE EXISTS "
                               "(SELECT 1 FROM (SELECT * FROM events) WHERE abs(REF) = total / 10) ORDER BY total";
    add_many("events", CNK_SQL_SAMPLE_RECORDS, "{}");
    for (long n = 0, made = 1; n <= made; n += 3) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, host_request(&h, text));
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        if (rc != CHRONIK_ENOMEM)
            ck_assert_msg(rc == 0 && strcmp((char *)h.answer.data, "[80],[90]") == 0, "%ld: %s", n, h.error.text);
    }
}
END_TEST

static const char *const forms[][2] = {
    {"SHOW TABLES", "[\"clicks\"],[\"empty\"],[\"events\"],[\"orders\"]"},
    {"SELECT CASE WHEN end THEN left END end, (user ->> 'id')::int / 2 offset FROM orders window WHERE id == 4",
     "[2,2]"},
    {"SELECT [total], `id` 'x', - -1, .5e1, 0x10, 'it''s', 1 NOTNULL, 2 NOT BETWEEN 1 AND 3 FROM 'orders' LIMIT 1, 1",
     "[10,1,1,5.0,16,\"it's\",true,false]"},
    {"SELECT id FROM orders QUALIFY row_number() OVER (PARTITION BY user.id ORDER BY id DESC) = 1 ORDER BY -total "
     "LIMIT 2",
     "[9],[8]"},
    {"SELECT DISTINCT ON (user.id) id FROM orders ORDER BY user.id, total DESC OFFSET 3", "[8],[9]"},
    {"SELECT n, count(*), 7 FROM clicks GROUP BY ALL ORDER BY n FETCH FIRST ROW ONLY", "[5,2,7]"},
    {"(SELECT id FROM orders ORDER BY id DESC LIMIT 1) UNION ALL (VALUES (1), (2)) ORDER BY id", "[1],[2],[9]"},
    {"SELECT 1 UNION SELECT 2 INTERSECT SELECT 3", "[1]"},
    {"SELECT 'a' || 1 + 2, 2 = ANY (ARRAY[1, 2]), 2 <> ALL (SELECT id FROM events), 1 IS DISTINCT FROM NULL",
     "[\"a3\",true,false,true]"},
    {"SELECT substring('abcd' FROM 2 FOR 2), trim(LEADING 'x' FROM 'xax'), b FROM (VALUES (1, 2)) v(a, b)",
     "[\"bc\",\"ax\",2]"},
    {"WITH orders AS (SELECT id FROM orders WHERE id < 2) SELECT count(*), 1 IN orders FROM orders", "[2,true]"},
    {"WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 4) SELECT sum(n) FROM r", "[10]"},
    {"SELECT sum(id) OVER (w ROWS 1 PRECEDING) FROM events WINDOW w AS (ORDER BY id)", "[0],[1],[3]"},
    {"SELECT count(e.id) FROM orders o LEFT JOIN (events e JOIN orders p USING (id)) ON o.id = e.ref", "[2]"},
    {"SELECT (SELECT e.id FROM events e ORDER BY abs(e.ref - o.id), 1 LIMIT 1) FROM orders o WHERE id > 7", "[0],[1]"},
    {"SELECT 5 AS five FROM events GROUP BY five ORDER BY -five", "[5]"},
};

START_TEST(forms_are_read) { ck_assert_str_eq(rows_of(forms[_i][0]), forms[_i][1]); }
END_TEST

static const char *const refusals[][2] = {
    {"SELECT id,\n  FROM orders", "near \"FROM\": syntax error at line 2, column 3"},
    {"SELECT 'é', (1", "ends too early at line 1, column 15. ) is missing"},
    {"SELECT 'a", "Close this quote"},
    {"SELECT count(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR) EMIT CHANGES", "tumble("},
    {"SELECT id FROM orders EMIT CHANGES", "CREATE MATERIALIZED VIEW"},
    {"SELECT id FROM orders GROUP BY CUBE (id)", "UNION ALL"},
    {"SELECT id FROM orders ORDER BY 2", "column 32. Write a number from 1 to 1"},
    {"SELECT 1 UNION SELECT 1, 2", "has 2 columns at line 1, column 16"},
    {"SELECT x FROM (SELECT 1)", "no such column: x at line 1, column 8"},
    {"SELECT 1 FROM orders, unnest(user) WITH ORDINALITY", "json_each(list)"},
    {"SELECT (1, 2) OVERLAPS (1, 2)", "start1 < end2"},
    {"SELECT count(o.*) FROM orders o", "such as _offset"},
    {"SELECT 1 FROM range(1, 2)", "WITH RECURSIVE"},
    {"SELECT (SELECT 1 FROM events LIMIT o.id) FROM orders o", "LIMIT of a subquery names a column of the outer query"},
    {"SELECT nothing(1)", "column 8"},
    {"SELECT 1 FROM orders WHERE count(*) > 1", "column 28"},
};

START_TEST(refusals_have_a_place_or_a_remedy) {
    ck_assert_int_eq(host_run(&h, host_request(&h, refusals[_i][0])), CHRONIK_EINVAL);
    contains(h.error.text, refusals[_i][1]);
}
END_TEST

START_TEST(results_have_the_names_of_their_text) {
    rows_of(
        "SELECT ID, (o.total), user.id, id  + 1, count( * ) c, (SELECT 1 FROM latest(events)) FROM orders o WHERE 0");
    ck_assert_str_eq(h.columns, "id|total|user.id|id  + 1|c|(SELECT 1 FROM latest(events))");
    rows_of("SELECT * FROM (SELECT 1 a, 2 A, 3) JOIN (SELECT 4 a) ON 1");
    ck_assert_str_eq(h.columns, "a|A:1|3|a:1");
    rows_of("SELECT * FROM clicks WHERE userid = 2");
    ck_assert_str_eq(h.columns, "_partition|_offset|_timestamp|_key|userId:1|n|userid");
}
END_TEST

START_TEST(joins_follow_postgresql_in_its_dialect) {
    static const char using[] = "SELECT * FROM (SELECT 1 a, 2 b, 3 c) x JOIN (SELECT 4 d, 3 c, 2 b) y USING (b, c) "
                                "JOIN (SELECT 4 d) z USING (d)";
    static const char comma[] = "SELECT count(*) FROM events, clicks c RIGHT JOIN orders o ON c.n = o.total";
    h.dialect = CNK_SQL_RELEASED;
    ck_assert_str_eq(rows_of(using), "[1,2,3,4]");
    if (!lacks_join(comma)) ck_assert_str_eq(rows_of(comma), "[10]");
    h.dialect = CNK_SQL_POSTGRES;
    ck_assert_str_eq(rows_of(using), "[4,2,3,1]");
    if (!lacks_join(comma)) ck_assert_str_eq(rows_of(comma), "[30]");
}
END_TEST

START_TEST(no_text_overflows_the_stack) {
    static const char *const openings[][2] = {{"", "("},     {"", "- "},       {"", "NOT "},
                                              {"", "abs("},  {"", "(SELECT "}, {"", "CASE "},
                                              {"", "1 IN("}, {"1 FROM", "("},  {"(", "WITH a AS("}};
    static char text[CNK_SQL_TEXT_MAX];
    for (int i = 0; i < COUNT(openings); i++) {
        char *end = stpcpy(stpcpy(text, "SELECT "), openings[i][0]);
        while (end < text + sizeof text - 20) end = stpcpy(end, openings[i][1]);
        ck_assert_int_eq(host_run(&h, host_request(&h, text)), CHRONIK_EINVAL);
        contains(h.error.text, "nested too deeply");
    }
}
END_TEST

static const char *const joins[] = {
    "SELECT count(c.name) FROM sales s LEFT JOIN latest(customers) c ON c._key ->> 'id' = s.customer",
    "SELECT count(c.name) FROM sales s JOIN customers c ON c._key ->> 'id' = s.customer",
    "SELECT count(c.name) FROM sales s, customers c WHERE (c._key ->> 'id') + 1 = s.customer + 1 AND c._offset >= 0",
    "SELECT count(*) FROM sales s WHERE EXISTS (SELECT 1 FROM customers c WHERE c._key ->> 'id' = s.customer)",
    "SELECT count(c.k) FROM sales s LEFT JOIN (SELECT _key k FROM customers) c ON c.k ->> 'id' = s.customer",
    ("SELECT count(*) FROM (SELECT _partition p, customer FROM sales GROUP BY 1, 2) s "
     "JOIN (SELECT _partition p, _key k FROM customers GROUP BY 1, 2) c ON s.p = c.p AND s.customer + 0 = c.k ->> "
     "'id'"),
};

START_TEST(a_join_on_an_expression_is_not_quadratic) {
    char text[64];
    for (int i = 0; i < 2000; i++) {
        snprintf(text, sizeof text, "{\"id\":%d}", i);
        add("customers", 0, 0, text, "{\"name\":\"n\"}");
        snprintf(text, sizeof text, "{\"customer\":%d}", i);
        add("sales", 0, 0, NULL, text);
    }
    h.checks_max = 200;
    ck_assert_str_eq(rows_of(joins[_i]), "[2000]");
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_loop_test(t, the_newest_records_change_no_meaning, 0, COUNT(meanings));
    tcase_add_loop_test(t, rivals_are_refused_whatever_the_sample, 0, COUNT(rivals));
    tcase_add_test(t, an_old_spelling_beats_that_of_the_sample);
    tcase_add_test(t, an_outer_name_warns);
    tcase_add_test(t, a_star_gains_the_fields_of_the_records_read);
    tcase_add_test(t, runs_are_few);
    tcase_add_test(t, a_restart_is_whole_or_an_error);
    tcase_add_loop_test(t, forms_are_read, 0, COUNT(forms));
    tcase_add_loop_test(t, refusals_have_a_place_or_a_remedy, 0, COUNT(refusals));
    tcase_add_test(t, results_have_the_names_of_their_text);
    tcase_add_test(t, joins_follow_postgresql_in_its_dialect);
    tcase_add_test(t, no_text_overflows_the_stack);
    tcase_add_loop_test(t, a_join_on_an_expression_is_not_quadratic, 0, COUNT(joins));
    return run_with_sql("sql's names", t);
}

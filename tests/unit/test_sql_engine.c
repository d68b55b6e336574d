/* Tables, columns, windows, functions, pushdown, and the parts that views use. The statements are pinned, so that they read
 * on behind the unreadable record. */
#include <pthread.h>

#include "unit/sql_rig.h"

static void fill(void) {
    static const char headers[] = "\2a\2b\2n\1\2x\2\xff";
    cnk_record *first =
        add("web-logs", 0, 1000, "a", "{\"level\":\"info\",\"ms\":1,\"user\":{\"id\":7},\"tags\":[\"x\",\"y\"]}");
    first->headers = (const uint8_t *)headers;
    first->headers_len = sizeof headers - 1;
    first->header_count = 3;
    add("web-logs", 0, 2000, "b", "{\"level\":\"warn\",\"ms\":1.0,\"ok\":true}");
    add("web-logs", 1, 61000, "a", "{\"level\":\"error\",\"ms\":\"200\",\"user.id\":8}");
    add("web-logs", 0, 3500, "a", "{\"l\\u0065vel\":\"inf\\u006f\",\"ms\":2.5,\"ms\":9}");
    add("web-logs", 0, 62000, "b", NULL);
    add("web-logs", 1, -1, NULL, "{\"level\":\"cut\", disk full");
    add("plain", 0, 5, "\xff", "hello");
    add("odd", 0, 0, "",
        "{\"Id\":1,\"id\":2,\"_key\":3,\"big\":9223372036854775808,\"key\":\"k\",\"t\":\"1969-12-31T23:59:59Z\","
        "\"a\\\"b\":1e2}");
    host_add(&h, "framed", 0, 0, (cnk_text){0}, (cnk_text){"\0\0\0\0\1{\"a\":1}", 12});
    host_topic_of(&h, "a.b");
    host_topic_of(&h, "a-b");
    h.dialect = CNK_SQL_RELEASED;
}

static const char *const answers[][2] = {
    {"SELECT * FROM web_logs LIMIT 1",
     "[0,0,1000,\"a\",\"info\",1,\"{\\\"id\\\":7}\",\"[\\\"x\\\",\\\"y\\\"]\",null,7]"},
    {"SELECT *, _topic, _headers FROM Plain; -- end", "[0,0,5,\"/w==\",\"hello\",\"plain\",\"{}\"]"},
    {"SELECT _headers ->> 'a', _headers ->> 'n', _headers ->> 'x' FROM \"web-logs\" LIMIT 1", "[\"b\",null,\"/w==\"]"},
    {"SELECT ms FROM web_logs", "[1],[1.0],[\"200\"],[2.5],[null],[null]"},
    {"SELECT sum(\"user.id\"), sum(ok), count(level), count(l.absent), count(rowid) FROM web_logs l", "[15,1,4,0,0]"},
    {"SELECT value FROM web_logs, json_each(tags)", "[\"x\"],[\"y\"]"},
    {"SELECT id, \"Id:1\", _key, \"_key:1\", big, \"a\"\"b\" FROM odd WHERE \"key\" = 'k'",
     "[2,1,\"\",3,\"9223372036854775808\",100.0]"},
    {"SELECT Id FROM odd", "[1]"},
    {"SELECT sum(user.id) FROM web_logs", "[15]"},
    {"SELECT a FROM framed", "[1]"},
    {"SELECT count(*) FROM topic('a.b') JOIN topic('a-b') USING (id)", "[0]"},
    {"SELECT p.a, f.a FROM plain AS p, framed f", "[null,1]"},
    {"SELECT level, count(*) n FROM web_logs GROUP BY level HAVING n > 1", "[null,2],[\"info\",2]"},
    {"SELECT count(*) FROM web_logs WHERE (ms, _key) IN (SELECT CAST(200 AS INT), 'a')", "[1]"},
    /* SQLite drops these sorts. */
    {"SELECT level FROM web_logs GROUP BY level ORDER BY level", "[null],[\"error\"],[\"info\"],[\"warn\"]"},
    {"SELECT level FROM web_logs GROUP BY level ORDER BY level DESC", "[\"warn\"],[\"info\"],[\"error\"],[null]"},
    {"SELECT group_concat(typeof(ms)) FROM web_logs WHERE ms < 2 GROUP BY ms", "[\"integer,real\"]"},
    {"SELECT _partition, _key, ms FROM latest(web-logs)", "[1,\"a\",\"200\"]"},
    {"SELECT count(*) FROM latest(web_logs) WHERE level = 'warn' AND _offset < 2", "[0]"},
    {"WITH latest(a) AS (SELECT 'hop(') SELECT a /* tumble( */ FROM latest", "[\"hop(\"]"},
    {"SELECT window_start, window_end, count(*) FROM tumble(web_logs, _timestamp, INTERVAL '1' MINUTE) GROUP BY 1, 2",
     "[0,60000,3],[60000,120000,2]"},
    {"SELECT window_start FROM hop(topic('odd'), t, '2s', '5s')", "[-4000],[-2000]"},
    {"SELECT window_start, window_end FROM session(web_logs, _timestamp, '1500ms') GROUP BY 1",
     "[1000,3500],[3500,5000],[61000,63500]"},
    {"SELECT ago('1m'), millis('1970-01-01T01:00:00+01:00'), iso(-1), millis('x'), unixepoch()",
     "[3540000,0,\"1969-12-31T23:59:59.999Z\",null,3600]"},
    {"SELECT percentile(ms, 0), percentile(ms, 50), percentile(ms, 100), percentile(absent, 5) FROM web_logs",
     "[1.0,1.75,200.0,null]"},
    {"SELECT json_extract_string(_value, '$.user.id'), json_extract_int(_value, 'level'), json_extract_float(_value, "
     "'ms') FROM web_logs LIMIT 1",
     "[\"7\",null,1.0]"},
    {"SELECT decode_utf8(x'61ff'), 'Disk full' MATCH 'disk', 'diskette' MATCH 'disk'", "[\"a\xef\xbf\xbd\",1,0]"},
};

START_TEST(answers_are_right) {
    cnk_sql_request request = host_request(&h, answers[_i][0]);
    for (; request.off <= (CNK_SQL_NO_PUSHDOWN | CNK_SQL_NO_GROUPING); request.off++)
        ck_assert_str_eq(rows_for(request), answers[_i][1]);
}
END_TEST

static const char *const errors[][2] = {
    {"", "one SELECT"},
    {"SELECT * FROM plane", "no such table: plane. Did you mean \"plain\"?"},
    {"SELECT * FROM topic('Plain')", "no such table"},
    {"SELECT * FROM a_b", "topic('a.b') or topic('a-b')"},
    {"SELECT * FROM web-logs", "in quotes"},
    {"SELECT 1 FROM latest(\nplain) WHERE WHERE", "line 2, column 14"},
    {"SELECT \"text\"", "no such column"},
    {"SELECT latest(plain) FROM plain", "are tables"},
    {"SELECT 1 FROM tumble(plain, _timestamp, '0s')", "Write tumble("},
    {"SELECT :a", "(:a) has no value"},
    {"SELECT ago('soon')", "a length of time"},
    {"SELECT percentile(1, 101)", "0 to 100"},
    {"SELECT zeroblob(16777217)", "16 MiB"},
    {"SELECT _value ->> 'a' FROM plain", "\"_value\" of plain, partition 0, offset 0: 'hello' is not JSON"},
};

START_TEST(errors_name_their_cause) {
    ck_assert_int_eq(host_run(&h, host_request(&h, errors[_i][0])),
                     strstr(errors[_i][1], "no such table") ? CHRONIK_EUNKNOWNTOPIC : CHRONIK_EINVAL);
    contains(h.error.text, errors[_i][1]);
}
END_TEST

START_TEST(warnings) {
    rows_of("SELECT levle FROM tumble(web_logs, _timestamp, '1m') WHERE ms >= 500 OR level = 1");
    contains(h.warnings, "\"level\" of web-logs is compared with a value of the type number");
    contains(h.warnings, "\"levle\". Did you mean \"level\"?");
    contains(h.warnings, "not JSON: 1.");
    contains(h.warnings, "without a time in \"_timestamp\": 1.");
    rows_of("SELECT * FROM framed");
    ck_assert_str_eq(h.warnings, "");
    h.dialect = CNK_SQL_UNTYPED;
    rows_of("SELECT ms FROM web_logs");
    contains(h.warnings, "\"ms\" of web-logs has both numbers and text");
}
END_TEST

START_TEST(fields_beyond_the_sample_and_beyond_bit_63) {
    char value[64];
    add("wide", 0, 0, NULL, "{\"old\":\"5\"}");
    for (int i = 0; i < CNK_SQL_SAMPLE_RECORDS; i++) {
        snprintf(value, sizeof value, "{\"a%d\":%d,\"b%d\":1,\"c%d\":2}", i, i, i, i);
        add("wide", 0, 0, NULL, value);
    }
    ck_assert_str_eq(rows_of("SELECT max(old), max(old = 5), max(a100), max(a199) FROM wide"), "[\"5\",1,100,199]");

    h.dialect = CNK_SQL_POSTGRES;
    ck_assert_int_eq(host_run(&h, host_request(&h, "SELECT * FROM wide")), CHRONIK_EINVAL);
    contains(h.error.text, "at most 500");
}
END_TEST

static const struct {
    const char *from;
    long given;
} pushed[] = {
    {"web_logs WHERE _partition = 1", 2},
    {"web_logs WHERE _offset > 1 AND _offset <= 2", 1},
    {"web_logs WHERE _timestamp > ago('59m')", 2},
    {"tumble(web_logs, _timestamp, '1m') WHERE window_end = 60000", 3},
    {"latest(web_logs) WHERE _key = 'b'", 2},
    {"web_logs WHERE level = 'info'", 3}, /* with the value that is not JSON */
    {"web_logs WHERE _value MATCH 'DISK warn'", 2},
    {"web_logs WHERE level = 'INFO' COLLATE NOCASE", 6},
    {"web_logs WHERE ms = '200'", 6},
    {"web_logs WHERE level = 'info' OR _key = 'a'", 6},
};

START_TEST(pushdown_skips_records) {
    char text[200], fast[32];
    snprintf(text, sizeof text, "SELECT count(*) FROM %s", pushed[_i].from);
    cnk_sql_request request = host_request(&h, text);
    snprintf(fast, sizeof fast, "%s", rows_for(request));
    ck_assert_int_eq(h.given, pushed[_i].given);
    request.off = CNK_SQL_NO_PUSHDOWN;
    ck_assert_str_eq(rows_for(request), fast);
}
END_TEST

static void add_numbers(int count) {
    char value[128];
    for (int i = 0; i < count; i++) {
        snprintf(value, sizeof value, "{\"n\":%d,\"g\":%d,\"pad\":\"%060d\"}", i, i % 3, i * 7919 % count);
        add("numbers", 0, i, strstr(value, "pad"), value);
    }
}

START_TEST(a_join_reads_its_inner_topic_twice) {
    add_numbers(2000);
    ck_assert_str_eq(rows_of("SELECT count(*) FROM numbers a JOIN numbers b ON a.n = b.n"), "[2000]");
    ck_assert(h.scans == 3 && h.checks < 100);
    ck_assert_str_eq(rows_of("SELECT sum((SELECT count(*) FROM numbers b WHERE b.n = a.n + 1)) FROM numbers a"),
                     "[1999]");
    ck_assert(h.scans == 3 && h.checks < 100);
}
END_TEST

static const char *const spilling[][2] = {
    {"SELECT count(*), sum(s) FROM (SELECT sum(n) s FROM numbers GROUP BY pad)", "[6000,35994000]"},
    {"SELECT g, sum(length(pad)) FROM numbers GROUP BY g ORDER BY g DESC", "[2,240000],[1,240000],[0,240000]"},
    {"SELECT count(*), min(_offset) FROM latest(numbers)", "[6000,6000]"},
    {"SELECT count(pad), min(window_end) FROM session(numbers, _timestamp, '1s')", "[12000,6999]"},
    {"SELECT sum(a.pad = b.pad) FROM numbers a CROSS JOIN numbers b ON a.n = b.n WHERE a._offset < 50", "[100]"},
};

START_TEST(rows_beyond_the_memory_go_to_scratch_files) {
    cnk_sql_request request = host_request(&h, spilling[_i][0]);
    add_numbers(6000);
    h.repeats = 1;
    request.memory_bytes = 1400000;
    ck_assert_str_eq(rows_for(request), spilling[_i][1]);
    ck_assert_int_gt(h.scratch_bytes, 0);
    h.damages_files = true;
    ck_assert_int_eq(host_run(&h, request), CHRONIK_ECORRUPT);
    h.damages_files = false;
    for (long call = 1; _i == 1 && h.failing_call <= 0; call += call < 64 ? 21 : 3) {
        h.failing_call = call;
        const int rc = host_run(&h, request);
        ck_assert_int_eq(rc, h.failing_call > 0 ? 0 : CHRONIK_EIO);
    }
}
END_TEST

START_TEST(sqlite_sorts_in_scratch_files) {
    cnk_sql_request request =
        host_request(&h, "SELECT count(DISTINCT p) FROM (SELECT pad || hex(zeroblob(1000)) p FROM numbers GROUP BY 1)");
    add_numbers(3000);
    request.memory_bytes = 8 << 20;
    ck_assert_str_eq(rows_for(request), "[3000]");
    ck_assert_int_gt(h.scratch_bytes, 4 << 20);
}
END_TEST

static const char busy[] = "SELECT a.level, percentile(a.ms, 50), max(replace(b._headers, '{', '')), count(b.x) FROM "
                           "session(web_logs, _timestamp, '1s') a "
                           "JOIN web_logs b USING (level) WHERE b._value MATCH 'error' GROUP BY a.level";
static const char busy_rows[] = "[\"error\",200.0,\"}\",0]";

START_TEST(an_answer_is_whole_or_an_error) {
    for (long n = 0, made = 1; n <= made; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, host_request(&h, busy));
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        if (rc != CHRONIK_ENOMEM)
            ck_assert_msg(rc == 0 && strcmp((char *)h.answer.data, busy_rows) == 0, "allocation %ld: %s", n,
                          h.error.text);
    }
    for (long call = 1; h.failing_call <= 0; call++) {
        h.failing_call = call;
        const int rc = host_run(&h, host_request(&h, busy));
        ck_assert_int_eq(rc, h.failing_call > 0 ? 0 : CHRONIK_EIO);
        ck_assert_str_eq(h.error.text, rc ? "the host failed" : "");
    }
}
END_TEST

static void *run_busy(void *own) {
    for (int i = 0; i < 20; i++) CNK_ASSERT(host_run(own, host_request(own, busy)) == 0);
    return NULL;
}

START_TEST(statements_run_side_by_side) {
    static host hosts[3];
    pthread_t threads[COUNT(hosts)];
    for (int i = 0; i < COUNT(hosts); i++) {
        hosts[i] = h;
        ck_assert_int_eq(pthread_create(&threads[i], NULL, run_busy, &hosts[i]), 0);
    }
    for (int i = 0; i < COUNT(hosts); i++) {
        pthread_join(threads[i], NULL);
        ck_assert_str_eq((char *)hosts[i].answer.data, busy_rows);
        cnk_writer_free(&hosts[i].answer);
    }
}
END_TEST

static cnk_sql *prepared(const char *text) {
    const cnk_sql_request request = host_request(&h, text);
    cnk_sql *sql = NULL;
    ck_assert_msg(cnk_sql_prepare(&request, &h.error, &sql) == 0, "%s", h.error.text);
    return sql;
}

START_TEST(names_types_and_plans) {
    cnk_sql *sql = prepared("SELECT level, level, ms, tags, _offset, ok FROM web_logs WHERE _key = 'a' GROUP BY level");
    cnk_writer_growing(&h.answer, 0);
    for (size_t i = 0; i < cnk_sql_column_count(sql); i++)
        cnk_putf(&h.answer, "%s %s,", cnk_sql_column_name(sql, i), cnk_sql_column_type(sql, i));
    ck_assert_int_eq(cnk_sql_explain(sql, &h.answer, NULL), 0);
    cnk_write_u8(&h.answer, 0);
    ck_assert_str_eq((char *)h.answer.data, "level text,level:1 text,ms any,tags json,_offset integer,ok integer,"
                                            "SCAN topic(web-logs); pushed down: _key = ?; grouped by: level\n");
    cnk_sql_free(sql);
    sql = prepared("SELECT * FROM web_logs");
    ck_assert_int_eq(cnk_sql_step(sql, NULL), 1);
    cnk_sql_free(sql);
    ck_assert_int_eq(h.open, 0);
}
END_TEST

START_TEST(parameters) {
    const cnk_sql_param params[] = {{NULL, {.type = CNK_SQL_INTEGER, .integer = 1}},
                                    {NULL, {.type = CNK_SQL_REAL, .real = 2.5}},
                                    {"l", {.type = CNK_SQL_TEXT, .text = {"warn", 4}}}};
    cnk_sql_request request = host_request(&h, "SELECT $2, $1 FROM web_logs WHERE level = :l");
    request.params = params;
    request.param_count = COUNT(params);
    ck_assert_str_eq(rows_for(request), "[2.5,1]");
    ck_assert_int_eq(h.given, 2); /* the match, and the value that is not JSON */
}
END_TEST

START_TEST(a_cut_keeps_its_windows) {
    cnk_sql_request request =
        host_request(&h, "SELECT _timestamp, window_start FROM hop(web_logs, _timestamp, '1s', '3s') UNION ALL "
                         "SELECT _timestamp, window_start FROM session(web_logs, _timestamp, '1500ms')");
    request.cut = true;
    request.window_end_min = request.window_end_max = 5000;
    ck_assert_str_eq(rows_for(request), "[2000,2000],[3500,2000],[3500,3500]");
}
END_TEST

START_TEST(a_probe_outlives_its_statement) {
    cnk_sql *sql = prepared(
        "SELECT 1 FROM session(web_logs, _timestamp, '1s', ms) a, session(web_logs, _timestamp, '1000ms', ms) b");
    const host_record *records = h.topics[0].records;
    cnk_sql_probe *probe;
    cnk_text key;
    int64_t ms;
    ck_assert_ptr_null(cnk_sql_table_at(sql, 1));
    ck_assert_int_eq(cnk_sql_probe_new(cnk_sql_table_at(sql, 0), &probe), 0);
    cnk_sql_free(sql);
    ck_assert_int_eq(cnk_sql_probe_read(probe, 0, &records[0].record, &records[0].record, &ms, &key), 1);
    const char one = key.p[0];
    ck_assert_int_eq(cnk_sql_probe_read(probe, 0, &records[1].record, &records[1].record, &ms, &key), 1);
    ck_assert(ms == 2000 && cnk_text_equal(key, (cnk_text){&one, 1}));
    ck_assert_int_eq(cnk_sql_probe_read(probe, 1, &records[5].record, &records[5].record, &ms, &key), 0);
    cnk_sql_probe_free(probe);
}
END_TEST

START_TEST(parts_that_span_rows) {
    static const char *const rows[][2] = {{"SELECT max(1, abs(2)), 'LIMIT' UNION ALL SELECT 1, 2", NULL},
                                          {"SELECT max(min(1, 2))", "an aggregate"},
                                          {"SELECT \"count\" (*)", "an aggregate"},
                                          {"SELECT rank() OVER ()", "a window function"},
                                          {"SELECT 1 order/**/by 1", "ORDER BY"}};
    for (int i = 0; i < COUNT(rows); i++) {
        cnk_sql *sql = prepared(rows[i][0]);
        ck_assert(cnk_text_is(cnk_text_of(cnk_sql_spans_rows(sql)), rows[i][1]));
        cnk_sql_free(sql);
    }
}
END_TEST

START_TEST(commands) {
    static const char *const wrong[] = {"CREATE TABLE a(b)", "CREATE MATERIALIZED VIEW v AS",
                                        "CREATE MATERIALIZED VIEW v AS SELECT 1; SELECT 2", "ALTER MATERIALIZED VIEW v",
                                        "SHOW VIEWS x"};
    cnk_sql_command c;
    ck_assert_int_eq(
        cnk_sql_command_read(
            cnk_text_of(
                "create materialized view if not exists a-b with (grace='2s', retention.ms = -1) as SELECT ';';"),
            NULL, &c),
        0);
    ck_assert(c.verb == CNK_SQL_CREATE_VIEW && c.lenient && cnk_text_is(c.name, "a-b") &&
              cnk_text_is(c.select, "SELECT ';'"));
    ck_assert(c.option_count == 2 && cnk_text_is(c.options[0].value, "2s") &&
              cnk_text_is(c.options[1].name, "retention.ms") && cnk_text_is(c.options[1].value, "-1"));
    ck_assert_int_eq(cnk_sql_command_read(cnk_text_of("ALTER MATERIALIZED VIEW \"v\" SKIP WINDOW"), NULL, &c), 0);
    ck_assert(c.verb == CNK_SQL_SKIP_WINDOW && cnk_text_is(c.name, "v"));
    for (int i = 0; i < COUNT(wrong); i++)
        ck_assert_int_eq(cnk_sql_command_read(cnk_text_of(wrong[i]), NULL, &c), CHRONIK_EINVAL);
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_test(t, an_answer_is_whole_or_an_error); /* first, so that SQLite's start fails, too */
    tcase_add_loop_test(t, answers_are_right, 0, COUNT(answers));
    tcase_add_loop_test(t, errors_name_their_cause, 0, COUNT(errors));
    tcase_add_test(t, warnings);
    tcase_add_test(t, fields_beyond_the_sample_and_beyond_bit_63);
    tcase_add_loop_test(t, pushdown_skips_records, 0, COUNT(pushed));
    tcase_add_test(t, a_join_reads_its_inner_topic_twice);
    tcase_add_loop_test(t, rows_beyond_the_memory_go_to_scratch_files, 0, COUNT(spilling));
    tcase_add_test(t, sqlite_sorts_in_scratch_files);
    tcase_add_test(t, statements_run_side_by_side);
    tcase_add_test(t, names_types_and_plans);
    tcase_add_test(t, parameters);
    tcase_add_test(t, a_cut_keeps_its_windows);
    tcase_add_test(t, a_probe_outlives_its_statement);
    tcase_add_test(t, parts_that_span_rows);
    tcase_add_test(t, commands);
    return run_with_sql("sql", t);
}

/* A statement touches no file, and ends at its limits. Deadlines are counted in checks, so no test depends on a clock. */
#include "unit/sql_rig.h"

enum { NO_GUARDS = CNK_SQL_NO_AUTHORIZER | CNK_SQL_NO_READONLY | CNK_SQL_NO_VFS | CNK_SQL_NO_PARSER };

static int run_with(unsigned guards, const char *text) {
    cnk_sql_request request = host_request(&h, text);
    request.off = NO_GUARDS & ~guards;
    return host_run(&h, request);
}

START_TEST(each_guard_alone_keeps_files_away) {
    static const unsigned guards[] = {0, CNK_SQL_NO_AUTHORIZER, CNK_SQL_NO_READONLY, CNK_SQL_NO_VFS, CNK_SQL_NO_PARSER};
    static const char *const forms[][2] = {
        {"VACUUM INTO '", "'"}, {"ATTACH '", "' AS a"}, {"ATTACH 'file:", "?vfs=unix' AS a"}};
    char directory[] = "/tmp/chronik-test-XXXXXX", path[64], text[128];
    ck_assert_ptr_nonnull(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/file", directory);
    for (int i = 0; i < COUNT(forms); i++) {
        snprintf(text, sizeof text, "%s%s%s", forms[i][0], path, forms[i][1]);
        const int rc = run_with(guards[_i], text);
        const bool written = unlink(path) == 0;
        ck_assert_msg(written == (guards[_i] == 0) && rc == (written ? 0 : CHRONIK_EINVAL), "%s: %d, %s", text, rc,
                      h.error.text);
    }
    ck_assert_int_eq(rmdir(directory), 0);
}
END_TEST

START_TEST(only_a_select_of_topics_runs) {
    static const struct {
        const char *text;
        unsigned refusing;
    } rows[] = {
        {"CREATE TABLE a(b)", CNK_SQL_NO_AUTHORIZER | CNK_SQL_NO_READONLY},
        {"PRAGMA cache_size = 5", CNK_SQL_NO_AUTHORIZER | CNK_SQL_NO_READONLY},
        {"BEGIN", CNK_SQL_NO_AUTHORIZER | CNK_SQL_NO_READONLY},
        {"SELECT 1; SELECT 2", CNK_SQL_NO_READONLY},
        {"EXPLAIN SELECT 1", CNK_SQL_NO_READONLY},
        {"SELECT * FROM pragma_database_list", CNK_SQL_NO_AUTHORIZER},
        {"SELECT count(*) FROM pragma_function_list", CNK_SQL_NO_AUTHORIZER},
        {"SELECT iif(random() = 0.5, fts3_tokenizer(random()), 1)", CNK_SQL_NO_AUTHORIZER},
        {"SELECT 1 WHERE iif(random() = 0.5, load_extension(NULL), 1)", CNK_SQL_NO_AUTHORIZER},
        {"SELECT printf('a')", CNK_SQL_NO_AUTHORIZER},
        {"SELECT format('a')", CNK_SQL_NO_AUTHORIZER},
        {"SELECT json_patch('1', '2')", CNK_SQL_NO_AUTHORIZER},
    };
    for (int i = 0; i < COUNT(rows); i++)
        for (unsigned guard = CNK_SQL_NO_AUTHORIZER; guard <= CNK_SQL_NO_VFS; guard *= 2)
            ck_assert_msg(run_with(guard, rows[i].text) == (guard & rows[i].refusing ? CHRONIK_EINVAL : 0),
                          "%s, guard %u: %s", rows[i].text, guard, h.error.text);
    for (int i = 0; i < COUNT(rows); i++)
        ck_assert_msg(run_with(CNK_SQL_NO_PARSER, rows[i].text) < 0, "%s", rows[i].text);
    ck_assert_int_eq(run_with(0, "SELECT * FROM dbstat"), CHRONIK_EINVAL);
    contains(h.error.text, "no such table");
}
END_TEST

#define ENDLESS "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) "
#define ZEROS "WITH z(a, b) AS (SELECT hex(zeroblob(100000)), hex(zeroblob(20000)) || '1') "

/* Tables of WITH, of which each reads the one before. */
static const char *chain(int count, bool doubles) {
    static char text[CNK_SQL_TEXT_MAX];
    cnk_writer to;
    cnk_writer_fixed(&to, text, sizeof text);
    cnk_put(&to, "WITH t0 AS(SELECT 1)");
    for (int i = 0; i < count; i++) {
        cnk_putf(&to, ",t%d AS(SELECT*FROM t%d", i + 1, i);
        if (doubles) cnk_putf(&to, " UNION ALL SELECT*FROM t%d", i);
        cnk_put(&to, ")");
    }
    cnk_putf(&to, "SELECT count(*) FROM t%d", count);
    cnk_write_u8(&to, 0);
    ck_assert_int_eq(to.error, 0);
    return text;
}

/* Newer versions of SQLite count the subqueries of chain() themselves, and stop before any limit of ours. */
static bool has_too_many_subqueries(void) { return strstr(h.error.text, "subqueries nested too deep") != NULL; }

START_TEST(the_deadline_ends_all_work) {
    const char *const texts[] = {
        ENDLESS "SELECT count(*) FROM r",
        ENDLESS "SELECT n FROM r ORDER BY -n",
        chain(29, true),
        ZEROS "SELECT a LIKE '%' || b FROM z",
        ZEROS "SELECT a GLOB '*[' || b || ']x' FROM z",
        ZEROS "SELECT trim(a, replace(b, '0', 'x') || '0') FROM z",
        "SELECT count(*) FROM hop(t, _timestamp, '1ms', '1000w') GROUP BY _key",
    };
    add("t", 0, 0, NULL, "");
    h.checks_max = 60;
    for (int i = 0; i < COUNT(texts); i++) {
        ck_assert_msg(run_with(NO_GUARDS, texts[i]) == CHRONIK_ETIMEDOUT || has_too_many_subqueries(), "%d: %s", i,
                      h.error.text);
        ck_assert_str_eq(rows_of("SELECT 1"), "[1]");
    }
}
END_TEST

/* One row, in which `a` is a text of so many digits. */
static const char *repeating(const char *expression, int times, int digits) {
    static char text[CNK_SQL_TEXT_MAX];
    cnk_writer to;
    cnk_writer_fixed(&to, text, sizeof text);
    cnk_putf(&to, "WITH z(a) AS MATERIALIZED (SELECT hex(zeroblob(%d))) SELECT -1 IN (0", digits / 2);
    for (int i = 0; i < times; i++) cnk_putf(&to, ",%s", expression);
    cnk_put(&to, ") FROM z");
    cnk_write_u8(&to, 0);
    ck_assert_int_eq(to.error, 0);
    return text;
}

START_TEST(a_row_that_could_outlast_the_deadline_does_not_begin) {
    static const char *const expressions[] = {"a+a", "a=a", "NOT a", "length(a)", "CAST(a AS REAL)", "a"};
    h.left_s = 30;
    for (int i = 0; i < COUNT(expressions); i++) {
        h.dialect = CNK_SQL_RELEASED;
        ck_assert_int_eq(run_with(NO_GUARDS, repeating(expressions[i], 1500, 4000000)), CHRONIK_ETIMEDOUT);
        h.dialect = CNK_SQL_UNTYPED;
        ck_assert_int_eq(run_with(NO_GUARDS, repeating(expressions[i], 1500, 4000000)), CHRONIK_ETIMEDOUT);
        contains(h.error.text, "use fewer expressions");
        ck_assert_str_eq(rows_of(repeating(expressions[i], 1500, 10)), "[0]");
    }
    ck_assert_str_eq(rows_of(repeating("a+a", 2, 16000000)), "[0]");
    ck_assert_str_eq(rows_of(repeating("7", 3000, 4000000)), "[0]");
}
END_TEST

START_TEST(memory_has_a_limit) {
    const char *const texts[] = {ENDLESS "SELECT group_concat(n || zeroblob(999)) FROM r",
                                 ENDLESS "SELECT percentile(n, 1) FROM r", chain(29, true)};
    for (int i = 0; i < COUNT(texts); i++) {
        cnk_sql_request request = host_request(&h, texts[i]);
        request.memory_bytes = 1 << 20;
        const bool is_too_large = host_run(&h, request) == CHRONIK_ETOOLARGE && strstr(h.error.text, "1 MiB");
        ck_assert_msg(is_too_large || has_too_many_subqueries(), "%d: %s", i, h.error.text);
        ck_assert_str_eq(rows_of("SELECT 1"), "[1]");
    }
}
END_TEST

START_TEST(depth_and_length_have_limits) {
    static char text[CNK_SQL_TEXT_MAX + 2];
    ck_assert_str_eq(rows_of(chain(100, false)), "[1]");
    ck_assert_int_eq(run_with(NO_GUARDS, chain(1100, false)), CHRONIK_EINVAL);
    contains(h.error.text, "nested too deeply");
    char *end = stpcpy(text, "SELECT 1");
    for (int i = 0; i < 200; i++) end = stpcpy(end, "+1");
    ck_assert_int_eq(run_with(NO_GUARDS, text), CHRONIK_EINVAL);
    contains(h.error.text, "depth 200");
    memset(text + 8, ' ', sizeof text - 9);
    ck_assert_int_eq(run_with(NO_GUARDS, text), CHRONIK_EINVAL);
    text[CNK_SQL_TEXT_MAX] = '\0';
    ck_assert_str_eq(rows_of(text), "[1]");
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, NULL, clear);
    tcase_add_loop_test(t, each_guard_alone_keeps_files_away, 0, 5);
    tcase_add_test(t, only_a_select_of_topics_runs);
    tcase_add_test(t, the_deadline_ends_all_work);
    tcase_add_test(t, a_row_that_could_outlast_the_deadline_does_not_begin);
    tcase_add_test(t, memory_has_a_limit);
    tcase_add_test(t, depth_and_length_have_limits);
    return run_with_sql("sql's sandbox", t);
}

/* chronik/sql.h on a node without ports: typed values, invalid arguments, a stop in mid-query, hosts' own jobs, and failing
 * allocations. check_misuse has NULL, wrong states and fork. */
#include <stddef.h>

#include <chronik/io_posix.h>
#include <chronik/sql.h>

#include "node_host.h"
#include "platform/base/mem.h"
#include "platform/io/gate.h"
#include "sql/engine/sql.h"

#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define ENDLESS                                                                                                        \
    "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT sum((SELECT n + i FROM t WHERE w = 'x' "   \
    "LIMIT 1)) FROM c"

#define WIDE "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT i, zeroblob(50000) AS z FROM c"

enum { BATCHES = 20, BATCH = 100 };

static chronik_node *node;
static chronik_queue *queue;

static void produce(const char *topic, int batches, size_t count) {
    static const char value[] =
        "{\"n\":7,\"w\":\"x\",\"more\":\"so that a scan needs several reads, and reads ahead\"}";
    chronik_record records[BATCH];
    for (size_t i = 0; i < count; i++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = value, records[i].value_len = sizeof value - 1;
    }
    for (int i = 0; i < batches; i++) OK(chronik_produce_sync(node, topic, -1, records, count, &err, NULL));
}

static void setup(void) {
    char dir[128];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, (const char *const[]){NULL});
    OK(chronik_queue_new(&err, &queue));
    produce("t", BATCHES, BATCH);
}

static void teardown(void) {
    chronik_queue_free(queue);
    chronik_node_free(node);
    root_remove();
}

START_TEST(values_keep_their_types_and_outlive_the_node) {
    const chronik_sql_param params[] = {{.type = CHRONIK_SQL_INTEGER, .integer = INT64_MIN},
                                        {.type = CHRONIK_SQL_REAL, .real = 1e300},
                                        {.type = CHRONIK_SQL_TEXT},
                                        {.type = CHRONIK_SQL_BLOB, .data = "\0\xff", .len = 2},
                                        {.type = CHRONIK_SQL_NULL}};
    chronik_event *e;
    size_t len = 9;
    OK(chronik_sql_sync(node, "SELECT ?, ?, ?, ?, ?, sum(n) AS total, percentile(n, 0.5) FROM t", params, 5, 0, &err,
                        &e));
    chronik_node_free(node);
    node = NULL;
    ck_assert_str_eq(chronik_event_name(e), "rows");
    ck_assert(chronik_event_a(e) == 1 && chronik_event_b(e) == 0 && chronik_event_column_count(e) == 7);
    ck_assert_str_eq(chronik_event_column_name(e, 5), "total");
    ck_assert(strstr(chronik_event_warning(e, 0), "from 0 to 100") && !chronik_event_warning(e, 1));
    ck_assert_int_eq(chronik_event_column_type(e, 0), CHRONIK_SQL_NULL);
    ck_assert_int_eq(chronik_event_next_row(e), 1);
    for (size_t i = 0; i < 5; i++) ck_assert_int_eq(chronik_event_column_type(e, i), params[i].type);
    ck_assert(chronik_event_column_integer(e, 0) == INT64_MIN && chronik_event_column_integer(e, 1) == INT64_MAX);
    ck_assert(chronik_event_column_real(e, 1) == 1e300 && chronik_event_column_real(e, 5) == 7 * BATCHES * BATCH);
    ck_assert_str_eq(chronik_event_column_text(e, 2, NULL), "");
    ck_assert(memcmp(chronik_event_column_text(e, 3, &len), "\0\xff", 3) == 0 && len == 2);
    ck_assert(!chronik_event_column_text(e, 7, &len) && len == 0 && !chronik_event_column_name(e, 7));
    ck_assert_int_eq(chronik_event_next_row(e), 0);
    ck_assert_int_eq(chronik_event_column_integer(e, 0), 0);
    ck_assert_int_le(chronik_event_record(e, &(chronik_record)CHRONIK_RECORD_INIT), 0);
    chronik_event_free(e);
}
END_TEST

START_TEST(errors_name_their_cause) {
    static const struct {
        const char *statement;
        chronik_sql_param param;
        int timeout_ms, error;
        const char *word;
    } cases[] = {{NULL, {0}, 0, CHRONIK_EINVAL, "NULL"},
                 {"SELECT ?", {.type = 5}, 0, CHRONIK_EINVAL, "type"},
                 {"SELECT ?", {.type = CHRONIK_SQL_TEXT, .len = 1}, 0, CHRONIK_EINVAL, "no data"},
                 {"SELECT ?", {.type = CHRONIK_SQL_BLOB, .data = "", .len = SIZE_MAX}, 0, CHRONIK_EINVAL, "16 MiB"},
                 {"SELECT ?", {0}, -1, CHRONIK_EINVAL, "timeout"},
                 {"SELECT ? FROM WHERE", {0}, 0, CHRONIK_EINVAL, "WHERE"},
                 {"SELECT ? FROM missing", {0}, 0, CHRONIK_EUNKNOWNTOPIC, "missing"},
                 {"SELECT zeroblob(1000000), ? FROM generate_series(1, 20)", {0}, 0, CHRONIK_ETOOLARGE, "cursor"},
                 {"SELECT ?, max(absent) FROM t", {0}, 0, CHRONIK_EINVAL, "absent"},
                 {ENDLESS " WHERE ? IS NULL", {0}, 30, CHRONIK_ETIMEDOUT, "0.03 s"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const int rc = chronik_sql_sync(node, cases[i].statement, &cases[i].param, 1, cases[i].timeout_ms, &err, NULL);
        ck_assert_msg(rc == cases[i].error && strstr(err.text, cases[i].word), "%zu: %d, %s", i, rc, err.text);
    }
}
END_TEST

static int next_error(void) {
    chronik_event *e;
    ck_assert_int_eq(chronik_queue_poll(queue, 60000, &e), 1);
    const int error = chronik_event_error(e);
    ck_assert(!chronik_event_next_row(e) && chronik_event_column_count(e) == 0);
    chronik_event_free(e);
    return error;
}

START_TEST(a_stop_answers_running_and_waiting_statements_once) {
    enum { CALLS = 60 };
    chronik_event *e;
    int stopped = 0;
    for (int i = 0; i < CALLS; i++) OK(chronik_sql(node, ENDLESS, NULL, 0, 600000, queue, NULL));
    ck_assert_int_eq(next_error(), CHRONIK_EAGAIN);
    chronik_node_stop(node, 600000);
    ck_assert_int_eq(chronik_node_wait_stopped(node, 60000), 0);
    for (int i = 1; i < CALLS; i++) {
        const int error = next_error();
        ck_assert(error == CHRONIK_ESHUTDOWN || error == CHRONIK_EAGAIN);
        stopped += error == CHRONIK_ESHUTDOWN;
    }
    ck_assert(stopped >= 18 && chronik_queue_poll(queue, 0, &e) == 0);
}
END_TEST

/* The teardown frees the queue, and then the node, while a statement runs. */
START_TEST(a_timeout_at_any_moment_leaves_no_partial_answer) {
    OK(chronik_sql(node, ENDLESS, NULL, 0, 600000, queue, NULL));
    for (int ms = 1, rc = 1; rc; ms += 1 + ms / 8) {
        chronik_event *e = NULL;
        rc = chronik_sql_sync(node,
                              "SELECT count(*) FROM t a JOIN t b USING (_offset) WHERE a.w = 'x' AND b._timestamp > 1",
                              NULL, 0, ms, &err, &e);
        ck_assert_msg(rc == 0 || rc == CHRONIK_ETIMEDOUT, "%s", err.text);
        if (!rc) ck_assert(chronik_event_next_row(e) && chronik_event_column_integer(e, 0) == (int64_t)BATCHES * BATCH);
        chronik_event_free(e);
    }
}
END_TEST

/* Returns the number of rows, which must count from 0, or the error. */
static int read_all(chronik_sql_cursor *cursor) {
    chronik_event *e;
    int count = 0;
    for (bool more = true; more; chronik_event_free(e)) {
        const int before = count, rc = chronik_sql_cursor_next_sync(cursor, &err, &e);
        if (rc) return rc;
        more = chronik_event_b(e) == 1;
        ck_assert_str_eq(chronik_event_column_name(e, 0), "i");
        while (chronik_event_next_row(e)) ck_assert_int_eq(chronik_event_column_integer(e, 0), count++);
        ck_assert_int_eq(chronik_event_a(e), count - before);
    }
    return count;
}

START_TEST(a_cursor_gives_all_rows_or_an_error) {
    chronik_sql_cursor *cursor;
    chronik_event *e;
    OK(chronik_sql_cursor_new(node, WIDE " LIMIT 400", NULL, 0, 0, &err, &cursor));
    ck_assert_int_eq(read_all(cursor), 400);
    ck_assert_int_eq(read_all(cursor), 0);
    chronik_sql_cursor_free(cursor);
    OK(chronik_sql_cursor_new(node, WIDE " WHERE abs(-9223372036854775807 - (i = 9)) > 0", NULL, 0, 0, &err, &cursor));
    for (int i = 0; i < 2; i++) ck_assert_int_eq(read_all(cursor), CHRONIK_EINVAL);
    chronik_sql_cursor_free(cursor);
    OK(chronik_sql_cursor_new(node, "SELECT count(*) FROM t HAVING percentile(n, 0.5) < 0", NULL, 0, 0, &err, &cursor));
    OK(chronik_sql_cursor_next_sync(cursor, &err, &e));
    chronik_sql_cursor_free(cursor);
    ck_assert(chronik_event_a(e) == 0 && chronik_event_b(e) == 0 &&
              strstr(chronik_event_warning(e, 0), "from 0 to 100"));
    chronik_event_free(e);
    ck_assert_int_eq(chronik_sql_cursor_new(node, NULL, NULL, 0, 0, &err, &cursor), CHRONIK_EINVAL);
}
END_TEST

START_TEST(a_cursor_may_go_before_its_event_and_after_its_node) {
    chronik_sql_cursor *cursor, *idle;
    OK(chronik_sql_cursor_new(node, ENDLESS, NULL, 0, 0, &err, &cursor));
    for (int i = 0; i < 2; i++) OK(chronik_sql_cursor_next(cursor, queue, NULL));
    ck_assert_int_eq(next_error(), CHRONIK_EBUSY);
    chronik_sql_cursor_free(cursor);
    ck_assert_int_eq(next_error(), CHRONIK_ECANCELED);
    OK(chronik_sql_cursor_new(node, WIDE " LIMIT 100", NULL, 0, 0, &err, &idle));
    OK(chronik_sql_cursor_next_sync(idle, &err, NULL));
    OK(chronik_sql_cursor_new(node, ENDLESS, NULL, 0, 0, &err, &cursor));
    OK(chronik_sql_cursor_next(cursor, queue, NULL));
    chronik_node_free(node);
    node = NULL;
    ck_assert_int_eq(next_error(), CHRONIK_ESHUTDOWN);
    ck_assert_int_eq(chronik_sql_cursor_next(idle, queue, NULL), CHRONIK_ESHUTDOWN);
    chronik_sql_cursor_free(cursor);
    chronik_sql_cursor_free(idle);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_of_a_cursor_may_fail) {
    bool reached = true;
    for (long n = 0; reached; n++) {
        chronik_sql_cursor *cursor = NULL;
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        int rc = chronik_sql_cursor_new(node, WIDE " LIMIT 10", NULL, 0, 0, &err, &cursor);
        if (!rc) rc = read_all(cursor);
        cnk_mem_fail_at(-1);
        reached = cnk_mem_count() - before > n;
        ck_assert_msg(rc == 10 || (rc < 0 && reached), "%ld: %d, %s", n, rc, err.text);
        chronik_sql_cursor_free(cursor);
    }
}
END_TEST

START_TEST(each_allocation_may_fail) {
    const chronik_sql_param word = {.type = CHRONIK_SQL_TEXT, .data = "x", .len = 1};
    bool reached = true;
    produce("few", 1, 3);
    for (long n = 0; reached; n++) {
        chronik_event *e = NULL;
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = chronik_sql_sync(node, "SELECT sum(n) FROM few WHERE w = ?", &word, 1, 0, &err, &e);
        cnk_mem_fail_at(-1);
        reached = cnk_mem_count() - before > n;
        ck_assert_msg(rc == 0 || reached, "%ld: %d, %s", n, rc, err.text);
        if (!rc) ck_assert(chronik_event_next_row(e) && chronik_event_column_integer(e, 0) == 21);
        chronik_event_free(e);
    }
}
END_TEST
#endif

static bool has_the_lane(chronik_io io, const chronik_jobs_ops *ops) {
    cnk_io_gate *gate;
    const bool ours = ops == io.jobs_ops;
    io.jobs_ops = ops;
    OK(cnk_io_gate_new(&io, NULL, 0, false, false, &err, &gate));
    const bool has = cnk_io_gate_io(gate)->jobs_ops->lane_count > CHRONIK_LANE_QUERY;
    ck_assert(cnk_io_gate_has_packs_lane(gate) == ours); /* whatever a host says */
    cnk_io_gate_free(gate);
    return has;
}

/* In a released host, any bytes follow its table, and it may have copied ours. */
START_TEST(only_a_host_that_says_so_gets_the_lane) {
    chronik_io *io;
    OK(chronik_io_posix_new(NULL, &err, &io));
    chronik_jobs_ops own = *io->jobs_ops;
    ck_assert(has_the_lane(*io, io->jobs_ops));
    own.lane_count = SIZE_MAX;
    ck_assert(own.size == offsetof(chronik_jobs_ops, lane_count) && !has_the_lane(*io, &own));
    own.size = sizeof own;
    own.lane_count = 0;
    ck_assert(!has_the_lane(*io, &own));
    own.lane_count = CHRONIK_LANE_COUNT;
    ck_assert(has_the_lane(*io, &own));
    chronik_io_posix_free(io);
}
END_TEST

int main(void) {
    Suite *s = suite_create("node_sql");
    TCase *t = tcase_create("sql"), *lane = tcase_create("lane");
    tcase_add_checked_fixture(t, setup, teardown);
    if (cnk_sql_is_built()) {
        tcase_add_test(t, values_keep_their_types_and_outlive_the_node);
        tcase_add_test(t, errors_name_their_cause);
        tcase_add_test(t, a_stop_answers_running_and_waiting_statements_once);
        tcase_add_test(t, a_timeout_at_any_moment_leaves_no_partial_answer);
        tcase_add_test(t, a_cursor_gives_all_rows_or_an_error);
        tcase_add_test(t, a_cursor_may_go_before_its_event_and_after_its_node);
#ifdef CNK_TEST_HOOKS
        tcase_add_test(t, each_allocation_of_a_cursor_may_fail);
        tcase_add_test(t, each_allocation_may_fail);
#endif
    } else {
        puts("skipped: statements, since SQL is not built in");
    }
    tcase_add_test(lane, only_a_host_that_says_so_gets_the_lane);
    tcase_set_timeout(t, 180);
    suite_add_tcase(s, t);
    suite_add_tcase(s, lane);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

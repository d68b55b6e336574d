/* The sample for scores: a repeated search parses little of it, and has the answer of a search that parses all of it. */
#include <unistd.h>

#include <chronik/admin.h>

#include "assembly/wiring/node.h"
#include "node_host.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define UNTIL(condition)                                                                                               \
    for (int tries = 0; !(condition); usleep(10000)) ck_assert_msg(tries++ < WAIT_S * 100, #condition)
#define BEST(query) "{\"query\":" query ",\"sort\":\"_score\",\"_source\":false}"

enum { WAIT_S = 60, ANSWER_BYTES = 1 << 14, BATCH = 50, SAMPLE = 1024 };

static const char red[] = BEST("{\"match\":{\"_all\":\"red card\"}}");
static host the_host;
static chronik_node *node;

static void setup(void) {
    char dir[128];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    the_host = host_with(config_in(dir, "shards", "2"));
    node = the_host.node;
    node->searches.tallies.idle_ms = 3600000;
    host_up(&the_host);
}

static void teardown(void) {
    host_end(&the_host);
    root_remove();
}

static void topic(int32_t partitions) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = partitions;
    OK(chronik_topic_create_sync(node, "t", &o, &err));
}

/* One batch. Every `every`th record is red. */
static void produce(int32_t partition, int every, int blanks) {
    static char values[BATCH][8192];
    chronik_record records[BATCH];
    for (int i = 0; i < BATCH; i++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = values[i];
        records[i].value_len = (size_t)sprintf(values[i], "{\"text\":\"%s card%.*s\",\"tag\":\"Red\"%*s}",
                                               i % every ? "tan" : "red", i % 4 * 2, " a b c", blanks, "");
    }
    OK(chronik_produce_sync(node, "t", partition, records, BATCH, &err, NULL));
}

static uint64_t metric(const char *name) {
    char line[128];
    chronik_event *e;
    snprintf(line, sizeof line, "\nchronik_search_%s ", name);
    OK(chronik_request_sync(node, NULL, "GET", "/metrics", NULL, &err, &e));
    const char *at = strstr(chronik_event_text(e), line);
    ck_assert_msg(at != NULL, "%s", name);
    const uint64_t value = strtoull(at + strlen(line), NULL, 10);
    chronik_event_free(e);
    return value;
}

/* Returns the number of records that the search has parsed for its sample. */
static uint64_t search(const char *query, char ret_hits[ANSWER_BYTES]) {
    const uint64_t before = metric("sampled_records_total");
    chronik_event *e;
    OK(chronik_search_sync(node, "t", query, &err, &e));
    const char *from = strstr(chronik_event_text(e), "\"max_score\"");
    ck_assert_msg(chronik_event_missing(e) == 0 && from, "%.500s", chronik_event_text(e));
    snprintf(ret_hits, ANSWER_BYTES, "%.*s", (int)(strstr(from, "\"_chronik\"") - from), from);
    chronik_event_free(e);
    return metric("sampled_records_total") - before;
}

/* A condition that never holds, and is new each time, keeps a search from all tallies. */
static uint64_t search_anew(const char *query, char ret_hits[ANSWER_BYTES]) {
    static int count;
    char other[512];
    const char *inner = query + strlen("{\"query\":"), *end = strstr(query, ",\"sort\"");
    snprintf(other, sizeof other, BEST("{\"bool\":{\"must\":%.*s,\"must_not\":{\"match\":{\"_all\":\"none%d\"}}}}"),
             (int)(end - inner), inner, count++);
    return search(other, ret_hits);
}

static char hits[ANSWER_BYTES];

/* As search(), and the hits must be those of a search without tallies. */
static uint64_t parsed(const char *query) {
    char anew[ANSWER_BYTES];
    const uint64_t count = search(query, hits);
    ck_assert_uint_ge(search_anew(query, anew), count > 0 ? count : 1);
    ck_assert_msg(strcmp(hits, anew) == 0, "%.300s\n%.300s", hits, anew);
    return count;
}

START_TEST(only_new_batches_are_parsed) {
    topic(1);
    for (int i = 0; i < 22; i++) produce(0, 3 + i, 0);
    ck_assert_uint_eq(parsed(red), SAMPLE);
    ck_assert_uint_eq(parsed(red), 0);
    produce(0, 2, 0);
    ck_assert_uint_eq(parsed(red), BATCH + SAMPLE % BATCH); /* the sample begins within another batch now */
    ck_assert_uint_eq(parsed(red), 0);
}
END_TEST

START_TEST(each_query_and_partition_has_its_own_tallies) {
    static const char *const queries[] = {red,
                                          BEST("{\"match\":{\"text\":\"red card\"}}"),
                                          BEST("{\"match\":{\"text\":\"tan card\"}}"),
                                          BEST("{\"match\":{\"tag\":\"red card\"}}"),
                                          BEST("{\"match_phrase\":{\"text\":\"red card\"}}"),
                                          BEST("{\"term\":{\"tag\":\"Red\"}}"),
                                          BEST("{\"term\":{\"tag.keyword\":\"Red\"}}")};
    topic(3);
    for (int32_t p = 0; p < 3; p++) produce(p, 2 + p, 0);
    for (unsigned round = 0; round < 2; round++)
        for (size_t i = 0; i < sizeof queries / sizeof queries[0]; i++)
            ck_assert_uint_eq(parsed(queries[i]), round == 0 ? 3 * BATCH : 0);
}
END_TEST

START_TEST(tallies_follow_a_trim_and_a_new_topic) {
    chronik_event *e;
    topic(1);
    for (int i = 0; i < 3; i++) produce(0, 2 + i, 0);
    ck_assert_uint_eq(parsed(red), 3 * BATCH);
    OK(chronik_request_sync(node, NULL, "POST", "/admin/topics/t/trim",
                            "{\"offsets\":[{\"partition\":0,\"offset\":60}]}", &err, &e));
    chronik_event_free(e);
    ck_assert_uint_eq(parsed(red), 2 * BATCH - 60);
    OK(chronik_topic_delete_sync(node, "t", &err));
    topic(1);
    for (int i = 0; i < 3; i++) produce(0, 9, 0);
    ck_assert_uint_eq(parsed(red), 3 * BATCH);
}
END_TEST

START_TEST(large_records_end_the_sample_at_the_same_record) {
    topic(1);
    for (int i = 0; i < 12; i++) produce(0, 2 + i, 8000);
    const uint64_t count = parsed(red);
    ck_assert(count > 10 * BATCH && count < 11 * BATCH);
    ck_assert_uint_eq(parsed(red), count % BATCH);
}
END_TEST

static void schema_add(const char *subject, const char *fields) {
    char path[64], body[512];
    chronik_event *e;
    snprintf(path, sizeof path, "/registry/subjects/%s/versions", subject);
    snprintf(body, sizeof body,
             "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[%s]}\"}", fields);
    OK(chronik_request_sync(node, NULL, "POST", path, body, &err, &e));
    ck_assert_msg(strstr(chronik_event_text(e), "\"id\""), "%s", chronik_event_text(e));
    chronik_event_free(e);
}

static void schema_choose(const char *subject) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.settings = LIST("value.schema", subject);
    OK(chronik_topic_alter_sync(node, "t", &o, &err));
}

#define FIELD(name) "{\\\"name\\\":\\\"" name "\\\",\\\"type\\\":\\\"string\\\",\\\"default\\\":\\\"\\\"}"

START_TEST(tallies_follow_schemas) {
    static const char query[] = BEST("{\"multi_match\":{\"query\":\"red\",\"fields\":[\"a\",\"c\"]}}");
    chronik_record records[BATCH];
    topic(1);
    for (int i = 0; i < BATCH; i++) { /* two strings in Avro */
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = i % 5 ? "\6tan\6red" : "\6red\6tan";
        records[i].value_len = 8;
    }
    OK(chronik_produce_sync(node, "t", 0, records, BATCH, &err, NULL));
    ck_assert_uint_eq(parsed(query), BATCH);
    schema_add("s", FIELD("a") "," FIELD("b"));
    schema_choose("s");
    ck_assert_uint_eq(parsed(query), BATCH);
    ck_assert_ptr_nonnull(strstr(hits, "\"0-45\""));
    ck_assert_uint_eq(parsed(query), 0);
    schema_add("s", FIELD("b") "," FIELD("a"));
    ck_assert_uint_eq(parsed(query), BATCH);
    ck_assert_ptr_nonnull(strstr(hits, "\"0-49\""));
    ck_assert_uint_eq(parsed(query), 0);
}
END_TEST

START_TEST(memory_is_bounded_and_given_back) {
    topic(8);
    for (int32_t p = 0; p < 8; p++) produce(p, 2, 0);
    ck_assert_uint_eq(metric("sample_cache_bytes"), 0);
    for (int i = 0; i < SEARCH_CACHED_MAX / 8 + 2; i++) (void)search_anew(red, hits);
    ck_assert_uint_eq(metric("sample_cache_bytes"), SEARCH_TALLIES_BYTES);
    ck_assert_uint_eq(parsed(red), 8 * BATCH);
    ck_assert_uint_eq(parsed(red), 0);
    node->searches.tallies.idle_ms = 1;
    (void)search(red, hits);
    UNTIL(metric("sample_cache_bytes") == 0);
    ck_assert_uint_eq(parsed(red), 8 * BATCH);
}
END_TEST

int main(void) {
    Suite *s = suite_create("the sample for scores");
    TCase *t = tcase_create("sample");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, only_new_batches_are_parsed);
    tcase_add_test(t, each_query_and_partition_has_its_own_tallies);
    tcase_add_test(t, tallies_follow_a_trim_and_a_new_topic);
    tcase_add_test(t, large_records_end_the_sample_at_the_same_record);
    tcase_add_test(t, tallies_follow_schemas);
    tcase_add_test(t, memory_is_bounded_and_given_back);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

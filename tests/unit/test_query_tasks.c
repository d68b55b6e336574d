/* The cost of searches: tasks and waves, the searches' threads, the cache of splits, tails, and reads of the store.
 * sim_search and test_node_index compare the answers with those of the scan.
 *
 * With a number as argument, each read of the store takes so many milliseconds, and the times of searches are printed. */
#include <sys/stat.h>
#include <unistd.h>

#include <chronik/admin.h>
#include <chronik/store.h>

#include "assembly/wiring/node.h"
#include "node_host.h"
#include "search/indexer/gaps.h"
#include "search/query/jobs.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define UNTIL(condition)                                                                                               \
    for (int tries = 0; !(condition); usleep(10000)) ck_assert_msg(tries++ < WAIT_S * 100, #condition)

enum { WAIT_S = 60, STORE_SPLITS = 125, ANSWER_BYTES = 1 << 16 };

static host the_host;
static chronik_node *node;
static unsigned delay_ms;

/* ---- a store that holds reads of splits back until all of a wave have come ------------------------------------------------ */

static const chronik_store_ops *inner;
static atomic_uint held, wave, delaying_ms;

static int64_t get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *e,
                   uint64_t *ret_length) {
    if (strstr(key, "/index/")) {
        held++;
        for (int tries = 0; held < wave; usleep(10000))
            if (tries++ == WAIT_S * 100) wave = 0;
    }
    usleep(delaying_ms * 1000);
    return inner->get(self, key, pos, buf, len, e, ret_length);
}

/* ---- a node ----------------------------------------------------------------------------------------------------------- */

static void open_node(chronik_store *store, const char *const *settings) {
    char dir[128];
    snprintf(dir, sizeof dir, "%s/data", root);
    chronik_config *config = config_in(dir, "shards", "2");
    for (; settings && *settings; settings += 2) OK(chronik_config_set(config, settings[0], settings[1], &err));
    the_host = host_with(config);
    node = the_host.node;
    if (store) OK(chronik_node_store_set(node, store, &err));
    host_up(&the_host);
}

static void close_node(void) {
    if (node) host_end(&the_host);
    node = NULL;
}

static void setup(void) {
    cnk_index_lane = CHRONIK_LANE_COMPUTE;
    cnk_index_threads = 2;
    cnk_index_look_ms = 5;
    cnk_index_tail_bytes = cnk_index_run_bytes = 20000;
    root_make();
}

static void teardown(void) {
    close_node();
    root_remove();
}

static void topic(int32_t partitions, const char *searchable) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = partitions;
    o.settings = LIST("searchable", searchable, "retention.ms", "-1");
    OK(chronik_topic_create_sync(node, "t", &o, &err));
}

/* One batch. Record n has the word "idN", and its time rises with n. */
static void produce(int32_t partition, int first, int count, int blanks) {
    static char values[1 << 17];
    chronik_record records[100];
    size_t len = 0;
    for (int i = 0, n = first; i < count; i++, n++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = values + len;
        len += records[i].value_len =
            (size_t)sprintf(values + len, "{\"text\":\"card id%d\",\"n\":%d%*s}", n, n % 7, blanks, "");
        records[i].timestamp_ms = 1700000000000 + n * INT64_C(1000);
    }
    OK(chronik_produce_sync(node, "t", partition, records, (size_t)count, &err, NULL));
}

static uint64_t metric(const char *name) {
    char line[128];
    chronik_event *e;
    snprintf(line, sizeof line, "\nchronik_%s ", name);
    OK(chronik_request_sync(node, NULL, "GET", "/metrics", NULL, &err, &e));
    const char *at = strstr(chronik_event_text(e), line);
    ck_assert_msg(at != NULL, "%s", name);
    const uint64_t value = strtoull(at + strlen(line), NULL, 10);
    chronik_event_free(e);
    return value;
}

static char answer[ANSWER_BYTES];

/* Returns the number of matches. */
static int64_t search(const char *query) {
    chronik_event *e;
    OK(chronik_search_sync(node, "t", query, &err, &e));
    ck_assert_msg(chronik_event_missing(e) == 0, "%.500s", chronik_event_text(e));
    snprintf(answer, sizeof answer, "%s", chronik_event_text(e));
    const int64_t found = chronik_event_a(e);
    chronik_event_free(e);
    return found;
}

/* By how much a search raises a metric. */
static uint64_t cost(const char *name, const char *query) {
    const uint64_t before = metric(name);
    (void)search(query);
    return metric(name) - before;
}

/* ---- tasks ------------------------------------------------------------------------------------------------------------ */

START_TEST(many_tasks_give_the_answer_of_one) {
    static const char query[] =
        "{\"sort\":\"n\",\"size\":40,\"track_total_hits\":true,\"_chronik\":{\"bars\":true},"
        "\"aggs\":{\"n\":{\"terms\":{\"field\":\"n\"},\"aggs\":{\"s\":{\"stats\":{\"field\":\"offset\"}}}}}}";
    static char alone[ANSWER_BYTES];
    open_node(NULL, NULL);
    topic(1, "false");
    for (int n = 0; n < 3000; n += 100) produce(0, n, 100, 100);
    node->searches.fetch_bytes = SEARCH_FETCH_BYTES;
    ck_assert_uint_eq(cost("search_tasks_total", query), 1);
    memcpy(alone, answer, sizeof alone);
    node->searches.threads = 4;
    node->searches.fetch_bytes = 20000;
    ck_assert_uint_gt(cost("search_tasks_total", query), 20);
    ck_assert_str_eq(strstr(answer, "\"bars\""), strstr(alone, "\"bars\""));
    *strstr(answer, "\"_chronik\"") = *strstr(alone, "\"_chronik\"") = '\0';
    ck_assert(strcmp(strstr(answer, "\"timed_out\""), strstr(alone, "\"timed_out\"")) == 0);
    /* The first wave finds the newest hits. The second only learns that nothing newer is left. */
    ck_assert_uint_le(cost("search_tasks_total", "{}"), 2);
    ck_assert_ptr_nonnull(strstr(answer, "id2990"));
}
END_TEST

static chronik_job *submitted[3];
static size_t submitted_count;

static void submit(void *jobs, unsigned lane, chronik_job *job) {
    (void)jobs;
    ck_assert_uint_eq(lane, CHRONIK_LANE_COMPUTE);
    submitted[submitted_count++] = job;
}

static void on_done(search_job *job) { (void)job; }

START_TEST(searches_share_their_threads) {
    static const chronik_jobs_ops ops = {.submit = submit};
    static const chronik_io io = {.jobs_ops = &ops};
    static cnk_runtime_shard shard;
    static cnk_runtime rt = {.io = &io, .shards = &shard};
    static query_search searches[3];
    static cnk_query_service service;
    cnk_query_service_init(&service, &rt);
    service.threads = 2;
    for (query_search *s = searches; s < searches + 3; s++) {
        s->rt = &rt;
        s->service = &service;
        cnk_query_job_submit(s, &s->bare.job, NULL, on_done);
    }
    ck_assert_uint_eq(submitted_count, 2);
    submitted[1]->done(submitted[1]);
    ck_assert_ptr_eq(submitted[2], &searches[2].bare.job.job);
}
END_TEST

/* ---- the index -------------------------------------------------------------------------------------------------------- */

START_TEST(partitions_share_the_tail) {
    cnk_index_tail_bytes = 4 << 20;
    ck_assert_uint_eq(cnk_indexer_tail_share(1), 4 << 20);
    ck_assert_uint_eq(cnk_indexer_tail_share(128), 128 << 10);
    ck_assert_uint_eq(cnk_indexer_tail_share(1000), 64 << 10);
}
END_TEST

START_TEST(old_tails_get_splits_that_stay_open) {
    open_node(NULL, NULL);
    topic(3, "true");
    for (int32_t p = 0; p < 3; p++) produce(p, p * 10, 10, 0);
    UNTIL(metric("search_index_splits") == 3);
    ck_assert_uint_eq(cost("search_index_cache_misses_total", "nowhere"), 3);
    ck_assert_uint_eq(cost("search_index_cache_misses_total", "nowhere"), 0);
    ck_assert_uint_eq(cost("search_bytes_total", "nowhere"), 0);
    ck_assert_int_eq(search("card"), 30);
    ck_assert_uint_gt(metric("search_index_cache_bytes"), 0);
    OK(chronik_topic_delete_sync(node, "t", &err));
    UNTIL(metric("search_index_cache_bytes") == 0);
}
END_TEST

/* The index cannot tell, so one task begins with all splits, and has to scan them. */
START_TEST(long_tasks_are_cut) {
    static const char query[] =
        "{\"query\":{\"query_string\":{\"query\":\"card AND *d29*\"}},\"track_total_hits\":true}";
    cnk_index_tail_bytes = cnk_index_run_bytes = 1 << 20;
    open_node(NULL, NULL);
    topic(1, "true");
    for (int n = 0; n < 3000; n += 25) produce(0, n, 25, 100);
    UNTIL(cost("search_bytes_total", "nowhere") == 0);
    node->searches.threads = 4;
    node->searches.fetch_bytes = 4096;
    ck_assert_uint_gt(cost("search_tasks_total", query), 8);
    ck_assert_int_eq(search(query), 111);
}
END_TEST

/* Returns its reads of splits. Without a delay, the store answers only once it has a read of each split. */
static unsigned search_in_store(const char *name) {
    held = 0;
    wave = delay_ms ? 0 : STORE_SPLITS;
    delaying_ms = delay_ms;
    ck_assert_int_eq(search("{\"query\":{\"plain\":\"id17\"},\"timeout\":\"300s\"}"), 1);
    delaying_ms = 0;
    ck_assert_msg(delay_ms || wave > 0, "%s: the splits were not read at once", name);
    if (delay_ms) printf("%s: %u reads of splits, %ld ms\n", name, held, strtol(strchr(answer, ':') + 1, NULL, 10));
    return held;
}

static int count_object(void *count, const chronik_store_object *object) {
    *(unsigned *)count += object->length > 0;
    return 0;
}

static unsigned splits_in(void *store) {
    unsigned count = 0;
    OK(inner->list(store, "segments/t/0/index/", NULL, count_object, &count, &err));
    return count;
}

START_TEST(splits_in_the_store_are_read_at_once) {
    const char *const *settings = LIST("wal.rotation.ms", "1000", "object.store.local.bytes", "1");
    char dir[128], lost[128];
    chronik_store *directory, *store;
    void *self;
    snprintf(dir, sizeof dir, "%s/store", root);
    ck_assert_int_eq(mkdir(dir, 0700), 0);
    OK(chronik_store_open(NULL, dir, &err, &directory));
    chronik_store_ops ops = *(inner = chronik_store_ops_get(directory, &self));
    ops.get = get;
    OK(chronik_store_new(&ops, self, NULL, &err, &store));
    cnk_index_tail_bytes = cnk_index_run_bytes = 10;
    open_node(store, settings);
    topic(1, "true");
    for (int n = 0; n < STORE_SPLITS; n += 5)
        produce(0, n, 5, (int)cnk_indexer_full_bytes()); /* each is a full split */
    UNTIL(splits_in(self) == STORE_SPLITS);
    UNTIL(metric("packs_bytes") < STORE_SPLITS * cnk_indexer_full_bytes());
    close_node();
    snprintf(dir, sizeof dir, "%s/data/index", root);
    snprintf(lost, sizeof lost, "%s/lost", root);
    ck_assert_int_eq(rename(dir, lost), 0);
    open_node(store, settings);
    UNTIL(metric("search_index_splits") == STORE_SPLITS);
    node->searches.indexer->reads.running_max = INDEX_STORE_READS_MAX; /* whatever the limit of descriptors */
    const unsigned first = search_in_store("after a start");
    ck_assert_uint_le(first, 2 * STORE_SPLITS + 4);
    node->searches.indexer->cache.bytes_max = 0;
    ck_assert_uint_eq(search_in_store("directories in memory"), first - STORE_SPLITS);
    ck_assert_uint_eq(metric("search_index_cache_bytes"), 0);
    ck_assert_uint_eq(search_in_store("directories on the disk"), first - STORE_SPLITS);
    close_node();
    chronik_store_free(store);
    chronik_store_free(directory);
}
END_TEST

int main(int argc, char **argv) {
    if (argc > 1) delay_ms = (unsigned)atoi(argv[1]);
    Suite *s = suite_create("tasks of searches");
    TCase *t = tcase_create("tasks");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, many_tasks_give_the_answer_of_one);
    tcase_add_test(t, searches_share_their_threads);
    tcase_add_test(t, partitions_share_the_tail);
    tcase_add_test(t, old_tails_get_splits_that_stay_open);
    tcase_add_test(t, long_tasks_are_cut);
    tcase_add_test(t, splits_in_the_store_are_read_at_once);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

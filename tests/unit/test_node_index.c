/* Searchable topics against the same records in a topic without an index: answers are the same, whatever happens to records and files. */
#include <arpa/inet.h>
#include <check.h>
#include <dirent.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/mem.h"
#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "search/indexer/indexer.h"
#include "kafka_txn.h"
#include "assembly/wiring/node.h"
#include "node_host.h"

enum { ANSWER_BYTES = 4 << 20, WAIT_MS = 60000 };

static chronik_node *node;
static wire w;
static int turn; /* each other one is with jobs on the loops */
static cnk_rng rng;
static char answers[2][ANSWER_BYTES];
static const char *const here[] = {"advertised.addr", "kafka.test:19092", NULL};

/* ---- a node ----------------------------------------------------------------------------------------------------------- */

static const char *budget = "0";

static void open_node(void) {
    /* Small files of the log: most records are read from packs. */
    const char *const settings[] = {"shards",
                                    "2",
                                    "http.enable",
                                    "true",
                                    "http.port",
                                    "0",
                                    "bind.addr",
                                    "127.0.0.1",
                                    "jobs",
                                    turn % 2 ? "inline" : "threads",
                                    "wal.rotation.size",
                                    "200000",
                                    "search.index.bytes",
                                    budget,
                                    NULL};
    char dir[128];
    snprintf(dir, sizeof dir, "%s/data", root);
    ck_assert_msg(chronik_node_open(dir, settings, NULL, &err, &node) == 0, "%s", err.text);
    ck_assert_int_eq(wire_open(&w, node, false, here, &err), 0);
}

static void close_node(void) {
    wire_close(&w);
    chronik_node_free(node);
}

static const char *policy = "delete";

static void topic(const char *name, const char *searchable) {
    /* The records have timestamps of long ago. */
    const char *const settings[] = {
        "searchable", searchable, "cleanup.policy", policy, "min.cleanable.dirty.ratio", "1", "retention.ms",
        "-1",         NULL};
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = 1;
    o.settings = settings;
    ck_assert_msg(chronik_topic_create_sync(node, name, &o, &err) == 0, "%s", err.text);
}

static void setup(void) {
    turn++;
    cnk_rng_seed(&rng, (uint64_t)turn);
    cnk_index_lane = turn % 8 < 6 ? CHRONIK_LANE_COMPUTE : CHRONIK_LANE_IDLE;
    cnk_index_threads = 4;
    cnk_index_look_ms = 5;
    cnk_index_tail_bytes = 20000;
    cnk_index_run_bytes = 60000;
    root_make();
    open_node();
}

static void teardown(void) {
    close_node();
    root_remove();
}

/* ---- questions ---------------------------------------------------------------------------------------------------------- */

static const char *ask(int slot, const char *path, const char *body) {
    char request[4096];
    char *answer = answers[slot];
    const char *address = chronik_node_address(node, "http"), *colon = strrchr(address, ':');
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(colon + 1))};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    size_t len = 0;
    ck_assert_int_eq(inet_pton(AF_INET, "127.0.0.1", &a.sin_addr), 1);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    const int n =
        snprintf(request, sizeof request, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n%s",
                 body ? "POST" : "GET", path, body ? strlen(body) : 0, body ? body : "");
    ck_assert_int_eq(send(fd, request, (size_t)n, MSG_NOSIGNAL), n);
    for (ssize_t got; (got = recv(fd, answer + len, ANSWER_BYTES - 1 - len, 0)) > 0;) len += (size_t)got;
    answer[len] = '\0';
    close(fd);
    return answer;
}

static uint64_t metric(const char *name) {
    char line[128];
    snprintf(line, sizeof line, "\n%s ", name);
    const char *at = strstr(ask(0, "/metrics", NULL), line);
    ck_assert_msg(at != NULL, "%s", name);
    return strtoull(at + strlen(line), NULL, 10);
}

static void wait_for(const char *name, uint64_t least) {
    for (int i = 0; metric(name) < least; i++) {
        ck_assert_msg(i < WAIT_MS / 5, "%s stays below %llu", name, (unsigned long long)least);
        usleep(5000);
    }
}

/* The answer without what may differ: the head, the time that it took, the topic's name, how much was read; and how many hits were seen, where not
 * all were to be counted. */
static char *essence(char *answer, bool counted) {
    char *p = strstr(answer, "\r\n\r\n"), *took = p ? strstr(p, "\"took\":") : NULL;
    ck_assert_msg(strncmp(answer, "HTTP/1.1 200", 12) == 0 && took, "%s", answer);
    for (char *name = p; (name = strstr(name, "with"));) memcpy(name, "none", 4);
    char *read = strstr(p, "\"_chronik\":");
    if (read) *read = '\0';
    return strstr(took, counted ? "\"timed_out\"" : "\"max_score\"");
}

static void compare(const char *body) {
    ask(0, "/with/_search", body);
    ask(1, "/none/_search", body);
    const bool counted = strstr(body, "track_total_hits") || strstr(body, "asc");
    const char *with = essence(answers[0], counted), *none = essence(answers[1], counted);
    ck_assert_msg(strcmp(with, none) == 0, "%s:\n%.1000s\n\n%.1000s", body, with, none);
}

/* ---- records -------------------------------------------------------------------------------------------------------------- */

static int below(int n) { return (int)cnk_rng_below(&rng, (uint64_t)n); }

static const char *const words[] = {"card", "Declined", "order-4711", "10.0.3.17", "москва",
                                    "7",    "12.50",    "pay_me",     "京都"};

static const char *const keys[] = {"k1", "k2", "k3", "k4", "k5", "k6", "k7", "k8", "k9"};

static const char *word(void) { return words[below(sizeof words / sizeof words[0])]; }

static void make_value(char *to, size_t size) {
    const unsigned id = (unsigned)below(100000);
    if (below(4) == 0)
        snprintf(to, size, "%s %s id%x %s", word(), word(), id, word());
    else
        snprintf(to, size, "{\"user\":{\"id\":\"u%x\"},\"text\":\"%s %s\",\"n\":%u,\"pad\":\"%*s\"}", id, word(),
                 word(), id % 50, below(300), "");
}

/* The same into both topics. */
static void produce(int count) {
    static char values[200][600];
    static chronik_record records[200];
    for (int i = 0; i < count; i++) {
        make_value(values[i], sizeof values[i]);
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = values[i];
        records[i].value_len = strlen(values[i]);
        records[i].timestamp_ms = 1700000000000 + below(1000000);
        records[i].key = keys[below(sizeof keys / sizeof keys[0])];
        records[i].key_len = strlen(records[i].key);
    }
    ck_assert_msg(chronik_produce_sync(node, "with", 0, records, (size_t)count, &err, NULL) == 0, "%s", err.text);
    ck_assert_msg(chronik_produce_sync(node, "none", 0, records, (size_t)count, &err, NULL) == 0, "%s", err.text);
}

static void transact(bool commit) {
    txn_producer p[2] = {txn_begin(&w, "a", "with"), txn_begin(&w, "b", "none")};
    char value[600];
    for (int i = below(20); i >= 0; i--) {
        make_value(value, sizeof value);
        for (int k = 0; k < 2; k++) txn_produce(&w, &p[k], value);
    }
    for (int k = 0; k < 2; k++) txn_end(&w, &p[k], commit);
}

static void compare_some(int count) {
    static const char *const forms[] = {
        "{\"query\":{\"plain\":\"%s\"},\"track_total_hits\":true,\"size\":%d}",
        "{\"query\":{\"plain\":\"%s\"},\"size\":%d}",
        "{\"query\":{\"match_phrase\":{\"text\":\"%s\"}},\"track_total_hits\":true,\"size\":%d}",
        "{\"query\":{\"plain\":\"%s -card\"},\"track_total_hits\":true,\"size\":%d}",
        "{\"query\":{\"plain\":\"%s\"},\"sort\":[{\"timestamp\":\"asc\"}],\"size\":%d}",
        "{\"query\":{\"match\":{\"_all\":\"%s\"}},\"sort\":\"_score\",\"size\":%d}"};
    char body[1000], text[100];
    for (int i = 0; i < count; i++) {
        switch (below(4)) {
        case 0: snprintf(text, sizeof text, "%s %s", word(), word()); break;
        case 1: snprintf(text, sizeof text, "u%x", (unsigned)below(100000)); break;
        case 2: snprintf(text, sizeof text, "id%x*", (unsigned)below(4000)); break;
        default: snprintf(text, sizeof text, "%s", word()); break;
        }
        snprintf(body, sizeof body, forms[below(6)], text, below(20));
        compare(body);
    }
}

/* ---- tests ------------------------------------------------------------------------------------------------------------------ */

/* Bytes of records. */
static uint64_t read_for_needle(const char *name) {
    char path[64];
    const uint64_t before = metric("chronik_search_bytes_total");
    snprintf(path, sizeof path, "/%s/_count?q=needle", name);
    ck_assert_ptr_nonnull(strstr(ask(0, path, NULL), "\"count\":1"));
    return metric("chronik_search_bytes_total") - before;
}

START_TEST(a_rare_word_is_found_without_reading_the_rest) {
    topic("with", "true");
    topic("none", "false");
    for (int i = 0; i < 40; i++) produce(200);
    chronik_record needle = CHRONIK_RECORD_INIT;
    needle.value = "a needle";
    needle.value_len = 8;
    needle.timestamp_ms = 1700000000000;
    ck_assert_int_eq(chronik_produce_sync(node, "with", 0, &needle, 1, &err, NULL), 0);
    ck_assert_int_eq(chronik_produce_sync(node, "none", 0, &needle, 1, &err, NULL), 0);
    for (int i = 0; i < 40; i++) produce(200);
    const uint64_t scan = read_for_needle("none");
    ck_assert_uint_gt(scan, 1000000);
    for (int i = 0; read_for_needle("with") > scan / 10; i++) {
        ck_assert_int_lt(i, WAIT_MS / 5);
        usleep(5000);
    }
    compare("{\"query\":{\"plain\":\"needle\"},\"track_total_hits\":true}");
    ck_assert_ptr_nonnull(strstr(answers[0], "a needle"));
    wait_for("chronik_search_index_merges_total", 1);
    compare_some(60);
    /* Another start knows the files. */
    close_node();
    open_node();
    wait_for("chronik_search_index_splits", 1);
    for (int i = 0; read_for_needle("with") > scan / 10; i++) {
        ck_assert_int_lt(i, WAIT_MS / 5);
        usleep(5000);
    }
    ck_assert_uint_lt(metric("chronik_search_indexed_bytes_total"), 200000);
    compare_some(30);
}
END_TEST

static int files(void (*each)(const char *path)) {
    char dir[128], path[400];
    int count = 0;
    snprintf(dir, sizeof dir, "%s/data/index", root);
    DIR *d = opendir(dir);
    for (struct dirent *e; d && (e = readdir(d));) {
        if (e->d_name[0] == '.') continue;
        count++;
        snprintf(path, sizeof path, "%s/%s", dir, e->d_name);
        if (each) each(path);
    }
    if (d) closedir(d);
    return d ? count : -1;
}

/* Keeps the split's place, and gives it the directory of version 3: one document, which every query scans. */
static void make_version_3(const char *path) {
    enum { PLACE = 72, TRAILER = PLACE + 9, ALL = TRAILER + CNK_SPLIT_TRAILER_BYTES };
    uint8_t bytes[ALL] = {[PLACE] = 1, [TRAILER - 1] = 1};
    FILE *f = fopen(path, "rb");
    ck_assert(f && fseek(f, TRAILER - ALL, SEEK_END) == 0 && fread(bytes + TRAILER, ALL - TRAILER, 1, f) == 1);
    ck_assert(fseek(f, -(long)cnk_load_le32(bytes + ALL - 8), SEEK_END) == 0 && fread(bytes, PLACE, 1, f) == 1);
    bytes[TRAILER + 8] = 3;
    cnk_store_le64(bytes + TRAILER + 16, ALL);
    cnk_store_le32(bytes + ALL - 8, ALL);
    cnk_store_le32(bytes + ALL - 4, cnk_crc32c(0, bytes, ALL - 4));
    ck_assert_int_eq(cnk_split_open(bytes, ALL, ALL, &(cnk_split){0}), 0);
    f = freopen(path, "wb", f);
    ck_assert(f && fwrite(bytes, ALL, 1, f) == 1 && fclose(f) == 0);
}

static void wait_until_nothing_is_scanned(void) {
    for (int i = 0;; i++) {
        const uint64_t before = metric("chronik_search_bytes_total");
        ask(0, "/with/_count?q=needle", NULL);
        if (metric("chronik_search_bytes_total") == before) return;
        ck_assert_int_lt(i, WAIT_MS / 5);
        usleep(5000);
    }
}

START_TEST(splits_of_version_3_are_replaced) {
    topic("with", "true");
    topic("none", "false");
    for (int i = 0; i < 6; i++) produce(200);
    wait_until_nothing_is_scanned();
    close_node();
    ck_assert_int_gt(files(make_version_3), 0);
    open_node();
    compare_some(5);
    wait_until_nothing_is_scanned();
    compare_some(5);
}
END_TEST

START_TEST(topics_that_are_not_searchable_cost_nothing) {
    topic("none", "false");
    topic("with", "false");
    produce(200);
    usleep(50000);
    ck_assert_int_eq(files(NULL), -1);
    ck_assert_uint_eq(metric("chronik_search_indexed_bytes_total"), 0);
}
END_TEST

START_TEST(records_without_an_index_are_counted) {
    close_node();
    budget = "1";
    open_node();
    budget = "0";
    topic("with", "true");
    topic("none", "false");
    produce(200);
    wait_for("chronik_search_unindexed_records", 200);
    ck_assert_ptr_nonnull(strstr(ask(0, "/with,none/_search?q=card", NULL), "\"unindexed_records\":200}"));
    close_node();
    open_node();
    for (int i = 0; strstr(ask(0, "/with,none/_search?q=card", NULL), "unindexed_records"); i++) {
        ck_assert_int_lt(i, WAIT_MS / 5);
        usleep(5000);
    }
    ck_assert_uint_eq(metric("chronik_search_unindexed_records"), 0);
}
END_TEST

/* The new topic has the old one's offsets, and other records. */
START_TEST(a_topic_that_is_made_anew_has_a_new_index) {
    topic("with", "true");
    topic("none", "false");
    for (int i = 0; i < 10; i++) produce(200);
    wait_for("chronik_search_indexed_bytes_total", 200000);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(chronik_topic_delete_sync(node, "with", &err), 0);
        ck_assert_int_eq(chronik_topic_delete_sync(node, "none", &err), 0);
        topic("with", "true");
        topic("none", "false");
        for (int k = 0; k < 10; k++) produce(200);
        compare_some(30);
    }
    ck_assert_int_eq(chronik_topic_delete_sync(node, "with", &err), 0);
    for (int i = 0; files(NULL) > 0; i++) {
        ck_assert_int_lt(i, WAIT_MS / 5);
        usleep(5000);
    }
}
END_TEST

static void harm(const char *path) {
    if (below(3) == 0) return;
    if (below(3) == 0) {
        unlink(path);
        return;
    }
    FILE *f = fopen(path, "r+b");
    if (!f) return;
    fseek(f, 0, SEEK_END);
    const int size = (int)ftell(f);
    if (size > 0 && below(3) == 0) {
        ck_assert_int_eq(ftruncate(fileno(f), below(size)), 0);
    } else if (size > 0) {
        for (int i = 0; i < 20; i++) {
            fseek(f, below(size), SEEK_SET);
            fputc(below(256), f);
        }
    }
    fclose(f);
}

static void delete_records(const char *name, int64_t before) {
    cnk_delete_records_request_delete_records_partition part = {0, before};
    cnk_delete_records_request_delete_records_topic t = {.name = cnk_kafka_string_of(name), .partitions = {&part, 1}};
    cnk_delete_records_request in;
    cnk_delete_records_response out;
    cnk_kafka_defaults(cnk_delete_records_request_message.root, &in);
    in.topics.items = &t;
    in.topics.count = 1;
    in.timeout_ms = 10000;
    ck_assert(wire_ask(&w, CNK_KAFKA_API_DELETE_RECORDS, 2, &in, &out));
    ck_assert_int_eq(out.topics.items[0].partitions.items[0].error_code, 0);
}

/* Whatever happens, and however far the index has come. */
START_TEST(answers_are_the_scan_s) {
    int64_t start = 0, produced = 0;
    topic("with", "true");
    topic("none", "false");
    for (int i = 0; i < 150; i++) {
        const int what = below(20);
        if (what < 8) {
            const int count = 1 + below(199);
            produce(count);
            produced += count;
        } else if (what < 12) {
            transact(below(2));
        } else if (what == 12) {
            close_node();
            if (below(2)) files(harm);
            open_node();
        } else if (what == 13) {
            files(harm);
        } else if (what == 14 && i > 20) {
            start += below(300);
            if (start > produced) start = produced;
            delete_records("with", start);
            delete_records("none", start);
        } else if (what == 16) { /* memory is short for somebody */
            cnk_mem_fail_at(below(60));
            usleep(20000);
            cnk_mem_fail_at(-1);
        } else if (what == 15) {
            usleep((useconds_t)below(100000));
        }
        compare_some(2);
    }
    /* The index may have had no time yet, or all of its files are lost, which it learns from a search. */
    for (int i = 0; files(NULL) <= 0; i++) {
        ck_assert_int_lt(i, WAIT_MS / 50);
        compare_some(1);
        usleep(50000);
    }
}
END_TEST

static bool has_a_key_twice(const char *name) {
    bool seen[sizeof keys / sizeof keys[0]] = {false}, twice = false;
    for (int64_t next = CHRONIK_OFFSET_START, end = INT64_MAX; next < end && !twice;) {
        chronik_record r = CHRONIK_RECORD_INIT;
        chronik_event *e;
        ck_assert_msg(chronik_fetch_sync(node, name, 0, next, NULL, &err, &e) == 0, "%s", err.text);
        while (chronik_event_record(e, &r) == 1) {
            const int key = ((const char *)r.key)[1] - '1';
            twice |= seen[key];
            seen[key] = true;
        }
        next = chronik_event_next_offset(e);
        end = chronik_event_end_offset(e);
        chronik_event_free(e);
    }
    return twice;
}

/* One call leaves the log's open file out if the next one would not fit the budget. */
static void compact_once(int calls_before) {
    ck_assert_int_lt(calls_before, WAIT_MS / 50);
    for (size_t k = 0; k < node->rt.shard_count; k++) cnk_housekeeping_compaction_now(node->rt.shards[k].broker);
    for (size_t k = 0; k < node->rt.shard_count; k++)
        while (!cnk_housekeeping_compaction_is_done(node->rt.shards[k].broker)) usleep(2000);
}

static void compact_both(void) {
    int calls = 0;
    do {
        compact_once(calls++);
    } while (has_a_key_twice("with") || has_a_key_twice("none"));
}

/* Compaction takes records away, and packs are written anew: what the index names is less then, or another place. */
START_TEST(compacted_topics_have_an_index) {
    policy = "compact";
    topic("with", "true");
    topic("none", "false");
    policy = "delete";
    for (int i = 0; i < 12; i++) {
        for (int k = below(12); k >= 0; k--) produce(1 + below(199));
        compact_both();
        compare_some(10);
        if (below(4) > 0) continue;
        close_node();
        open_node();
        compare_some(5);
    }
}
END_TEST

enum { DOCUMENTS = 2000, DOCUMENTS_AT_ONCE = 100 };

/* `value` NULL: tombstones. */
static void put_documents(int first, int count, const char *value) {
    char ids[DOCUMENTS_AT_ONCE][16];
    chronik_record records[DOCUMENTS_AT_ONCE];
    for (int i = 0; i < count; i++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].key = ids[i];
        records[i].key_len = (size_t)snprintf(ids[i], sizeof ids[i], "id%d", first + i);
        records[i].value = value;
        records[i].value_len = value ? strlen(value) : 0;
    }
    ck_assert_msg(chronik_produce_sync(node, "with", 0, records, (size_t)count, &err, NULL) == 0, "%s", err.text);
}

/* Returns whether the index has counted some. */
static bool expect_documents(int count) {
    char wanted[32];
    snprintf(wanted, sizeof wanted, "\"count\":%d,", count);
    const char *answer = ask(0, "/_documents/with/_count?q=m:first&timeout=1m", NULL);
    ck_assert_msg(strstr(answer, wanted), "not %d: %s", count, answer);
    return strstr(answer, "counted_by_index") != NULL;
}

START_TEST(the_index_counts_no_replaced_document) {
    char value[256];
    snprintf(value, sizeof value, "{\"m\":\"first%200s\"}", "");
    policy = "compact";
    topic("with", "true");
    policy = "delete";
    for (int i = 0; i < DOCUMENTS; i += DOCUMENTS_AT_ONCE) put_documents(i, DOCUMENTS_AT_ONCE, value);
    for (int i = 0; !expect_documents(DOCUMENTS) || strstr(answers[0], "unindexed"); i++) {
        ck_assert_msg(i < WAIT_MS / 20, "the index counts nothing");
        usleep(20000);
    }

    for (int gone = 1; gone <= 3; gone++) {
        put_documents((gone - 1) * 700, 1, gone % 2 ? "{}" : NULL);
        ck_assert(expect_documents(DOCUMENTS - gone));
        for (int calls = 0; !strstr(ask(0, "/with/_count", NULL), "\"count\":2000,"); calls++) compact_once(calls);
        ck_assert(expect_documents(DOCUMENTS - gone));
    }
}
END_TEST

/* CK_RUN_CASE picks one. */
static void add(Suite *s, const char *name, const TTest *test, int times) {
    TCase *t = tcase_create(name);
    tcase_set_timeout(t, 180);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_loop_test(t, test, 0, times);
    suite_add_tcase(s, t);
}

/* A number: other random events. */
int main(int argc, char **argv) {
    if (argc > 1) turn = atoi(argv[1]) * 16;
    Suite *s = suite_create("searchable topics");
    add(s, "rare", a_rare_word_is_found_without_reading_the_rest, 2);
    add(s, "off", topics_that_are_not_searchable_cost_nothing, 1);
    add(s, "anew", a_topic_that_is_made_anew_has_a_new_index, 2);
    add(s, "random", answers_are_the_scan_s, 4);
    add(s, "compacted", compacted_topics_have_an_index, 2);
    add(s, "documents", the_index_counts_no_replaced_document, 1);
    add(s, "version 3", splits_of_version_3_are_replaced, 1);
    add(s, "unindexed", records_without_an_index_are_counted, 1);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

/* What an application needs of a node besides appending and reading: topics, offsets, figures, keys; on a node without sockets. */
#include <check.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <chronik/node.h>

#include "node_host.h"
#include "platform/base/mem.h"
#include "platform/base/sized.h"

static chronik_node *node;

static void open_node(const char *name, const char *const *settings) {
    char dir[160];
    snprintf(dir, sizeof dir, "%s/%s", root, name);
    node = host_open(dir, settings);
}

static int append(const char *topic, int32_t partition, const char *key, const char *value, int64_t time_ms,
                  int64_t *ret_offset) {
    chronik_record r = CHRONIK_RECORD_INIT;
    r.key = key;
    r.key_len = key ? strlen(key) : 0;
    r.value = value;
    r.value_len = strlen(value);
    r.timestamp_ms = time_ms;
    return chronik_produce_sync(node, topic, partition, &r, 1, &err, ret_offset);
}

static int make_topic(const char *topic, int32_t partitions) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = partitions;
    return chronik_topic_create_sync(node, topic, &o, &err);
}

static int sockets_listening(void) {
    int n = 0;
    static const char *const tables[] = {"/proc/self/net/tcp", "/proc/self/net/tcp6"};
    char own[64][32];
    size_t own_count = 0;
    DIR *d = opendir("/proc/self/fd");
    for (struct dirent *e; (e = readdir(d)) && own_count < 64;) {
        char path[300], to[64];
        snprintf(path, sizeof path, "/proc/self/fd/%s", e->d_name);
        const ssize_t len = readlink(path, to, sizeof to - 1);
        to[len < 0 ? 0 : len] = 0;
        if (sscanf(to, "socket:[%31[0-9]]", own[own_count]) == 1) own_count++;
    }
    closedir(d);
    for (size_t t = 0; t < 2; t++) {
        char line[400], state[8], inode[32];
        FILE *f = fopen(tables[t], "r");
        while (f && fgets(line, sizeof line, f))
            if (sscanf(line, "%*s %*s %*s %7s %*s %*s %*s %*s %*s %31s", state, inode) == 2 && strcmp(state, "0A") == 0)
                for (size_t i = 0; i < own_count; i++) n += strcmp(inode, own[i]) == 0;
        if (f) fclose(f);
    }
    return n;
}

START_TEST(opened_in_one_call_without_a_socket) {
    static const char *const wrong[] = {"no.such.option", "1", NULL}, *const odd[] = {"num.partitions", NULL};
    char dir[160];
    int64_t offset = -1;
    open_node("quiet", NULL);
    ck_assert_int_eq(sockets_listening(), 0);
    ck_assert_ptr_null(chronik_node_address(node, "kafka"));
    ck_assert_ptr_null(chronik_node_address(node, "http"));
    ck_assert_int_eq(append("greetings", -1, NULL, "hello", -1, &offset), 0);
    ck_assert_int_eq(offset, 0);
    snprintf(dir, sizeof dir, "%s/quiet", root);
    chronik_node *second = NULL;
    ck_assert_int_eq(chronik_node_open(dir, NULL, NULL, &err, &second), CHRONIK_EBUSY);
    ck_assert_ptr_null(second);
    chronik_node_free(node);
    ck_assert_int_eq(chronik_node_open(dir, wrong, NULL, &err, &node), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "no.such.option"));
    ck_assert_int_eq(chronik_node_open(dir, odd, NULL, &err, &node), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "num.partitions"));
    static const char *const served[] = {"kafka.enable", "true", "kafka.port", "0", "bind.addr", "127.0.0.1", NULL};
    open_node("quiet", served);
    ck_assert_int_eq(sockets_listening(), 1);
    ck_assert_ptr_nonnull(chronik_node_address(node, "kafka"));
    ck_assert_int_eq(append("greetings", -1, NULL, "again", -1, &offset), 0);
    ck_assert_int_eq(offset, 1);
    chronik_node_free(node);
}
END_TEST

/* murmur2("21") and so on, as Kafka's own tests have them; and partitions that follow from them. */
START_TEST(keys_go_where_the_java_client_sends_them) {
    static const struct {
        const char *key;
        int32_t hash;
    } known[] = {{"21", -973932308},
                 {"foobar", -790332482},
                 {"a-little-bit-long-string", -985981536},
                 {"a-little-bit-longer-string", -1486304829},
                 {"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971},
                 {"abc", 479470107}};
    enum { KEYS = sizeof known / sizeof known[0], PARTITIONS = 97 };
    open_node("keys", NULL);
    ck_assert_int_eq(make_topic("t", PARTITIONS), 0);
    for (size_t i = 0; i < KEYS; i++) {
        chronik_record r = CHRONIK_RECORD_INIT;
        chronik_queue *queue;
        chronik_event *e;
        r.key = known[i].key;
        r.key_len = strlen(known[i].key);
        ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
        ck_assert_int_eq(chronik_produce(node, "t", -1, &r, 1, queue, &r), 0);
        ck_assert_int_eq(chronik_queue_poll(queue, -1, &e), 1);
        ck_assert_int_eq(chronik_event_error(e), 0);
        ck_assert_ptr_eq(chronik_event_opaque(e), &r);
        ck_assert_int_eq(chronik_event_partition(e), (known[i].hash & INT32_MAX) % PARTITIONS);
        ck_assert_str_eq(chronik_event_topic(e), "t");
        ck_assert_int_eq(chronik_event_offset(e), 0);
        chronik_event_free(e);
        chronik_queue_free(queue);
    }
    chronik_node_free(node);
}
END_TEST

/* Thousand records in one call: each partition has its own in their order, those without a key lie together. */
START_TEST(many_records_by_key) {
    enum { RECORDS = 1000, PARTITIONS = 7, KEYS = 40 };
    chronik_record r[RECORDS];
    char keys[RECORDS][16], values[RECORDS][16];
    chronik_header header = {"h", 1, "v", 1};
    open_node("many", NULL);
    ck_assert_int_eq(make_topic("t", PARTITIONS), 0);
    for (int i = 0; i < RECORDS; i++) {
        r[i] = (chronik_record)CHRONIK_RECORD_INIT;
        snprintf(keys[i], sizeof keys[i], "key %d", i % KEYS);
        snprintf(values[i], sizeof values[i], "%d", i);
        r[i].key = i % KEYS == 3 ? NULL : keys[i];
        r[i].key_len = r[i].key ? strlen(keys[i]) : 0;
        r[i].value = values[i];
        r[i].value_len = strlen(values[i]);
        r[i].headers = &header;
        r[i].header_count = 1;
    }
    int64_t first = -1;
    ck_assert_int_eq(chronik_produce_sync(node, "t", -1, r, RECORDS, &err, &first), 0);
    ck_assert_int_eq(first, 0);
    int seen = 0, partition_of[KEYS];
    memset(partition_of, -1, sizeof partition_of);
    for (int p = 0; p < PARTITIONS; p++) {
        chronik_fetch_options o = CHRONIK_FETCH_OPTIONS_INIT;
        chronik_event *e;
        chronik_record got = CHRONIK_RECORD_INIT;
        int last = -1;
        o.max_wait_ms = 0;
        ck_assert_int_eq(chronik_fetch_sync(node, "t", p, CHRONIK_OFFSET_START, &o, &err, &e), 0);
        for (; chronik_event_record(e, &got) == 1; seen++) {
            const int i = atoi((const char *)got.value);
            ck_assert_int_gt(i, last);
            ck_assert(partition_of[i % KEYS] == -1 || partition_of[i % KEYS] == p);
            ck_assert_uint_eq(got.header_count, 1);
            ck_assert_int_eq(got.key == NULL, i % KEYS == 3);
            partition_of[i % KEYS] = p;
            last = i;
        }
        chronik_event_free(e);
    }
    ck_assert_int_eq(seen, RECORDS);
    ck_assert_int_eq(make_topic("keyless", PARTITIONS), 0); /* each call goes to the next partition */
    for (int i = 0; i < PARTITIONS; i++) ck_assert_int_eq(append("keyless", -1, NULL, "x", -1, NULL), 0);
    chronik_event *all;
    ck_assert_int_eq(chronik_topic_describe_sync(node, "keyless", &err, &all), 0);
    while (chronik_event_next_partition(all)) ck_assert_int_eq(chronik_event_end_offset(all), 1);
    chronik_event_free(all);
    chronik_node_free(node);
}
END_TEST

START_TEST(a_missing_topic_is_made_where_that_is_allowed) {
    static const char *const never[] = {"auto.create.topics.enable", "false", NULL};
    open_node("never", never);
    ck_assert_int_eq(append("t", -1, NULL, "x", -1, NULL), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(append("t", 0, NULL, "x", -1, NULL), CHRONIK_EUNKNOWNTOPIC);
    chronik_node_free(node);
    open_node("always", NULL);
    ck_assert_int_eq(append("t", 0, NULL, "x", -1, NULL),
                     CHRONIK_EUNKNOWNTOPIC); /* who names a partition knows the topic */
    ck_assert_int_eq(append("t", -1, NULL, "x", -1, NULL), 0);
    ck_assert_int_eq(append("t", 0, NULL, "x", -1, NULL), 0);
    ck_assert_int_eq(append("a/b", -1, NULL, "x", -1, NULL), CHRONIK_EINVALIDTOPIC);
    chronik_node_free(node);
}
END_TEST

static const char *value_of(const char *topic, const char *wanted) {
    static char found[200];
    const char *name, *value;
    chronik_event *e;
    found[0] = 0;
    const int rc = topic ? chronik_topic_describe_sync(node, topic, &err, &e) : chronik_stats_sync(node, &err, &e);
    ck_assert_msg(rc == 0, "%s", err.text);
    while (chronik_event_next_value(e, &name, &value) == 1)
        if (strcmp(name, wanted) == 0) snprintf(found, sizeof found, "%s", value);
    chronik_event_free(e);
    return found;
}

START_TEST(topics_are_described_altered_and_deleted) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_event *e;
    open_node("topics", NULL);
    ck_assert_int_eq(make_topic("b", 2), 0);
    ck_assert_int_eq(make_topic("a", 1), 0);
    ck_assert_int_eq(append("b", 1, NULL, "x", 1234567, NULL), 0);
    ck_assert_int_eq(chronik_topic_describe_sync(node, NULL, &err, &e), 0);
    ck_assert_int_eq(chronik_event_type(e), CHRONIK_EVENT_TOPIC);
    static const struct {
        const char *topic;
        int partition, end;
    } wanted[] = {{"a", 0, 0}, {"b", 0, 0}, {"b", 1, 1}};
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(chronik_event_next_partition(e), 1);
        ck_assert_str_eq(chronik_event_topic(e), wanted[i].topic);
        ck_assert_int_eq(chronik_event_partition(e), wanted[i].partition);
        ck_assert_int_eq(chronik_event_start_offset(e), 0);
        ck_assert_int_eq(chronik_event_end_offset(e), wanted[i].end);
    }
    ck_assert_int_eq(chronik_event_time_ms(e), 1234567);
    ck_assert_int_eq(chronik_event_next_partition(e), 0);
    chronik_event_free(e);

    static const char *const day[] = {"retention.ms", "86400000", "max.message.bytes", "5000", NULL};
    static const char *const back[] = {"retention.ms", "default", NULL};
    static const char *const bad[] = {"retention.ms", "soon", NULL};
    o.partitions = 3;
    o.settings = day;
    ck_assert_msg(chronik_topic_alter_sync(node, "b", &o, &err) == 0, "%s", err.text);
    ck_assert_str_eq(value_of("b", "retention.ms"), "86400000");
    o.settings = back;
    ck_assert_int_eq(chronik_topic_alter_sync(node, "b", &o, &err), 0); /* as many partitions as there are */
    ck_assert_str_eq(value_of("b", "retention.ms"), "-1");
    ck_assert_str_eq(value_of("b", "max.message.bytes"), "5000");
    o.partitions = 5;
    o.settings = bad; /* then there are no more partitions either */
    ck_assert_int_eq(chronik_topic_alter_sync(node, "b", &o, &err), CHRONIK_EINVALIDCONFIG);
    o.partitions = 2;
    o.settings = day; /* nor is a setting changed where the partitions cannot be */
    ck_assert_int_eq(chronik_topic_alter_sync(node, "b", &o, &err), CHRONIK_EINVALIDPARTITIONS);
    ck_assert_str_eq(value_of("b", "retention.ms"), "-1");
    ck_assert_int_eq(chronik_topic_describe_sync(node, "b", &err, &e), 0);
    ck_assert_int_eq(chronik_event_a(e), 3);
    chronik_event_free(e);
    o.partitions = -1;
    ck_assert_int_eq(chronik_topic_alter_sync(node, "c", &o, &err), CHRONIK_EUNKNOWNTOPIC);

    ck_assert_int_eq(chronik_topic_delete_sync(node, "b", &err), 0);
    ck_assert_int_eq(chronik_topic_delete_sync(node, "b", &err), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(chronik_topic_describe_sync(node, "b", &err, &e), CHRONIK_EUNKNOWNTOPIC);
    chronik_node_free(node);
}
END_TEST

START_TEST(an_offset_may_be_a_start_an_end_or_a_time) {
    open_node("offsets", NULL);
    ck_assert_int_eq(make_topic("t", 1), 0);
    for (int i = 0; i < 5; i++) ck_assert_int_eq(append("t", 0, NULL, "x", 1000 * (i + 1), NULL), 0);
    static const struct {
        int64_t asked, found;
    } cases[] = {{CHRONIK_OFFSET_START, 0},       {CHRONIK_OFFSET_END, 5},          {3, 3},
                 {CHRONIK_OFFSET_SINCE(0), 0},    {CHRONIK_OFFSET_SINCE(1000), 0},  {CHRONIK_OFFSET_SINCE(1001), 1},
                 {CHRONIK_OFFSET_SINCE(5000), 4}, {CHRONIK_OFFSET_SINCE(999999), 5}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int64_t found = -1;
        chronik_event *e;
        chronik_fetch_options o = CHRONIK_FETCH_OPTIONS_INIT;
        o.max_wait_ms = 0;
        ck_assert_int_eq(chronik_offset_find_sync(node, "t", 0, cases[i].asked, &err, &found), 0);
        ck_assert_int_eq(found, cases[i].found);
        ck_assert_int_eq(chronik_fetch_sync(node, "t", 0, cases[i].asked, &o, &err, &e), 0);
        ck_assert_int_eq(chronik_event_offset(e), cases[i].found);
        ck_assert_int_eq(chronik_event_end_offset(e), 5);
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_int_eq(chronik_event_record(e, &r), cases[i].found < 5);
        if (cases[i].found < 5) ck_assert_int_eq(r.offset, cases[i].found);
        chronik_event_free(e);
    }
    int64_t found = -1;
    ck_assert_int_eq(chronik_offset_find_sync(node, "t", 1, -1, &err, &found), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(chronik_offset_find_sync(node, "t", 0, -3, &err, &found), CHRONIK_EINVAL);
    ck_assert_int_eq(found, -1);
    chronik_node_free(node);
}
END_TEST

START_TEST(figures_without_http) {
    open_node("figures", NULL);
    ck_assert_int_eq(make_topic("t", 3), 0);
    ck_assert_str_eq(value_of(NULL, "chronik_partitions"), "3");
    chronik_event *e;
    ck_assert_int_eq(chronik_stats_sync(node, &err, &e), 0);
    ck_assert_ptr_nonnull(strstr(chronik_event_text(e), "\nchronik_partitions 3\n"));
    ck_assert_ptr_null(chronik_event_topic(e));
    ck_assert_int_eq(chronik_event_next_partition(e), 0);
    chronik_event_free(e);
    chronik_node_free(node);
}
END_TEST

static void expect_error(int rc, int code, const char *const *words) {
    ck_assert_int_eq(rc, code);
    ck_assert_int_eq(err.code, code);
    for (; *words; words++) ck_assert_msg(strstr(err.text, *words) != NULL, "%s: %s", err.text, *words);
}
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

START_TEST(an_error_names_topic_partition_and_range) {
    static const char *const settings[] = {"auto.create.topics.enable", "false", NULL};
    char longest[250];
    chronik_event *e = NULL;
    open_node("data", settings);
    ck_assert_int_eq(make_topic("orders", 3), 0);
    for (int i = 0; i < 5; i++) ck_assert_int_eq(append("orders", 2, NULL, "v", -1, NULL), 0);
    expect_error(chronik_fetch_sync(node, "orders", 2, 900, NULL, &err, &e), CHRONIK_EOFFSETRANGE,
                 WORDS("900 is not within 0 to 5", "partition 2 of topic orders"));
    chronik_queue *queue;
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    ck_assert_int_eq(chronik_fetch(node, "orders", 2, 900, NULL, queue, NULL), 0);
    ck_assert_int_eq(chronik_queue_poll(queue, -1, &e), 1);
    ck_assert_int_eq(chronik_event_error(e), CHRONIK_EOFFSETRANGE);
    ck_assert_int_eq(chronik_event_start_offset(e), 0);
    ck_assert_int_eq(chronik_event_end_offset(e), 5);
    chronik_event_free(e);
    chronik_queue_free(queue);
    expect_error(chronik_fetch_sync(node, "orders", 7, 0, NULL, &err, &e), CHRONIK_EUNKNOWNTOPIC,
                 WORDS("unknown topic or partition", "partition 7 of topic orders"));
    expect_error(append("orders", 3, NULL, "v", -1, NULL), CHRONIK_EUNKNOWNTOPIC, WORDS("partition 3 of topic orders"));
    expect_error(chronik_offset_find_sync(node, "orders", 4, CHRONIK_OFFSET_END, &err, NULL), CHRONIK_EUNKNOWNTOPIC,
                 WORDS("partition 4 of topic orders"));
    expect_error(append("absent", -1, NULL, "v", -1, NULL), CHRONIK_EUNKNOWNTOPIC,
                 WORDS("'absent'", "auto.create.topics.enable"));
    expect_error(chronik_topic_describe_sync(node, "absent", &err, &e), CHRONIK_EUNKNOWNTOPIC, WORDS("absent"));
    expect_error(chronik_topic_delete_sync(node, "absent", &err), CHRONIK_EUNKNOWNTOPIC, WORDS("absent"));
    expect_error(make_topic("orders", 1), CHRONIK_ETOPICEXISTS, WORDS("'orders'"));
    memset(longest, 'x', sizeof longest);
    longest[sizeof longest - 1] = 0;
    expect_error(chronik_fetch_sync(node, longest, 0, 0, NULL, &err, &e), CHRONIK_EUNKNOWNTOPIC,
                 WORDS("unknown topic or partition", "partition 0 of topic xxx"));
    chronik_node_free(node);
}
END_TEST

/* A program that has used up its descriptors still reads and writes. */
START_TEST(a_call_that_waits_needs_no_descriptor) {
    struct rlimit limit, few;
    chronik_event *e = NULL;
    open_node("data", NULL);
    ck_assert_int_eq(make_topic("t", 1), 0);
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const int next = dup(0);
    close(next);
    few = (struct rlimit){.rlim_cur = (rlim_t)next, .rlim_max = limit.rlim_max};
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &few), 0);
    ck_assert_int_eq(dup(0), -1);
    const int produced = append("t", 0, NULL, "v", -1, NULL),
              read = chronik_fetch_sync(node, "t", 0, 0, NULL, &err, &e);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_eq(produced, 0);
    ck_assert_int_eq(read, 0);
    chronik_event_free(e);
    chronik_node_free(node);
}
END_TEST

/* Structs that have grown since the program was built, or since the library was. */
START_TEST(structs_of_other_releases) {
    struct later_record {
        chronik_record record;
        int64_t more;
    } records[3];
    struct later_options {
        chronik_fetch_options options;
        int64_t more[2];
    } options = {CHRONIK_FETCH_OPTIONS_INIT, {-1, -1}};
    open_node("data", NULL);
    ck_assert_int_eq(make_topic("t", 1), 0);
    for (int i = 0; i < 3; i++) {
        records[i].record = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].record.size = sizeof records[i];
        records[i].record.value = &"abc"[i];
        records[i].record.value_len = 1;
        records[i].more = -1;
    }
    for (int32_t partition = -1; partition <= 0; partition++)
        ck_assert_int_eq(chronik_produce_sync(node, "t", partition, &records[0].record, 3, &err, NULL), 0);
    chronik_event *e;
    options.options.size = sizeof options;
    ck_assert_int_eq(chronik_fetch_sync(node, "t", 0, 0, &options.options, &err, &e), 0);
    for (int i = 0; i < 6; i++) {
        if (i == 3 && chronik_event_next_offset(e) == 3) { /* one batch at a time */
            chronik_event_free(e);
            ck_assert_int_eq(chronik_fetch_sync(node, "t", 0, 3, &options.options, &err, &e), 0);
        }
        ck_assert_int_eq(chronik_event_record(e, &records[0].record), 1);
        ck_assert_uint_eq(records[0].record.size, sizeof records[0]);
        ck_assert_int_eq(((const char *)records[0].record.value)[0], "abc"[i % 3]);
        ck_assert_int_eq(records[0].more, -1);
    }
    chronik_event_free(e);
    chronik_node_free(node);

    struct now {
        size_t size;
        int64_t old, added;
    } now = {sizeof now, 1, 2}, mine;
    struct then {
        size_t size;
        int64_t old;
    } then = {sizeof then, 7};
    ck_assert(cnk_sized_read(&now, sizeof now, &then, CNK_SIZED_FIRST(struct now, old)));
    ck_assert_uint_eq(now.size, sizeof now);
    ck_assert_int_eq(now.old, 7);
    ck_assert_int_eq(now.added, 2);
    mine = (struct now){sizeof then, 0, 5};
    ck_assert(cnk_sized_write(&mine, &now, sizeof now, CNK_SIZED_FIRST(struct now, old)));
    ck_assert_uint_eq(mine.size, sizeof then);
    ck_assert_int_eq(mine.old, 7);
    ck_assert_int_eq(mine.added, 5);
    then.size = 3;
    ck_assert(!cnk_sized_read(&now, sizeof now, &then, CNK_SIZED_FIRST(struct now, old)));
    then.size = SIZE_MAX;
    ck_assert(!cnk_sized_read(&now, sizeof now, &then, CNK_SIZED_FIRST(struct now, old)));
}
END_TEST

#ifdef CNK_TEST_HOOKS
/* Each allocation of a call fails once: it says so, or has worked; the next call works. */
START_TEST(no_memory_for_a_call) {
    chronik_event *e;
    open_node("poor", NULL);
    ck_assert_int_eq(make_topic("t", 3), 0);
    for (int what = 0; what < 5; what++)
        for (long n = 0, rc = 1; rc != 0; n++) {
            e = NULL;
            ck_assert_int_lt(n, 1000);
            cnk_mem_fail_at(n);
            if (what == 0) rc = append("t", -1, "k", "v", -1, NULL);
            if (what == 1) rc = chronik_topic_describe_sync(node, "t", &err, &e);
            if (what == 2) rc = chronik_stats_sync(node, &err, &e);
            if (what == 3) rc = chronik_offset_find_sync(node, "t", 0, -1, &err, NULL);
            if (what == 4) rc = chronik_topic_describe_sync(node, NULL, &err, &e);
            cnk_mem_fail_at(-1);
            ck_assert_msg(rc == 0 || rc == CHRONIK_ENOMEM || rc == CHRONIK_ESTORAGE || rc == CHRONIK_EAGAIN, "%d: %ld",
                          what, rc);
            chronik_event_free(rc == 0 ? e : NULL);
        }
    ck_assert_int_eq(append("t", -1, "k", "v", -1, NULL), 0);
    chronik_node_free(node);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("node_calls");
    TCase *t = tcase_create("node_calls");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_set_timeout(t, 0);
    tcase_add_test(t, opened_in_one_call_without_a_socket);
    tcase_add_test(t, keys_go_where_the_java_client_sends_them);
    tcase_add_test(t, many_records_by_key);
    tcase_add_test(t, a_missing_topic_is_made_where_that_is_allowed);
    tcase_add_test(t, topics_are_described_altered_and_deleted);
    tcase_add_test(t, an_offset_may_be_a_start_an_end_or_a_time);
    tcase_add_test(t, figures_without_http);
    tcase_add_test(t, an_error_names_topic_partition_and_range);
    tcase_add_test(t, a_call_that_waits_needs_no_descriptor);
    tcase_add_test(t, structs_of_other_releases);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, no_memory_for_a_call);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

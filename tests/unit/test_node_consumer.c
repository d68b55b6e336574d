/* Consumers in the process: partitions, whole topics, groups. */
#include <check.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <chronik/node.h>

#include "node_host.h"
#include "platform/base/mem.h"

static chronik_node *node;

static void poll_pause(void) { usleep(1000); }

static void open_with(const char *const *settings) {
    char dir[160];
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, settings);
}

/* Whoever waited for a session's end or for more members would wait for an hour. */
static void open_node(void) {
    static const char *const settings[] = {"group.initial.rebalance.delay.ms",
                                           "3600000",
                                           "group.min.session.timeout.ms",
                                           "3600000",
                                           "group.max.session.timeout.ms",
                                           "3600000",
                                           "shards",
                                           "2",
                                           NULL};
    open_with(settings);
}

static void topic_of(const char *topic, int32_t partitions) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = partitions;
    ck_assert_int_eq(chronik_topic_create_sync(node, topic, &o, &err), 0);
}

/* One record, whose value is a number. */
static void put(const char *topic, int32_t partition, int number) {
    char text[16];
    chronik_record r = CHRONIK_RECORD_INIT;
    snprintf(text, sizeof text, "%d", number);
    r.value = text;
    r.value_len = strlen(text) + 1;
    ck_assert_msg(chronik_produce_sync(node, topic, partition, &r, 1, &err, NULL) == 0, "%s", err.text);
}

static chronik_consumer *consumer_of(const char *group, const char *topic, int32_t partition, int64_t offset) {
    chronik_consumer *c = NULL;
    ck_assert_msg(chronik_consumer_new(node, group, NULL, &err, &c) == 0, "%s", err.text);
    ck_assert_msg(chronik_consumer_subscribe(c, topic, partition, offset, &err) == 0, "%s", err.text);
    return c;
}

/* The next poll with records, or NULL: there were none. */
static chronik_event *poll_of(chronik_consumer *c, int timeout_ms) {
    for (;;) {
        chronik_event *e = NULL;
        const int rc = chronik_consumer_poll_sync(c, timeout_ms, &err, &e);
        ck_assert_msg(rc >= 0, "%s", err.text);
        if (rc == 0) return NULL;
        if (chronik_event_type(e) == CHRONIK_EVENT_FETCHED) return e;
        chronik_event_free(e);
    }
}

/* Reads up to `count` records of the event; adds their numbers up. */
static int take(chronik_event *e, int count, long *sum) {
    chronik_record r = CHRONIK_RECORD_INIT;
    int n = 0;
    for (; n < count && chronik_event_record(e, &r) == 1; n++) *sum += atoi(r.value);
    return n;
}

static int read_all(chronik_consumer *c, int timeout_ms, long *sum) {
    int n = 0;
    for (chronik_event *e; (e = poll_of(c, timeout_ms)); chronik_event_free(e)) n += take(e, INT32_MAX, sum);
    return n;
}

START_TEST(reads_a_topic_to_its_end_and_waits_for_more) {
    enum { RECORDS = 300, PARTITIONS = 5 };
    open_node();
    topic_of("t", PARTITIONS);
    long wanted = 0, sum = 0;
    for (int i = 0; i < RECORDS; i++) {
        put("t", i % PARTITIONS, i);
        wanted += i;
    }
    chronik_consumer *c = consumer_of(NULL, "t", -1, CHRONIK_OFFSET_START);
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), RECORDS);
    ck_assert_int_eq(sum, wanted);
    ck_assert_ptr_null(poll_of(c, 0));
    chronik_queue *queue;
    chronik_event *e;
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    ck_assert_int_eq(chronik_consumer_poll(c, -1, queue, NULL), 0); /* waits */
    ck_assert_int_eq(chronik_consumer_poll(c, -1, queue, NULL), CHRONIK_EBUSY);
    ck_assert_int_eq(chronik_queue_poll(queue, 50, &e), 0);
    put("t", 3, 1000);
    ck_assert_int_eq(chronik_queue_poll(queue, -1, &e), 1);
    ck_assert_int_eq(chronik_event_partition(e), 3);
    sum = 0;
    ck_assert_int_eq(take(e, 10, &sum), 1);
    ck_assert_int_eq(sum, 1000);
    chronik_event_free(e);
    ck_assert_int_eq(chronik_consumer_poll(c, -1, queue, NULL), 0);
    chronik_consumer_free(c); /* the poll ends */
    ck_assert_int_eq(chronik_queue_poll(queue, -1, &e), 1);
    ck_assert_int_eq(chronik_event_error(e), CHRONIK_ECANCELED);
    chronik_event_free(e);
    chronik_queue_free(queue);
    chronik_node_free(node);
}
END_TEST

START_TEST(what_is_not_taken_comes_again) {
    open_node();
    topic_of("t", 1);
    for (int i = 1; i <= 10; i++) put("t", 0, i);
    chronik_consumer *c = consumer_of(NULL, "t", 0, 2);
    long sum = 0;
    chronik_event *e = poll_of(c, -1);
    ck_assert_int_eq(take(e, 3, &sum), 3);
    ck_assert_int_eq(sum, 3 + 4 + 5);
    chronik_event_free(e);
    e = poll_of(c, -1);
    ck_assert_int_eq(chronik_event_offset(e), 5);
    chronik_event *later = NULL; /* the next poll begins while the event is held */
    put("t", 0, 11);
    later = poll_of(c, -1);
    ck_assert_int_eq(chronik_event_offset(later), 10);
    chronik_event_free(e);
    chronik_event_free(later);
    ck_assert_int_eq(chronik_consumer_seek(c, "t", 0, CHRONIK_OFFSET_SINCE(0), &err), 0);
    sum = 0;
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 11);
    ck_assert_int_eq(chronik_consumer_seek(c, "u", 0, 0, &err), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(chronik_consumer_pause(c, NULL, -1, &err), 0);
    put("t", 0, 12);
    ck_assert_ptr_null(poll_of(c, 100));
    ck_assert_int_eq(chronik_consumer_resume(c, NULL, -1, &err), 0);
    sum = 0;
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    ck_assert_int_eq(sum, 12);
    chronik_consumer_free(c);
    chronik_node_free(node);
}
END_TEST

static int64_t commit_of(chronik_consumer *c) {
    chronik_event *about;
    ck_assert_msg(chronik_consumer_commit_sync(c, &err) == 0, "%s", err.text);
    ck_assert_msg(chronik_group_describe_sync(node, "g", &err, &about) == 0, "%s", err.text);
    const int64_t offset = chronik_event_offset(about);
    chronik_event_free(about);
    return offset;
}

START_TEST(no_commit_covers_a_record_that_is_not_taken) {
    static const char *const settings[] = {"max.poll.records", "3", NULL};
    chronik_record records[12];
    chronik_consumer *c = NULL;
    chronik_event *e[3];
    chronik_queue *queue;
    long sum = 0;
    open_node();
    topic_of("t", 1);
    for (int i = 0; i < 12; i++)
        records[i] = (chronik_record){.size = sizeof *records, .timestamp_ms = -1, .value = "1", .value_len = 2};
    ck_assert_int_eq(chronik_produce_sync(node, "t", 0, records, 12, &err, NULL), 0);
    ck_assert_int_eq(chronik_consumer_new(node, "g", settings, &err, &c), 0);
    ck_assert_int_eq(chronik_consumer_subscribe(c, "t", 0, 0, &err), 0);
    for (int i = 0; i < 2; i++) e[i] = poll_of(c, -1); /* they are read out of order */
    ck_assert_int_eq(take(e[0], 1, &sum) + take(e[1], 9, &sum), 4);
    chronik_event_free(e[1]);
    ck_assert_int_eq(commit_of(c), 1);
    ck_assert_int_eq(take(e[0], 2, &sum), 2);
    ck_assert_int_eq(commit_of(c), 6);
    chronik_event_free(e[0]);

    for (int i = 0; i < 2; i++) e[i] = poll_of(c, -1); /* the first is freed late, with records left */
    ck_assert_int_eq(take(e[0], 1, &sum) + take(e[1], 1, &sum), 2);
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    ck_assert_int_eq(chronik_consumer_poll(c, -1, queue, NULL), 0);
    ck_assert_int_eq(chronik_queue_poll(queue, 20, &e[2]), 0);
    chronik_event_free(e[0]);
    ck_assert_int_eq(take(e[1], 9, &sum), 0);
    ck_assert_int_eq(commit_of(c), 7);
    ck_assert_int_eq(chronik_queue_poll(queue, 60000, &e[2]), 1);
    ck_assert_int_eq(chronik_event_offset(e[2]), 7);
    chronik_event_free(e[1]);
    ck_assert_int_eq(take(e[2], 9, &sum), 3);
    ck_assert_int_eq(commit_of(c), 10);
    chronik_event_free(e[2]);

    e[0] = poll_of(c, -1); /* a seek skips records on purpose */
    ck_assert_int_eq(chronik_consumer_seek(c, "t", 0, 11, &err), 0);
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    chronik_event_free(e[0]);
    ck_assert_int_eq(commit_of(c), 12);
    ck_assert_ptr_null(poll_of(c, CHRONIK_UNTIL_END));
    chronik_queue_free(queue);
    chronik_consumer_free(c);
    chronik_node_free(node);
}
END_TEST

START_TEST(an_event_has_no_more_records_than_wanted) {
    static const char *const settings[] = {"max.poll.records", "4", NULL};
    static const int wanted[] = {4, 4, 4, 4, 3}; /* of 2, 10 and 7, appended together */
    chronik_record records[10];
    chronik_consumer *c = NULL;
    open_node();
    topic_of("t", 1);
    for (int i = 0; i < 10; i++) {
        records[i] = (chronik_record)CHRONIK_RECORD_INIT;
        records[i].value = "1";
        records[i].value_len = 2;
    }
    static const size_t batches[] = {2, 10, 7};
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(chronik_produce_sync(node, "t", 0, records, batches[i], &err, NULL), 0);
    ck_assert_msg(chronik_consumer_new(node, NULL, settings, &err, &c) == 0, "%s", err.text);
    ck_assert_int_eq(chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &err), 0);
    int64_t offset = 0;
    for (int i = 0; i < 5; i++) {
        long sum = 0;
        chronik_event *e = poll_of(c, CHRONIK_UNTIL_END);
        ck_assert_ptr_nonnull(e);
        ck_assert_int_eq(chronik_event_offset(e), offset);
        ck_assert_int_eq(take(e, 100, &sum), wanted[i]);
        offset += wanted[i];
        ck_assert_int_eq(chronik_event_next_offset(e), offset);
        chronik_event_free(e);
    }
    ck_assert_ptr_null(poll_of(c, CHRONIK_UNTIL_END));
    chronik_consumer_free(c);
    chronik_node_free(node);
}
END_TEST

/* It has joined, or is about to, and the group waits for the other one, which does not poll. */
START_TEST(a_member_that_joins_may_leave) {
    open_node();
    topic_of("t", 4);
    chronik_queue *queue;
    chronik_event *e;
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    chronik_consumer *first = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
    ck_assert_int_eq(chronik_consumer_poll_sync(first, -1, &err, &e), 1);
    ck_assert_int_eq(chronik_event_type(e), CHRONIK_EVENT_ASSIGNED);
    chronik_event_free(e);
    for (int i = 0; i < 30; i++) {
        chronik_consumer *c = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
        ck_assert_int_eq(chronik_consumer_poll(c, -1, queue, NULL), 0);
        if (i % 3) ck_assert_int_eq(chronik_queue_poll(queue, i, &e), 0);
        chronik_consumer_free(c);
        ck_assert_int_eq(chronik_queue_poll(queue, -1, &e), 1);
        ck_assert_int_eq(chronik_event_error(e), CHRONIK_ECANCELED);
        chronik_event_free(e);
    }
    put("t", 0, 1);
    long sum = 0;
    for (chronik_event *one = NULL; !one; chronik_event_free(one)) {
        one = poll_of(first, 100);
        if (one) ck_assert_int_eq(take(one, 100, &sum), 1);
    }
    chronik_consumer_free(first);
    chronik_queue_free(queue);
    chronik_node_free(node);
}
END_TEST

START_TEST(topics_may_be_missing_grow_or_go) {
    open_node();
    chronik_consumer *c = consumer_of(NULL, "new", -1, CHRONIK_OFFSET_START);
    ck_assert_ptr_null(poll_of(c, 0)); /* makes it */
    put("new", 0, 1);
    long sum = 0;
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = 3;
    ck_assert_int_eq(chronik_topic_alter_sync(node, "new", &o, &err), 0);
    put("new", 2, 7);
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    ck_assert_int_eq(sum, 8);
    ck_assert_int_eq(chronik_topic_delete_sync(node, "new", &err), 0);
    topic_of("new", 1);
    put("new", 0, 100);
    sum = 0;
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    ck_assert_int_eq(sum, 100);
    chronik_consumer *none = consumer_of(NULL, "new", 5, 0);
    chronik_event *e;
    const int wait_ms = setup_is_cluster() ? 20000 : 0; /* a node first asks whether its metadata is current */
    ck_assert_int_eq(chronik_consumer_poll_sync(none, wait_ms, &err, &e), CHRONIK_EUNKNOWNTOPIC);
    chronik_consumer_free(none);
    chronik_consumer_free(c);
    chronik_node_free(node);
}
END_TEST

START_TEST(a_group_goes_on_where_it_committed) {
    open_node();
    topic_of("t", 4);
    for (int i = 1; i <= 40; i++) put("t", i % 4, i);
    long sum = 0;
    chronik_consumer *c = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
    chronik_event *e = NULL;
    ck_assert_int_eq(chronik_consumer_poll_sync(c, -1, &err, &e), 1);
    ck_assert_int_eq(chronik_event_type(e), CHRONIK_EVENT_ASSIGNED);
    for (int p = 0; p < 4; p++) {
        ck_assert_int_eq(chronik_event_next_partition(e), 1);
        ck_assert_int_eq(chronik_event_partition(e), p);
        ck_assert_int_eq(chronik_event_offset(e), 0);
    }
    chronik_event_free(e);
    e = poll_of(c, -1);
    ck_assert_int_eq(take(e, 4, &sum), 4); /* of ten */
    ck_assert_msg(chronik_consumer_commit_sync(c, &err) == 0, "%s", err.text);
    chronik_event_free(e);
    chronik_consumer_free(c);
    c = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 36);
    ck_assert_int_eq(sum, 820);
    ck_assert_int_eq(chronik_consumer_commit_sync(c, &err), 0);
    chronik_consumer_free(c);
    chronik_node_free(node);
    open_node(); /* the group outlives the node */
    c = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
    put("t", 1, 5);
    sum = 0;
    ck_assert_int_eq(read_all(c, CHRONIK_UNTIL_END, &sum), 1);
    ck_assert_int_eq(sum, 5);
    ck_assert_int_eq(chronik_consumer_commit_sync(c, &err), 0);
    put("t", 3, 1);
    chronik_event *about;
    const char *name, *value;
    ck_assert_msg(chronik_group_describe_sync(node, "g", &err, &about) == 0, "%s", err.text);
    for (int p = 0; p < 4; p++) {
        ck_assert_int_eq(chronik_event_next_partition(about), 1);
        ck_assert_int_eq(chronik_event_partition(about), p);
        ck_assert_int_eq(chronik_event_offset(about), p == 1 ? 11 : 10);
        ck_assert_int_eq(chronik_event_end_offset(about), p == 0 || p == 2 ? 10 : 11);
    }
    ck_assert_int_eq(chronik_event_next_partition(about), 0);
    ck_assert_int_eq(chronik_event_next_value(about, &name, &value), 1);
    ck_assert_str_eq(name, "g");
    ck_assert_str_eq(value, "Stable");
    chronik_event_free(about);
    ck_assert_int_eq(chronik_group_describe_sync(node, "nobody", &err, &about), CHRONIK_EGROUPNOTFOUND);
    ck_assert_int_eq(chronik_group_describe_sync(node, NULL, &err, &about), 0);
    ck_assert_int_eq(chronik_event_next_value(about, &name, &value), 1);
    ck_assert_str_eq(name, "g");
    ck_assert_int_eq(chronik_event_next_value(about, &name, &value), 0);
    chronik_event_free(about);
    chronik_consumer *one = consumer_of("g2", "t", 2, CHRONIK_OFFSET_START); /* a partition of its own, with a memory */
    ck_assert_int_eq(read_all(one, CHRONIK_UNTIL_END, &sum), 10);
    ck_assert_msg(chronik_consumer_commit_sync(one, &err) == 0, "%s", err.text);
    ck_assert_int_eq(chronik_consumer_subscribe(one, "t", -1, 0, &err), CHRONIK_EINVAL);
    chronik_consumer_free(one);
    static char too_long[INT16_MAX + 2];
    memset(too_long, 'x', INT16_MAX + 1);
    const char *const instance[] = {"group.instance.id", too_long, NULL};
    ck_assert_int_eq(chronik_consumer_new(node, too_long, NULL, &err, &one), CHRONIK_EINVALIDGROUP);
    ck_assert_int_eq(chronik_consumer_new(node, "g2", instance, &err, &one), CHRONIK_EINVAL);
    one = consumer_of("g2", "t", 2, CHRONIK_OFFSET_START);
    ck_assert_int_eq(read_all(one, CHRONIK_UNTIL_END, &sum), 0);
    chronik_consumer_free(one);
    chronik_consumer_free(c);
    chronik_node_free(node);
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
/* Each allocation from the consumer's making to its first record fails once. Whatever is answered, the next polls go on. */
static void try_without(long n, const char *group) {
    chronik_consumer *c = NULL;
    long sum = 0;
    cnk_mem_fail_at(n);
    int rc = chronik_consumer_new(node, group, NULL, &err, &c);
    if (!rc) rc = chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &err);
    if (rc) {
        cnk_mem_fail_at(-1);
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        chronik_consumer_free(c);
        return;
    }
    for (int read = 0; read < 8;) {
        chronik_event *e = NULL;
        rc = chronik_consumer_poll_sync(c, 1000, &err, &e);
        ck_assert_msg(rc >= 0 || rc == CHRONIK_ENOMEM || rc == CHRONIK_EAGAIN || rc == CHRONIK_ESTORAGE, "%ld: %s", n,
                      err.text);
        if (rc < 0) cnk_mem_fail_at(-1);
        if (rc == 1) read += take(e, INT32_MAX, &sum);
        if (rc == 1) chronik_event_free(e);
    }
    cnk_mem_fail_at(-1);
    ck_assert_int_eq(sum, 36);
    chronik_consumer_free(c);
}

START_TEST(no_memory_for_a_consumer) {
    static const char *const settings[] = {"shards", "2", NULL}; /* a member that cannot leave goes after ten seconds */
    open_with(settings);
    topic_of("t", 2);
    for (int i = 1; i <= 8; i++) put("t", i % 2, i);
    for (long n = 0; n < 60; n++) try_without(n, NULL);
    for (long n = 0; n < 120; n += 5) try_without(n, "g");
    chronik_node_free(node);
}
END_TEST
#endif

/* ---- several members ------------------------------------------------------------------------------------------------ */

enum { MEMBERS = 3, PARTITIONS = 6, RECORDS = 600 };
static atomic_int seen[RECORDS], all_seen, assigned[MEMBERS];
static atomic_bool over;

/* Commits after each event; leaves now and then, and comes back. */
static void *member(void *arg) {
    const int self = *(const int *)arg;
    while (!over) {
        chronik_consumer *c = NULL;
        chronik_error why;
        if (chronik_consumer_new(node, "g", NULL, &why, &c)) return "new";
        if (chronik_consumer_subscribe(c, "t", -1, CHRONIK_OFFSET_START, &why)) return "subscribe";
        for (int events = 0; !over && (self == 0 || events < 60 * self); events++) {
            chronik_event *e = NULL;
            const int rc = chronik_consumer_poll_sync(c, 100, &why, &e);
            if (rc == 0 || rc == CHRONIK_EUNKNOWNMEMBER || rc == CHRONIK_EGENERATION) continue;
            if (rc < 0) {
                fprintf(stderr, "poll: %s\n", why.text);
                return "poll";
            }
            chronik_record r = CHRONIK_RECORD_INIT;
            if (chronik_event_type(e) == CHRONIK_EVENT_ASSIGNED) assigned[self]++;
            while (chronik_event_record(e, &r) == 1)
                if (atomic_fetch_add(&seen[atoi(r.value)], 1) == 0) all_seen++;
            (void)chronik_consumer_commit_sync(
                c, &why); /* while the group rebalances it may be refused: then they come again */
            chronik_event_free(e);
        }
        chronik_consumer_free(c);
    }
    return NULL;
}

START_TEST(members_share_a_topic) {
    pthread_t threads[MEMBERS];
    int numbers[MEMBERS];
    open_node();
    topic_of("t", PARTITIONS);
    for (int i = 0; i < MEMBERS; i++) {
        numbers[i] = i;
        ck_assert_int_eq(pthread_create(&threads[i], NULL, member, &numbers[i]), 0);
    }
    for (int i = 0; i < RECORDS; i++) put("t", i % PARTITIONS, i);
    while (all_seen < RECORDS || !assigned[0] || !assigned[1] || !assigned[2]) poll_pause();
    over = true;
    for (int i = 0; i < MEMBERS; i++) {
        void *failed = NULL;
        pthread_join(threads[i], &failed);
        ck_assert_msg(failed == NULL, "%s", (const char *)failed);
    }
    chronik_consumer *c = consumer_of("g", "t", -1, CHRONIK_OFFSET_START);
    chronik_node_free(node); /* it may end before its consumers */
    chronik_event *e;
    ck_assert_int_eq(chronik_consumer_poll_sync(c, -1, &err, &e), CHRONIK_ESHUTDOWN);
    ck_assert_int_eq(chronik_consumer_commit_sync(c, &err), CHRONIK_ESHUTDOWN);
    chronik_consumer_free(c);
}
END_TEST

int main(void) {
    Suite *s = suite_create("node_consumer");
    TCase *t = tcase_create("node_consumer");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_set_timeout(t, 0);
    tcase_add_test(t, reads_a_topic_to_its_end_and_waits_for_more);
    tcase_add_test(t, what_is_not_taken_comes_again);
    tcase_add_test(t, no_commit_covers_a_record_that_is_not_taken);
    tcase_add_test(t, an_event_has_no_more_records_than_wanted);
    tcase_add_test(t, a_member_that_joins_may_leave);
    tcase_add_test(t, topics_may_be_missing_grow_or_go);
    tcase_add_test(t, a_group_goes_on_where_it_committed);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(t, no_memory_for_a_consumer);
#endif
    suite_add_tcase(s, t);
    t = tcase_create("members");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_set_timeout(t, 0);
    tcase_add_test(t, members_share_a_topic);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

/* chronik/chronik.h, in the server's process (0) and through its socket (1). The storms of tests/world run it in
 * clusters, and tests/library/test_pipe.py kills its processes. */
#include <chronik/chronik.h>

#include <pthread.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include "shared_host.h"

#define REFUSED(call, name) ck_assert_msg((call) == CHRONIK_##name, "%s: %s", chronik_error_name(err.code), err.text)

enum { RECORDS_MAX = 400, TOO_MANY_HEADERS = 1025 };
enum { ANY = CHRONIK_ANY_PARTITION, START = CHRONIK_OFFSET_START, END = CHRONIK_OFFSET_END };

static const chronik_record blank = CHRONIK_RECORD_INIT;
static const chronik_message *message;
static chronik_node *node;

static void begin(int is_shared) { node = is_shared ? client : server; }

static void create(const char *topic, int32_t partitions, const char *const *settings) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.partitions = partitions;
    options.settings = settings;
    OK(chronik_topic_create_sync(node, topic, &options, &err));
}

/* Each record is a number, which is also its key. Its time is that many milliseconds after `epoch_ms`. */
static int64_t epoch_ms;
static void produce(int32_t partition, int from, int to) {
    static chronik_record records[RECORDS_MAX];
    static int numbers[RECORDS_MAX];
    if (!epoch_ms) epoch_ms = (int64_t)time(NULL) * 1000;

    for (int n = from; n < to; n++) {
        numbers[n] = n;
        records[n] =
            (chronik_record){sizeof blank, -1, epoch_ms + n, &numbers[n], sizeof n, &numbers[n], sizeof n, NULL, 0};
    }
    OK(chronik_produce_sync(node, "in", partition, records + from, (size_t)(to - from), &err, NULL));
}

/* The broker takes this record, but the library cannot hand it out. */
static void produce_unreadable(void) {
    static chronik_header headers[TOO_MANY_HEADERS];
    chronik_record record = blank;
    for (size_t i = 0; i < TOO_MANY_HEADERS; i++) headers[i].name = "";
    record.headers = headers;
    record.header_count = TOO_MANY_HEADERS;
    OK(chronik_produce_sync(node, "in", 0, &record, 1, &err, NULL));
}

static int number(void) {
    int n;
    ck_assert_uint_eq(message->record->value_len, sizeof n);
    memcpy(&n, message->record->value, sizeof n);
    return n;
}

/* Returns the numbers of a range, such as "0 1 2 ". Valid until the next call. */
static const char *listed(const char *topic, int32_t partition, int64_t from, int64_t to) {
    static char text[RECORDS_MAX * 8];
    chronik_range *range = NULL;
    int rc, len = text[0] = 0;

    OK(chronik_range_open(node, topic, partition, from, to, &err, &range));
    while ((rc = chronik_range_next_sync(range, &err, &message)) == 1) len += sprintf(text + len, "%d ", number());
    OK(rc);
    OK(chronik_range_next_sync(range, &err, &message));

    chronik_range_free(range);
    return text;
}

/* Returns how many of the numbers below `count` the topic has. It must have none twice. */
static int count_once(const char *topic, int count) {
    bool seen[RECORDS_MAX] = {false};
    int found = 0;

    for (char *at = (char *)listed(topic, ANY, START, END); *at; at++, found++) {
        const long n = strtol(at, &at, 10);
        ck_assert_msg(n < count && !seen[n], "%ld is there twice", n);
        seen[n] = true;
    }
    return found;
}

static int64_t committed(void) {
    chronik_event *group = NULL;
    OK(chronik_group_describe_sync(node, "g", &err, &group));

    const int64_t offset = chronik_event_offset(group);
    chronik_event_free(group);
    return offset;
}

static int64_t end_of(const char *topic) {
    int64_t end = -1;
    OK(chronik_offset_find_sync(node, topic, 0, END, &err, &end));
    return end;
}

static void sleep_ms(long ms) { nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL); }

/* ---- ranges ------------------------------------------------------------------------------------------------------- */

START_TEST(a_range_has_fixed_bounds) {
    chronik_range *range = NULL;
    begin(_i);
    create("in", 3, NULL);
    produce(0, 0, 4);
    produce(2, 4, 6);

    ck_assert_str_eq(listed("in", 0, 1, 3), "1 2 ");
    ck_assert_str_eq(listed("in", 0, 2, 99), "2 3 ");
    ck_assert_str_eq(listed("in", 0, 3, 1), "");
    ck_assert_str_eq(listed("in", 0, END, 99), "");
    ck_assert_str_eq(listed("in", ANY, START, END), "0 1 2 3 4 5 ");
    ck_assert_str_eq(listed("in", ANY, CHRONIK_OFFSET_SINCE(epoch_ms + 2), CHRONIK_OFFSET_SINCE(epoch_ms + 5)),
                     "2 3 4 ");

    REFUSED(chronik_range_open(node, "in", 0, 5, END, &err, &range), EOFFSETRANGE);
    REFUSED(chronik_range_open(node, "in", 3, 0, END, &err, &range), EUNKNOWNTOPIC);
    REFUSED(chronik_range_open(node, "none", ANY, START, END, &err, &range), EUNKNOWNTOPIC);
    REFUSED(chronik_range_open(node, "in", -2, START, END, &err, &range), EINVAL);

    OK(chronik_range_open(node, "in", 2, 1, END, &err, &range));
    produce(2, 6, 8);
    ck_assert_int_eq(chronik_range_next_sync(range, &err, &message), 1);
    ck_assert(number() == 5 && message->partition == 2 && strcmp(message->topic, "in") == 0);
    OK(chronik_range_next_sync(range, &err, &message));
    chronik_range_free(range);
}
END_TEST

START_TEST(a_range_has_only_committed_records) {
    chronik_producer *producer = NULL;
    begin(_i);
    produce(ANY, 0, 1);
    OK(chronik_producer_new(node, "p", NULL, NULL, &err, &producer));
    OK(chronik_producer_start_sync(producer, &err, NULL));

    OK(chronik_producer_send_sync(producer, "in", 0, &blank, 1, &err, NULL));
    produce(0, 1, 2);
    ck_assert_str_eq(listed("in", 0, START, END), "0 ");
    ck_assert_str_eq(listed("in", 0, 2, END), "");

    OK(chronik_producer_abort_sync(producer, &err));
    ck_assert_str_eq(listed("in", 0, START, END), "0 1 ");
    chronik_producer_free(producer);
}
END_TEST

START_TEST(a_range_tells_of_records_that_are_gone) {
    chronik_range *range = NULL;
    begin(_i);
    produce(ANY, 0, 3);
    OK(chronik_range_open(node, "in", 0, 2, END, &err, &range));

    OK(chronik_topic_delete_sync(node, "in", &err));
    produce(ANY, 0, 1);
    REFUSED(chronik_range_next_sync(range, &err, &message), EOFFSETRANGE);
    chronik_range_free(range);
}
END_TEST

/* The new topic has a record at each offset of the range. */
START_TEST(a_range_notices_a_replaced_topic) {
    chronik_range *unread = NULL, *numbered = NULL, *begun = NULL;
    begin(_i);
    create("in", 2, NULL);
    produce(0, 0, 1);
    produce(1, 1, 2);
    OK(chronik_range_open(node, "in", 0, START, END, &err, &unread));
    OK(chronik_range_open(node, "in", 0, 0, 1, &err, &numbered));
    OK(chronik_range_open(node, "in", ANY, START, END, &err, &begun));
    ck_assert(chronik_range_next_sync(begun, &err, &message) == 1 && number() == 0);

    OK(chronik_topic_delete_sync(node, "in", &err));
    create("in", 2, NULL);
    produce(0, 2, 4);
    produce(1, 4, 6);

    REFUSED(chronik_range_next_sync(unread, &err, &message), EOFFSETRANGE);
    REFUSED(chronik_range_next_sync(numbered, &err, &message), EOFFSETRANGE);
    REFUSED(chronik_range_next_sync(begun, &err, &message), EOFFSETRANGE);
    ck_assert_ptr_nonnull(strstr(err.text, "topic was deleted"));
    ck_assert_str_eq(listed("in", ANY, START, END), "2 3 4 5 ");
    chronik_range_free(unread);
    chronik_range_free(numbered);
    chronik_range_free(begun);
}
END_TEST

static long sleeps(void) {
    struct rusage usage;
    ck_assert_int_eq(getrusage(RUSAGE_THREAD, &usage), 0);
    return usage.ru_nvcsw;
}

/* The shard may be busy for a while, so some rounds may wait for it. */
START_TEST(small_ranges_do_not_sleep) {
    char expected[16];
    OK(chronik_node_open(path_of("alone"), LIST("shards", "1"), NULL, &err, &node));
    create("in", 1, NULL);
    produce(0, 0, 50);

    for (long slept = 50, rounds = 0; slept >= 10; rounds++) {
        ck_assert_int_lt(rounds, 100);
        sleep_ms(5);

        const long before = sleeps();
        for (int n = 0; n < 50; n++) {
            snprintf(expected, sizeof expected, "%d ", n);
            ck_assert_str_eq(listed("in", 0, n, n + 1), expected);
        }
        slept = sleeps() - before;
    }
    chronik_node_free(node);
}
END_TEST

static atomic_int produced, ranges_read;

/* Returns NULL once the node has stopped; otherwise something went wrong. */
static void *read_single_records(void *unused) {
    for (int n = 0;; n = (n + 7) % produced, ranges_read++) {
        chronik_range *range = NULL;
        const chronik_message *m = NULL;
        int rc = chronik_range_open(node, "in", 0, n, n + 1, NULL, &range);
        if (rc == 0) rc = chronik_range_next_sync(range, NULL, &m);

        const bool is_right = rc == 1 && memcmp(m->record->value, &n, sizeof n) == 0;
        chronik_range_free(range);
        if (!is_right) return rc == CHRONIK_ESHUTDOWN ? unused : &produced;
    }
}

/* A fetch may run on its caller's stack, and that may be small. */
START_TEST(threads_read_ranges_while_the_node_writes_and_stops) {
    enum { THREADS = 2, STACK_BYTES = 128 << 10 };
    pthread_t threads[THREADS];
    pthread_attr_t attributes;
    OK(chronik_node_open(path_of("alone"), LIST("shards", _i ? "2" : "1"), NULL, &err, &node));
    create("in", 1, NULL);
    produce(0, 0, 1);
    produced = 1;

    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    for (int i = 0; i < THREADS; i++) OK(pthread_create(&threads[i], &attributes, read_single_records, NULL));
    pthread_attr_destroy(&attributes);

    for (; produced < 100; produced++) produce(0, produced, produced + 1);
    for (const int wanted = ranges_read + 1000; ranges_read < wanted;) sleep_ms(1);
    chronik_node_stop(node, PATIENCE_MS);

    for (int i = 0; i < THREADS; i++) {
        void *failure;
        pthread_join(threads[i], &failure);
        ck_assert_ptr_null(failure);
    }
    chronik_node_free(node);
}
END_TEST

/* ---- readers ------------------------------------------------------------------------------------------------------ */

static void read_one(chronik_reader *reader, int expected) {
    ck_assert_msg(chronik_reader_next_sync(reader, PATIENCE_MS, &err, &message) == 1, "%s", err.text);
    ck_assert_int_eq(number(), expected);
}

START_TEST(a_reader_commits_only_finished_records) {
    chronik_reader *reader = NULL;
    begin(_i);
    produce(ANY, 0, 3);

    OK(chronik_reader_open(node, "in", "g", NULL, &err, &reader));
    read_one(reader, 0);
    OK(chronik_reader_commit_sync(reader, &err));
    ck_assert(committed() == 1 && number() == 0);
    read_one(reader, 1);
    chronik_reader_free(reader);

    OK(chronik_reader_open(node, "in", "g", NULL, &err, &reader));
    read_one(reader, 1);
    read_one(reader, 2);
    ck_assert_int_lt(committed(), 3);
    OK(chronik_reader_next_sync(reader, 0, &err, &message));
    ck_assert_int_eq(committed(), 3);
    chronik_reader_free(reader);
}
END_TEST

/* The second reader's join ends only when the first one has polled, so each goes on until both have had records. */
START_TEST(readers_share_a_topic_without_a_repeat) {
    chronik_reader *readers[2] = {NULL};
    int times[RECORDS_MAX] = {0}, counts[2] = {0}, made = 0;
    begin(_i);
    create("in", 4, NULL);
    OK(chronik_reader_open(node, "in", "g", NULL, &err, &readers[0]));

    while (counts[1] == 0 || counts[0] + counts[1] < made) {
        if (counts[1] == 0 && made < RECORDS_MAX) produce(made % 4, made, made + 1);
        made += counts[1] == 0 && made < RECORDS_MAX;
        if (counts[0] > 0 && !readers[1]) OK(chronik_reader_open(node, "in", "g", NULL, &err, &readers[1]));

        for (int i = 0; i < 2 && readers[i]; i++) {
            const int rc = chronik_reader_next_sync(readers[i], 100, &err, &message);
            ck_assert_msg(rc >= 0, "%s", err.text);
            if (rc == 1) ck_assert_int_eq(++times[number()], 1);
            counts[i] += rc;
        }
    }
    chronik_reader_free(readers[0]);
    chronik_reader_free(readers[1]);
}
END_TEST

/* ---- pipes -------------------------------------------------------------------------------------------------------- */

static chronik_pipe *open_pipe(const char *id, const char *const *settings) {
    chronik_pipe *pipe = NULL;
    OK(chronik_pipe_open(node, "in", "g", id, settings, &err, &pipe));
    return pipe;
}

static void copy_one(chronik_pipe *pipe, int expected) {
    ck_assert_msg(chronik_pipe_next_sync(pipe, PATIENCE_MS, &err, &message) == 1, "%s", err.text);
    ck_assert_int_eq(number(), expected);
    OK(chronik_pipe_send(pipe, "out", message->record, 1, &err));
}

/* Copies until `out` has the numbers below `count`. Returns the number of EAGAINs. */
static int copy_all(chronik_pipe *pipe, int count) {
    for (int again = 0;;) {
        const int rc = chronik_pipe_next_sync(pipe, 20, &err, &message);
        ck_assert_msg(rc >= 0 || rc == CHRONIK_EAGAIN, "%s", err.text);
        again += rc == CHRONIK_EAGAIN;

        if (rc == 1) OK(chronik_pipe_send(pipe, "out", message->record, 1, &err));
        if (rc == 0 && count_once("out", count) == count) return again;
    }
}

/* This one is too large for a bundle, so it goes to the broker at once. */
static void send_large(chronik_pipe *pipe, const char *topic, size_t bytes) {
    chronik_record record = blank;
    record.value = calloc(1, bytes);
    record.value_len = bytes;
    OK(chronik_pipe_send(pipe, topic, &record, 1, &err));
    free((void *)record.value);
}

START_TEST(a_pipe_commits_results_with_offsets) {
    begin(_i);
    create("large", 1, NULL);
    produce(ANY, 0, 3);

    chronik_pipe *pipe = open_pipe("p", NULL);
    copy_one(pipe, 0);
    OK(chronik_pipe_commit_sync(pipe, &err));
    copy_one(pipe, 1);
    send_large(pipe, "large", 200000);
    chronik_pipe_free(pipe);
    ck_assert(committed() == 1 && end_of("large") == 2); /* the record, and its abort */
    ck_assert_str_eq(listed("out", ANY, START, END), "0 ");
    ck_assert_str_eq(listed("large", ANY, START, END), "");

    pipe = open_pipe("p", NULL);
    ck_assert_int_eq(copy_all(pipe, 3), 0);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(results_are_copied_for_any_number_of_topics) {
    enum { TOPICS = 18 };
    char topic[16], bytes[8];
    chronik_header header = {bytes, 4, NULL, 0};
    chronik_range *range = NULL;
    begin(_i);
    produce(ANY, 0, 2);

    chronik_pipe *pipe = open_pipe("p", NULL);
    for (int n = 0; n < 2; n++) {
        copy_one(pipe, n);
        for (int t = 0; t < TOPICS; t++) {
            snprintf(topic, sizeof topic, "t%d", t);
            strcpy(bytes, "name");
            OK(chronik_pipe_send(pipe, topic, &(chronik_record){sizeof blank, -1, 7, "", 0, &n, sizeof n, &header, 1},
                                 1, &err));
            strcpy(bytes, "gone");
        }
    }
    OK(chronik_pipe_commit_sync(pipe, &err));
    chronik_pipe_free(pipe);

    for (int t = 0; t < TOPICS; t++) {
        snprintf(topic, sizeof topic, "t%d", t);
        ck_assert_str_eq(listed(topic, ANY, START, END), "0 1 ");
    }
    OK(chronik_range_open(node, "t0", 0, START, END, &err, &range));
    ck_assert_int_eq(chronik_range_next_sync(range, &err, &message), 1);
    const chronik_record *r = message->record;
    ck_assert(r->key && r->key_len == 0 && r->timestamp_ms == 7 && r->header_count == 1 && !r->headers->value);
    ck_assert_mem_eq(r->headers->name, "name", 4);
    chronik_range_free(range);
}
END_TEST

START_TEST(only_a_single_result_is_too_large) {
    begin(_i);
    create("out", 1, LIST("max.message.bytes", "500"));
    produce(ANY, 0, 100);

    chronik_pipe *pipe = open_pipe("p", NULL);
    ck_assert_int_gt(copy_all(pipe, 100), 0);

    produce(ANY, 100, 101);
    copy_one(pipe, 100);
    send_large(pipe, "out", 200000);
    REFUSED(chronik_pipe_next_sync(pipe, 0, &err, &message), EMESSAGETOOLARGE);
    REFUSED(chronik_pipe_commit_sync(pipe, &err), EMESSAGETOOLARGE);
    ck_assert(committed() == 100 && count_once("out", 100) == 100);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(a_refused_send_ends_the_pipe) {
    begin(0);
    produce(ANY, 0, 2);
    chronik_pipe *pipe = open_pipe("p", NULL);
    copy_one(pipe, 0);
    OK(chronik_pipe_commit_sync(pipe, &err));

    if (_i > 0) copy_one(pipe, 1);
    if (_i == 0) REFUSED(chronik_pipe_send(pipe, "out", &blank, 1, &err), EINVAL); /* its offset is committed */
    if (_i == 1) REFUSED(chronik_pipe_send(pipe, "out", &(chronik_record){0}, 1, &err), EINVAL);
    if (_i == 2) REFUSED(chronik_pipe_send(pipe, "no name", &blank, 1, &err), EINVALIDTOPIC);
    if (_i == 3) REFUSED(chronik_pipe_send(pipe, "__consumer_offsets", &blank, 1, &err), EINVALIDTOPIC);

    const int code = _i >= 2 ? CHRONIK_EINVALIDTOPIC : CHRONIK_EINVAL;
    ck_assert_int_eq(chronik_pipe_commit_sync(pipe, &err), code);
    ck_assert_int_eq(chronik_pipe_next_sync(pipe, 0, &err, &message), code);
    chronik_pipe_free(pipe);
    ck_assert(committed() == 1 && count_once("out", 1) == 1);
}
END_TEST

START_TEST(a_newer_pipe_fences_the_older) {
    begin(_i);
    create("out", 1, NULL);
    produce(ANY, 0, 2);
    chronik_pipe *older = open_pipe("p", NULL);
    copy_one(older, 0);

    chronik_pipe *newer = open_pipe("p", NULL);
    REFUSED(chronik_pipe_commit_sync(older, &err), EPRODUCERFENCED);
    REFUSED(chronik_pipe_next_sync(older, 0, &err, &message), EPRODUCERFENCED);
    chronik_pipe_free(older);

    copy_all(newer, 2);
    chronik_pipe_free(newer);
}
END_TEST

START_TEST(a_pipe_says_that_it_waits_for_the_fenced_one) {
    begin(0);
    create("out", 1, NULL);
    produce(ANY, 0, 2);
    chronik_pipe *older = open_pipe("p", NULL);
    copy_one(older, 0);

    chronik_pipe *newer = open_pipe("p", NULL);
    int rc = 0;
    while (rc == 0) rc = chronik_pipe_next_sync(newer, _i ? 100 : -1, &err, &message);
    ck_assert_msg(rc == CHRONIK_EAGAIN && strstr(err.text, "fenced pipe") && strstr(err.text, "timeout"), "%s",
                  err.text);

    chronik_pipe_free(older);
    copy_all(newer, 2);
    chronik_pipe_free(newer);
}
END_TEST

/* The group expels the stalled member, and the other one takes its partition. */
START_TEST(a_member_that_stalls_commits_nothing) {
    const char *const *settings = LIST("max.poll.interval.ms", "200");
    chronik_reader *reader = NULL;
    chronik_pipe *stalled = NULL;
    begin(_i % 2);
    create("out", 1, NULL);
    produce(ANY, 0, 3);

    if (_i < 2) copy_one(stalled = open_pipe("a", settings), 0);
    if (_i >= 2) OK(chronik_reader_open(node, "in", "g", settings, &err, &reader));
    if (reader) read_one(reader, 0);
    chronik_pipe *other = open_pipe("b", NULL);
    copy_all(other, 3);

    if (stalled) REFUSED(chronik_pipe_commit_sync(stalled, &err), ETXNABORTABLE);
    if (reader) REFUSED(chronik_reader_commit_sync(reader, &err), EGENERATION);
    ck_assert_int_eq(committed(), 3);
    chronik_pipe_free(other);
    chronik_reader_free(reader);

    produce(ANY, 3, 5);
    if (stalled) copy_all(stalled, 5);
    chronik_pipe_free(stalled);
}
END_TEST

/* A batch ends after a quarter of the time that a transaction may take. */
START_TEST(a_slow_pipe_commits_as_it_goes) {
    begin(_i);
    create("out", 1, NULL);
    produce(ANY, 0, 3);

    chronik_pipe *pipe = open_pipe("p", LIST("client.id", "slow", "transaction.timeout.ms", "2000"));
    copy_one(pipe, 0);
    sleep_ms(550);
    copy_one(pipe, 1);
    ck_assert(committed() == 1 && count_once("out", 1) == 1);

    copy_all(pipe, 3);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(a_transaction_that_times_out_is_repeated) {
    begin(_i);
    create("out", 1, NULL);
    create("large", 1, NULL);
    produce(ANY, 0, 2);

    chronik_pipe *pipe = open_pipe("p", LIST("transaction.timeout.ms", "1000"));
    copy_one(pipe, 0);
    send_large(pipe, "large", 200000);
    while (end_of("large") < 2) sleep_ms(50);

    REFUSED(chronik_pipe_next_sync(pipe, 0, &err, &message), EAGAIN);
    copy_all(pipe, 2);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(handles_outlast_their_server) {
    chronik_reader *reader = NULL;
    chronik_range *range = NULL;
    begin(1);
    create("out", 1, NULL);
    produce(ANY, 0, 3);

    chronik_pipe *pipe = open_pipe("p", NULL);
    OK(chronik_reader_open(node, "in", "r", NULL, &err, &reader));
    OK(chronik_range_open(node, "in", 0, 2, END, &err, &range));
    read_one(reader, 0);
    copy_one(pipe, 0);
    OK(chronik_pipe_commit_sync(pipe, &err));
    ck_assert_int_eq(chronik_pipe_next_sync(pipe, PATIENCE_MS, &err, &message), 1);
    if (_i) OK(chronik_pipe_send(pipe, "out", message->record, 1, &err));
    server_restart();

    ck_assert_int_eq(chronik_pipe_commit_sync(pipe, &err), _i ? CHRONIK_ETXNABORTABLE : CHRONIK_EPRODUCERMAPPING);
    ck_assert(chronik_range_next_sync(range, &err, &message) == 1 && number() == 2);
    copy_all(pipe, 3);
    REFUSED(chronik_reader_next_sync(reader, PATIENCE_MS, &err, &message), EAGAIN); /* this server reclaims nothing */
    while (chronik_reader_next_sync(reader, PATIENCE_MS, &err, &message) == CHRONIK_EAGAIN) continue;
    ck_assert_int_eq(number(), 0);

    chronik_pipe_free(pipe);
    chronik_reader_free(reader);
    chronik_range_free(range);
}
END_TEST

/* ---- all three ---------------------------------------------------------------------------------------------------- */

/* Their offsets in the old topic must not skip records of the new one. */
START_TEST(groups_read_a_replaced_topic_from_its_start) {
    chronik_reader *reader = NULL;
    begin(_i);
    produce(ANY, 0, 2);
    chronik_pipe *pipe = open_pipe("p", NULL);
    OK(chronik_reader_open(node, "in", "r", NULL, &err, &reader));
    for (int n = 0; n < 2; n++) read_one(reader, n);
    for (int n = 0; n < 2; n++) copy_one(pipe, n);
    OK(chronik_pipe_commit_sync(pipe, &err));

    OK(chronik_topic_delete_sync(node, "in", &err));
    produce(ANY, 2, 6);

    for (int n = 2; n < 6; n++) read_one(reader, n);
    copy_all(pipe, 6);
    chronik_reader_free(reader);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(a_restored_input_repeats_no_result) {
    begin(_i);
    produce(ANY, 0, 2);
    chronik_pipe *pipe = open_pipe("p", NULL);
    for (int n = 0; n < 2; n++) copy_one(pipe, n);

    OK(chronik_topic_delete_sync(node, "in", &err));
    REFUSED(chronik_pipe_commit_sync(pipe, &err), ETXNABORTABLE);
    OK(chronik_topic_restore_sync(node, "in", NULL, NULL, 0, &err, NULL));

    copy_all(pipe, 2);
    ck_assert_int_eq(committed(), 2);
    chronik_pipe_free(pipe);
}
END_TEST

START_TEST(an_unreadable_record_is_never_skipped) {
    chronik_reader *reader = NULL;
    chronik_range *range = NULL;
    begin(_i);
    produce(ANY, 0, 1);
    produce_unreadable();
    produce(ANY, 2, 3);
    ck_assert_str_eq(listed("in", 0, 0, 1), "0 ");

    OK(chronik_range_open(node, "in", 0, START, END, &err, &range));
    ck_assert_int_eq(chronik_range_next_sync(range, &err, &message), 1);
    for (int i = 0; i < 2; i++) REFUSED(chronik_range_next_sync(range, &err, &message), ETOOLARGE);
    ck_assert_ptr_nonnull(strstr(err.text, "offset 1"));
    chronik_range_free(range);

    chronik_pipe *pipe = open_pipe("p", NULL);
    copy_one(pipe, 0);
    for (int i = 0; i < 2; i++) REFUSED(chronik_pipe_next_sync(pipe, PATIENCE_MS, &err, &message), ETOOLARGE);
    chronik_pipe_free(pipe);
    ck_assert(committed() == 1 && count_once("out", 1) == 1);

    OK(chronik_reader_open(node, "in", "g", NULL, &err, &reader));
    for (int i = 0; i < 2; i++) REFUSED(chronik_reader_next_sync(reader, PATIENCE_MS, &err, &message), ETOOLARGE);
    REFUSED(chronik_reader_commit_sync(reader, &err), ETOOLARGE);
    ck_assert(strstr(err.text, "offset 1") && committed() == 1);
    chronik_reader_free(reader);
}
END_TEST

/* The authorizer allows nothing here, and the host needs no permission. */
START_TEST(handles_outlive_their_node) {
    const char *const *settings =
        LIST("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
             "group.initial.rebalance.delay.ms", "0");
    chronik_reader *reader = NULL;
    chronik_range *range = NULL;
    begin(1);
    if (_i == 0) OK(chronik_node_open(path_of("secured"), settings, NULL, &err, &node));
    produce(ANY, 0, 2);

    chronik_pipe *pipe = open_pipe("p", NULL);
    OK(chronik_reader_open(node, "in", "r", NULL, &err, &reader));
    OK(chronik_range_open(node, "in", ANY, START, END, &err, &range));
    read_one(reader, 0);
    copy_one(pipe, 0);
    OK(chronik_pipe_commit_sync(pipe, &err));
    copy_one(pipe, 1);

    chronik_node_free(node);
    if (node == client) client = NULL;
    ck_assert_int_eq(number(), 1);
    REFUSED(chronik_pipe_next_sync(pipe, -1, &err, &message), ESHUTDOWN);
    REFUSED(chronik_reader_commit_sync(reader, &err), ESHUTDOWN);
    chronik_pipe_free(pipe);
    chronik_reader_free(reader);

    REFUSED(chronik_range_next_sync(range, &err, &message), ESHUTDOWN);
    chronik_range_free(range);
}
END_TEST

START_TEST(misuse_is_refused) {
    chronik_reader *reader = NULL;
    chronik_pipe *pipe = NULL;
    begin(_i);

    REFUSED(chronik_reader_open(node, "in", NULL, NULL, &err, &reader), EINVAL);
    REFUSED(chronik_reader_open(node, "in", "g", LIST("group.protocol", "share"), &err, &reader), EINVAL);
    REFUSED(chronik_reader_open(node, "in", "g", LIST("transaction.timeout.ms", "9"), &err, &reader), EINVAL);
    REFUSED(chronik_reader_open(node, "in", "g", LIST("auto.offset.reset", "latest"), &err, &reader), EINVAL);
    REFUSED(chronik_pipe_open(node, "in", "g", "p", LIST("auto.offset.reset", "latest"), &err, &pipe), EINVAL);
    REFUSED(chronik_reader_open(node, "no name", "g", NULL, &err, &reader), EINVALIDTOPIC);
    REFUSED(chronik_pipe_open(node, "in", "g", "", NULL, &err, &pipe), EINVAL);
    REFUSED(chronik_pipe_open(node, "in", "g", "p", LIST("client.id"), &err, &pipe), EINVAL);
    REFUSED(chronik_pipe_open(node, "in", "g", "p", LIST("transaction.timeout.ms", "x"), &err, &pipe), EINVAL);
    ck_assert(!reader && !pipe);

    REFUSED(chronik_reader_open(node, "in", "g", LIST("enable.auto.commit", "true"), &err, &reader), EINVAL);
    ck_assert_msg(strstr(err.text, "is no setting") && strstr(err.text, "or group.instance.id"), "%s", err.text);
    ck_assert_ptr_null(strstr(err.text, "share"));
    REFUSED(chronik_reader_open(node, "in", "g", LIST("max.poll.records", "0"), &err, &reader), EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "Use a number from 1"));

    produce(ANY, 0, 1);
    for (int i = 0; i < 2; i++) {
        REFUSED(chronik_range_open(node, "in", 0, i ? 0 : -5, i ? -5 : END, &err, &(chronik_range *){NULL}), EINVAL);
        ck_assert_ptr_nonnull(strstr(err.text, "-5 is no offset. Use"));
    }
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
/* The node's threads count too. A pipe that has failed is opened again. */
START_TEST(a_failed_allocation_loses_and_repeats_no_result) {
    int setbacks = 0, n = 0;
    begin(0);
    create("out", 1, NULL);
    chronik_pipe *pipe = open_pipe("p", NULL);

    for (long made = 1; n <= made && n < RECORDS_MAX; n++) {
        produce(ANY, n, n + 1);
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        int rc = chronik_pipe_next_sync(pipe, PATIENCE_MS, &err, &message);
        if (rc == 1) rc = chronik_pipe_send(pipe, "out", message->record, 1, &err);
        if (rc == 0) rc = chronik_pipe_commit_sync(pipe, &err);
        cnk_mem_fail_at(-1);
        if (rc == 0) made = cnk_mem_count() - before;
        if (rc != 0) made = n + 1;

        setbacks += rc != 0;
        if (rc == CHRONIK_ENOMEM) chronik_pipe_free(pipe);
        if (rc == CHRONIK_ENOMEM) pipe = open_pipe("p", NULL);
        if (rc != 0) copy_all(pipe, n + 1);
    }
    ck_assert(setbacks > 0 && count_once("out", n) == n);
    chronik_pipe_free(pipe);
}
END_TEST
#endif

int main(void) {
    TCase *t = tcase_create("front");
    tcase_add_loop_test(t, a_range_has_fixed_bounds, 0, 2);
    tcase_add_loop_test(t, a_range_has_only_committed_records, 0, 2);
    tcase_add_loop_test(t, a_range_tells_of_records_that_are_gone, 0, 2);
    tcase_add_loop_test(t, a_range_notices_a_replaced_topic, 0, 2);
    tcase_add_test(t, small_ranges_do_not_sleep);
    tcase_add_loop_test(t, threads_read_ranges_while_the_node_writes_and_stops, 0, 2);
    tcase_add_loop_test(t, a_reader_commits_only_finished_records, 0, 2);
    tcase_add_loop_test(t, readers_share_a_topic_without_a_repeat, 0, 2);
    tcase_add_loop_test(t, a_pipe_commits_results_with_offsets, 0, 2);
    tcase_add_test(t, results_are_copied_for_any_number_of_topics);
    tcase_add_loop_test(t, only_a_single_result_is_too_large, 0, 2);
    tcase_add_loop_test(t, a_refused_send_ends_the_pipe, 0, 4);
    tcase_add_loop_test(t, a_newer_pipe_fences_the_older, 0, 2);
    tcase_add_loop_test(t, a_pipe_says_that_it_waits_for_the_fenced_one, 0, 2);
    tcase_add_loop_test(t, a_member_that_stalls_commits_nothing, 1, 3);
    tcase_add_loop_test(t, a_slow_pipe_commits_as_it_goes, 0, 2);
    tcase_add_test(t, a_transaction_that_times_out_is_repeated);
    tcase_add_loop_test(t, handles_outlast_their_server, 0, 2);
    tcase_add_loop_test(t, groups_read_a_replaced_topic_from_its_start, 0, 2);
    tcase_add_loop_test(t, a_restored_input_repeats_no_result, 0, 2);
    tcase_add_loop_test(t, an_unreadable_record_is_never_skipped, 0, 2);
    tcase_add_loop_test(t, handles_outlive_their_node, 0, 2);
    tcase_add_loop_test(t, misuse_is_refused, 0, 2);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(t, a_failed_allocation_loses_and_repeats_no_result);
#endif
    return shared_run("front", t);
}

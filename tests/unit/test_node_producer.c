/* chronik/producer.h: transactions and their misuse. tests/library/test_producer.py has the cases that take seconds. */
#include <chronik/producer.h>

#include "broker/coord/machine.h"
#include "node_host.h"
#include "platform/base/mem.h"

#define GIVES(call, code)                                                                                              \
    do {                                                                                                               \
        const int got = (call);                                                                                        \
        ck_assert_msg(got == (code), "%s: %s", chronik_error_name(got), err.text);                                     \
    } while (0)
#define OK(call) GIVES(call, 0)

enum { PATIENCE_MS = 60000 };

static chronik_node *node;

static void node_up(void) {
    static const char *const settings[] = {"offsets.topic.num.partitions", "1", "transaction.state.log.num.partitions",
                                           "1", NULL};
    char dir[128];
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, settings);
}

static void begin(void) {
    root_make();
    node_up();
    OK(chronik_topic_create_sync(node, "t", NULL, &err));
}

static void end(void) {
    chronik_node_free(node);
    root_remove();
}

/* Valid until the next call. */
static const chronik_record *record_of(const char *value) {
    static chronik_record r = CHRONIK_RECORD_INIT;
    r.value = value;
    r.value_len = strlen(value);
    return &r;
}

static int put(chronik_producer *p, const char *value) {
    return chronik_producer_send_sync(p, "t", 0, record_of(value), 1, &err, NULL);
}

static chronik_producer *started(chronik_consumer *consumer, int64_t wanted) {
    chronik_producer *p = NULL;
    int64_t position = -7;
    OK(chronik_producer_new(node, "id", consumer, NULL, &err, &p));
    OK(chronik_producer_start_sync(p, &err, &position));
    ck_assert_int_eq(position, wanted);
    return p;
}

static chronik_consumer *reader(const char *group, const char *topic, int64_t offset) {
    chronik_consumer *c = NULL;
    OK(chronik_consumer_new(node, group, NULL, &err, &c));
    OK(chronik_consumer_subscribe(c, topic, 0, offset, &err));
    return c;
}

/* The first letter of each record up to the end. */
static const char *rest_of(chronik_consumer *c) {
    static char letters[4096];
    size_t len = 0;
    int rc;
    for (chronik_event *e; (rc = chronik_consumer_poll_sync(c, CHRONIK_UNTIL_END, &err, &e)) == 1;) {
        chronik_record r = CHRONIK_RECORD_INIT;
        while (len < sizeof letters - 1 && chronik_event_record(e, &r) == 1) letters[len++] = *(const char *)r.value;
        chronik_event_free(e);
    }
    OK(rc);
    letters[len] = 0;
    return letters;
}

static const char *committed(const char *topic) {
    chronik_consumer *c = reader(NULL, topic, CHRONIK_OFFSET_START);
    const char *letters = rest_of(c);
    chronik_consumer_free(c);
    return letters;
}

static int next_result(chronik_queue *queue, int type, int64_t *ret_a) {
    chronik_event *e = NULL;
    ck_assert_int_eq(chronik_queue_poll(queue, PATIENCE_MS, &e), 1);
    ck_assert_int_eq(chronik_event_type(e), type);
    const int error = chronik_event_error(e);
    if (ret_a) *ret_a = chronik_event_a(e);
    chronik_event_free(e);
    return error;
}

START_TEST(produce_at_may_be_repeated) {
    int64_t at = -7;
    GIVES(chronik_produce_at_sync(node, "t", -1, 0, record_of("x"), 1, &err, &at), CHRONIK_EINVAL);
    GIVES(chronik_produce_at_sync(node, "t", 0, -1, record_of("x"), 1, &err, &at), CHRONIK_EINVAL);
    GIVES(chronik_produce_at_sync(node, "t", 9, 0, record_of("x"), 1, &err, &at), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(at, -7);
    OK(chronik_produce_at_sync(node, "t", 0, 0, record_of("a"), 1, &err, &at));
    ck_assert_int_eq(at, 1);
    for (int64_t expected = 0; expected <= 2; expected += 2) {
        at = -7;
        GIVES(chronik_produce_at_sync(node, "t", 0, expected, record_of("x"), 1, &err, &at), CHRONIK_ECONFLICT);
        ck_assert(at == 1 && strstr(err.text, "but at 1"));
    }
    OK(chronik_produce_at_sync(node, "t", 0, 1, record_of("b"), 1, &err, NULL));
    ck_assert_str_eq(committed("t"), "ab");
}
END_TEST

START_TEST(a_successor_finds_the_position_and_fences) {
    chronik_producer *old = started(NULL, CHRONIK_POSITION_NONE);
    OK(chronik_producer_commit_sync(old, CHRONIK_POSITION_NONE, &err));
    OK(put(old, "a"));
    ck_assert_str_eq(committed("t"), "");
    OK(chronik_producer_commit_sync(old, INT64_MAX, &err));
    ck_assert_str_eq(committed("t"), "a");
    OK(put(old, "x"));
    OK(chronik_producer_abort_sync(old, &err));
    OK(put(old, "b"));
    OK(chronik_producer_commit_sync(old, CHRONIK_POSITION_NONE, &err));
    OK(put(old, "y"));
    chronik_producer *p = started(NULL, INT64_MAX);
    OK(put(p, "c"));
    GIVES(put(old, "z"), CHRONIK_EPRODUCEREPOCH);
    GIVES(chronik_producer_commit_sync(old, 9, &err), CHRONIK_ETXNABORTABLE);
    GIVES(chronik_producer_abort_sync(old, &err), CHRONIK_EPRODUCERFENCED);
    GIVES(put(old, "z"), CHRONIK_EPRODUCERFENCED);
    OK(chronik_producer_commit_sync(p, 0, &err));
    OK(put(p, "w"));
    chronik_producer_free(old);
    old = p;
    p = started(NULL, 0);
    GIVES(chronik_producer_commit_sync(old, CHRONIK_POSITION_NONE, &err), CHRONIK_EPRODUCERFENCED);
    OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_DELETE, &err));
    chronik_producer_free(started(NULL, CHRONIK_POSITION_NONE));
    ck_assert_str_eq(committed("t"), "abc");
    chronik_producer_free(old);
    chronik_producer_free(p);
}
END_TEST

/* In the second turn the topic is made again. */
START_TEST(a_deleted_topic_fails_the_commit) {
    chronik_producer *p = started(NULL, CHRONIK_POSITION_NONE);
    OK(chronik_topic_create_sync(node, "other", NULL, &err));
    OK(chronik_producer_send_sync(p, "other", 0, record_of("x"), 1, &err, NULL));
    OK(put(p, "y"));
    OK(chronik_topic_delete_sync(node, "t", &err));
    if (_i) OK(chronik_topic_create_sync(node, "t", NULL, &err));
    GIVES(chronik_producer_commit_sync(p, 1, &err), CHRONIK_ETXNABORTABLE);
    ck_assert_msg(strstr(err.text, "deleted with the topic t"), "%s", err.text);
    OK(chronik_producer_abort_sync(p, &err));
    if (!_i) OK(chronik_topic_create_sync(node, "t", NULL, &err));
    OK(put(p, "a"));
    OK(chronik_producer_commit_sync(p, 2, &err));
    ck_assert_str_eq(committed("t"), "a");
    ck_assert_str_eq(committed("other"), "");
    chronik_producer_free(p);
}
END_TEST

/* A restore would give the topic's uncommitted records again. With _i, the transaction has read none. */
START_TEST(a_restorable_topic_fails_only_a_transaction_that_has_read_it) {
    static const char *const restorable[] = {"undo.ms", "1d", NULL};
    char dir[128];
    snprintf(dir, sizeof dir, "%s/data", root);
    chronik_node_free(node);
    node = host_open(dir, restorable);

    OK(chronik_produce_sync(node, "in", -1, record_of("i"), 1, &err, NULL));
    chronik_consumer *c = reader("g", "in", CHRONIK_OFFSET_START);
    chronik_producer *p = started(c, CHRONIK_POSITION_NONE);
    ck_assert_str_eq(rest_of(c), "i");
    if (_i) OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err));

    OK(put(p, "a"));
    OK(chronik_topic_delete_sync(node, "in", &err));
    GIVES(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err), _i ? 0 : CHRONIK_ETXNABORTABLE);
    if (!_i) OK(chronik_producer_abort_sync(p, &err));
    ck_assert_str_eq(committed("t"), _i ? "a" : "");
    chronik_consumer_free(c);
    chronik_producer_free(p);
}
END_TEST

START_TEST(a_commit_waits_for_sends_that_share_batches) {
    enum { SENDS = 120 };
    static const char *const small[] = {"max.message.bytes", "400", NULL};
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_queue *queue = NULL;
    char wanted[SENDS + 1] = "";
    options.settings = small;
    OK(chronik_topic_create_sync(node, "small", &options, &err));
    OK(chronik_queue_new(&err, &queue));
    chronik_producer *p = started(NULL, CHRONIK_POSITION_NONE);
    for (int i = 0; i < SENDS; i++) {
        wanted[i] = (char)('a' + i % 26);
        OK(chronik_producer_send(p, "small", 0, record_of(wanted + i), 1, queue, NULL));
        OK(chronik_producer_send(p, "missing", -1, record_of(wanted + i), 1, queue, NULL));
    }
    OK(chronik_producer_commit(p, 1, queue, NULL));
    chronik_producer_free(p);
    for (int64_t i = 0, offset; i / 2 < SENDS; i++) {
        OK(next_result(queue, CHRONIK_EVENT_PRODUCED, &offset));
        ck_assert_int_eq(offset, i / 2);
    }
    OK(next_result(queue, CHRONIK_EVENT_DONE, NULL));
    ck_assert_str_eq(committed("small"), wanted);
    ck_assert_str_eq(committed("missing"), wanted);
    chronik_queue_free(queue);
}
END_TEST

START_TEST(a_failed_send_fails_the_commit) {
    static const struct {
        const char *topic;
        int32_t partition;
        int error;
    } wrong[] = {{"t", 9, CHRONIK_EUNKNOWNTOPIC},    {"none", 0, CHRONIK_EUNKNOWNTOPIC},
                 {"a b", -1, CHRONIK_EINVALIDTOPIC}, {"__consumer_offsets", 0, CHRONIK_EINVALIDTOPIC},
                 {"t", -2, CHRONIK_EINVAL},          {NULL, 0, CHRONIK_EINVAL}};
    chronik_producer *p = started(NULL, CHRONIK_POSITION_NONE);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        if (i % 2) OK(put(p, "x"));
        GIVES(chronik_producer_send_sync(p, wrong[i].topic, wrong[i].partition, record_of("x"), 1, &err, NULL),
              wrong[i].error);
        GIVES(chronik_producer_commit_sync(p, 1, &err), CHRONIK_ETXNABORTABLE);
        GIVES(put(p, "x"), CHRONIK_ETXNABORTABLE);
        OK(chronik_producer_abort_sync(p, &err));
    }
    OK(put(p, "a"));
    OK(chronik_producer_commit_sync(p, 1, &err));
    ck_assert_str_eq(committed("t"), "a");
    chronik_producer_free(p);
}
END_TEST

START_TEST(an_abort_moves_the_consumer_back) {
    chronik_record two[] = {*record_of("a"), *record_of("a")}, r = CHRONIK_RECORD_INIT;
    chronik_event *e = NULL;
    OK(chronik_produce_sync(node, "t", 0, record_of("x"), 1, &err, NULL));
    chronik_consumer *c = reader("g", "t", CHRONIK_OFFSET_END);
    chronik_producer *p = started(c, CHRONIK_POSITION_NONE);
    ck_assert_str_eq(rest_of(c), "");
    OK(chronik_produce_sync(node, "t", 0, two, 2, &err, NULL));
    GIVES(chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e), 1);
    ck_assert_int_eq(chronik_event_record(e, &r), 1);
    OK(chronik_producer_abort_sync(p, &err));
    ck_assert_int_eq(chronik_event_record(e, &r), 0);
    chronik_event_free(e);
    ck_assert_str_eq(rest_of(c), "aa"); /* without a committed offset: from the old end */
    OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err));
    OK(chronik_produce_sync(node, "t", 0, record_of("b"), 1, &err, NULL));
    ck_assert_str_eq(rest_of(c), "b");
    OK(chronik_producer_abort_sync(p, &err));
    OK(chronik_producer_commit_sync(p, 5, &err));
    ck_assert_str_eq(rest_of(c), "b");
    chronik_producer_free(p);
    p = started(c, 5);
    ck_assert_str_eq(rest_of(c), "b");
    chronik_consumer_free(c);
    chronik_producer_free(p);
}
END_TEST

START_TEST(a_transaction_skips_no_record) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *e = NULL;
    chronik_consumer *c = reader("g", "t", 0);
    chronik_producer *p = started(c, CHRONIK_POSITION_NONE);
    OK(put(p, "a"));
    OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err));
    GIVES(chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e), 1);
    ck_assert_int_eq(chronik_event_record(e, &r), 1);
    OK(chronik_produce_sync(node, "t", 0, record_of("b"), 1, &err, NULL));
    ck_assert_str_eq(rest_of(c), "b");
    chronik_event_free(e); /* only a marker is left in it */
    ck_assert_str_eq(rest_of(c), "");
    OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err));
    for (int frees_first = 0; frees_first < 2; frees_first++) {
        OK(chronik_produce_sync(node, "t", 0, record_of("c"), 1, &err, NULL));
        GIVES(chronik_consumer_poll_sync(c, PATIENCE_MS, &err, &e), 1);
        OK(chronik_produce_sync(node, "t", 0, record_of("d"), 1, &err, NULL));
        ck_assert_str_eq(rest_of(c), "d");
        if (frees_first) chronik_event_free(e);
        GIVES(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err), CHRONIK_ETXNABORTABLE);
        OK(chronik_producer_abort_sync(p, &err));
        if (!frees_first) chronik_event_free(e);
        ck_assert_str_eq(rest_of(c), "cd");
        OK(chronik_producer_commit_sync(p, CHRONIK_POSITION_NONE, &err));
    }
    chronik_consumer_free(c);
    chronik_producer_free(p);
}
END_TEST

START_TEST(wrong_arguments_and_states) {
    static const char *const settings[][3] = {
        {"acks", "1"}, {"transaction.timeout.ms"}, {"transaction.timeout.ms", "0"}, {"transaction.timeout.ms", "1s"}};
    static const char *const too_long[] = {"transaction.timeout.ms", "2000000000", NULL};
    chronik_consumer *alone = reader(NULL, "t", 0), *member = reader("g", "t", 0);
    chronik_producer *p = NULL, *second = NULL;
    char id[CHRONIK_PRODUCER_ID_MAX + 2] = "";
    GIVES(chronik_producer_new(node, id, NULL, NULL, &err, &p), CHRONIK_EINVAL);
    memset(id, 'i', sizeof id - 1);
    GIVES(chronik_producer_new(node, id, NULL, NULL, &err, &p), CHRONIK_EINVAL);
    GIVES(chronik_producer_new(node, "id", alone, NULL, &err, &p), CHRONIK_EINVAL);
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        GIVES(chronik_producer_new(node, "id", NULL, settings[i], &err, &p), CHRONIK_EINVAL);
    OK(chronik_producer_new(node, id + 1, member, too_long, &err, &p));
    GIVES(chronik_producer_new(node, "id", member, NULL, &err, &second), CHRONIK_EBUSY);
    GIVES(chronik_producer_start(p, NULL, NULL), CHRONIK_EINVAL);
    GIVES(chronik_producer_start_sync(p, &err, NULL), CHRONIK_ETXNTIMEOUT);
    GIVES(put(p, "x"), CHRONIK_ETXNSTATE);
    GIVES(chronik_producer_commit_sync(p, -3, &err), CHRONIK_EINVAL);
    GIVES(chronik_producer_commit_sync(p, 1, &err), CHRONIK_ETXNSTATE);
    GIVES(chronik_producer_abort_sync(p, &err), CHRONIK_ETXNSTATE);
    chronik_producer_free(p);
    chronik_consumer_free(alone);
    chronik_consumer_free(member);
}
END_TEST

/* Each turn frees node, producer and consumer during a transaction. Its record and its position stay together. */
START_TEST(frees_in_any_order) {
    static const char *const orders[] = {"npc", "ncp", "pnc", "pcn", "cnp", "cpn"};
    int64_t acknowledged = 0, position = 0;
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        chronik_consumer *c = reader("g", "t", 0);
        chronik_producer *p = NULL;
        chronik_queue *queue = NULL;
        OK(chronik_queue_new(&err, &queue));
        OK(chronik_producer_new(node, "id", c, NULL, &err, &p));
        OK(chronik_producer_start_sync(p, &err, &position));
        ck_assert_int_ge(position + 1, acknowledged);
        ck_assert_int_eq(position + 1, (int64_t)strlen(committed("t")));
        OK(chronik_producer_send(p, "t", 0, record_of("a"), 1, queue, NULL));
        OK(chronik_producer_commit(p, position + 1, queue, NULL));
        usleep((useconds_t)(i * 300));
        for (const char *handle = orders[i]; *handle; handle++) {
            if (*handle == 'p' && strchr(handle, 'n') == NULL) GIVES(put(p, "x"), CHRONIK_ESHUTDOWN);
            if (*handle == 'p') chronik_producer_free(p);
            if (*handle == 'c') chronik_consumer_free(c);
            if (*handle == 'n') chronik_node_free(node);
        }
        (void)next_result(queue, CHRONIK_EVENT_PRODUCED, NULL);
        const int rc = next_result(queue, CHRONIK_EVENT_DONE, NULL);
        if (rc) GIVES(rc, CHRONIK_ESHUTDOWN);
        if (!rc) acknowledged = position + 2;
        chronik_queue_free(queue);
        node_up();
    }
}
END_TEST

START_TEST(refusals_name_the_remedy) {
    static char large[2 << 20];
    chronik_consumer *c = NULL;
    chronik_event *e = NULL;
    memset(large, 'x', sizeof large - 1);
    for (int32_t partition = -1; partition <= 0; partition++) {
        GIVES(chronik_produce_sync(node, "t", partition, record_of(large), 1, &err, NULL), CHRONIK_EMESSAGETOOLARGE);
        ck_assert_msg(strstr(err.text, "it has 20972") && strstr(err.text, "raise"), "%s", err.text);
    }
    GIVES(chronik_produce_sync(node, "t", 0, record_of("a"), 0, &err, NULL), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "no records"));
    OK(chronik_consumer_new(node, NULL, NULL, &err, &c));
    GIVES(chronik_consumer_poll_sync(c, 0, &err, &e), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "Subscribe"));
    GIVES(chronik_consumer_commit_sync(c, &err), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "with a group"));
    OK(chronik_consumer_subscribe(c, "t", -1, 0, &err));
    GIVES(chronik_consumer_seek(c, "t", 0, 3, &err), CHRONIK_ENOTFOUND);
    ck_assert_ptr_nonnull(strstr(err.text, "poll first"));
    chronik_consumer_free(c);
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
START_TEST(a_producer_outlives_its_epochs) {
    cnk_coord_first_epoch = INT16_MAX - 3;
    chronik_producer *p = started(NULL, CHRONIK_POSITION_NONE);
    cnk_coord_first_epoch = 0;
    for (int i = 0; i < 5; i++) {
        OK(put(p, "a"));
        OK(chronik_producer_commit_sync(p, i, &err));
    }
    chronik_producer_free(p);
    chronik_producer_free(started(NULL, 4));
    ck_assert_str_eq(committed("t"), "aaaaa");
}
END_TEST

/* It ignores the send's error, as a program may. */
static int append_one(chronik_consumer *c, chronik_producer **p) {
    int64_t position = 0;
    int rc = chronik_producer_new(node, "id", c, NULL, &err, p);
    if (!rc) rc = chronik_producer_start_sync(*p, &err, &position);
    if (rc) return rc;
    (void)put(*p, "a");
    rc = chronik_producer_commit_sync(*p, position + 1, &err);
    return rc == CHRONIK_ETIMEDOUT ? chronik_producer_commit_sync(*p, position + 1, &err) : rc;
}

START_TEST(each_allocation_fails) {
    chronik_consumer *c = reader("g", "t", 0);
    int64_t acknowledged = 0, failures = 0;
    chronik_producer_free(started(NULL, CHRONIK_POSITION_NONE));
    for (long n = 0, made = 1; n <= made; n++) {
        chronik_producer *p = NULL;
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = append_one(c, &p);
        chronik_producer_free(p);
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;
        acknowledged += rc == 0;
        failures += rc != 0;
    }
    ck_assert(acknowledged > 0 && failures > 0);
    chronik_producer_free(started(NULL, acknowledged - 1));
    ck_assert_int_eq((int64_t)strlen(committed("t")), acknowledged);
    chronik_consumer_free(c);
}
END_TEST
#endif

static TCase *case_of(Suite *s, const char *name) {
    TCase *t = tcase_create(name);
    tcase_add_checked_fixture(t, begin, end);
    tcase_set_timeout(t, 0);
    suite_add_tcase(s, t);
    return t;
}

int main(void) {
    Suite *s = suite_create("node_producer");
    TCase *t = case_of(s, "transactions");
    tcase_add_test(t, produce_at_may_be_repeated);
    tcase_add_test(t, a_successor_finds_the_position_and_fences);
    tcase_add_test(t, a_commit_waits_for_sends_that_share_batches);
    tcase_add_test(t, a_failed_send_fails_the_commit);
    tcase_add_loop_test(t, a_deleted_topic_fails_the_commit, 0, 2);
    tcase_add_loop_test(t, a_restorable_topic_fails_only_a_transaction_that_has_read_it, 0, 2);
    tcase_add_test(t, an_abort_moves_the_consumer_back);
    tcase_add_test(t, a_transaction_skips_no_record);
    tcase_add_test(t, wrong_arguments_and_states);
    tcase_add_test(t, frees_in_any_order);
    tcase_add_test(t, refusals_name_the_remedy);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(t, a_producer_outlives_its_epochs);
    tcase_add_test(case_of(s, "memory"), each_allocation_fails);
#endif
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

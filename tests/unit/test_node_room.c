/* The bounds of a node's calls, and the waits for room. */
#include <pthread.h>
#include <stdatomic.h>

#include <chronik/admin.h>
#include <chronik/producer.h>

#include "node/client/client.h"
#include "unit/node_host.h"

#define OK(call) ck_assert_int_eq(call, 0)

enum { BOUND = 100000, THREADS = 6, CALLS_EACH = 60 };

static chronik_node *node;
static chronik_queue *queue;
static const char value[3 * BOUND];

static void up(void) {
    static const char *const settings[] = {"calls.records.bytes", "100000", "calls.answers.bytes", "100000", NULL};
    char dir[80];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, settings);
    OK(chronik_queue_new(&err, &queue));
    OK(chronik_topic_create_sync(node, "t", NULL, &err));
}

static void down(void) {
    chronik_node_free(node);
    chronik_queue_free(queue);
    root_remove();
}

static uint64_t used(int room) { return atomic_load(&cnk_runtime_of(node)->client->room.used[room]); }

static chronik_record record_of(size_t len) {
    chronik_record record = CHRONIK_RECORD_INIT;
    record.value = value;
    record.value_len = len;
    return record;
}

static int64_t end_of_topic(void) {
    int64_t end;
    OK(chronik_offset_find_sync(node, "t", 0, CHRONIK_OFFSET_END, &err, &end));
    return end;
}

/* Returns the next event's type. */
static int take(chronik_queue *from, int error) {
    chronik_event *e;
    ck_assert_int_eq(chronik_queue_poll(from, 60000, &e), 1);
    ck_assert_msg(chronik_event_error(e) == error, "%s: %s", chronik_event_name(e), chronik_event_text(e));
    const int type = chronik_event_type(e);
    chronik_event_free(e);
    return type;
}

static void expect_none(void) {
    chronik_event *e;
    ck_assert_int_eq(chronik_queue_poll(queue, 0, &e), 0);
}

/* It looks at its queue only at the end, takes each event for an answer, and knows no EAGAIN. */
START_TEST(a_program_that_knows_no_bound_is_slowed_down) {
    enum { CALLS = 30 };
    const chronik_record record = record_of(BOUND / 3);
    chronik_producer *producer;
    OK(chronik_producer_new(node, "p", NULL, NULL, &err, &producer));
    OK(chronik_producer_start_sync(producer, &err, NULL));
    for (int i = 0; i < CALLS; i++) {
        OK(i % 3 == 2 ? chronik_producer_send(producer, "t", 0, &record, 1, queue, NULL)
                      : chronik_produce(node, "t", i % 3 - 1, &record, 1, queue, NULL));
        ck_assert_uint_lt(used(CHRONIK_ROOM_RECORDS), BOUND + 2 * record.value_len + 1000);
    }
    OK(chronik_producer_commit_sync(producer, 1, &err));
    chronik_producer_free(producer);
    for (int i = 0; i < CALLS; i++) ck_assert_int_eq(take(queue, 0), CHRONIK_EVENT_PRODUCED);
    expect_none();
    ck_assert_uint_eq(used(CHRONIK_ROOM_RECORDS), 0);
    ck_assert_int_eq(end_of_topic(), CALLS + 1);
}
END_TEST

typedef struct writer {
    pthread_t thread;
    int index, refusals, failures;
} writer;

/* Takes events up to a ROOM, or until none is owed. Without that event, it hangs. */
static void take_events(writer *w, chronik_queue *own, int *owed, bool until_room) {
    for (chronik_event *e; (until_room || *owed > 0) && chronik_queue_poll(own, -1, &e) == 1;) {
        const bool is_room = chronik_event_type(e) == CHRONIK_EVENT_ROOM;
        w->failures += chronik_event_error(e) != 0 || chronik_event_opaque(e) != (is_room ? w : NULL);
        chronik_event_free(e);
        if (is_room) return;
        --*owed;
    }
}

/* The first writer's calls are larger than the bound. The last one uses the form that waits. */
static void *write_all(void *arg) {
    writer *w = arg;
    const chronik_record record = record_of(w->index == 0 ? sizeof value : BOUND / 2);
    chronik_queue *own = NULL;
    int owed = 0;
    w->failures += chronik_queue_new(NULL, &own) != 0;
    chronik_queue_no_wait(own);
    for (int taken = 0; taken < CALLS_EACH && w->failures == 0;) {
        const bool waits = w->index == THREADS - 1;
        const int rc = waits ? chronik_produce_sync(node, "t", 0, &record, 1, NULL, NULL)
                             : chronik_produce(node, "t", w->index % 2 - 1, &record, 1, own, NULL);
        taken += rc == 0;
        owed += rc == 0 && !waits;
        if (rc == 0) continue;
        w->refusals++;
        w->failures += waits || rc != CHRONIK_EAGAIN || chronik_node_room(node, CHRONIK_ROOM_RECORDS, own, w) != 0;
        if (w->failures == 0) take_events(w, own, &owed, true);
    }
    take_events(w, own, &owed, false);
    chronik_queue_free(own);
    return NULL;
}

START_TEST(each_refused_thread_hears_of_room) {
    writer writers[THREADS];
    int refusals = 0;
    for (int i = 0; i < THREADS; i++) {
        writers[i] = (writer){.index = i};
        OK(pthread_create(&writers[i].thread, NULL, write_all, &writers[i]));
    }
    for (int i = 0; i < THREADS; i++) {
        OK(pthread_join(writers[i].thread, NULL));
        ck_assert_int_eq(writers[i].failures, 0);
        refusals += writers[i].refusals;
    }
    ck_assert_int_gt(refusals, 0);
    ck_assert_int_eq(end_of_topic(), THREADS * CALLS_EACH);
    ck_assert_uint_eq(used(CHRONIK_ROOM_RECORDS), 0);
}
END_TEST

/* Returns an event that alone spends the room for answers. */
static chronik_event *large_answer(void) {
    static char body[2 * BOUND];
    chronik_event *held;
    memset(body, ' ', sizeof body - 1);
    OK(chronik_request_sync(node, NULL, "GET", "/metrics", body, &err, &held));
    ck_assert_uint_ge(used(CHRONIK_ROOM_ANSWERS), sizeof body + (uint64_t)chronik_event_b(held));
    return held;
}

static void *request_health(void *ret_rc) {
    *(int *)ret_rc = chronik_request_sync(node, NULL, "GET", "/health", NULL, NULL, NULL);
    return NULL;
}

static void await_waiters(uint32_t count) {
    while (atomic_load(&cnk_runtime_of(node)->client->room.waiter_count) < count) usleep(1000);
}

/* In the second turn, the node stops first. */
START_TEST(answers_count_until_they_are_freed) {
    const int error = _i ? CHRONIK_ESHUTDOWN : 0;
    const chronik_record record = record_of(1);
    chronik_event *held = large_answer();
    pthread_t thread;
    int rc = 1;
    ck_assert_int_eq(chronik_search(node, "t", "x", queue, NULL), CHRONIK_EAGAIN);
    ck_assert_int_eq(chronik_request(node, NULL, "GET", "/health", NULL, queue, NULL), CHRONIK_EAGAIN);
    OK(chronik_node_room(node, CHRONIK_ROOM_ANSWERS, queue, NULL));
    OK(pthread_create(&thread, NULL, request_health, &rc));
    await_waiters(2);
    OK(chronik_produce_sync(node, "t", 0, &record, 1, &err, NULL));
    expect_none();
    if (error)
        chronik_node_stop(node, 0);
    else
        chronik_event_free(held);
    ck_assert_int_eq(take(queue, error), CHRONIK_EVENT_ROOM);
    OK(pthread_join(thread, NULL));
    ck_assert_int_eq(rc, error);
    ck_assert_int_eq(chronik_node_room(node, CHRONIK_ROOM_ANSWERS, queue, NULL), error);
    if (error)
        chronik_event_free(held);
    else
        ck_assert_int_eq(take(queue, 0), CHRONIK_EVENT_ROOM);
    expect_none();
    ck_assert_uint_eq(used(CHRONIK_ROOM_ANSWERS), 0);
}
END_TEST

static void *poll_once(void *consumer) {
    chronik_event *e = NULL;
    const int rc = chronik_consumer_poll_sync(consumer, -1, NULL, &e);
    chronik_event_free(e);
    return rc == CHRONIK_ECANCELED || rc == CHRONIK_ESHUTDOWN ? consumer : NULL;
}

/* A lower bound saves the time of 65,536 calls. In the second turn, the poll is a worker's. */
START_TEST(a_freed_event_makes_room_for_a_call) {
    enum { CALLS = 8 };
    chronik_queue *full;
    chronik_consumer *consumer;
    pthread_t thread;
    void *ended;
    cnk_room *room = &cnk_runtime_of(node)->client->room;
    ck_assert_uint_eq(room->max[CHRONIK_ROOM_CALLS], CHRONIK_NODE_CALLS_MAX);
    room->max[CHRONIK_ROOM_CALLS] = CALLS;
    OK(chronik_consumer_new(node, "g", _i ? (const char *[]){"group.protocol", "share", NULL} : NULL, &err, &consumer));
    OK(chronik_consumer_subscribe(consumer, "t", -1, CHRONIK_OFFSET_START, &err));
    OK(chronik_queue_new(&err, &full));
    for (int i = 0; i < CALLS; i++) OK(chronik_offset_find(node, "t", 0, CHRONIK_OFFSET_END, full, NULL));
    ck_assert_int_eq(chronik_stats(node, full, NULL), CHRONIK_EAGAIN);
    for (int which = 0; which < CNK_ROOMS; which++) OK(chronik_node_room(node, which, queue, NULL));
    OK(pthread_create(&thread, NULL, poll_once, consumer));
    await_waiters(CNK_ROOMS + 1);
    chronik_consumer_free(consumer);
    expect_none();
    ck_assert_int_eq(take(full, 0), CHRONIK_EVENT_OFFSET);
    for (int which = 0; which < CNK_ROOMS; which++) ck_assert_int_eq(take(queue, 0), CHRONIK_EVENT_ROOM);
    OK(pthread_join(thread, &ended));
    ck_assert_ptr_nonnull(ended);
    chronik_queue_free(full);
}
END_TEST

START_TEST(the_queue_of_a_wait_may_go_first) {
    chronik_event *held = large_answer();
    ck_assert_int_eq(chronik_node_room(node, CNK_ROOMS, queue, NULL), CHRONIK_EINVAL);
    OK(chronik_node_room(node, CHRONIK_ROOM_ANSWERS, queue, NULL));
    chronik_queue_free(queue);
    queue = NULL;
    chronik_node_free(node);
    node = NULL;
    chronik_event_free(held);
}
END_TEST

int main(void) {
    Suite *s = suite_create("node_room");
    TCase *t = tcase_create("room");
    tcase_add_checked_fixture(t, up, down);
    tcase_add_test(t, a_program_that_knows_no_bound_is_slowed_down);
    tcase_add_test(t, each_refused_thread_hears_of_room);
    tcase_add_loop_test(t, answers_count_until_they_are_freed, 0, 2);
    tcase_add_loop_test(t, a_freed_event_makes_room_for_a_call, 0, 2);
    tcase_add_test(t, the_queue_of_a_wait_may_go_first);
    tcase_set_timeout(t, 120);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

/* chronik/jobs.h: acknowledgements and their misuse. tests/library/test_workers.py has the cases that take seconds. */
#include <chronik/jobs.h>
#include <chronik/producer.h>

#include "mutations/switches.h"
#include "node/client/worker_lease.h"
#include "node_host.h"

#define GIVES(call, code) gives(call, code, __LINE__)
#define OK(call) GIVES(call, 0)

enum { PATIENCE_MS = 60000 };

static const chronik_record blank = CHRONIK_RECORD_INIT;
static const char *const share[] = {"group.protocol", "share", NULL};
static chronik_node *node;
static chronik_consumer *worker;

static void gives(int got, int wanted, int line) {
    ck_assert_msg(got == wanted, "line %d: %d, not %d: %s", line, got, wanted, err.text);
}

static int join(const char *const *settings) {
    chronik_consumer_free(worker);
    worker = NULL;
    const int rc = chronik_consumer_new(node, "g", settings, &err, &worker);
    return rc ? rc : chronik_consumer_subscribe(worker, "t", -1, CHRONIK_OFFSET_START, &err);
}

/* The topic has five jobs. */
static void begin_with(const char *shards) {
    const char *settings[] = {"share.coordinator.state.topic.num.partitions",
                              "1",
                              "offsets.topic.num.partitions",
                              "1",
                              shards ? "shards" : NULL,
                              shards,
                              NULL};
    char dir[128];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, settings);
    worker = NULL;
    OK(chronik_produce_sync(node, "t", -1, (chronik_record[]){blank, blank, blank, blank, blank}, 5, &err, NULL));
    OK(join(share));
}

static void end(void) {
    chronik_consumer_free(worker);
    chronik_node_free(node);
    root_remove();
}

static chronik_event *polled(void) {
    chronik_event *event = NULL;
    GIVES(chronik_consumer_poll_sync(worker, PATIENCE_MS, &err, &event), 1);
    return event;
}

/* A freed worker's jobs go back in the background, so later ones may come first. Jobs that are not read lose nothing. */
static chronik_event *polled_from(int64_t offset) {
    chronik_event *event;
    while (chronik_event_offset(event = polled()) != offset) chronik_event_free(event);
    return event;
}

/* Reads up to so many jobs, as "offset/deliveries ". Valid until the next call. */
static const char *read_jobs(chronik_event *event, int most) {
    static char text[128];
    chronik_record job = blank;
    text[0] = 0;
    while (most-- > 0 && chronik_event_record(event, &job) == 1)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%d/%d ", (int)job.offset,
                 chronik_event_deliveries(event));
    return text;
}

static int ack(chronik_event *event, int64_t offset, int how) {
    return chronik_consumer_ack(worker, event, offset, how, -1, &err);
}

START_TEST(each_answer_has_its_effect) {
    begin_with(NULL);
    chronik_event *event = polled();
    ck_assert_str_eq(read_jobs(event, 4), "0/1 1/1 2/1 3/1 ");
    OK(ack(event, 1, CHRONIK_ACK_REJECT));
    OK(ack(event, 0, CHRONIK_ACK_RENEW));
    OK(ack(event, 0, CHRONIK_ACK_ACCEPT));
    OK(chronik_consumer_ack(worker, event, 2, CHRONIK_ACK_RELEASE, 3600000, &err));
    chronik_event_free(event);
    OK(chronik_consumer_pause(worker, "t", 0, &err));
    OK(chronik_consumer_poll_sync(worker, CHRONIK_UNTIL_END, &err, &event));
    OK(chronik_consumer_resume(worker, NULL, -1, &err));
    chronik_event *orphan = polled_from(3);
    ck_assert_str_eq(read_jobs(orphan, 1), "3/2 ");
    OK(join(share));
    event = polled_from(3);
    ck_assert_str_eq(read_jobs(orphan, 9), "");
    GIVES(ack(orphan, 3, CHRONIK_ACK_ACCEPT), CHRONIK_EINVAL);
    chronik_event_free(orphan);
    ck_assert_str_eq(read_jobs(event, 1), "3/3 ");
    GIVES(chronik_consumer_pass_on_sync(worker, event, 3, "no name", &blank, 1, &err), CHRONIK_EINVALIDTOPIC);
    OK(chronik_consumer_pass_on_sync(worker, event, 3, "out", &blank, 1, &err));
    const char *rest = read_jobs(event, 9);
    if (rest[0] == 0) { /* The first worker has given the two back one after the other. */
        chronik_event_free(event);
        event = polled();
        rest = read_jobs(event, 9);
    }
    ck_assert_str_eq(rest, "4/1 ");
    OK(chronik_consumer_pass_on_sync(worker, event, 4, "out", &blank, 1, &err));
    chronik_event_free(event);
    OK(chronik_consumer_commit_sync(worker, &err));
    OK(chronik_consumer_poll_sync(worker, CHRONIK_UNTIL_END, &err, &event));
    end();
}
END_TEST

START_TEST(a_stop_of_the_node_uses_no_attempt) {
    char dir[128];
    begin_with(NULL);
    chronik_event *event = polled();
    ck_assert_str_eq(read_jobs(event, 2), "0/1 1/1 ");
    OK(ack(event, 0, CHRONIK_ACK_RELEASE));
    chronik_node_free(node);
    chronik_event_free(event);
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, NULL);
    OK(join(share));
    event = polled();
    ck_assert_str_eq(read_jobs(event, 9), "0/2 1/1 2/1 3/1 4/1 ");
    chronik_event_free(event);
    end();
}
END_TEST

/* The frees race with the stop, so there are more rounds than attempts. */
START_TEST(frees_after_a_stop_use_no_attempt) {
    char dir[128];
    begin_with(NULL);
    snprintf(dir, sizeof dir, "%s/data", root);
    for (int round = 0; round < 6; round++) {
        chronik_event *event = polled();
        ck_assert_str_eq(read_jobs(event, 2), "0/1 1/1 ");
        OK(ack(event, 0, CHRONIK_ACK_RETURN));
        chronik_node_stop(node, PATIENCE_MS);
        if (round % 2) chronik_event_free(event);
        chronik_consumer_free(worker);
        worker = NULL;
        if (round % 2 == 0) chronik_event_free(event);
        chronik_node_free(node);
        node = host_open(dir, NULL);
        OK(join(share));
    }
    end();
}
END_TEST

/* The job has five attempts. Its first 15 closes are excused, whether its event is freed before the worker or after it. */
START_TEST(a_close_is_excused_fifteen_times) {
    chronik_event *event;
    char wanted[16];
    begin_with(NULL);
    for (int round = 1; round <= 20; round++) {
        event = polled_from(0);
        snprintf(wanted, sizeof wanted, "0/%d ", round);
        ck_assert_str_eq(read_jobs(event, 1), wanted);
        if (round % 2) chronik_event_free(event);
        OK(chronik_consumer_commit_sync(worker, &err));
        chronik_consumer_free(worker);
        worker = NULL;
        if (round % 2 == 0) chronik_event_free(event);
        OK(join(share));
    }
    event = polled();
    ck_assert_str_eq(read_jobs(event, 9), "1/1 2/1 3/1 4/1 ");
    chronik_event_free(event);
    end();
}
END_TEST

START_TEST(a_worker_that_goes_on_pays_for_a_job_without_an_answer) {
    chronik_event *event;
    begin_with(NULL);
    for (int round = 1; round <= 5; round++) {
        event = polled_from(0);
        ck_assert_int_eq(read_jobs(event, 1)[0], '0');
        chronik_event_free(event);
    }
    event = polled();
    ck_assert_str_eq(read_jobs(event, 9), "1/1 2/1 3/1 4/1 ");
    chronik_event_free(event);
    end();
}
END_TEST

START_TEST(misuse_is_refused) {
    static const char *const wrong[][2] = {
        {"max.poll.records", "0"}, {"share.none", "1"}, {"group.instance.id", "i"}, {"client.id", NULL}};
    chronik_event *event, *stopped;
    chronik_queue *queue;
    begin_with(NULL);
    GIVES(chronik_consumer_new(node, NULL, share, &err, &worker), CHRONIK_EINVAL);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        GIVES(join((const char *[]){share[0], share[1], wrong[i][0], wrong[i][1], NULL}), CHRONIK_EINVAL);
    OK(join((const char *[]){share[0], share[1], "share.delivery.count.limit", "many", NULL}));
    GIVES(chronik_consumer_poll_sync(worker, PATIENCE_MS, &err, &event), CHRONIK_EINVALIDCONFIG);
    OK(join(share));
    GIVES(chronik_consumer_subscribe(worker, "u", 0, CHRONIK_OFFSET_START, &err), CHRONIK_EINVAL);
    GIVES(chronik_consumer_subscribe(worker, "u", -1, CHRONIK_OFFSET_END, &err), CHRONIK_EINVAL);
    GIVES(chronik_consumer_seek(worker, "t", 0, 0, &err), CHRONIK_EINVAL);
    GIVES(chronik_producer_new(node, "id", worker, NULL, &err, &(chronik_producer *){NULL}), CHRONIK_EINVAL);
    event = polled();
    ck_assert_ptr_null(chronik_event_data(event, 0, &(size_t){0}));
    ck_assert_str_eq(read_jobs(event, 2), "0/1 1/1 ");
    GIVES(ack(event, 2, CHRONIK_ACK_ACCEPT), CHRONIK_EINVAL);
    GIVES(ack(event, 9, CHRONIK_ACK_ACCEPT), CHRONIK_EINVAL);
    GIVES(ack(event, 0, 0), CHRONIK_EINVAL);
    GIVES(chronik_consumer_ack(worker, event, 0, CHRONIK_ACK_RELEASE, 86400001, &err), CHRONIK_EINVAL);
    OK(ack(event, 0, CHRONIK_ACK_ACCEPT));
    GIVES(ack(event, 0, CHRONIK_ACK_RELEASE), CHRONIK_ERECORDSTATE);
    GIVES(chronik_consumer_pass_on_sync(worker, event, 0, "out", &blank, 1, &err), CHRONIK_ERECORDSTATE);
    OK(chronik_queue_new(&err, &queue));
    OK(chronik_consumer_poll(worker, -1, queue, NULL));
    GIVES(chronik_consumer_poll(worker, -1, queue, NULL), CHRONIK_EBUSY);
    chronik_node_free(node);
    node = NULL;
    GIVES(chronik_queue_poll(queue, 0, &stopped), 1);
    GIVES(chronik_event_error(stopped), CHRONIK_ESHUTDOWN);
    GIVES(ack(event, 1, CHRONIK_ACK_ACCEPT), CHRONIK_ESHUTDOWN);
    GIVES(chronik_consumer_commit_sync(worker, &err), CHRONIK_ESHUTDOWN);
    end();
    chronik_event_free(event);
    chronik_event_free(stopped);
    chronik_queue_free(queue);
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
static atomic_bool syncs_wait;

/* Replaces the C library's. */
int fdatasync(int fildes) {
    while (syncs_wait) usleep(1000);
    return fsync(fildes);
}

static bool is_accepted_before_the_sync(const char *shards, int wait_ms) {
    chronik_queue *queue;
    bool accepted = false;
    begin_with(shards);
    chronik_event *event = polled();
    const worker_lease *lease = cnk_client_lease_of(event);
    ck_assert_str_eq(read_jobs(event, 1), "0/1 ");
    OK(chronik_queue_new(&err, &queue));
    syncs_wait = true;
    OK(chronik_consumer_pass_on(worker, event, 0, "t", &blank, 1, queue, NULL));
    for (int ms = 0; ms < wait_ms && !accepted; ms++) {
        usleep(1000);
        pthread_mutex_lock(&lease->source->worker->mutex);
        accepted = lease->jobs[0].state == JOB_CLOSED;
        pthread_mutex_unlock(&lease->source->worker->mutex);
    }
    syncs_wait = false;
    chronik_event_free(event);
    chronik_queue_free(queue);
    OK(chronik_consumer_commit_sync(worker, &err));
    end();
    return accepted;
}

/* The appends of two ports have no order, so a crash could keep the acknowledgement without the output. */
START_TEST(only_one_port_accepts_before_the_sync) {
    ck_assert(is_accepted_before_the_sync("1", PATIENCE_MS));
    ck_assert(!is_accepted_before_the_sync("2", 50));
    cnk_client_bug_pass_on_across_ports = true;
    ck_assert_msg(is_accepted_before_the_sync("2", PATIENCE_MS), "the test misses the mistake");
    cnk_client_bug_pass_on_across_ports = false;
}
END_TEST

/* Each job makes the next. A lost answer leaves its job locked, so a poll takes only one. */
static int pass_one(bool joins, int64_t *ret_offset) {
    chronik_event *event;
    chronik_record job = blank;
    int rc = joins ? join((const char *[]){share[0], share[1], "max.poll.records", "1", NULL}) : 0;
    if (!rc) rc = chronik_consumer_poll_sync(worker, PATIENCE_MS, &err, &event);
    ck_assert_msg(rc != 0, "LOST: no job comes");
    if (rc < 0) return rc;
    rc = chronik_event_record(event, &job);
    if (rc == 1) rc = chronik_consumer_pass_on_sync(worker, event, job.offset, "t", &blank, 1, &err);
    chronik_event_free(event);
    *ret_offset = job.offset;
    return rc ? rc : chronik_consumer_commit_sync(worker, &err);
}

START_TEST(each_allocation_fails) {
    static bool accepted[4096];
    int failures = 0;
    begin_with(NULL);
    OK(pass_one(true, &(int64_t){0}));
    for (long n = 0, made = 1; n <= made; n++) {
        int64_t offset = -1;
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = pass_one(!setup_is_cluster(), &offset); /* joins take long there */
        cnk_mem_fail_at(-1);
        ck_assert(offset < (int64_t)sizeof accepted && (offset < 0 ? rc != 0 : !accepted[offset]));
        if (rc == 0) accepted[offset] = true;
        if (rc != 0) OK(chronik_produce_sync(node, "t", 0, &blank, 1, &err, NULL)); /* it has cost an attempt */
        failures += rc != 0;
        made = cnk_mem_count() - before;
    }
    ck_assert_int_gt(failures, 5);
    OK(pass_one(true, &(int64_t){0}));
    end();
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("node_jobs");
    TCase *t = tcase_create("jobs");
    tcase_set_timeout(t, 0);
    suite_add_tcase(s, t);
    tcase_add_test(t, each_answer_has_its_effect);
    if (!setup_is_cluster()) tcase_add_test(t, a_stop_of_the_node_uses_no_attempt); /* the test restarts one node */
    if (!setup_is_cluster()) tcase_add_test(t, frees_after_a_stop_use_no_attempt);
    tcase_add_test(t, a_close_is_excused_fifteen_times);
    tcase_add_test(t, a_worker_that_goes_on_pays_for_a_job_without_an_answer);
    tcase_add_test(t, misuse_is_refused);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    if (!setup_is_cluster()) tcase_add_test(t, only_one_port_accepts_before_the_sync); /* other disks commit there */
    tcase_add_test(t, each_allocation_fails);
#endif
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}

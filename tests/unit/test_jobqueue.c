/* chronik/jobqueue.h, in the server's process (0) and through its socket (1). tests/library/test_jobqueue.py has more. */
#include <chronik/jobqueue.h>

#include "platform/io/system.h"
#include "shared_host.h"

enum { THREADS = 6, JOBS = 60, PASSES_MAX = 5 };

static const chronik_record blank = CHRONIK_RECORD_INIT;
static chronik_jobqueue *jobs;
static chronik_worker *worker;

static void begin_with(int is_shared, int job_count, const char *poll_jobs) {
    const char *const *settings = LIST("share.delivery.count.limit", "3", "share.redelivery.delay.ms", "0",
                                       poll_jobs ? "max.poll.records" : NULL, poll_jobs);
    chronik_record records[JOBS];
    for (int i = 0; i < job_count; i++) records[i] = blank;

    OK(chronik_jobqueue_open(is_shared ? client : server, "q", settings, &err, &jobs));
    OK(chronik_jobqueue_add_sync(jobs, records, (size_t)job_count, &err, NULL));
    OK(chronik_worker_new(jobs, &err, &worker));
}

static void begin(int is_shared, int job_count) { begin_with(is_shared, job_count, NULL); }

static void end(void) {
    chronik_jobqueue_free(jobs);
    chronik_worker_free(worker);
}

static chronik_jobqueue_counts counted(void) {
    chronik_jobqueue_counts counts = CHRONIK_JOBQUEUE_COUNTS_INIT;
    OK(chronik_jobqueue_count_sync(jobs, &err, &counts));
    return counts;
}

static void take(const chronik_attempt **job, int how, int64_t offset, int deliveries) {
    ck_assert_msg(chronik_worker_next_sync(worker, job, how, PATIENCE_MS, &err) == 1, "%s", err.text);
    ck_assert_int_eq((*job)->record->offset, offset);
    ck_assert_int_eq((*job)->deliveries, deliveries);
}

START_TEST(a_late_attempt_stops_the_polls) {
    const chronik_attempt *job = NULL, *other = NULL;
    begin(_i, 2);
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    take(&job, CHRONIK_ACK_RETURN, 0, 1);
    take(&job, CHRONIK_ACK_RELEASE, 0, 2);
    OK(chronik_worker_next_sync(worker, &other, CHRONIK_ACK_NONE, 50, &err));
    ck_assert(counted().waiting == 1 && counted().running == 1);

    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_ACCEPT, &err));
    take(&other, CHRONIK_ACK_NONE, 1, 1);
    OK(chronik_worker_next_sync(worker, &other, CHRONIK_ACK_ACCEPT, 0, &err));
    ck_assert(!job && !other && counted().waiting == 0 && counted().running == 0);
    end();
}
END_TEST

START_TEST(a_larger_poll_locks_jobs_ahead) {
    const chronik_attempt *job = NULL, *other = NULL;
    begin_with(_i, 10, "4");
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    ck_assert(counted().running == 4 && counted().waiting == 6);

    take(&job, CHRONIK_ACK_RELEASE, 1, 1);
    take(&job, CHRONIK_ACK_ACCEPT, 2, 1);
    take(&job, CHRONIK_ACK_ACCEPT, 3, 1);
    ck_assert_int_eq(counted().running, 1);

    take(&job, CHRONIK_ACK_ACCEPT, 0, 2); /* a late attempt, which stops nothing */
    take(&other, CHRONIK_ACK_NONE, 4, 1);
    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_ACCEPT, &err));
    OK(chronik_worker_finish_sync(worker, &other, CHRONIK_ACK_ACCEPT, &err));

    chronik_worker_free(worker);
    OK(chronik_worker_new(jobs, &err, &worker));
    for (int left = 5; left > 0; left--) {
        ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, PATIENCE_MS, &err), 1);
        ck_assert(job->record->offset >= 5 && job->deliveries == 1);
    }
    end();
}
END_TEST

static atomic_int runs[JOBS], accepted, late_jobs, mistakes;
static bool polls_ahead;

/* Each third job fails once, so polls bring first and late attempts together. */
static void *work(void *unused) {
    const chronik_attempt *job = NULL;
    int how = CHRONIK_ACK_NONE;

    while (accepted < JOBS && !mistakes) {
        mistakes += chronik_worker_next_sync(worker, &job, how, 20, NULL) < 0;
        if (!job) continue;

        mistakes += ++runs[job->record->offset] != job->deliveries;
        how = job->deliveries == 1 && job->record->offset % 3 == 0 ? CHRONIK_ACK_RELEASE : CHRONIK_ACK_ACCEPT;
        accepted += how == CHRONIK_ACK_ACCEPT;
        if (job->deliveries == 1 || polls_ahead) continue;

        mistakes += ++late_jobs != 1;
        nanosleep(&(struct timespec){.tv_nsec = 2000000}, NULL);
        late_jobs--;
    }
    mistakes += chronik_worker_finish_sync(worker, &job, how, NULL) != 0;
    return unused;
}

START_TEST(threads_waste_no_attempt) {
    pthread_t threads[THREADS];
    accepted = 0;
    for (int i = 0; i < JOBS; i++) runs[i] = 0;
    polls_ahead = _i >= 2;
    begin_with(_i % 2, JOBS, polls_ahead ? "16" : NULL);

    for (int i = 0; i < THREADS; i++) OK(pthread_create(&threads[i], NULL, work, NULL));
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);

    ck_assert_int_eq(mistakes, 0);
    for (int i = 0; i < JOBS; i++) ck_assert_int_eq(runs[i], 1 + (i % 3 == 0));
    ck_assert(counted().waiting == 0 && counted().running == 0 && counted().dead == 0);
    end();
}
END_TEST

enum { KEYS = 10, ORDERED_THREADS = 32, ORDERED_JOBS = 400 };
static atomic_int next_of_key[KEYS], holders_of_key[KEYS];

/* The job at an offset has the key `offset % KEYS`. */
static void begin_ordered(int is_shared, int job_count) {
    static chronik_record records[ORDERED_JOBS];
    for (int i = 0; i < job_count; i++) {
        records[i] = blank;
        records[i].key = &"0123456789"[i % KEYS];
        records[i].key_len = 1;
    }

    OK(chronik_jobqueue_open(is_shared ? client : server, "q",
                             LIST("share.order", "key", "share.redelivery.delay.ms", "1"), &err, &jobs));
    OK(chronik_jobqueue_add_sync(jobs, records, (size_t)job_count, &err, NULL));
    OK(chronik_worker_new(jobs, &err, &worker));
}

/* Each third job fails twice. */
static void *work_in_order(void *unused) {
    const chronik_attempt *job = NULL;
    int how = CHRONIK_ACK_NONE;

    while (accepted < ORDERED_JOBS && !mistakes) {
        mistakes += chronik_worker_next_sync(worker, &job, how, 20, NULL) < 0;
        if (!job) continue;

        const int offset = (int)job->record->offset, key = offset % KEYS;
        mistakes += ++holders_of_key[key] != 1 || next_of_key[key] != offset;
        nanosleep(&(struct timespec){.tv_nsec = 300000}, NULL);

        how = job->deliveries <= 2 && offset % 3 == 0 ? CHRONIK_ACK_RELEASE : CHRONIK_ACK_ACCEPT;
        next_of_key[key] += how == CHRONIK_ACK_ACCEPT ? KEYS : 0;
        accepted += how == CHRONIK_ACK_ACCEPT;
        holders_of_key[key]--;
    }
    mistakes += chronik_worker_finish_sync(worker, &job, how, NULL) != 0;
    return unused;
}

START_TEST(threads_keep_the_order_of_each_key) {
    pthread_t threads[ORDERED_THREADS];
    accepted = 0;
    for (int key = 0; key < KEYS; key++) next_of_key[key] = key;
    begin_ordered(_i, ORDERED_JOBS);

    for (int i = 0; i < ORDERED_THREADS; i++) OK(pthread_create(&threads[i], NULL, work_in_order, NULL));
    for (int i = 0; i < ORDERED_THREADS; i++) pthread_join(threads[i], NULL);

    ck_assert_int_eq(mistakes, 0);
    for (int key = 0; key < KEYS; key++) ck_assert_int_eq(next_of_key[key], ORDERED_JOBS + key);
    ck_assert(counted().waiting == 0 && counted().running == 0 && counted().stopped == 0);
    end();
}
END_TEST

START_TEST(a_stopped_key_is_retried_or_skipped) {
    const chronik_attempt *job = NULL;
    int64_t changed = -1;
    begin_ordered(_i, KEYS + 1);
    for (int i = 0; i < KEYS; i++) take(&job, i == 1 ? CHRONIK_ACK_REJECT : CHRONIK_ACK_ACCEPT, i, 1);
    OK(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, 0, &err));

    const chronik_jobqueue_counts counts = counted();
    ck_assert(counts.stopped == 1 && counts.behind == 1 && counts.waiting == 1 && counts.delayed == 0);
    chronik_jobqueue_counts released = {.size = offsetof(chronik_jobqueue_counts, behind), .behind = -1};
    OK(chronik_jobqueue_count_sync(jobs, &err, &released));
    ck_assert(released.waiting == 1 && released.behind == -1);

    OK(chronik_jobqueue_retry_sync(jobs, NULL, 0, &err, &changed));
    ck_assert_int_eq(changed, 1);
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_REJECT, &err));

    ck_assert_int_eq(chronik_jobqueue_skip_sync(jobs, NULL, 0, &err, &changed), CHRONIK_EINVAL);
    OK(chronik_jobqueue_skip_sync(jobs, "0", 1, &err, &changed));
    ck_assert(changed == 1 && counted().dead == 1 && counted().stopped == 0);
    take(&job, CHRONIK_ACK_NONE, KEYS, 1);
    end();
}
END_TEST

START_TEST(handles_outlive_their_node) {
    const chronik_attempt *job = NULL;
    begin(_i, 1);
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    chronik_node_free(client);
    client = NULL;
    server_restart();

    ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, -1, &err), CHRONIK_EAGAIN);
    ck_assert(!job && strstr(err.text, "offset 0 may run again"));
    ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_NONE, -1, &err), CHRONIK_ESHUTDOWN);
    ck_assert_int_eq(chronik_jobqueue_add_sync(jobs, &blank, 1, &err, NULL), CHRONIK_ESHUTDOWN);
    ck_assert_int_eq(chronik_jobqueue_repair_sync(jobs, &err), CHRONIK_ESHUTDOWN);
    end();
}
END_TEST

static atomic_int canceled;

static void *wait_for_ever(void *unused) {
    const chronik_attempt *job = NULL;
    canceled += chronik_worker_next_sync(worker, &job, CHRONIK_ACK_NONE, -1, NULL) == CHRONIK_ECANCELED;
    return unused;
}

/* The idle poll lasts ten seconds. It outlives the stop, and must cost the next job no attempt. */
START_TEST(a_stop_wakes_the_waiting_threads) {
    const chronik_attempt *job = NULL;
    pthread_t threads[THREADS];
    begin(_i, 1);
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    for (int i = 0; i < THREADS; i++) OK(pthread_create(&threads[i], NULL, wait_for_ever, NULL));
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL); /* if they are not waiting yet, they end at once */

    const time_t began = time(NULL);
    canceled = 0;
    chronik_worker_stop(worker);
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    ck_assert(canceled == THREADS && time(NULL) - began < 8);

    OK(chronik_jobqueue_add_sync(jobs, &blank, 1, &err, NULL));
    ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, -1, &err), CHRONIK_ECANCELED);
    ck_assert(!job);

    chronik_worker_free(worker);
    OK(chronik_worker_new(jobs, &err, &worker));
    take(&job, CHRONIK_ACK_NONE, 1, 1);
    ck_assert(counted().waiting == 0 && counted().running == 1);
    end();
}
END_TEST

/* `reasons` has "" for a letter without one. */
static void expect_reasons(const char *const *reasons) {
    const chronik_fetch_options patient = {sizeof patient, PATIENCE_MS, 1, 1 << 20};

    for (int64_t offset = 0; reasons[offset]; offset++) {
        chronik_event *event = NULL;
        chronik_record letter = CHRONIK_RECORD_INIT;
        OK(chronik_fetch_sync(server, "dlq.q", 0, offset, &patient, &err, &event));
        ck_assert_int_eq(chronik_event_record(event, &letter), 1);

        const chronik_header *last = &letter.headers[letter.header_count - 1];
        const bool has_reason = strncmp(last->name, "__dlq.errors.reason", last->name_len) == 0;
        ck_assert_uint_eq(has_reason ? last->value_len : 0, strlen(reasons[offset]));
        ck_assert_mem_eq(last->value, reasons[offset], strlen(reasons[offset]));
        chronik_event_free(event);
    }
}

/* The neighbours' acknowledgements travel together, and would otherwise be one range. */
START_TEST(each_letter_has_its_own_reason) {
    const chronik_attempt *held[4] = {NULL};
    begin_with(_i, 4, "4");
    for (int i = 0; i < 4; i++) take(&held[i], CHRONIK_ACK_NONE, i, 1);

    chronik_worker_explain(worker, held[1], "replaced");
    chronik_worker_explain(worker, held[1], "one");
    chronik_worker_explain(worker, held[3], "three");
    for (int i = 0; i < 4; i++)
        OK(chronik_consumer_ack(held[i]->consumer, held[i]->event, i, CHRONIK_ACK_REJECT, -1, &err));
    chronik_worker_explain(worker, held[2], "too late");

    for (int i = 0; i < 4; i++) OK(chronik_worker_finish_sync(worker, &held[i], CHRONIK_ACK_NONE, &err));
    expect_reasons(LIST("", "one", "", "three"));
    end();
}
END_TEST

START_TEST(only_the_last_attempt_gives_the_reason) {
    const chronik_attempt *job = NULL;
    begin(_i, 2);

    for (int offset = 0; offset < 2; offset++) {
        for (int attempt = 1; attempt <= 3; attempt++) {
            take(&job, CHRONIK_ACK_RELEASE, offset, attempt);
            if (attempt < 3 || offset == 0) chronik_worker_explain(worker, job, attempt < 3 ? "earlier" : "last");
        }
    }
    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_RELEASE, &err));

    expect_reasons(LIST("last", ""));
    end();
}
END_TEST

static void add_unique(const char *name, int64_t offset, int is_new) {
    int64_t found_offset = -1;
    int found_new = -1;
    OK(chronik_jobqueue_add_unique_sync(jobs, &blank, name, &err, &found_offset, &found_new));
    ck_assert_int_eq(found_offset, offset);
    ck_assert_int_eq(found_new, is_new);
}

START_TEST(a_unique_job_is_added_once) {
    const chronik_attempt *job = NULL;
    begin(_i, 1);
    add_unique("a", 1, 1);
    add_unique("b", 2, 1);
    add_unique("a", 1, 0);

    for (int offset = 0; offset < 3; offset++) take(&job, CHRONIK_ACK_ACCEPT, offset, 1);
    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_ACCEPT, &err));

    chronik_topic_options more = CHRONIK_TOPIC_OPTIONS_INIT;
    more.partitions = 5;
    OK(chronik_topic_alter_sync(server, "q", &more, &err));
    add_unique("b", 2, 0);
    ck_assert_int_eq(counted().waiting, 0);

    ck_assert_int_eq(chronik_jobqueue_add_unique_sync(jobs, &blank, "", &err, NULL, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_jobqueue_add_unique_sync(jobs, &(chronik_record){0}, "c", &err, NULL, NULL),
                     CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "CHRONIK_RECORD_INIT"));
    end();
}
END_TEST

static int schedule(const char *value, int64_t due_ms, const char *id) {
    chronik_record job = blank;
    job.value = value;
    job.value_len = value ? strlen(value) : 0;
    return chronik_jobqueue_schedule_sync(jobs, &job, due_ms, id, &err);
}

static int64_t scheduled(void) {
    int64_t count = -1;
    OK(chronik_jobqueue_count_scheduled_sync(jobs, &err, &count));
    return count;
}

START_TEST(a_scheduled_job_is_replaced_or_cancelled_by_its_id) {
    const chronik_attempt *job = NULL;
    const int64_t later_ms = cnk_wall_ms() + 86400000;
    begin(_i, 1);
    OK(chronik_jobqueue_cancel_sync(jobs, "before the topic", &err));
    ck_assert_int_eq(scheduled(), 0);

    OK(schedule("stays", later_ms, NULL));
    OK(schedule("replaced", later_ms, "a"));
    OK(schedule("cancelled", later_ms, "b"));
    ck_assert(scheduled() == 3 && counted().waiting == 1);

    const int64_t soon_ms = cnk_wall_ms() + 200;
    OK(chronik_jobqueue_cancel_sync(jobs, "b", &err));
    OK(schedule("runs", soon_ms, "a"));
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    take(&job, CHRONIK_ACK_ACCEPT, 1, 1);
    ck_assert(cnk_wall_ms() >= soon_ms && job->record->key_len == 1 && job->record->value_len == 4);
    ck_assert_mem_eq(job->record->value, "runs", 4);

    while (scheduled() > 1) nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    ck_assert(scheduled() == 1 && counted().waiting == 0);
    end();
}
END_TEST

static void expect_refusal(int rc, const char *words) {
    ck_assert_int_eq(rc, CHRONIK_EINVAL);
    ck_assert_msg(strstr(err.text, words), "%s", err.text);
}

START_TEST(a_job_that_might_never_run_is_refused) {
    const int64_t now_ms = cnk_wall_ms();
    chronik_record keyed = blank;
    keyed.key = keyed.value = "k";
    keyed.key_len = 1;
    begin(0, 1);

    expect_refusal(schedule("", now_ms / 1000, NULL), "unit");
    expect_refusal(schedule("", now_ms * 1000, NULL), "ten years");
    expect_refusal(schedule("", INT64_MIN, NULL), "before");
    expect_refusal(schedule(NULL, now_ms, "a"), "needs a value");
    expect_refusal(schedule("", now_ms, ""), "must not be empty");
    expect_refusal(chronik_jobqueue_schedule_sync(jobs, &keyed, now_ms, NULL, &err), "key is its id");

    ck_assert_int_eq(chronik_produce_sync(server, "q.scheduled", -1, &blank, 1, &err, NULL), CHRONIK_EINVALIDTOPIC);
    OK(chronik_topic_create_sync(server, "q.scheduled", NULL, &err));
    expect_refusal(schedule("", now_ms, NULL), "lacks schedule.target=q");
    expect_refusal(chronik_jobqueue_cancel_sync(jobs, "a", &err), "lacks schedule.target=q");

    OK(chronik_topic_delete_sync(server, "q.scheduled", &err));
    OK(chronik_jobqueue_schedule_sync(jobs, &keyed, now_ms + 3600000, "k", &err));
    ck_assert_int_eq(scheduled(), 1);
    end();
}
END_TEST

START_TEST(settings_are_spelled_like_options) {
    const chronik_attempt *job = NULL;
    OK(chronik_jobqueue_open(server, "q", LIST("share_redelivery_delay_ms", "0s", "fetch.max.bytes", "1MiB"), &err,
                             &jobs));
    OK(chronik_jobqueue_add_sync(jobs, &blank, 1, &err, NULL));
    OK(chronik_worker_new(jobs, &err, &worker));

    take(&job, CHRONIK_ACK_NONE, 0, 1);
    OK(chronik_worker_finish_sync(worker, &job, CHRONIK_ACK_RELEASE, &err));
    ck_assert_int_eq(counted().delayed, 0);
    end();
}
END_TEST

START_TEST(a_refused_write_names_the_remedy) {
    begin(_i, 1);
    ck_assert_int_eq(chronik_jobqueue_add_sync(jobs, &(chronik_record){0}, 1, &err, NULL), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "CHRONIK_RECORD_INIT"));

    ck_assert_int_eq(chronik_produce_sync(_i ? client : server, "t", 0, &blank, 1, &err, NULL), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_ptr_nonnull(strstr(err.text, "partition -1 creates"));
    end();
}
END_TEST

START_TEST(misuse_is_refused) {
    const chronik_attempt *job = NULL;
    chronik_worker *other = NULL;
    begin(0, 1);
    take(&job, CHRONIK_ACK_NONE, 0, 1);
    OK(chronik_worker_new(jobs, &err, &other));

    ck_assert_int_eq(chronik_worker_finish_sync(other, &job, CHRONIK_ACK_ACCEPT, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_RENEW, 0, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_worker_next_sync(worker, &job, CHRONIK_ACK_ACCEPT, -2, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_jobqueue_count_sync(jobs, NULL, &(chronik_jobqueue_counts){0}), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_jobqueue_open(server, "r", LIST("lock.renew.ms"), NULL, &jobs), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_jobqueue_open(server, "no name", NULL, NULL, &jobs), CHRONIK_EINVALIDTOPIC);
    ck_assert(job && counted().running == 1);

    chronik_worker_free(other);
    end();
}
END_TEST

#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
/* Returns the number of calls that have failed. A lost acknowledgement leaves its job locked, so each try adds one. */
static int fail_each_allocation(const chronik_attempt **job) {
    int failures = 0;

    for (long n = 0, made = 1; n <= made; n++) {
        OK(chronik_jobqueue_add_sync(jobs, (chronik_record[]){blank, blank}, 2, &err, NULL));
        while (!*job) {
            const int rc = chronik_worker_next_sync(worker, job, CHRONIK_ACK_NONE, PATIENCE_MS, &err);
            ck_assert_msg(rc == 1 || rc == CHRONIK_EAGAIN, "%d: %s", rc, err.text);
        }

        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        const int rc = chronik_worker_next_sync(worker, job, CHRONIK_ACK_ACCEPT, PATIENCE_MS, &err);
        cnk_mem_fail_at(-1);
        made = cnk_mem_count() - before;

        ck_assert_msg(rc == (*job ? 1 : CHRONIK_EAGAIN), "%d: %s", rc, err.text);
        failures += !*job;
    }
    return failures;
}

/* The node's threads count too, and may take the failure that was meant for the worker. */
START_TEST(a_worker_goes_on_after_each_failed_allocation) {
    const chronik_attempt *job = NULL;
    int failures = 0;
    begin(0, 1);

    for (int pass = 0; pass < PASSES_MAX && failures <= 3; pass++) failures += fail_each_allocation(&job);
    ck_assert_int_gt(failures, 3);
    end();
}
END_TEST
#endif

START_TEST(a_write_by_keys_may_be_stored_in_part) {
    chronik_record records[] = {blank, blank};
    ck_assert(!chronik_may_be_stored(CHRONIK_EMESSAGETOOLARGE, records, 2));
    records[1].key = "";
    ck_assert(chronik_may_be_stored(CHRONIK_EMESSAGETOOLARGE, records, 2));

    ck_assert(!chronik_may_be_stored(CHRONIK_ELEADERUNAVAILABLE, NULL, 0));
    ck_assert(chronik_may_be_stored(CHRONIK_ETIMEDOUT, NULL, 0) && chronik_may_be_stored(-9999, NULL, 0));
}
END_TEST

int main(void) {
    TCase *t = tcase_create("jobqueue");
    tcase_add_loop_test(t, a_late_attempt_stops_the_polls, 0, 2);
    tcase_add_loop_test(t, threads_waste_no_attempt, 0, 4);
    tcase_add_loop_test(t, a_larger_poll_locks_jobs_ahead, 0, 2);
    tcase_add_loop_test(t, threads_keep_the_order_of_each_key, 0, 2);
    tcase_add_loop_test(t, a_stopped_key_is_retried_or_skipped, 0, 2);
    tcase_add_loop_test(t, handles_outlive_their_node, 0, 2);
    tcase_add_loop_test(t, a_stop_wakes_the_waiting_threads, 0, 2);
    tcase_add_loop_test(t, each_letter_has_its_own_reason, 0, 2);
    tcase_add_loop_test(t, only_the_last_attempt_gives_the_reason, 0, 2);
    tcase_add_loop_test(t, a_unique_job_is_added_once, 0, 2);
    tcase_add_loop_test(t, a_scheduled_job_is_replaced_or_cancelled_by_its_id, 0, 2);
    tcase_add_test(t, a_job_that_might_never_run_is_refused);
    tcase_add_test(t, settings_are_spelled_like_options);
    tcase_add_loop_test(t, a_refused_write_names_the_remedy, 0, 2);
    tcase_add_test(t, misuse_is_refused);
#if defined CNK_TEST_HOOKS && !defined __SANITIZE_THREAD__
    tcase_add_test(t, a_worker_goes_on_after_each_failed_allocation);
#endif
    tcase_add_test(t, a_write_by_keys_may_be_stored_in_part);
    return shared_run("jobqueue", t);
}

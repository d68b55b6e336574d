/* A job queue with the safe settings of the bindings' `queue`, which chronik-queues(7) explains.
 *
 *     cc queue.c -pthread $(pkg-config --cflags --libs chronik)
 *     printf '1\n45\ninvalid\n' | ./a.out DIRECTORY
 *
 * Each line of the input becomes a job, which takes so many seconds. Other text fails, and ends in `dlq.jobs`.
 * Four threads work until SIGTERM or Ctrl-C, and finish their jobs first. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <chronik/jobs.h>

enum { THREADS = 4, POLL_MS = 250, LATE_ATTEMPT = 9 };

// clang-format off
static const char *const job_topic[] = {
    "cleanup.policy", "delete",
    "retention.group", "jobs", /* retention deletes only the jobs that this group has finished */
    NULL};

static const char *const letter_topic[] = {
    "cleanup.policy", "delete",
    "errors.deadletterqueue.group.enable", "true",
    "max.message.bytes", "2097152", /* a dead letter is larger than its job */
    "retention.bytes", "-1",
    "retention.ms", "-1",
    NULL};

static const char *const worker_settings[] = {
    "group.protocol", "share",
    "lock.renew.ms", "-1", /* a job may take any time */
    "max.poll.interval.ms", "2147483647",
    "max.poll.records", "1", /* no job waits behind a busy thread */
    "share.delivery.count.limit", "10",
    "share.redelivery.delay.ms", "10000",
    "share.redelivery.delay.max.ms", "3600000",
    "errors.deadletterqueue.topic.name", "dlq.jobs",
    "errors.deadletterqueue.copy.record.enable", "true",
    NULL};
// clang-format on

static atomic_bool stopping;
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

static int set_up_topic(chronik_node *node, const char *name, const char *const *settings, chronik_error *err) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = settings;

    const int rc = chronik_topic_create_sync(node, name, &options, err);
    if (rc != CHRONIK_ETOPICEXISTS) return rc;

    *err = (chronik_error)CHRONIK_ERROR_INIT;
    return chronik_topic_alter_sync(node, name, &options, err);
}

static int enqueue_lines(chronik_node *node, chronik_error *err) {
    char *line = NULL;
    size_t size = 0;
    int rc = 0;

    while (!rc && getline(&line, &size, stdin) > 0) {
        chronik_record job = CHRONIK_RECORD_INIT;
        job.value = line;
        job.value_len = strcspn(line, "\n");
        rc = chronik_produce_sync(node, "jobs", -1, &job, 1, err, NULL);
    }

    free(line);
    return rc;
}

/* Returns whether the job has succeeded. */
static bool handle(const chronik_record *job, int attempt) {
    char text[16], *end;
    snprintf(text, sizeof text, "%.*s", (int)job->value_len, job->value ? (const char *)job->value : "");
    printf("job %lld: attempt %d\n", (long long)job->offset, attempt);
    fflush(stdout);

    const unsigned long seconds = strtoul(text, &end, 10);
    return *end == '\0' && sleep((unsigned)seconds) == 0;
}

/* An attempt counts from its poll on. So the threads poll in turn, and a job keeps the turn during its last two attempts.
 * If it crashes the process, its neighbours still have theirs. */
static int run_next(chronik_consumer *worker, chronik_error *err) {
    chronik_event *event = NULL;
    chronik_record job = CHRONIK_RECORD_INIT;

    pthread_mutex_lock(&turn);
    int rc = stopping ? 0 : chronik_consumer_poll_sync(worker, POLL_MS, err, &event);
    const bool has_job = rc == 1 && !stopping && chronik_event_record(event, &job) == 1;
    const bool keeps_turn = has_job && chronik_event_deliveries(event) >= LATE_ATTEMPT;
    if (!keeps_turn) pthread_mutex_unlock(&turn);

    if (has_job) {
        const int how = handle(&job, chronik_event_deliveries(event)) ? CHRONIK_ACK_ACCEPT : CHRONIK_ACK_RELEASE;
        (void)chronik_consumer_ack(worker, event, job.offset, how, -1, NULL); /* the commit reports a lost lock */
        rc = chronik_consumer_commit_sync(worker, err);
    }

    if (keeps_turn) pthread_mutex_unlock(&turn);
    chronik_event_free(event);
    return rc;
}

/* After an error the job comes again, so a worker outlasts a full disk or a lost leader. */
static void *work(void *worker) {
    while (!stopping) {
        chronik_error err = CHRONIK_ERROR_INIT;
        if (run_next(worker, &err) >= 0) continue;

        fprintf(stderr, "%s\n", err.text);
        sleep(1);
    }
    return NULL;
}

static int work_until(chronik_node *node, const sigset_t *signals, chronik_error *err) {
    chronik_consumer *workers[THREADS] = {NULL};
    pthread_t threads[THREADS];
    int started = 0, rc = 0, received;

    while (!rc && started < THREADS) {
        rc = chronik_consumer_new(node, "jobs", worker_settings, err, &workers[started]);
        if (!rc) rc = chronik_consumer_subscribe(workers[started], "jobs", -1, CHRONIK_OFFSET_START, err);
        if (!rc && pthread_create(&threads[started], NULL, work, workers[started]) != 0) rc = CHRONIK_ENOMEM;
        if (!rc) started++;
    }

    if (!rc) sigwait(signals, &received);
    stopping = true;

    for (int i = 0; i < started; i++) pthread_join(threads[i], NULL);
    for (int i = 0; i < THREADS; i++) chronik_consumer_free(workers[i]);
    return rc;
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    if (argc < 2) {
        fprintf(stderr, "usage: queue DIRECTORY [OPTION VALUE]... <JOBS\n");
        return 2;
    }

    int rc = chronik_node_open(argv[1], (const char *const *)argv + 2, NULL, &err, &node);
    if (!rc) rc = set_up_topic(node, "jobs", job_topic, &err);
    if (!rc) rc = set_up_topic(node, "dlq.jobs", letter_topic, &err);
    if (!rc) rc = enqueue_lines(node, &err);

    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL); /* the node's threads take no signals */
    if (!rc) rc = work_until(node, &signals, &err);

    if (rc) fprintf(stderr, "%s\n", err.text[0] ? err.text : chronik_strerror(rc));
    chronik_node_free(node);
    return rc != 0;
}

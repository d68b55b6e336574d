/* A job queue without a server: jobs outlive kills, failed ones are retried, and hopeless ones become dead letters.
 *
 *     cc jobs.c $(pkg-config --cflags --libs chronik)
 *     printf 'hello\nflaky\ncrash\ninvalid\nworld\n' | ./a.out DIRECTORY
 *     until ./a.out DIRECTORY </dev/null; do :; done
 *
 * Each line of the input becomes a job. The program then works until no job is left, and writes the results to the
 * topic `done`. The job `crash` kills it. After five attempts that job is in `dlq.jobs`, and the others get done.
 * These topics have the default retention, which also deletes unfinished jobs. queue.c has safe defaults. */
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/jobs.h>

enum { RETRY_MS = 100, IDLE_MS = 500 };

static int add_jobs(chronik_node *node, chronik_error *err) {
    char *line = NULL;
    size_t room = 0;
    int rc = 0;
    while (!rc && getline(&line, &room, stdin) > 0) {
        chronik_record job = CHRONIK_RECORD_INIT;
        job.value = line;
        job.value_len = strcspn(line, "\n");
        rc = chronik_produce_sync(node, "jobs", -1, &job, 1, err, NULL);
    }
    free(line);
    return rc;
}

static bool is(const chronik_record *job, const char *text) {
    return job->value_len == strlen(text) && memcmp(job->value, text, job->value_len) == 0;
}

static int run_job(chronik_consumer *worker, chronik_event *event, const chronik_record *job, chronik_error *err) {
    const int attempt = chronik_event_deliveries(event);
    printf("%.*s: attempt %d\n", (int)job->value_len, job->value_len ? (const char *)job->value : "", attempt);
    fflush(stdout);
    if (is(job, "crash")) raise(SIGKILL);
    if (is(job, "invalid")) return chronik_consumer_ack(worker, event, job->offset, CHRONIK_ACK_REJECT, -1, err);
    if (is(job, "flaky") && attempt == 1)
        return chronik_consumer_ack(worker, event, job->offset, CHRONIK_ACK_RELEASE, RETRY_MS, err);
    return chronik_consumer_pass_on_sync(worker, event, job->offset, "done", job, 1, err);
}

/* Each poll also makes the acknowledgements before it durable. A service would poll with -1, for ever. */
static int work(chronik_consumer *worker, chronik_error *err) {
    for (;;) {
        chronik_event *event;
        chronik_record job = CHRONIK_RECORD_INIT;
        int rc = chronik_consumer_poll_sync(worker, IDLE_MS, err, &event);
        if (rc == 0) rc = chronik_consumer_poll_sync(worker, CHRONIK_UNTIL_END, err, &event);
        if (rc == CHRONIK_ERECORDSTATE) continue; /* a lock was lost, and its job comes again */
        if (rc <= 0) return rc;
        int more = 0;
        while (rc >= 0 && (more = chronik_event_record(event, &job)) == 1) {
            rc = run_job(worker, event, &job, err);
            if (rc == CHRONIK_ERECORDSTATE) rc = 0; /* the job has outlasted its lock, and comes again */
        }
        chronik_event_free(event);
        if (more < 0) snprintf(err->text, sizeof err->text, "a job cannot be read: %s", chronik_strerror(more));
        if (more < 0) return more;
        if (rc < 0) return rc;
    }
}

int main(int argc, char **argv) {
    static const char *const settings[] = {"group.protocol",
                                           "share",
                                           "share.redelivery.delay.ms",
                                           "100", /* a service waits for seconds, so that its jobs outlast an outage */
                                           "errors.deadletterqueue.topic.name",
                                           "dlq.jobs",
                                           "errors.deadletterqueue.copy.record.enable",
                                           "true",
                                           NULL};
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    chronik_consumer *worker = NULL;
    if (argc < 2) {
        fprintf(stderr, "usage: jobs DIRECTORY [OPTION VALUE]... <JOBS\n");
        return 2;
    }
    int rc = chronik_node_open(argv[1], (const char *const *)argv + 2, NULL, &err, &node);
    if (!rc) rc = add_jobs(node, &err);
    if (!rc) rc = chronik_consumer_new(node, "workers", settings, &err, &worker);
    if (!rc) rc = chronik_consumer_subscribe(worker, "jobs", -1, CHRONIK_OFFSET_START, &err);
    if (!rc) rc = work(worker, &err);
    if (rc) fprintf(stderr, "%s\n", err.text);
    chronik_consumer_free(worker);
    chronik_node_free(node);
    return rc != 0;
}

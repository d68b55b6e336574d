/* Adds its arguments to a queue as jobs, and works until SIGTERM or Ctrl-C. An empty job fails, and ends in dlq.mails.
 *
 *     cc queue.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY anna bob '' */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <chronik/jobqueue.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

/* Any number of threads may run this loop with the same worker. */
static int work(chronik_worker *worker, chronik_error *err) {
    const chronik_attempt *job = NULL;
    int how = CHRONIK_ACK_NONE;

    while (!stopping) {
        const int rc = chronik_worker_next_sync(worker, &job, how, 250, err);
        if (rc < 0 && rc != CHRONIK_EAGAIN) return rc;
        if (rc < 0) fprintf(stderr, "%s\n", err->text);
        if (rc != 1) continue;

        fprintf(stderr, "job %lld: attempt %d\n", (long long)job->record->offset, (int)job->deliveries);
        how = job->record->value_len > 0 ? CHRONIK_ACK_ACCEPT : CHRONIK_ACK_RELEASE;
    }
    return chronik_worker_finish_sync(worker, &job, how, err);
}

int main(int argc, char **argv) {
    chronik_error err = {.text = "usage: queue DIRECTORY [JOB]..."};
    chronik_node *node = NULL;
    chronik_jobqueue *mails = NULL;
    chronik_worker *worker = NULL;
    signal(SIGINT, stop);
    signal(SIGTERM, stop);

    int rc = argc < 2 || chronik_node_open(argv[1], NULL, NULL, &err, &node);
    if (!rc) rc = chronik_jobqueue_open(node, "mails", NULL, &err, &mails);
    for (int i = 2; !rc && i < argc; i++) {
        chronik_record job = CHRONIK_RECORD_INIT;
        job.value = argv[i];
        job.value_len = strlen(argv[i]);
        rc = chronik_jobqueue_add_sync(mails, &job, 1, &err, NULL);
    }
    if (!rc) rc = chronik_worker_new(mails, &err, &worker);
    if (!rc) rc = work(worker, &err);

    if (rc) fprintf(stderr, "%s\n", err.text);
    chronik_worker_free(worker);
    chronik_jobqueue_free(mails);
    chronik_node_free(node);
    return rc != 0;
}

/* A worker of copying.py inside a node: it copies `src` to `dst` through chronik/producer.h, in one group with
 * librdkafka's workers. It works while the file $CNK_TEST_COPY_WHILE exists, and adds a byte to it for each commit. Its
 * name is $CNK_TEST_WORKER. An error that the header does not allow ends the process. */
#ifndef TESTS_CLUSTER_COPYING_WORKER_H
#define TESTS_CLUSTER_COPYING_WORKER_H

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <chronik/producer.h>

enum { WORKER_POLLS = 2, WORKER_POLL_MS = 50, WORKER_ABORTS_EVERY = 10 };

typedef struct worker {
    chronik_consumer *consumer;
    chronik_producer *producer;
    chronik_queue *sent;
    chronik_error err;
    int commits; /* the file */
} worker;

/* It ignores rebalances between its polls, and the results of its sends: the commit must notice both. Returns the
 * number of records, or ESHUTDOWN. */
static int worker_send(worker *w) {
    chronik_event *e;
    int count = 0;
    while (chronik_queue_poll(w->sent, 0, &e) == 1) chronik_event_free(e);
    for (int i = 0; i < WORKER_POLLS; i++) {
        const int rc = chronik_consumer_poll_sync(w->consumer, WORKER_POLL_MS, NULL, &e);
        if (rc == CHRONIK_ESHUTDOWN) return rc;
        if (rc != 1) continue;
        for (chronik_record r = CHRONIK_RECORD_INIT; chronik_event_record(e, &r) == 1; count++) {
            char input[24], output[24];
            r.key_len = (size_t)snprintf(input, sizeof input, "%.*s", (int)r.value_len, (const char *)r.value);
            r.value_len = (size_t)snprintf(output, sizeof output, "%ld", 2 * strtol(input, NULL, 10));
            r.key = input;
            r.value = output;
            (void)chronik_producer_send(w->producer, "dst", -1, &r, 1, w->sent, NULL);
        }
        chronik_event_free(e);
    }
    return count;
}

static int worker_transaction(worker *w, long number) {
    int rc = worker_send(w);
    if (rc <= 0) return rc;
    if (number % WORKER_ABORTS_EVERY == 0) return chronik_producer_abort_sync(w->producer, &w->err);
    rc = chronik_producer_commit_sync(w->producer, number, &w->err);
    if (rc == 0 && write(w->commits, ".", 1) != 1) abort();
    return rc == CHRONIK_ETXNABORTABLE ? chronik_producer_abort_sync(w->producer, &w->err) : rc;
}

static int worker_work(worker *w, chronik_node *node, const char *name, const char *gate) {
    const char *const settings[] = {"group.instance.id", name, "max.poll.records", "50", NULL};
    int rc = chronik_queue_new(&w->err, &w->sent);
    if (!rc) rc = chronik_consumer_new(node, "workers", settings, &w->err, &w->consumer);
    if (!rc) rc = chronik_consumer_subscribe(w->consumer, "src", -1, CHRONIK_OFFSET_START, &w->err);
    if (!rc) rc = chronik_producer_new(node, name, w->consumer, NULL, &w->err, &w->producer);
    if (rc) return rc;
    do {
        rc = chronik_producer_start_sync(w->producer, &w->err, NULL);
        for (long number = 1; !rc && access(gate, F_OK) == 0; number++) rc = worker_transaction(w, number);
    } while (rc == CHRONIK_ETIMEDOUT);
    return rc;
}

/* A thread that ends with its node at the latest. */
static void *worker_run(void *node) {
    const char *name = getenv("CNK_TEST_WORKER"), *gate = getenv("CNK_TEST_COPY_WHILE");
    worker w = {.err = CHRONIK_ERROR_INIT};
    if (!name || !gate || chronik_node_wait_ready(node, -1, NULL)) return NULL;
    while ((w.commits = open(gate, O_WRONLY | O_APPEND | O_CLOEXEC)) < 0)
        if (chronik_node_wait_stopped(node, WORKER_POLL_MS) != CHRONIK_ETIMEDOUT) return NULL;
    const int rc = worker_work(&w, node, name, gate);
    if (rc && rc != CHRONIK_ESHUTDOWN) {
        fprintf(stderr, "worker %s: %s: %s\n", name, chronik_error_name(rc), w.err.text);
        abort();
    }
    chronik_producer_free(w.producer);
    chronik_consumer_free(w.consumer);
    chronik_queue_free(w.sent);
    close(w.commits);
    return NULL;
}

#endif

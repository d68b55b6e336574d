/* Records and jobs a second in a program, through chronik/jobs.h. job_turns.h has the load.
 *
 *     bench_jobs EMPTY-DIRECTORY [CALLS [OPTION VALUE]...]     appends of each size in one turn; 500
 *     bench_jobs --once DIRECTORY CALLS NEW-QUEUE              single records and jobs, once */
#include <chronik/jobs.h>

#include "bench/job_turns.h"

static chronik_node *node;
static chronik_error err;

static int must(int rc) {
    if (rc >= 0) return rc;
    fprintf(stderr, "%s: %s\n", chronik_error_name(rc), err.text);
    exit(1);
}

static void append(job_queue *q) {
    static char values[BATCH_JOBS][JOB_BYTES];
    chronik_record jobs[BATCH_JOBS];
    for (int i = 0; i < q->call_jobs; i++) {
        job_fill(values[i], q->appended++);
        jobs[i] =
            (chronik_record){.size = sizeof *jobs, .timestamp_ms = -1, .value = values[i], .value_len = JOB_BYTES};
    }
    must(chronik_produce_sync(node, q->name, -1, jobs, (size_t)q->call_jobs, &err, NULL));
}

static void work(job_queue *q) {
    chronik_event *event;
    while (must(chronik_consumer_poll_sync(q->worker, CHRONIK_UNTIL_END, &err, &event))) {
        for (chronik_record job = CHRONIK_RECORD_INIT; must(chronik_event_record(event, &job));) {
            job_require(chronik_event_deliveries(event) == 1, q);
            job_take(q, job.value, job.value_len);
            must(chronik_consumer_ack(q->worker, event, job.offset, CHRONIK_ACK_ACCEPT, -1, &err));
        }
        chronik_event_free(event);
    }
}

static void subscribe(job_queue *q) {
    char call_jobs[16];
    snprintf(call_jobs, sizeof call_jobs, "%d", q->call_jobs);

    const char *settings[] = {"group.protocol", "share", "max.poll.records", call_jobs, NULL};
    chronik_consumer *worker;
    must(chronik_consumer_new(node, q->name, settings, &err, &worker));
    must(chronik_consumer_subscribe(worker, q->name, -1, CHRONIK_OFFSET_START, &err));
    q->worker = worker;
}

static job_queue queue_new(const char *name, int call_jobs) {
    job_queue q = {.name = name, .call_jobs = call_jobs};
    subscribe(&q);
    return q;
}

static int once(const char *directory, int calls, const char *name) {
    const double opened_s = now_s();
    job_queue q = {.name = name, .call_jobs = 1};
    must(chronik_node_open(directory, NULL, NULL, &err, &node));

    take_once(&q, calls, opened_s, subscribe);
    chronik_consumer_free(q.worker);
    chronik_node_free(node);
    return 0;
}

int main(int argc, char **argv) {
    if (argc == 5 && strcmp(argv[1], "--once") == 0) return once(argv[2], atoi(argv[3]), argv[4]);

    const int calls = argc > 2 ? atoi(argv[2]) : CALLS;
    if (argc < 2 || calls < 1) {
        fprintf(stderr, "usage: bench_jobs EMPTY-DIRECTORY [CALLS [OPTION VALUE]...]\n");
        return 2;
    }
    must(chronik_node_open(argv[1], argc > 3 ? (const char *const *)argv + 3 : NULL, NULL, &err, &node));
    job_queue queues[] = {queue_new("single", 1), queue_new("batched", BATCH_JOBS)};
    take_turns(queues, calls);
    for (int i = 0; i < 2; i++) chronik_consumer_free(queues[i].worker);
    chronik_node_free(node);
    return 0;
}

/* Jobs a second through chronik/jobs.h, on one thread. In turns with them, single appends measure the log's syncs.
 *
 *     bench_jobs EMPTY-DIRECTORY [POLLS [OPTION VALUE]...]     polls in one turn; 500 */
#include <chronik/jobs.h>

#include "clock.h"

enum { TURNS = 6, JOB_BYTES = 100, BATCH_JOBS = 100 }; /* the first turn warms up */

static chronik_node *node;
static chronik_error err;
static chronik_record jobs[BATCH_JOBS];

static int must(int rc) {
    if (rc >= 0) return rc;
    fprintf(stderr, "%s: %s\n", chronik_error_name(rc), err.text);
    exit(1);
}

/* Returns the seconds. */
static double append(const char *topic, int calls, int records) {
    const double begin = now_s();
    for (int i = 0; i < calls; i++) must(chronik_produce_sync(node, topic, -1, jobs, (size_t)records, &err, NULL));
    return now_s() - begin;
}

/* Returns the seconds. Each job must come once, and none may be left. */
static double work(chronik_consumer *worker, int count) {
    chronik_event *event;
    const double begin = now_s();
    while (must(chronik_consumer_poll_sync(worker, CHRONIK_UNTIL_END, &err, &event))) {
        for (chronik_record job = CHRONIK_RECORD_INIT; must(chronik_event_record(event, &job)); count--) {
            if (chronik_event_deliveries(event) != 1 || job.value_len != JOB_BYTES) must(CHRONIK_ECORRUPT);
            must(chronik_consumer_ack(worker, event, job.offset, CHRONIK_ACK_ACCEPT, -1, &err));
        }
        chronik_event_free(event);
    }
    if (count != 0) must(CHRONIK_ECORRUPT);
    return now_s() - begin;
}

static void measure(const char *size, int polls) {
    const char *settings[] = {"group.protocol", "share", "max.poll.records", size, NULL};
    chronik_consumer *worker;
    double syncs_s = 0, jobs_s = 0;
    must(chronik_consumer_new(node, size, settings, &err, &worker));
    must(chronik_consumer_subscribe(worker, size, -1, CHRONIK_OFFSET_START, &err));
    for (int turn = 0; turn < TURNS; turn++) {
        if (turn == 1) syncs_s = jobs_s = 0;
        (void)append(size, polls, atoi(size));
        syncs_s += append("syncs", polls, 1);
        jobs_s += work(worker, polls * atoi(size));
    }
    const double calls = (double)polls * (TURNS - 1);
    printf("polls of %3s: %.0f jobs/s; %.0f syncs/s; %.2f of the rate that the syncs allow\n", size,
           calls * atoi(size) / jobs_s, calls / syncs_s, syncs_s / jobs_s);
    chronik_consumer_free(worker);
}

int main(int argc, char **argv) {
    static const char value[JOB_BYTES];
    const int polls = argc > 2 ? atoi(argv[2]) : 500;
    if (argc < 2 || polls < 1) {
        fprintf(stderr, "usage: bench_jobs EMPTY-DIRECTORY [POLLS [OPTION VALUE]...]\n");
        return 2;
    }
    for (size_t i = 0; i < BATCH_JOBS; i++)
        jobs[i] = (chronik_record){.size = sizeof *jobs, .timestamp_ms = -1, .value = value, .value_len = sizeof value};
    must(chronik_node_open(argv[1], argc > 3 ? (const char *const *)argv + 3 : NULL, NULL, &err, &node));
    measure("1", polls);
    measure("100", polls);
    chronik_node_free(node);
    return 0;
}

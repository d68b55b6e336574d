/* The load of bench_jobs.c and sqlite_jobs.c: one thread appends records of 100 bytes, and then takes each as a job.
 * A program defines `append` and `work`, and calls take_turns or take_once. */
#ifndef CNK_BENCH_JOB_TURNS_H
#define CNK_BENCH_JOB_TURNS_H

#include <stdbool.h>
#include <stdint.h>

#include "bench/clock.h"

enum { TURNS = 6, JOB_BYTES = 100, BATCH_JOBS = 100, CALLS = 500 };

typedef struct job_queue {
    const char *name;
    int call_jobs; /* of one append, and of one poll */
    int64_t appended, taken;
    void *worker;
} job_queue;

/* Appends call_jobs records, and returns when they are synced. */
static void append(job_queue *q);
/* Takes and acknowledges all jobs, call_jobs in a poll. */
static void work(job_queue *q);

static void job_fill(char value[JOB_BYTES], int64_t number) {
    memset(value, (int)('a' + number % 26), JOB_BYTES);
    memcpy(value, &number, sizeof number);
}

static void job_require(bool holds, const job_queue *q) {
    if (holds) return;
    fprintf(stderr, "%s: job %lld is missing, or differs from its record\n", q->name, (long long)q->taken);
    exit(1);
}

/* Each job must come once, in order. */
static void job_take(job_queue *q, const void *value, size_t value_len) {
    char wanted[JOB_BYTES];
    job_fill(wanted, q->taken);
    job_require(value_len == JOB_BYTES && memcmp(value, wanted, JOB_BYTES) == 0, q);
    q->taken++;
}

/* Prints a line for each turn; the first turn warms up. Each is a phase, so that two programs can alternate. */
static void take_turns(job_queue queues[2], int calls) {
    for (int turn = 0; turn < TURNS; turn++) {
        phase("turn");
        for (job_queue *q = queues; q < queues + 2; q++) {
            const double began = now_s(), jobs = (double)calls * q->call_jobs;
            for (int i = 0; i < calls; i++) append(q);
            const double appended = now_s();
            work(q);
            job_require(q->taken == q->appended, q);
            printf("%s_records_s=%.0f %s_jobs_s=%.0f ", q->name, jobs / (appended - began), q->name,
                   jobs / (now_s() - appended));
        }
        puts("verified=1");
    }
    phase("end");
}

static double own_cpu_s(void) {
    struct timespec ts;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static double own_memory_mb(void) {
    long pages = 0;
    FILE *f = fopen("/proc/self/statm", "r");
    if (!f || fscanf(f, "%*d %ld", &pages) != 1) exit(1);
    fclose(f);
    return (double)pages * (double)sysconf(_SC_PAGESIZE) / 1e6;
}

/* One run without a warm-up, as a program sees it. `opened_s` is the time before its open. `subscribe` starts the worker. */
static void take_once(job_queue *q, int calls, double opened_s, void (*subscribe)(job_queue *q)) {
    append(q);
    printf("first_record_ms=%.2f ", (now_s() - opened_s) * 1e3);
    printf("memory_mb=%.1f ", own_memory_mb());

    double began = now_s(), cpu = own_cpu_s();
    for (int i = 0; i < calls; i++) append(q);
    printf("records_s=%.0f record_cpu_us=%.1f ", calls / (now_s() - began), (own_cpu_s() - cpu) * 1e6 / calls);

    began = now_s(), cpu = own_cpu_s();
    if (subscribe) subscribe(q);
    work(q);
    job_require(q->taken == q->appended, q);
    printf("jobs_s=%.0f job_cpu_us=%.1f\n", (calls + 1) / (now_s() - began), (own_cpu_s() - cpu) * 1e6 / (calls + 1));
}

#endif

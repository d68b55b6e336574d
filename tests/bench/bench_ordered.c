/* Jobs a second in a queue with share.order=key, beside the same queue without. The sides take turns, and a figure is the median.
 *
 *     bench_ordered EMPTY-DIRECTORY [ROUNDS]
 *     bench_ordered --unordered EMPTY-DIRECTORY     one figure without the option, to compare two builds
 *
 * Jobs have 100 bytes, and their keys take turns. Each run has a new queue, and checks that every job runs once, in its key's order. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <chronik/jobqueue.h>

#include "bench/clock.h"

enum { JOB_BYTES = 100, BATCH_JOBS = 500, KEYS_MAX = 1000, THREADS_MAX = 32, ROUNDS_MAX = 15, STOPPED_KEY = KEYS_MAX };

typedef struct load {
    const char *title;
    int threads, unordered_threads, keys, jobs, handler_us;
    int stopped_runs; /* of a stopped key, between earlier jobs that are not timed */
} load;

typedef struct job_value {
    int key, number; /* the number counts within the key */
} job_value;

typedef struct trial {
    const load *load;
    bool is_ordered;
    chronik_jobqueue *queue;
    chronik_worker *worker;
    int added[KEYS_MAX + 1];
    atomic_int done[KEYS_MAX + 1], left;
} trial;

static chronik_node *node;

static void require(bool good, const char *what) {
    if (good) return;
    fprintf(stderr, "%s\n", what);
    exit(1);
}

/* With `mixes`, every other job has the key that stops. */
static void add(trial *t, int jobs, bool mixes) {
    static char values[BATCH_JOBS][JOB_BYTES];
    chronik_record batch[BATCH_JOBS];
    chronik_error err = CHRONIK_ERROR_INIT;

    for (int first = 0; first < jobs; first += BATCH_JOBS) {
        for (int i = 0; i < BATCH_JOBS; i++) {
            const int key = mixes && i % 2 ? STOPPED_KEY : (first + i) % t->load->keys;
            memcpy(values[i], &(job_value){key, t->added[key]++}, sizeof(job_value));
            t->left += key != STOPPED_KEY;

            batch[i] = (chronik_record)CHRONIK_RECORD_INIT;
            batch[i].key = batch[i].value = values[i];
            batch[i].key_len = sizeof key;
            batch[i].value_len = JOB_BYTES;
        }
        require(chronik_jobqueue_add_sync(t->queue, batch, BATCH_JOBS, &err, NULL) == 0, err.text);
    }
}

static int handle(trial *t, const chronik_record *record) {
    job_value v;
    memcpy(&v, record->value, sizeof v);
    if (v.key == STOPPED_KEY) return CHRONIK_ACK_REJECT;

    if (t->load->handler_us > 0) usleep((useconds_t)t->load->handler_us);
    const int number = atomic_fetch_add(&t->done[v.key], 1);
    require(!t->is_ordered || number == v.number, "a job runs out of order");
    if (atomic_fetch_sub(&t->left, 1) == 1) chronik_worker_stop(t->worker);
    return CHRONIK_ACK_ACCEPT;
}

static void *work(void *arg) {
    trial *t = arg;
    const chronik_attempt *job = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    int how = CHRONIK_ACK_NONE, rc;

    while ((rc = chronik_worker_next_sync(t->worker, &job, how, -1, &err)) == 1) how = handle(t, job->record);
    require(rc == CHRONIK_ECANCELED, err.text);
    return NULL;
}

/* Returns the seconds until all added jobs are acknowledged. */
static double work_off(trial *t) {
    const int count = t->is_ordered ? t->load->threads : t->load->unordered_threads;
    pthread_t threads[THREADS_MAX];
    chronik_error err = CHRONIK_ERROR_INIT;
    require(chronik_worker_new(t->queue, &err, &t->worker) == 0, err.text);

    const double began_s = now_s();
    for (int i = 0; i < count; i++) require(pthread_create(&threads[i], NULL, work, t) == 0, "no thread");
    for (int i = 0; i < count; i++) pthread_join(threads[i], NULL);
    const double took_s = now_s() - began_s;

    chronik_worker_free(t->worker);
    for (int key = 0; key < KEYS_MAX; key++) require(t->done[key] == t->added[key], "a job is lost or duplicated");
    return took_s;
}

static double rate(const load *l, bool is_ordered) {
    static int queues;
    char name[32];
    snprintf(name, sizeof name, "jobs-%d", queues++);

    trial t = {.load = l, .is_ordered = is_ordered};
    const char *const ordered[] = {"share.order", "key", NULL};
    chronik_error err = CHRONIK_ERROR_INIT;
    require(chronik_jobqueue_open(node, name, is_ordered ? ordered : NULL, &err, &t.queue) == 0, err.text);

    /* The first jobs also set the group up. */
    const bool stops = is_ordered && l->stopped_runs > 0;
    add(&t, stops ? 2 * l->stopped_runs : BATCH_JOBS, stops);
    (void)work_off(&t);

    add(&t, l->jobs, false);
    const double took_s = work_off(&t);
    chronik_jobqueue_free(t.queue);
    return l->jobs / took_s;
}

static int by_size(const void *a, const void *b) {
    const double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static void compare(const load *l, int rounds) {
    double rates[2][ROUNDS_MAX];
    for (int round = 0; round < rounds; round++)
        for (int side = 0; side < 2; side++) rates[side][round] = rate(l, side == 1);
    for (int side = 0; side < 2; side++) qsort(rates[side], (size_t)rounds, sizeof(double), by_size);

    const double without = rates[0][rounds / 2], with = rates[1][rounds / 2];
    printf("| %s | %.0f | %.0f | %.2f |\n", l->title, without, with, with / without);
    fflush(stdout);
}

int main(int argc, char **argv) {
    static const load loads[] = {
        {"empty handlers, 8 threads, 1,000 keys", 8, 8, KEYS_MAX, 20000, 0, 0},
        {"the same, beside a stopped key with 20,000 runs", 8, 8, KEYS_MAX, 20000, 0, 20000},
        {"10 ms handlers, 32 threads, 1,000 keys", 32, 32, KEYS_MAX, 3000, 10000, 0},
        {"one key and 8 threads, against one thread", 8, 1, 1, 3000, 0, 0},
    };
    const bool is_unordered = argc == 3 && strcmp(argv[1], "--unordered") == 0;
    const long rounds = argc == 3 && !is_unordered ? strtol(argv[2], NULL, 10) : 5;
    require(argc >= 2 && argc <= 3 && rounds >= 1 && rounds <= ROUNDS_MAX,
            "usage: bench_ordered [--unordered] EMPTY-DIRECTORY [ROUNDS]");

    chronik_error err = CHRONIK_ERROR_INIT;
    require(chronik_node_open(argv[1 + is_unordered], NULL, NULL, &err, &node) == 0, err.text);

    if (is_unordered) printf("%.0f\n", rate(&loads[0], false));
    if (!is_unordered) printf("| load | no order | by key | ratio |\n|---|---|---|---|\n");
    for (size_t i = 0; !is_unordered && i < sizeof loads / sizeof *loads; i++) compare(&loads[i], (int)rounds);

    chronik_node_free(node);
    return 0;
}

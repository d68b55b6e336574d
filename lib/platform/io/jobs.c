/* Job lanes: threads that step blocking work beside the shards.
 *
 * A lane has two queues: `ready`, a FIFO, and `delayed`, sorted by due time. A worker takes from `ready` after moving
 * over what has come due; a delayed job never occupies a thread. An idle worker waits on a bell, until
 * the first delayed job is due where there is one, else without an end: an idle lane never wakes.
 *
 * Ownership. Between submit and the start of its last step, the job's `post` and `due_ns` are the lane's. Once a step
 * has begun to return CHRONIK_JOB_DONE, a job without `done` belongs to whoever knows that it is over: it may be freed,
 * or submitted anew by another thread, before `step` has come back here. So `done` and `loop` are read before each step,
 * and the job is touched after a last step only if it has a `done`, which keeps it alive until that ran. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "platform/io/system.h"
#include "platform/io/threads.h"

enum {
    STACK_BYTES = 1 << 20,
    QUERY_STACK_BYTES = 16 << 20, /* SQLite recurses over a statement */
    THREAD_RETRY_NS = 1000000,
    BACKGROUND_NICE =
        5, /* what nobody waits for yields to what somebody does; with 15, packs fall behind their producers */
    COMPUTE_NICE = 5 /* what keeps processors busy yields to what is done at once */
};

/* A worker reads no clock for its job's age: the observer counts it. */
enum { WORKER_IDLE, WORKER_MOVED, WORKER_SEEN /* no progress since the observer's last call */ };

typedef struct cnk_worker {
    struct cnk_worker *next;
    atomic_int state;
    uint64_t age_ns; /* under the lane's mutex */
} cnk_worker;

static _Thread_local cnk_worker *this_worker;

static unsigned compute_threads(unsigned read_threads);
static int lane_init(cnk_lane *lane, const char *name, unsigned threads_max, int niceness);
static void lane_free(cnk_lane *lane);
static void submit(void *self, unsigned lane, chronik_job *job);
static uint64_t now_ns(void *self);
static bool thread_add(cnk_lane *lane);
static void *worker(void *arg);
static chronik_job *job_take(cnk_lane *lane);
static void job_step(cnk_lane *lane, chronik_job *job);
static void delayed_insert(cnk_lane *lane, chronik_job *job);
static void ready_push(cnk_lane *lane, chronik_job *job);
static void wait_for_work(cnk_lane *lane);

/* A host may copy this table into a struct without `lane_count`, so its size leaves that out. gate.c knows it by its address. */
const chronik_jobs_ops cnk_posix_jobs_ops = {
    .size = offsetof(chronik_jobs_ops, lane_count), .submit = submit, .now_ns = now_ns};

int cnk_posix_jobs_init(cnk_posix_jobs *jobs, unsigned read_threads, chronik_error *err) {
    const struct {
        const char *name;
        unsigned threads_max;
        int niceness;
    } lanes[CNK_LANE_COUNT] = {
        [CHRONIK_LANE_WAL] = {"chronik-wal", 1, 0},
        [CHRONIK_LANE_READ] = {"chronik-read", read_threads, 0},
        [CHRONIK_LANE_BACKGROUND] = {"chronik-back", 1, BACKGROUND_NICE},
        [CHRONIK_LANE_COMPUTE] = {"chronik-compute", compute_threads(read_threads), COMPUTE_NICE},
        [CHRONIK_LANE_REMOTE] = {"chronik-remote", CNK_LANE_REMOTE_THREADS, 0},
        [CHRONIK_LANE_IDLE] = {"chronik-idle", cnk_idle_threads_max(), CNK_LANE_IDLE},
        [CHRONIK_LANE_QUERY] = {"chronik-query", cnk_query_threads() + CNK_VIEW_THREADS, COMPUTE_NICE},
        [CNK_LANE_PACKS] = {"chronik-packs", CNK_LANE_PACKS_THREADS, BACKGROUND_NICE},
    };
    CNK_ASSERT(read_threads >= 1 && read_threads <= CNK_LANE_THREADS_MAX);
    for (unsigned i = 0; i < CNK_LANE_COUNT; i++) {
        int rc = lane_init(&jobs->lanes[i], lanes[i].name, lanes[i].threads_max, lanes[i].niceness);
        if (rc != 0) return cnk_error(err, cnk_error_from_errno(rc), rc, "cannot make a job lane");
        jobs->lanes[i].stack_bytes = i == CHRONIK_LANE_QUERY ? QUERY_STACK_BYTES : STACK_BYTES;
        jobs->lane_count = i + 1;
    }
    return 0;
}

void cnk_posix_jobs_free(cnk_posix_jobs *jobs) {
    /* All lanes stop before the first is joined: a job of one lane may submit to another in its last step. */
    for (unsigned i = 0; i < jobs->lane_count; i++) {
        cnk_lane *lane = &jobs->lanes[i];
        pthread_mutex_lock(&lane->mutex);
        lane->stopping = true;
        cnk_bell_ring_all(&lane->wake);
        pthread_mutex_unlock(&lane->mutex);
    }
    for (unsigned i = 0; i < jobs->lane_count; i++)
        for (unsigned t = 0; t < jobs->lanes[i].thread_count; t++) pthread_join(jobs->lanes[i].threads[t], NULL);
    for (unsigned i = 0; i < jobs->lane_count; i++) lane_free(&jobs->lanes[i]);
    jobs->lane_count = 0;
}

/* One for each processor; some of what they do is to read. */
static unsigned compute_threads(unsigned read_threads) {
    const unsigned processors = cnk_processors();
    if (processors <= read_threads) return read_threads;
    return processors > CNK_LANE_THREADS_MAX ? CNK_LANE_THREADS_MAX : processors;
}

static int lane_init(cnk_lane *lane, const char *name, unsigned threads_max, int niceness) {
    lane->name = name;
    lane->threads_max = threads_max;
    lane->nice = niceness;
    lane->ready_end = &lane->ready;
    int rc = pthread_mutex_init(&lane->mutex, NULL);
    if (rc != 0) return rc;
    rc = cnk_bell_init(&lane->wake);
    if (rc != 0) pthread_mutex_destroy(&lane->mutex);
    return rc;
}

static void lane_free(cnk_lane *lane) {
    cnk_bell_free(&lane->wake);
    pthread_mutex_destroy(&lane->mutex);
}

static uint64_t now_ns(void *self) {
    (void)self;
    return cnk_posix_now_ns();
}

static void submit(void *self, unsigned lane_number, chronik_job *job) {
    cnk_posix_jobs *jobs = self;
    CNK_ASSERT(lane_number < CNK_LANE_COUNT);
    CNK_ASSERT(!job->done || job->loop);
    cnk_lane *lane = &jobs->lanes[lane_number];
    pthread_mutex_lock(&lane->mutex);
    ready_push(lane, job);
    /* A thread counts as idle until it has woken, so a burst of jobs may need more. */
    if (lane->ready_count > lane->idle_count && !lane->stopping && lane->thread_count < lane->threads_max) {
        /* A job must never be refused. With a thread there, a failure to make another one only costs time. Nodes and WALs
         * reserve that thread when they open, so only a host's own job can wait here. */
        CNK_DEFER_CANCEL();
        while (!thread_add(lane) && lane->thread_count == 0) nanosleep(&(struct timespec){0, THREAD_RETRY_NS}, NULL);
    }
    cnk_bell_ring_and_unlock(&lane->wake, &lane->mutex);
}

int cnk_jobs_reserve(const chronik_io *io, unsigned lanes, chronik_error *err) {
    if (io->jobs_ops != &cnk_posix_jobs_ops) return 0;

    bool has_threads = true;
    for (unsigned i = 0; i < CNK_LANE_COUNT && has_threads; i++) {
        cnk_lane *lane = &((cnk_posix_jobs *)io->jobs)->lanes[i];
        if (!(lanes >> i & 1)) continue;

        pthread_mutex_lock(&lane->mutex);
        has_threads = lane->thread_count > 0 || thread_add(lane);
        pthread_mutex_unlock(&lane->mutex);
    }
    return has_threads ? 0 : cnk_thread_refusal(err);
}

static bool thread_add(cnk_lane *lane) {
    const bool ok = cnk_thread_start(&lane->threads[lane->thread_count], lane->stack_bytes, worker, lane);
    if (ok) lane->thread_count++;
    return ok;
}

void cnk_job_progress(void) {
    if (this_worker) atomic_compare_exchange_strong(&this_worker->state, &(int){WORKER_SEEN}, WORKER_MOVED);
}

bool cnk_job_watch(bool is_watched) {
    return this_worker && atomic_exchange(&this_worker->state, is_watched ? WORKER_MOVED : WORKER_IDLE) != WORKER_IDLE;
}

uint64_t cnk_jobs_oldest_ns(const chronik_io *io, unsigned lane_number, uint64_t gap_ns) {
    uint64_t oldest_ns = 0;
    if (io->jobs_ops != &cnk_posix_jobs_ops) return 0;

    cnk_lane *lane = &((cnk_posix_jobs *)io->jobs)->lanes[lane_number];
    pthread_mutex_lock(&lane->mutex);
    const uint64_t now = cnk_posix_now_ns(), passed_ns = now - lane->aged_ns < gap_ns ? now - lane->aged_ns : gap_ns;
    lane->aged_ns = now;

    for (cnk_worker *w = lane->workers; w; w = w->next) {
        int state = WORKER_MOVED;
        atomic_compare_exchange_strong(&w->state, &state, WORKER_SEEN);

        w->age_ns = state == WORKER_SEEN ? w->age_ns + passed_ns : 0;
        if (w->age_ns > oldest_ns) oldest_ns = w->age_ns;
    }
    pthread_mutex_unlock(&lane->mutex);
    return oldest_ns;
}

static void *worker(void *arg) {
    cnk_lane *lane = arg;
    cnk_thread_name_set(lane->name);
#ifdef __linux__
    if (lane->nice == CNK_LANE_IDLE) /* whoever wakes takes over at once */
        (void)pthread_setschedparam(pthread_self(), SCHED_IDLE, &(struct sched_param){0});
    else if (lane->nice > 0)
        (void)!nice(lane->nice); /* there it is the thread's own */
#endif
    pthread_mutex_lock(&lane->mutex);
    cnk_worker self = {.next = lane->workers};
    lane->workers = this_worker = &self;
    while (!lane->stopping) {
        chronik_job *job = job_take(lane);
        atomic_store_explicit(&self.state, job ? WORKER_MOVED : WORKER_IDLE, memory_order_relaxed);
        if (job)
            job_step(lane, job);
        else
            wait_for_work(lane);
    }
    lane->workers = this_worker = NULL; /* all of them end */
    pthread_mutex_unlock(&lane->mutex);
    return NULL;
}

/* Called and left with the mutex held; the step itself runs without. */
static void job_step(cnk_lane *lane, chronik_job *job) {
    pthread_mutex_unlock(&lane->mutex);
    void (*done)(chronik_job *) = job->done;
    const chronik_loop *loop = job->loop;
    int64_t delay_ns = job->step(job);
    if (delay_ns == CHRONIK_JOB_DONE) {
        if (done) loop->ops->post(loop->self, &job->post);
        pthread_mutex_lock(&lane->mutex);
        return;
    }
    CNK_ASSERT(delay_ns >= 0);
    uint64_t due_ns = delay_ns == 0 ? 0 : cnk_posix_now_ns() + (uint64_t)delay_ns;
    pthread_mutex_lock(&lane->mutex);
    if (delay_ns == 0) {
        ready_push(lane, job);
        return;
    }
    job->due_ns = due_ns;
    delayed_insert(lane, job);
    /* This worker may go on with a long step: an idle one must watch the new first deadline. */
    if (lane->delayed == &job->post) cnk_bell_ring(&lane->wake);
}

static void run_done(chronik_post *post) {
    chronik_job *job = CNK_CONTAINER(post, chronik_job, post);
    job->done(job);
}

static chronik_job *job_take(cnk_lane *lane) {
    if (lane->delayed) {
        uint64_t now = cnk_posix_now_ns();
        while (lane->delayed) {
            chronik_job *job = CNK_CONTAINER(lane->delayed, chronik_job, post);
            if (job->due_ns > now) break;
            lane->delayed = job->post.next;
            ready_push(lane, job);
        }
    }
    if (!lane->ready) return NULL;
    chronik_job *job = CNK_CONTAINER(lane->ready, chronik_job, post);
    lane->ready = job->post.next;
    lane->ready_count--;
    if (!lane->ready)
        lane->ready_end = &lane->ready;
    else
        cnk_bell_ring(&lane->wake); /* several came due at once */
    job->post.next = NULL;
    job->post.run = run_done;
    return job;
}

static void ready_push(cnk_lane *lane, chronik_job *job) {
    job->post.next = NULL;
    lane->ready_count++;
    *lane->ready_end = &job->post;
    lane->ready_end = &job->post.next;
}

static void delayed_insert(cnk_lane *lane, chronik_job *job) {
    chronik_post **at = &lane->delayed;
    while (*at && CNK_CONTAINER(*at, chronik_job, post)->due_ns <= job->due_ns) at = &(*at)->next;
    job->post.next = *at;
    *at = &job->post;
}

static void wait_for_work(cnk_lane *lane) {
    lane->idle_count++;
    const uint64_t due_ns = lane->delayed ? CNK_CONTAINER(lane->delayed, chronik_job, post)->due_ns : UINT64_MAX;
    cnk_bell_wait(&lane->wake, &lane->mutex, due_ns);
    lane->idle_count--;
}

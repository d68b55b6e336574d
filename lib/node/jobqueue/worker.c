/* The threads of a worker. One waiting thread leads a round (round.h) for the others, as in a group commit.
 *
 * A busy round serves all waiting threads, and its poll only looks. Threads that finish meanwhile join the next one.
 * An idle round follows an empty poll. It waits for one job, and serves only its leader, so the others can time out.
 * A thread commits alone if no round can take its acknowledgement soon.
 *
 * A stop ends an idle round with an event of its own. The round's poll is left behind, and gives back what it finds.
 *
 * The mutex guards the worker and the waiting threads. It is never held during a call. */
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "node/jobqueue/errors.h"
#include "node/jobqueue/queue.h"
#include "node/jobqueue/round.h"
#include "node/runtime/queue.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/io/bell.h"
#include "platform/io/posix.h"

#define MS_NS UINT64_C(1000000)
enum { IDLE_POLL_MS = 10000, OUTAGE_PAUSE_MS = 1000, LATE_WARNING_MS = 5000 };

typedef struct waiting_thread {
    round_request request;
    cnk_list link; /* in worker->waiting, unless it is in a round */
    cnk_bell bell;
    uint64_t deadline_ns;
    bool is_in_round, has_looked;
} waiting_thread;

struct chronik_worker {
    chronik_jobqueue *queue;
    cnk_runtime *rt;            /* of this process; held */
    chronik_consumer *consumer; /* the first round creates it, and sets the next */
    long job_attempts;
    struct polled_event *untaken; /* see queue_round */

    pthread_mutex_t mutex;
    cnk_list waiting, attempts;
    enum { ROUND_NONE, ROUND_BUSY, ROUND_IDLE } round;
    bool is_drained;       /* the last poll was empty */
    bool has_late_attempt; /* it stops all polls */
    uint64_t warn_ns;      /* when the log tells of that; 0: it has, or need not */
    uint64_t resume_ns;    /* of polls, after an error */
    bool is_stopped;
    chronik_queue *idle_waiter; /* of an idle round's poll, or NULL; held */
    chronik_event stop;         /* ends that wait */
};

static waiting_thread *thread_at(cnk_list *link) { return CNK_CONTAINER(link, waiting_thread, link); }

/* ---- rounds; with the mutex --------------------------------------------------------------------------------------- */

static bool may_poll(const chronik_worker *w, uint64_t now_ns) {
    return !w->is_stopped && !w->has_late_attempt && now_ns >= w->resume_ns;
}

/* The newest thread leads next, since it can wait longest. If polls have stopped, each must see to its acknowledgement. */
static void wake_successor(chronik_worker *w) {
    if (w->round != ROUND_NONE || cnk_list_empty(&w->waiting)) return;

    cnk_bell_ring(&thread_at(w->waiting.prev)->bell);
    if (may_poll(w, cnk_posix_now_ns())) return;

    CNK_LIST_EACH (l, &w->waiting)
        if (thread_at(l)->request.finished) cnk_bell_ring(&thread_at(l)->bell);
}

static void commit_alone(chronik_worker *w, round_request *request) {
    queue_round round = {.consumer = w->consumer, .requests = &request, .count = 1};

    pthread_mutex_unlock(&w->mutex);
    cnk_jobqueue_round_run(&round);
    pthread_mutex_lock(&w->mutex);
}

static bool is_idle(chronik_worker *w) {
    CNK_LIST_EACH (l, &w->waiting)
        if (thread_at(l)->request.finished) return false;
    return w->is_drained;
}

static void enlist(queue_round *round, waiting_thread *t) {
    CNK_ASSERT(!t->is_in_round && !t->request.next);
    cnk_list_remove(&t->link);
    t->is_in_round = true;
    round->requests[round->count++] = &t->request;
}

/* One thread without a job reports the poll's error. A lost lock needs no pause. */
static void report(chronik_worker *w, const queue_round *round) {
    const chronik_error *why = &round->error;
    const bool is_fatal = cnk_jobqueue_error_is(why->code, ERROR_FATAL);
    if (!is_fatal && why->code != CHRONIK_ERECORDSTATE) w->resume_ns = cnk_posix_now_ns() + OUTAGE_PAUSE_MS * MS_NS;

    for (size_t i = 0; i < round->count; i++) {
        round_request *r = round->requests[i];
        if (r->next || r->error.code) continue;

        if (is_fatal)
            r->error = *why;
        else
            cnk_error(&r->error, CHRONIK_EAGAIN, 0, "a worker tries again: %s", why->text);
        return;
    }
}

static void end_round(chronik_worker *w, const queue_round *round) {
    w->round = ROUND_NONE;
    w->untaken = round->untaken;
    w->is_drained = !round->has_found_jobs;
    cnk_queue_let_go(w->idle_waiter);
    w->idle_waiter = NULL;
    if (round->error.code && !w->is_stopped) report(w, round);

    for (size_t i = 0; i < round->count; i++) {
        waiting_thread *t = CNK_CONTAINER(round->requests[i], waiting_thread, request);
        queue_attempt *attempt = t->request.next;
        CNK_ASSERT(!t->request.finished);

        if (attempt) {
            CNK_ASSERT(!w->has_late_attempt);
            w->has_late_attempt = attempt->is_late;
            w->warn_ns = attempt->is_late ? cnk_posix_now_ns() + LATE_WARNING_MS * MS_NS : 0;
            attempt->worker = w;
            cnk_list_push_back(&w->attempts, &attempt->link);
        } else if (!t->request.error.code) {
            cnk_list_push_back(&w->waiting, &t->link);
        }

        t->is_in_round = false;
        t->has_looked |= round->polls;
        cnk_bell_ring(&t->bell);
    }
    wake_successor(w);
}

static void lead_round(chronik_worker *w, waiting_thread *leader, uint64_t now_ns) {
    round_request *requests[CNK_POLL_JOBS_MAX];
    queue_round round = {.requests = requests, .polls = !w->untaken, .untaken = w->untaken};

    CNK_ASSERT(w->round == ROUND_NONE && !w->has_late_attempt);
    w->round = is_idle(w) && now_ns < leader->deadline_ns ? ROUND_IDLE : ROUND_BUSY;
    if (w->round == ROUND_IDLE) {
        const uint64_t left_ms = (leader->deadline_ns - now_ns) / MS_NS + 1;
        round.timeout_ms = left_ms < IDLE_POLL_MS ? (int)left_ms : IDLE_POLL_MS;
        if (round.polls && cnk_queue_new_waiter(NULL, &round.waiter)) round.timeout_ms = 0;
        cnk_queue_hold(round.waiter);
        w->idle_waiter = round.waiter;
    }

    enlist(&round, leader);
    while (w->round == ROUND_BUSY && round.count < CNK_POLL_JOBS_MAX && !cnk_list_empty(&w->waiting))
        enlist(&round, thread_at(w->waiting.next));
    pthread_mutex_unlock(&w->mutex);

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = w->consumer ? 0 : cnk_jobqueue_consumer_new(w->queue, &why, &w->consumer, &w->job_attempts);
    round.consumer = w->consumer;
    round.attempts = w->job_attempts;
    round.poll_jobs = cnk_jobqueue_poll_jobs(w->queue);
    if (rc) {
        cnk_error_because(&round.error, rc, &why);
        chronik_queue_free(round.waiter);
    } else {
        cnk_jobqueue_round_run(&round);
    }

    pthread_mutex_lock(&w->mutex);
    end_round(w, &round);
}

/* Returns when the thread has a job or an error, or its time is over. Its acknowledgement is then settled. */
static void wait_for_job(chronik_worker *w, waiting_thread *t) {
    round_request *r = &t->request;
    cnk_list_push_back(&w->waiting, &t->link);

    while (t->is_in_round || (!r->next && !r->error.code)) {
        const uint64_t now_ns = cnk_posix_now_ns();
        const bool is_over = now_ns >= t->deadline_ns;

        if (t->is_in_round || (r->finished && w->round == ROUND_BUSY)) {
            cnk_bell_wait(&t->bell, &w->mutex, UINT64_MAX);
        } else if (w->round == ROUND_NONE && may_poll(w, now_ns) && !(is_over && t->has_looked)) {
            lead_round(w, t, now_ns);
        } else if (r->finished) {
            cnk_list_remove(&t->link);
            commit_alone(w, r);
            cnk_list_push_back(&w->waiting, &t->link);
        } else if (w->is_stopped) {
            cnk_error(&r->error, CHRONIK_ECANCELED, 0, "the worker is stopped");
        } else if (is_over) {
            break;
        } else {
            const bool resumes_first = now_ns < w->resume_ns && w->resume_ns < t->deadline_ns;
            cnk_bell_wait(&t->bell, &w->mutex, resumes_first ? w->resume_ns : t->deadline_ns);
        }
    }

    cnk_list_remove(&t->link);
    wake_successor(w);
}

/* Takes an attempt back from the program. A late one is committed before any poll begins. */
static void take_back(chronik_worker *w, const chronik_attempt **attempt, round_request *request) {
    if (!*attempt) return;

    request->finished = CNK_CONTAINER(*attempt, queue_attempt, shown);
    cnk_list_remove(&request->finished->link);
    *attempt = NULL;
    if (!request->finished->is_late) return;

    commit_alone(w, request);
    w->has_late_attempt = false;
    wake_successor(w);
}

/* ---- the public functions ----------------------------------------------------------------------------------------- */

static int check_attempt(const chronik_worker *w, const chronik_attempt *attempt, int how, chronik_error *err) {
    if (cnk_forked(w->rt->process)) return cnk_runtime_forked(err);
    if (!attempt) return 0;

    if (CNK_CONTAINER(attempt, queue_attempt, shown)->worker != w)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the attempt belongs to another worker");
    if (how < CHRONIK_ACK_NONE || how > CHRONIK_ACK_RETURN || how == CHRONIK_ACK_RENEW)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%d is none of CHRONIK_ACK_ACCEPT, _RELEASE, _REJECT, _RETURN and _NONE", how);
    return 0;
}

int chronik_worker_next_sync(chronik_worker *w, const chronik_attempt **attempt, int how, int timeout_ms,
                             chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!w || !attempt) return cnk_error(err, CHRONIK_EINVAL, 0, "worker and attempt must not be NULL");
    if (timeout_ms < -1) return cnk_error(err, CHRONIK_EINVAL, 0, "timeout_ms must be -1 or more");
    const int rc = check_attempt(w, *attempt, how, err);
    if (rc) return rc;

    waiting_thread t = {.request.how = how};
    t.deadline_ns = timeout_ms < 0 ? UINT64_MAX : cnk_posix_now_ns() + (uint64_t)timeout_ms * MS_NS;
    if (cnk_bell_init(&t.bell)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    pthread_mutex_lock(&w->mutex);
    take_back(w, attempt, &t.request);
    wait_for_job(w, &t);
    const bool warns = w->has_late_attempt && w->warn_ns != 0 && cnk_posix_now_ns() >= w->warn_ns;
    if (warns) w->warn_ns = 0;
    pthread_mutex_unlock(&w->mutex);

    if (warns)
        cnk_runtime_log(w->rt, CHRONIK_LOG_WARN,
                        "a job of queue %s runs one of its last attempts alone, so this worker's other threads wait",
                        w->queue->name);
    cnk_bell_free(&t.bell);

    if (t.request.error.code) return cnk_error_because(err, t.request.error.code, &t.request.error);
    if (t.request.next) *attempt = &t.request.next->shown;
    return t.request.next != NULL;
}

int chronik_worker_finish_sync(chronik_worker *w, const chronik_attempt **attempt, int how, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!w || !attempt) return cnk_error(err, CHRONIK_EINVAL, 0, "worker and attempt must not be NULL");
    const int rc = check_attempt(w, *attempt, how, err);
    if (rc) return rc;

    round_request request = {.how = how};
    pthread_mutex_lock(&w->mutex);
    take_back(w, attempt, &request);
    if (request.finished) commit_alone(w, &request);
    pthread_mutex_unlock(&w->mutex);

    return request.error.code ? cnk_error_because(err, request.error.code, &request.error) : 0;
}

void chronik_worker_explain(chronik_worker *w, const chronik_attempt *attempt, const char *reason) {
    CNK_DEFER_CANCEL();
    if (!w || !attempt || check_attempt(w, attempt, CHRONIK_ACK_NONE, NULL)) return;

    (void)chronik_consumer_explain(attempt->consumer, attempt->event, attempt->record->offset, reason, NULL);
}

int chronik_worker_new(chronik_jobqueue *q, chronik_error *err, chronik_worker **ret_worker) {
    if (!q || !ret_worker) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and ret_worker must not be NULL");
    cnk_runtime *rt = cnk_runtime_of(cnk_proxy_here(q->node));
    if (cnk_forked(rt->process)) return cnk_runtime_forked(err);

    chronik_worker *w = cnk_calloc(1, sizeof *w);
    if (!w) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    w->queue = q;
    w->rt = rt;
    atomic_fetch_add(&q->refs, 1);
    atomic_fetch_add(&rt->holders, CNK_RUNTIME_HOLDER);
    pthread_mutex_init(&w->mutex, NULL);
    cnk_list_init(&w->waiting);
    cnk_list_init(&w->attempts);

    *ret_worker = w;
    return 0;
}

static void release_nothing(chronik_event *event) { (void)event; }

void chronik_worker_stop(chronik_worker *w) {
    if (!w || cnk_forked(w->rt->process)) return;

    pthread_mutex_lock(&w->mutex);
    if (!w->is_stopped && w->idle_waiter) {
        w->stop = (chronik_event){.error = CHRONIK_ECANCELED, .text = "", .release = release_nothing};
        cnk_queue_push(w->idle_waiter, &w->stop);
    }

    w->is_stopped = true;
    CNK_LIST_EACH (l, &w->waiting) cnk_bell_ring(&thread_at(l)->bell);
    pthread_mutex_unlock(&w->mutex);
}

void chronik_worker_free(chronik_worker *w) {
    if (!w || cnk_forked(w->rt->process)) return;

    cnk_jobqueue_untaken_free(w->untaken);
    chronik_consumer_free(w->consumer);
    for (cnk_list *l; (l = cnk_list_pop_front(&w->attempts));)
        cnk_jobqueue_attempt_free(CNK_CONTAINER(l, queue_attempt, link));

    chronik_jobqueue_free(w->queue);
    cnk_runtime_release(w->rt, CNK_RUNTIME_HOLDER);
    pthread_mutex_destroy(&w->mutex);
    cnk_free(w);
}

/* A shard's loop on libevent.
 *
 * Turns. Everything that happens between two waits for events is one turn:
 *
 *     wait ─► socket events, timers ─► posted messages ─► deferred messages ─► wait
 *
 * The first callback of a turn makes `turn_end` active; libevent appends it to the queue of active events, so it runs
 * after all that are at hand. It takes what has been posted and deferred until then, once; what these add is left to the
 * next turn, which starts at once (a timer of 0) but polls the sockets first: nobody starves.
 * Only a few turns after an inline job follow without a poll.
 *
 * Posting from other threads is a push to a lock-free stack; the loop takes the whole stack and reverses it, which keeps
 * each sender's order. The kernel is asked to wake the loop only where it sleeps:
 *
 *     AWAKE ──(turn_end, no more work)──► ASLEEP ──(first post)──► NOTIFIED ──(any callback)──► AWAKE
 *                                            └───────────(any callback)───────────────────────────►
 *
 * Before it sleeps the loop stores ASLEEP, then looks at the stack; a sender pushes, then looks at the state; both in
 * sequentially consistent order, so one of them sees the other.
 *
 * Timers are an intrusive binary heap over one libevent timer, which is armed for the first deadline at most; moving a
 * timer to a later time costs no call to libevent, only perhaps one wake-up too early.
 *
 * Inline jobs. A loop that would only sleep until a job is done steps the job itself, between two turns and outside of libevent.
 * That saves two wake-ups. README.md, "Inline jobs", has the rules.
 *
 * Borrowing. While a loop that lends waits for work, another thread may run one message in its place:
 *
 *     kept ──(the turn's end)──► offered ──(cnk_event_loop_borrow)──► borrowed, under `lending.mutex`
 *       ▲                          │  ▲                                   │
 *       └──(any callback)──────────┘  └───────────────────────────────────┘
 *
 * The loop's thread withdraws its offer first, and then waits for the mutex, so borrowers cannot starve it. Until the withdrawal that
 * thread may be inside libevent, so a borrower stays out of it. README.md, "Borrowing", has the rules.
 *
 * Owner: the thread that runs the base, which is the stand-in while an inline job takes long; or a borrower.
 * Only `post`, `stop`, `lend` and `borrow` may be called from others. */
#include "platform/io/event.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <time.h>

#include <chronik/io_event.h>

#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "platform/base/port.h"
#include "platform/base/process.h"
#include "platform/io/descriptors.h"
#include "platform/io/posix.h"
#include "platform/io/standin.h"
#include "platform/io/system.h"

enum { AWAKE, ASLEEP, NOTIFIED };

enum {
    INLINE_SLOW_NS = 2000000, /* beside a longer job, two wake-ups cost little */
    INLINE_POLL_EVERY = 8,    /* after one job in so many, the loop looks whether a socket has had to wait */
    SPIN_NS = 150000,         /* after a job: long enough for a caller to wake up and send its next call */
    QUICK_TURNS = 8,          /* after a job, so many turns may follow each other without a poll */
    SKIPS_MAX = 256
};

enum { WITHDRAWAL_PAUSE_NS = 50000 }; /* between a borrower's looks at the offer */

/* Leaves out tries of something that does not pay at present. */
typedef struct backoff {
    unsigned skips;   /* before the next try */
    unsigned penalty; /* doubles with each failure, and halves with each success */
} backoff;

#define NO_PLACE SIZE_MAX

struct chronik_timer {
    uint64_t at_ns;
    size_t place; /* in the heap, or NO_PLACE */
    void (*fire)(void *arg);
    void *arg;
};

/* Two libevent events, so that the write side comes and goes without touching the read side. */
struct chronik_watch {
    cnk_event_loop *loop;
    struct event read, write;
    unsigned events;
    void (*ready)(void *arg, unsigned events);
    void *arg;
};

struct cnk_event_loop {
    chronik_loop handle;
    uint32_t process;
    struct event_base *base;
    bool base_owned, stopping;
    cnk_wakeup wake;
    bool wake_is_edge; /* each write to `wake` is reported once. An eventfd never fills up, so it is never read */

    struct event wake_event;  /* `wake` is readable */
    struct event turn_end;    /* made active by the first callback of a turn */
    struct event again_event; /* timer of 0: another turn, after a poll */
    struct event timer_event;
    uint64_t armed_ns;  /* what timer_event is armed for; UINT64_MAX: nothing */
    uint64_t firing_ns; /* while timers fire: those due until then; else 0 */

    chronik_post *deferred, **deferred_end;
    chronik_timer **heap;
    size_t heap_count, heap_capacity, timer_count;

    struct {
        bool accepts; /* only with a stand-in */
        cnk_standin *standin;
        const chronik_io *io;
        chronik_job *next;    /* to be stepped when this turn has ended */
        unsigned count;       /* of all jobs stepped */
        unsigned quick_turns; /* that are left */
        backoff inlining, spinning;
        uint64_t spin_until_ns;   /* 0: the loop sleeps at once */
        bool judging, hindered;   /* in the turn after a job: it was slow, or other work has waited for it */
        bool standing_in;         /* the stand-in runs the loop */
        chronik_post recall_post; /* ends that */
    } jobs;

    struct {
        atomic_bool is_allowed;
        atomic_bool is_offered; /* only the loop's thread changes it */
        pthread_mutex_t mutex;  /* a borrower holds it */
        bool is_borrowed, is_resuming;
        chronik_watch *reported;  /* of the callback that withdraws the offer; NULL: a borrower has freed it */
        chronik_post resume_post; /* asks the loop for the work that a borrower has left */
    } lending;

    chronik_post stop_post;
    _Atomic(bool) stop_posted;
    _Atomic(chronik_post *) posted; /* newest first */
    _Atomic(int) state;
    _Atomic(unsigned) posters; /* threads within `post` */
};

static const chronik_loop_ops loop_ops;

static void on_wake(evutil_socket_t fd, short what, void *arg);
static void on_turn_end(evutil_socket_t fd, short what, void *arg);
static void on_again(evutil_socket_t fd, short what, void *arg);
static void on_timer(evutil_socket_t fd, short what, void *arg);
static void on_watch(evutil_socket_t fd, short what, void *arg);
static void on_stop(chronik_post *post);
static void on_resume(chronik_post *post);
static void offer(cnk_event_loop *loop);
static void withdraw(cnk_event_loop *loop);
static bool job_is_next(cnk_event_loop *loop);
static void job_judge(cnk_event_loop *loop, size_t messages);
static bool spin(cnk_event_loop *loop);
static void timer_arm(cnk_event_loop *loop);
static void loop_post(void *self, chronik_post *post);

/* ---- life ------------------------------------------------------------------------------------------------------- */

static struct event_base *base_new(void) {
    struct event_config *config = event_config_new();
    if (!config) return NULL;
    struct event_base *base = NULL;
    cnk_descriptors_fill_standard();
#ifndef CNK_LINUX
    (void)event_config_avoid_method(config, "epoll"); /* leaves kqueue, or else poll */
#endif
    if (event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK) == 0) base = event_base_new_with_config(config);
    event_config_free(config);
    return base;
}

int cnk_event_loop_new(struct event_base *base, chronik_error *err, cnk_event_loop **ret_loop) {
    CNK_DEFER_CANCEL();
    int rc = 0;
    cnk_event_loop *loop = cnk_calloc(1, sizeof *loop);
    if (!loop) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a loop");
    loop->handle = (chronik_loop){&loop_ops, loop};
    loop->process = cnk_process();
    loop->wake = (cnk_wakeup)CNK_WAKEUP_INIT;
    loop->armed_ns = UINT64_MAX;
    loop->deferred_end = &loop->deferred;
    loop->stop_post.run = on_stop;
    loop->lending.resume_post.run = on_resume;
    pthread_mutex_init(&loop->lending.mutex, NULL);
    atomic_init(&loop->state, ASLEEP);
    loop->base = base ? base : base_new();
    loop->base_owned = !base;
    if (!loop->base) {
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "cannot make a libevent base");
        goto out;
    }
    if (cnk_wakeup_open(&loop->wake) != 0) {
        rc = cnk_error(err, cnk_error_from_errno(errno), errno, "cannot make a loop's wake-up descriptor");
        goto out;
    }
#ifdef CNK_LINUX
    loop->wake_is_edge = loop->base_owned && (event_base_get_features(loop->base) & EV_FEATURE_ET);
#endif
    event_assign(&loop->wake_event, loop->base, loop->wake.read,
                 EV_READ | EV_PERSIST | (loop->wake_is_edge ? EV_ET : 0), on_wake, loop);
    event_assign(&loop->turn_end, loop->base, -1, 0, on_turn_end, loop);
    event_assign(&loop->again_event, loop->base, -1, 0, on_again, loop);
    event_assign(&loop->timer_event, loop->base, -1, 0, on_timer, loop);
    if (event_add(&loop->wake_event, NULL) != 0) {
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "libevent refuses a loop's wake-up descriptor");
        goto out;
    }
    *ret_loop = loop;
    loop = NULL;
out:
    cnk_event_loop_free(loop);
    return rc;
}

const chronik_loop *cnk_event_loop_get(cnk_event_loop *loop) { return &loop->handle; }

/* The wake event is always there, so the base runs until a turn breaks it. */
static void run_base(cnk_event_loop *loop) {
    int rc = event_base_loop(loop->base, EVLOOP_NO_EXIT_ON_EMPTY);
    CNK_ASSERT(rc == 0); /* the poll itself failed: a closed epoll descriptor, say */
}

void cnk_event_loop_run(cnk_event_loop *loop) {
    loop->stopping = false;
    run_base(loop);
}

void cnk_event_loop_stop(cnk_event_loop *loop) {
    if (!atomic_exchange(&loop->stop_posted, true)) loop_post(loop, &loop->stop_post);
}

void cnk_event_loop_free(cnk_event_loop *loop) {
    CNK_DEFER_CANCEL();
    if (!loop) return;
    if (cnk_forked(
            loop->process)) { /* libevent would take the parent's descriptors out of the epoll set that both have */
        cnk_wakeup_close(&loop->wake);
        return;
    }
    /* A sender may have had its message run, and its loop stopped, before it is out of `post`. */
    while (atomic_load(&loop->posters) != 0) sched_yield();
    CNK_ASSERT(loop->timer_count == 0);
    if (loop->base) {
        if (loop->wake_event.ev_base) event_del(&loop->wake_event);
        if (loop->turn_end.ev_base) event_del(&loop->turn_end);
        if (loop->again_event.ev_base) event_del(&loop->again_event);
        if (loop->timer_event.ev_base) event_del(&loop->timer_event);
        if (loop->base_owned) event_base_free(loop->base);
    }
    cnk_wakeup_close(&loop->wake);
    pthread_mutex_destroy(&loop->lending.mutex);
    cnk_free(loop->heap);
    cnk_free(loop);
}

int chronik_io_event_new(struct event_base *base, chronik_error *err, chronik_io_event **ret_event) {
    if (!base) return cnk_error(err, CHRONIK_EINVAL, 0, "chronik_io_event_new needs an event_base");
    if (!ret_event) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_event must not be NULL");
    cnk_event_loop *loop = NULL;
    int rc = cnk_event_loop_new(base, err, &loop);
    if (rc == 0) *ret_event = (chronik_io_event *)(void *)loop;
    return rc;
}

const chronik_loop *chronik_io_event_loop(chronik_io_event *event) {
    return cnk_event_loop_get((cnk_event_loop *)(void *)event);
}

void chronik_io_event_free(chronik_io_event *event) { cnk_event_loop_free((cnk_event_loop *)(void *)event); }

/* ---- turns ------------------------------------------------------------------------------------------------------ */

/* Entry of every callback: the turn begins here, unless it has. */
static void turn_begin(cnk_event_loop *loop) {
    if (atomic_load_explicit(&loop->state, memory_order_relaxed) == AWAKE) return;
    withdraw(loop);
    atomic_store(&loop->state, AWAKE);
    event_active(&loop->turn_end, EV_TIMEOUT, 1);
}

/* Returns the number of messages. */
static size_t run_posted(cnk_event_loop *loop) {
    size_t count = 0;
    chronik_post *newest = atomic_exchange(&loop->posted, NULL), *oldest = NULL;
    while (newest) {
        chronik_post *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    for (; oldest; count++) {
        chronik_post *post = oldest;
        oldest = post->next; /* `run` may free the message, or send it again */
        post->run(post);
    }
    return count;
}

static void run_deferred(cnk_event_loop *loop) {
    chronik_post *list = loop->deferred;
    loop->deferred = NULL;
    loop->deferred_end = &loop->deferred;
    while (list) {
        chronik_post *post = list;
        list = post->next;
        post->run(post);
    }
}

/* The loop stays awake through the next poll, which does not wait because of this timer. */
static void turn_again(cnk_event_loop *loop) {
    atomic_store(&loop->state, AWAKE);
    if (event_add(&loop->again_event, &(struct timeval){0, 0}) == 0) return;
    atomic_store(&loop->state, ASLEEP); /* no memory: the other way to a next turn */
    cnk_wakeup_send(&loop->wake);
}

/* Returns true if the next turn follows without a poll. */
static bool turn_finish_one(cnk_event_loop *loop) {
    withdraw(loop);
    const size_t messages = run_posted(loop);
    if (loop->jobs.judging) job_judge(loop, messages);
    run_deferred(loop);
    if (loop->armed_ns == UINT64_MAX) timer_arm(loop); /* where it failed */
    if (loop->jobs.next && job_is_next(loop)) {
        event_base_loopbreak(loop->base);
        return false;
    }
    bool more = loop->deferred != NULL || (loop->jobs.spin_until_ns && spin(loop));
    if (loop->jobs.quick_turns > 0) {
        const bool goes_on = (more || atomic_load(&loop->posted)) && !loop->stopping;
        loop->jobs.quick_turns = goes_on ? loop->jobs.quick_turns - 1 : 0;
        if (goes_on) return true;
    }
    if (!more) {
        atomic_store(&loop->state, ASLEEP);
        more = atomic_load(&loop->posted) != NULL;
    }
    if (more) turn_again(loop);
    if (loop->stopping) event_base_loopbreak(loop->base);
    if (!more) offer(loop);
    return false;
}

static void turn_finish(cnk_event_loop *loop) {
    while (turn_finish_one(loop)) continue;
}

static void on_turn_end(evutil_socket_t fd, short what, void *arg) {
    (void)fd;
    (void)what;
    turn_finish(arg);
}

static void on_again(evutil_socket_t fd, short what, void *arg) {
    (void)fd;
    (void)what;
    turn_finish(arg);
}

/* ---- messages --------------------------------------------------------------------------------------------------- */

static void loop_post(void *self, chronik_post *post) {
    cnk_event_loop *loop = self;
    atomic_fetch_add(&loop->posters, 1);
    chronik_post *top = atomic_load_explicit(&loop->posted, memory_order_relaxed);
    do post->next = top;
    while (!atomic_compare_exchange_weak(&loop->posted, &top, post));
    int asleep = ASLEEP;
    if (atomic_load(&loop->state) == ASLEEP && atomic_compare_exchange_strong(&loop->state, &asleep, NOTIFIED))
        cnk_wakeup_send(&loop->wake);
    atomic_fetch_sub(&loop->posters, 1);
}

static void loop_defer(void *self, chronik_post *post) {
    cnk_event_loop *loop = self;
    post->next = NULL;
    *loop->deferred_end = post;
    loop->deferred_end = &post->next;
    if (!loop->lending.is_borrowed) turn_begin(loop); /* for a call from outside of the loop's callbacks */
}

static void on_stop(chronik_post *post) {
    cnk_event_loop *loop = (cnk_event_loop *)(void *)((char *)post - offsetof(cnk_event_loop, stop_post));
    loop->stopping = true;
    atomic_store(&loop->stop_posted, false);
}

static void on_wake(evutil_socket_t fd, short what, void *arg) {
    (void)fd;
    (void)what;
    cnk_event_loop *loop = arg;
    turn_begin(loop);
    if (!loop->wake_is_edge) cnk_wakeup_take(&loop->wake);
}

/* ---- borrowing -------------------------------------------------------------------------------------------------- */

void cnk_event_loop_lend(cnk_event_loop *loop, bool is_allowed) { atomic_store(&loop->lending.is_allowed, is_allowed); }

/* From here until `withdraw`, the loop's thread touches only libevent, the atomic members, `stopping` and `reported`. */
static void offer(cnk_event_loop *loop) {
    const bool is_allowed = atomic_load_explicit(&loop->lending.is_allowed, memory_order_relaxed);
    if (is_allowed && !loop->stopping && !loop->jobs.standing_in)
        atomic_store_explicit(&loop->lending.is_offered, true, memory_order_release);
}

static bool is_offered(cnk_event_loop *loop) { return atomic_load(&loop->lending.is_offered); }

/* Returns when no borrower has the loop. */
static void withdraw(cnk_event_loop *loop) {
    if (!is_offered(loop)) return;
    atomic_store(&loop->lending.is_offered, false);

    pthread_mutex_lock(&loop->lending.mutex);
    CNK_ASSERT(!loop->lending.is_borrowed);
    pthread_mutex_unlock(&loop->lending.mutex);
}

static bool is_timer_late(const cnk_event_loop *loop) {
    return loop->heap_count > 0 && loop->heap[0]->at_ns < loop->armed_ns;
}

/* The turn of this message also takes the deferred messages and the job. */
static void on_resume(chronik_post *post) {
    cnk_event_loop *loop = CNK_CONTAINER(post, cnk_event_loop, lending.resume_post);
    loop->lending.is_resuming = false;
    timer_arm(loop);
}

/* No loan begins while a message or a borrower's work waits. So each sender's order is kept. */
bool cnk_event_loop_borrow(const chronik_loop *handle, chronik_post *post) {
    cnk_event_loop *loop = handle->ops == &loop_ops ? handle->self : NULL;
    if (!loop || !is_offered(loop) || pthread_mutex_trylock(&loop->lending.mutex) != 0) return false;
    if (atomic_load(&loop->posted) || !is_offered(loop) || loop->lending.is_resuming) {
        pthread_mutex_unlock(&loop->lending.mutex);
        return false;
    }

    CNK_DEFER_CANCEL();
    loop->lending.is_borrowed = true;
    post->run(post);
    loop->lending.is_borrowed = false;

    /* The message follows the unlock, or the loop would wake up only to wait for the mutex. */
    const bool has_left_work = loop->deferred || loop->jobs.next || is_timer_late(loop);
    loop->lending.is_resuming = has_left_work;
    if (has_left_work) atomic_fetch_add(&loop->posters, 1);
    pthread_mutex_unlock(&loop->lending.mutex);
    if (!has_left_work) return true;

    loop_post(loop, &loop->lending.resume_post);
    atomic_fetch_sub(&loop->posters, 1);
    return true;
}

/* A watch cannot be changed later, since its descriptor may be closed by then. So a borrower wakes the loop's thread, and waits until that
 * has left libevent. This is rare. */
static void await_withdrawal(cnk_event_loop *loop) {
    if (!loop->lending.is_borrowed || !is_offered(loop)) return;

    cnk_wakeup_send(&loop->wake);
    while (is_offered(loop)) nanosleep(&(struct timespec){0, WITHDRAWAL_PAUSE_NS}, NULL);
}

/* ---- inline jobs ------------------------------------------------------------------------------------------------ */

static void backoff_note(backoff *b, bool succeeded) {
    if (succeeded)
        b->penalty /= 2;
    else
        b->skips = b->penalty = b->penalty == 0 ? 1 : b->penalty < SKIPS_MAX ? b->penalty * 2 : SKIPS_MAX;
}

/* Returns true if this try is left out, and counts it. */
static bool backoff_skip(backoff *b) {
    if (b->skips == 0) return false;
    b->skips--;
    return true;
}

static void job_to_lane(const chronik_io *io, chronik_job *job) {
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_WAL, job);
}

void cnk_event_loop_submit(const chronik_loop *handle, const chronik_io *io, chronik_job *job) {
    cnk_event_loop *loop = handle->ops == &loop_ops ? handle->self : NULL;
    if (!loop || !loop->jobs.accepts || loop->jobs.standing_in || backoff_skip(&loop->jobs.inlining)) {
        job_to_lane(io, job);
    } else {
        CNK_ASSERT(!loop->jobs.next && !job->done);
        loop->jobs.io = io;
        loop->jobs.next = job;
    }
}

/* At the end of a turn. If the loop has other work, the job goes to its lane after all. */
static bool job_is_next(cnk_event_loop *loop) {
    const bool idle = !loop->deferred && !atomic_load(&loop->posted) && !loop->stopping;
    if (idle && loop->jobs.accepts && loop->jobs.inlining.skips == 0) return true;
    job_to_lane(loop->jobs.io, loop->jobs.next);
    loop->jobs.next = NULL;
    return false;
}

/* One of the messages is the job's own report. Any other one has waited for the job. */
static void job_judge(cnk_event_loop *loop, size_t messages) {
    loop->jobs.judging = false;
    backoff_note(&loop->jobs.inlining, !loop->jobs.hindered && messages <= 1);
    loop->jobs.quick_turns = loop->jobs.inlining.penalty == 0 ? QUICK_TURNS : 0;
}

/* A caller that has just been answered often calls again at once. Returns true if a message has come. */
static bool spin(cnk_event_loop *loop) {
    const uint64_t until_ns = loop->jobs.spin_until_ns;
    bool has_message = false;

    offer(loop);
    while (!has_message && cnk_posix_now_ns() < until_ns)
        has_message = atomic_load_explicit(&loop->posted, memory_order_relaxed) != NULL;
    withdraw(loop);
    if (has_message) return true;

    loop->jobs.spin_until_ns = 0;
    backoff_note(&loop->jobs.spinning, false);
    return false;
}

/* Between cnk_standin_leave and cnk_standin_return the loop may be the stand-in's, so only locals are used there. */
static void job_run(cnk_event_loop *loop) {
    cnk_standin *standin = loop->jobs.standin;
    const chronik_io *io = loop->jobs.io;
    chronik_job *job = loop->jobs.next;
    loop->jobs.next = NULL;
    if (loop->jobs.spin_until_ns) backoff_note(&loop->jobs.spinning, true); /* no sleep since the last job */
    loop->jobs.spin_until_ns = 0;
    loop->jobs.quick_turns = 0;
    atomic_store(&loop->state, AWAKE); /* the job's report needs no wake-up */
    const uint64_t begin_ns = cnk_posix_now_ns();
    int64_t delay_ns;
    cnk_standin_leave(standin);
    do delay_ns = job->step(job);
    while (delay_ns == 0 && !cnk_standin_took_over(standin));
    if (delay_ns != CHRONIK_JOB_DONE) job_to_lane(io, job);
    const bool took_over = cnk_standin_return(standin);
    const uint64_t end_ns = cnk_posix_now_ns();
    loop->jobs.hindered = delay_ns != CHRONIK_JOB_DONE || end_ns - begin_ns > INLINE_SLOW_NS;
    if (!loop->jobs.hindered && !backoff_skip(&loop->jobs.spinning)) loop->jobs.spin_until_ns = end_ns + SPIN_NS;
    loop->jobs.judging = true;
    if (took_over)
        job_judge(loop, 0); /* its turns have dealt with the messages */
    else if (loop->jobs.inlining.penalty > 0 || ++loop->jobs.count % INLINE_POLL_EVERY == 0)
        turn_again(loop);
    else
        turn_finish(loop);
}

static void stand_in(void *arg) {
    cnk_event_loop *loop = arg;
    loop->jobs.standing_in = true;
    turn_again(loop);
    run_base(loop);
    loop->jobs.standing_in = false;
}

static void recall(void *arg) { loop_post(arg, &((cnk_event_loop *)arg)->jobs.recall_post); }

/* A stop may have ended the stand-in's run first. */
static void on_recall(chronik_post *post) {
    cnk_event_loop *loop = CNK_CONTAINER(post, cnk_event_loop, jobs.recall_post);
    if (loop->jobs.standing_in) event_base_loopbreak(loop->base);
}

void cnk_event_loop_run_with_jobs(cnk_event_loop *loop) {
    loop->stopping = false;
    loop->jobs.recall_post.run = on_recall;
    loop->jobs.standin = cnk_standin_new(stand_in, recall, loop);
    loop->jobs.accepts = loop->jobs.standin != NULL;
    while (!loop->stopping)
        if (!is_offered(loop) && loop->jobs.next)
            job_run(loop);
        else
            run_base(loop);
    loop->jobs.accepts = false;
    cnk_standin_free(loop->jobs.standin);
}

void cnk_event_loop_refuse_jobs(cnk_event_loop *loop) { loop->jobs.accepts = false; }

/* ---- time ------------------------------------------------------------------------------------------------------- */

static uint64_t loop_now_ns(void *self) {
    (void)self;
    return cnk_posix_now_ns();
}

static int64_t loop_wall_ms(void *self) {
    (void)self;
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void heap_put(cnk_event_loop *loop, size_t place, chronik_timer *timer) {
    loop->heap[place] = timer;
    timer->place = place;
}

static void heap_up(cnk_event_loop *loop, size_t place) {
    chronik_timer *timer = loop->heap[place];
    while (place > 0 && loop->heap[(place - 1) / 2]->at_ns > timer->at_ns) {
        heap_put(loop, place, loop->heap[(place - 1) / 2]);
        place = (place - 1) / 2;
    }
    heap_put(loop, place, timer);
}

static void heap_down(cnk_event_loop *loop, size_t place) {
    chronik_timer *timer = loop->heap[place];
    for (;;) {
        size_t child = 2 * place + 1;
        if (child >= loop->heap_count) break;
        if (child + 1 < loop->heap_count && loop->heap[child + 1]->at_ns < loop->heap[child]->at_ns) child++;
        if (loop->heap[child]->at_ns >= timer->at_ns) break;
        heap_put(loop, place, loop->heap[child]);
        place = child;
    }
    heap_put(loop, place, timer);
}

static void heap_remove(cnk_event_loop *loop, chronik_timer *timer) {
    size_t place = timer->place;
    if (place == NO_PLACE) return;
    timer->place = NO_PLACE;
    chronik_timer *last = loop->heap[--loop->heap_count];
    if (last == timer) return;
    heap_put(loop, place, last);
    heap_up(loop, place);
    heap_down(loop, last->place);
}

/* Sees to it that timer_event fires no later than the first deadline. */
static void timer_arm(cnk_event_loop *loop) {
    if (!is_timer_late(loop) || loop->lending.is_borrowed) return;
    uint64_t at_ns = loop->heap[0]->at_ns, now = cnk_posix_now_ns();
    uint64_t wait_us = at_ns > now ? (at_ns - now + 999) / 1000 : 0;
    struct timeval wait = {(time_t)(wait_us / 1000000), (suseconds_t)(wait_us % 1000000)};
    if (event_add(&loop->timer_event, &wait) == 0)
        loop->armed_ns = at_ns;
    else
        cnk_wakeup_send(&loop->wake); /* no memory: tried again in the next turn, which comes at once */
}

static void on_timer(evutil_socket_t fd, short what, void *arg) {
    (void)fd;
    (void)what;
    cnk_event_loop *loop = arg;
    turn_begin(loop);
    loop->armed_ns = UINT64_MAX;
    loop->firing_ns = cnk_posix_now_ns();
    while (loop->heap_count > 0 && loop->heap[0]->at_ns <= loop->firing_ns) {
        chronik_timer *timer = loop->heap[0];
        heap_remove(loop, timer);
        timer->fire(timer->arg); /* may free it */
    }
    loop->firing_ns = 0;
    timer_arm(loop);
}

static int loop_timer_new(void *self, void (*fire)(void *arg), void *arg, chronik_timer **ret_timer) {
    cnk_event_loop *loop = self;
    /* Room for every timer in the heap, so that timer_set cannot fail. */
    void *heap = loop->heap;
    int rc = cnk_array_reserve(&heap, &loop->heap_capacity, loop->timer_count + 1, sizeof *loop->heap);
    loop->heap = heap;
    if (rc < 0) return rc;
    chronik_timer *timer = cnk_malloc(sizeof *timer);
    if (!timer) return CHRONIK_ENOMEM;
    *timer = (chronik_timer){.at_ns = UINT64_MAX, .place = NO_PLACE, .fire = fire, .arg = arg};
    loop->timer_count++;
    *ret_timer = timer;
    return 0;
}

static void loop_timer_set(void *self, chronik_timer *timer, uint64_t at_ns) {
    cnk_event_loop *loop = self;
    if (at_ns == UINT64_MAX) {
        heap_remove(loop, timer);
        if (loop->heap_count == 0 && loop->armed_ns != UINT64_MAX && !loop->lending.is_borrowed) {
            event_del(&loop->timer_event);
            loop->armed_ns = UINT64_MAX;
        }
        return;
    }
    /* One that is set to the past while timers fire waits for the next turn, or it would fire for ever. */
    timer->at_ns = at_ns > loop->firing_ns ? at_ns : loop->firing_ns + 1;
    if (timer->place == NO_PLACE) {
        heap_put(loop, loop->heap_count, timer);
        loop->heap_count++;
    }
    heap_up(loop, timer->place);
    heap_down(loop, timer->place);
    if (loop->firing_ns == 0) timer_arm(loop);
}

static void loop_timer_free(void *self, chronik_timer *timer) {
    cnk_event_loop *loop = self;
    if (!timer) return;
    loop_timer_set(self, timer, UINT64_MAX);
    loop->timer_count--;
    cnk_free(timer);
}

/* ---- descriptors ------------------------------------------------------------------------------------------------ */

static int loop_watch_new(void *self, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                          chronik_watch **ret_watch) {
    cnk_event_loop *loop = self;
    chronik_watch *watch = cnk_calloc(1, sizeof *watch);
    if (!watch) return CHRONIK_ENOMEM;
    watch->loop = loop;
    watch->ready = ready;
    watch->arg = arg;
    event_assign(&watch->read, loop->base, fd, EV_READ | EV_PERSIST, on_watch, watch);
    event_assign(&watch->write, loop->base, fd, EV_WRITE | EV_PERSIST, on_watch, watch);
    *ret_watch = watch;
    return 0;
}

/* What the kernel refuses is told by the watch, after this call. The side is off then, and may be tried again. */
static void watch_side(chronik_watch *watch, struct event *side, unsigned bit, unsigned events) {
    if (!((watch->events ^ events) & bit)) return;
    await_withdrawal(watch->loop);
    bool on = events & bit;
    int rc = on ? event_add(side, NULL) : event_del(side);
    watch->events = on && rc == 0 ? watch->events | bit : watch->events & ~bit;
    if (rc != 0) event_active(side, EV_TIMEOUT, 1);
}

static void loop_watch_set(void *self, chronik_watch *watch, unsigned events) {
    (void)self;
    watch_side(watch, &watch->read, CHRONIK_WATCH_READ, events);
    watch_side(watch, &watch->write, CHRONIK_WATCH_WRITE, events);
}

static void loop_watch_free(void *self, chronik_watch *watch) {
    cnk_event_loop *loop = self;
    if (!watch) return;
    await_withdrawal(loop);
    if (loop->lending.reported == watch) loop->lending.reported = NULL;
    (void)event_del(&watch->read); /* also where only a refusal is still to be told */
    (void)event_del(&watch->write);
    cnk_free(watch);
}

static void on_watch(evutil_socket_t fd, short what, void *arg) {
    (void)fd;
    chronik_watch *watch = arg;
    cnk_event_loop *loop = watch->loop;
    loop->lending.reported = watch;
    turn_begin(loop);
    loop->jobs.hindered = true; /* counts only in the turn after an inline job */
    unsigned events = (what & EV_TIMEOUT) ? CHRONIK_WATCH_FAILED
                      : (what & EV_READ)  ? CHRONIK_WATCH_READ
                                          : CHRONIK_WATCH_WRITE;

    /* A borrower may have freed the watch, or turned this side off, since the poll. */
    if (loop->lending.reported && (events & (watch->events | CHRONIK_WATCH_FAILED)))
        watch->ready(watch->arg, events); /* may free it */
}

static const chronik_loop_ops loop_ops = {
    .size = sizeof(chronik_loop_ops),
    .now_ns = loop_now_ns,
    .wall_ms = loop_wall_ms,
    .timer_new = loop_timer_new,
    .timer_set = loop_timer_set,
    .timer_free = loop_timer_free,
    .watch_new = loop_watch_new,
    .watch_set = loop_watch_set,
    .watch_free = loop_watch_free,
    .post = loop_post,
    .defer = loop_defer,
};

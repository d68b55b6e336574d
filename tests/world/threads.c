/* POSIX threads on fibers. A fiber may be preempted before it takes a mutex, and after it has released one. */
#include <errno.h>
#include <limits.h>
#include <pthread.h>

#include "world/clocks.h"
#include "world/failures.h"
#include "world/scheduler.h"

/* Lies in a pthread_mutex_t. PTHREAD_MUTEX_INITIALIZER gives zeros. */
typedef struct mutex {
    const fiber *holder;
    unsigned depth;
    bool recursive, contended;
} mutex;

_Static_assert(sizeof(mutex) <= sizeof(pthread_mutex_t), "a mutex must fit");

/* ---- threads ---------------------------------------------------------------------------------------------------- */

int WRAP(pthread_create)(pthread_t *ret_thread, const pthread_attr_t *attributes, void *(*run)(void *), void *arg) {
    size_t stack_bytes = 0;
    if (attributes) pthread_attr_getstacksize(attributes, &stack_bytes);
    CNK_ASSERT(stack_bytes <= STACK_BYTES + STACK_BYTES / 16); /* the rest is for thread-local storage */
    if (call_fails(FALLIBLE_MEMORY, EAGAIN)) return EAGAIN;

    *ret_thread = (pthread_t)fiber_new(running->process, run, arg);
    fiber_preempt();
    return 0;
}

int WRAP(pthread_join)(pthread_t thread, void **ret_value) {
    fiber *f = (fiber *)thread;
    while (f->state != FIBER_ENDED) (void)fiber_wait(f, NEVER);

    if (ret_value) *ret_value = f->value;
    fiber_free(f);
    return 0;
}

int WRAP(pthread_detach)(pthread_t thread) {
    ((fiber *)thread)->detached = true;
    return 0;
}

pthread_t WRAP(pthread_self)(void) { return (pthread_t)running; }

int WRAP(sched_yield)(void) {
    fiber_sleep(draw_delay(10 * MICROSECOND));
    return 0;
}

int WRAP(pthread_once)(pthread_once_t *once, void (*run)(void)) {
    running->global_locks++;
    const int rc = pthread_once(once, run);
    running->global_locks--;
    return rc;
}

/* ---- mutexes ---------------------------------------------------------------------------------------------------- */

int WRAP(pthread_mutex_init)(mutex *m, const pthread_mutexattr_t *attributes) {
    int type = PTHREAD_MUTEX_DEFAULT;
    if (attributes) pthread_mutexattr_gettype(attributes, &type);

    *m = (mutex){.recursive = type == PTHREAD_MUTEX_RECURSIVE};
    return 0;
}

int WRAP(pthread_mutex_destroy)(mutex *m) {
    if (m->holder) halt("a locked mutex is destroyed");
    return 0;
}

int WRAP(pthread_mutex_trylock)(mutex *m) {
    if (m->holder && !(m->holder == running && m->recursive)) return EBUSY;

    m->holder = running;
    m->depth++;
    running->global_locks += is_global(m);
    return 0;
}

int WRAP(pthread_mutex_lock)(mutex *m) {
    fiber_preempt();

    while (WRAP(pthread_mutex_trylock)(m) != 0) {
        if (m->holder == running) halt("a thread locks a mutex twice");
        m->contended = true;
        (void)fiber_wait(m, NEVER);
    }
    return 0;
}

static void release(mutex *m) {
    if (m->holder != running) halt("a thread unlocks a mutex that it does not hold");

    running->global_locks -= is_global(m);
    if (--m->depth > 0) return;

    if (m->contended) fibers_wake(m, INT_MAX);
    m->holder = NULL;
    m->contended = false;
}

int WRAP(pthread_mutex_unlock)(mutex *m) {
    release(m);
    fiber_preempt();
    return 0;
}

/* ---- conditions: a pthread_cond_t holds only the id of its clock -------------------------------------------------- */

int WRAP(pthread_cond_init)(clockid_t *condition, const pthread_condattr_t *attributes) {
    *condition = CLOCK_REALTIME;
    return attributes ? pthread_condattr_getclock(attributes, condition) : 0;
}

int WRAP(pthread_cond_timedwait)(clockid_t *condition, mutex *m, const struct timespec *until) {
    release(m);
    const bool woken = fiber_wait(condition, until ? clock_deadline(*condition, until) : NEVER);
    WRAP(pthread_mutex_lock)(m);
    return woken ? 0 : ETIMEDOUT;
}

int WRAP(pthread_cond_wait)(clockid_t *condition, mutex *m) { return WRAP(pthread_cond_timedwait)(condition, m, NULL); }

int WRAP(pthread_cond_signal)(clockid_t *condition) {
    fibers_wake(condition, 1);
    return 0;
}

int WRAP(pthread_cond_broadcast)(clockid_t *condition) {
    fibers_wake(condition, INT_MAX);
    return 0;
}

/* The points of preemption: before a loop takes its first mutex, and after it has released its last one.
 * The linker puts these functions into each simulation. */
#include <assert.h>
#include <pthread.h>

#include "sim/preempt.h"

static unsigned held; /* by all fibers */

/* NOLINTBEGIN: the linker chooses these names */
int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex);
int __real_pthread_mutex_trylock(pthread_mutex_t *mutex), __wrap_pthread_mutex_trylock(pthread_mutex_t *mutex);
int __real_pthread_mutex_unlock(pthread_mutex_t *mutex), __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex);

int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex) {
    if (held == 0) sim_preempt_point();
    held++;
    const int rc = __real_pthread_mutex_trylock(mutex);
    assert(rc == 0); /* there is one real thread, so it would wait for ever */
    return rc;
}

int __wrap_pthread_mutex_trylock(pthread_mutex_t *mutex) {
    const int rc = __real_pthread_mutex_trylock(mutex);
    held += rc == 0;
    return rc;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex) {
    const int rc = __real_pthread_mutex_unlock(mutex);
    if (--held == 0) sim_preempt_point();
    return rc;
}
/* NOLINTEND */

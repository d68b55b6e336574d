/* A condition variable that costs one system call for the sleeper and one for the waker. Any thread.
 *
 * A pthread condition that is signalled under its mutex wakes a thread that finds the mutex taken. glibc also makes a system call
 * when the woken thread unlocks. Each function here is called with the mutex held that guards the condition. */
#ifndef CNK_IO_BELL_H
#define CNK_IO_BELL_H

#include <pthread.h>
#include <stdint.h>

typedef struct cnk_bell {
    _Atomic uint32_t rings;   /* Linux: the futex */
    unsigned waiting, woken;  /* Linux: threads in cnk_bell_wait, and how many of them are about to return */
    pthread_cond_t condition; /* other systems */
} cnk_bell;

/* Initializes the bell, and needs no mutex. Returns 0 or an errno. */
int cnk_bell_init(cnk_bell *bell);
/* Destroys a bell on which no thread waits. It needs no mutex. */
void cnk_bell_free(cnk_bell *bell);

/* Releases the mutex, sleeps, and takes the mutex again. It may return early. `until_ns` is on the monotonic clock; UINT64_MAX: no end. */
void cnk_bell_wait(cnk_bell *bell, pthread_mutex_t *mutex, uint64_t until_ns);

/* Wakes one waiting thread, if there is one. */
void cnk_bell_ring(cnk_bell *bell);
/* Releases the mutex, and wakes one waiting thread. The next holder of the mutex may free the bell. */
void cnk_bell_ring_and_unlock(cnk_bell *bell, pthread_mutex_t *mutex);
/* Wakes all waiting threads. */
void cnk_bell_ring_all(cnk_bell *bell);

#endif

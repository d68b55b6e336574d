/* Keeps pthread_cancel from ending a host's thread inside the library, where it would leave locks held and work half done. */
#ifndef CNK_BASE_CANCEL_H
#define CNK_BASE_CANCEL_H

#include <errno.h>
#include <pthread.h>

/* Turns cancellation off until the enclosing block is left, by any way. A request stays pending for the host's next cancellation
 * point. A function needs this if a host's thread may reach it, and it waits on a condition, sleeps, or uses a descriptor. */
#define CNK_DEFER_CANCEL()                                                                                             \
    const int cancel_state __attribute__((cleanup(cnk_cancel_restore), unused)) = cnk_cancel_disable()

/* Turns the calling thread's cancellation off, and returns the previous state. */
static inline int cnk_cancel_disable(void) {
    int before;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    return before;
}

/* Restores the state that cnk_cancel_disable returned, and preserves errno. */
static inline void cnk_cancel_restore(const int *state) {
    const int saved_errno = errno;
    int before;
    (void)pthread_setcancelstate(*state, &before);
    errno = saved_errno;
}

#endif

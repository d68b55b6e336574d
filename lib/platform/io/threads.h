/* Starts the library's threads, and tells them from the host's. Any thread. */
#ifndef CNK_IO_THREADS_H
#define CNK_IO_THREADS_H

#include <pthread.h>
#include <stdbool.h>

#include <chronik/error.h>

enum { CNK_LOOP_STACK_BYTES = 8 << 20 }; /* for a thread that runs an event loop */

/* Starts a thread with all signals blocked: they are the host's. The host's thread-local storage comes on top of
 * `stack_bytes`. Returns whether it runs. */
bool cnk_thread_start(pthread_t *ret_thread, size_t stack_bytes, void *(*run)(void *arg), void *arg);
/* Explains that a needed thread did not start, and returns EAGAIN. */
int cnk_thread_refusal(chronik_error *err);

/* Returns true if all other threads are the library's, so that the host can do nothing while this one waits. Returns false if the
 * system does not tell. */
bool cnk_thread_is_alone(void);

#endif

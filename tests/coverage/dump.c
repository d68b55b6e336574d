/* Part of chronikd in the coverage build. On SIGUSR2 it writes its counters, and then dies of SIGKILL.
 * A thread waits for the signal, because writing the counters allocates memory. */
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

void __gcov_dump(void); /* NOLINT: libgcov's name */

static sigset_t awaited;
static pthread_mutex_t counters = PTHREAD_MUTEX_INITIALIZER;

/* An exit writes them too, and two threads at once would corrupt the files. */
static void take_counters(void) { pthread_mutex_lock(&counters); }

static void *dump_and_die(void *arg) {
    int number;
    sigwait(&awaited, &number);
    take_counters();
    __gcov_dump();
    raise(SIGKILL);
    return arg;
}

__attribute__((constructor)) static void start_thread(void) {
    sigset_t all, before;
    sigfillset(&all);
    sigemptyset(&awaited);
    sigaddset(&awaited, SIGUSR2);
    pthread_sigmask(SIG_BLOCK, &awaited, NULL);

    pthread_t thread;
    pthread_sigmask(SIG_BLOCK, &all, &before);
    if (atexit(take_counters) || pthread_create(&thread, NULL, dump_and_die, NULL)) abort();
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

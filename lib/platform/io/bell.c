/* See bell.h. On Linux a bell is a futex that counts its rings, so a ring between the unlock and the sleep is not lost. */
#include "platform/io/bell.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <time.h>
#ifdef __linux__
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>
#endif

#include "platform/base/cancel.h"
#include "platform/base/port.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"

static struct timespec timespec_of(uint64_t ns) {
    return (struct timespec){(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
}

#ifdef CNK_LINUX
int cnk_bell_init(cnk_bell *bell) {
    atomic_init(&bell->rings, 0);
    bell->waiting = bell->woken = 0;
    return 0;
}

void cnk_bell_free(cnk_bell *bell) { (void)bell; }

void cnk_bell_wait(cnk_bell *bell, pthread_mutex_t *mutex, uint64_t until_ns) {
    const bool ends = until_ns != UINT64_MAX;
    const uint64_t now = ends ? cnk_posix_now_ns() : 0;
    const struct timespec left = timespec_of(until_ns > now ? until_ns - now : 0);
    const uint32_t rings = atomic_load_explicit(&bell->rings, memory_order_relaxed);
    bell->waiting++;
    pthread_mutex_unlock(mutex);
    (void)syscall(SYS_futex, &bell->rings, FUTEX_WAIT_PRIVATE, rings, ends ? &left : NULL, NULL, 0);
    pthread_mutex_lock(mutex);
    bell->waiting--;
    if (bell->woken > 0) bell->woken--;
}

/* Returns false if every waiting thread is about to return anyway. */
static bool count_ring(cnk_bell *bell) {
    if (bell->woken == bell->waiting) return false;
    bell->woken++;
    atomic_fetch_add_explicit(&bell->rings, 1, memory_order_relaxed);
    return true;
}

/* The kernel only compares the address. If the bell has been freed, the next futex there has a spurious wake-up, which all allow for. */
static void wake(_Atomic uint32_t *rings, int threads) {
    (void)syscall(SYS_futex, rings, FUTEX_WAKE_PRIVATE, threads, NULL, NULL, 0);
}

void cnk_bell_ring(cnk_bell *bell) {
    if (count_ring(bell)) wake(&bell->rings, 1);
}

void cnk_bell_ring_and_unlock(cnk_bell *bell, pthread_mutex_t *mutex) {
    _Atomic uint32_t *rings = count_ring(bell) ? &bell->rings : NULL;
    pthread_mutex_unlock(mutex);
    if (rings) wake(rings, 1);
}

void cnk_bell_ring_all(cnk_bell *bell) {
    if (count_ring(bell)) wake(&bell->rings, INT_MAX);
}
#else
int cnk_bell_init(cnk_bell *bell) { return cnk_condition_init(&bell->condition); }

void cnk_bell_free(cnk_bell *bell) { pthread_cond_destroy(&bell->condition); }

void cnk_bell_wait(cnk_bell *bell, pthread_mutex_t *mutex, uint64_t until_ns) {
    CNK_DEFER_CANCEL();
    const struct timespec until = timespec_of(until_ns);
    if (until_ns == UINT64_MAX)
        pthread_cond_wait(&bell->condition, mutex);
    else
        (void)cnk_condition_wait(&bell->condition, mutex, &until);
}

void cnk_bell_ring(cnk_bell *bell) { pthread_cond_signal(&bell->condition); }

void cnk_bell_ring_and_unlock(cnk_bell *bell, pthread_mutex_t *mutex) {
    pthread_cond_signal(&bell->condition);
    pthread_mutex_unlock(mutex);
}

void cnk_bell_ring_all(cnk_bell *bell) { pthread_cond_broadcast(&bell->condition); }
#endif

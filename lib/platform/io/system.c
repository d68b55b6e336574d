/* What systems do differently: threads' names, clocks of condition variables, wake-up descriptors, syncs. */
#include "platform/io/system.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#elif defined(__APPLE__)
#include <crt_externs.h>
#endif

#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/port.h"
#include "platform/io/descriptors.h"

/* ---- threads ---------------------------------------------------------------------------------------------------- */

void cnk_thread_name_set(const char *name) {
#ifdef __linux__
    (void)prctl(PR_SET_NAME, name, 0, 0, 0);
#elif defined(__APPLE__)
    (void)pthread_setname_np(name);
#else
    (void)name;
#endif
}

#ifdef CNK_LINUX
int cnk_condition_init(pthread_cond_t *condition) {
    pthread_condattr_t attributes;
    int rc = pthread_condattr_init(&attributes);
    if (rc != 0) return rc;
    rc = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    if (rc == 0) rc = pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
    return rc;
}

int cnk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
    return pthread_cond_timedwait(condition, mutex, until);
}
#else
enum { SECOND_NS = 1000000000 };

static int64_t ns_until(const struct timespec *until) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)(until->tv_sec - now.tv_sec) * SECOND_NS + (until->tv_nsec - now.tv_nsec);
}

int cnk_condition_init(pthread_cond_t *condition) { return pthread_cond_init(condition, NULL); }

/* The condition goes by the wall clock. If that leaps forward, the early return counts as a spurious wake-up. */
int cnk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
    const int64_t left_ns = ns_until(until);
    if (left_ns <= 0) return ETIMEDOUT;
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    const int64_t ns = wall.tv_nsec + left_ns;
    wall.tv_sec += ns / SECOND_NS;
    wall.tv_nsec = ns % SECOND_NS;
    const int rc = pthread_cond_timedwait(condition, mutex, &wall);
    return rc == ETIMEDOUT && ns_until(until) > 0 ? 0 : rc;
}
#endif

/* ---- wake-ups --------------------------------------------------------------------------------------------------- */

int cnk_wakeup_open(cnk_wakeup *wakeup) {
    CNK_DEFER_CANCEL();
#ifdef CNK_LINUX
    wakeup->read = wakeup->write = cnk_descriptors_raise(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    return wakeup->read < 0 ? -1 : 0;
#else
    int ends[2];
    if (pipe(ends) != 0) return -1;
    for (int i = 0; i < 2; i++) ends[i] = cnk_descriptors_raise(ends[i]);
    *wakeup = (cnk_wakeup){ends[0], ends[1]};
    for (int i = 0; i < 2; i++)
        if (fcntl(ends[i], F_SETFD, FD_CLOEXEC) != 0 || fcntl(ends[i], F_SETFL, O_NONBLOCK) != 0) return -1;
    return 0;
#endif
}

/* A host's thread may hold a lock here, so it must not be canceled. A bare system call is no cancellation point, and costs a loop
 * less than write does. ThreadSanitizer would not see it. */
#if defined(CNK_LINUX) && !defined(__SANITIZE_THREAD__)
static ssize_t wakeup_write(int fd, const void *bytes, size_t len) { return syscall(SYS_write, (long)fd, bytes, len); }
static ssize_t wakeup_read(int fd, void *bytes, size_t len) { return syscall(SYS_read, (long)fd, bytes, len); }
#else
static ssize_t wakeup_write(int fd, const void *bytes, size_t len) {
    CNK_DEFER_CANCEL();
    return write(fd, bytes, len);
}

static ssize_t wakeup_read(int fd, void *bytes, size_t len) {
    CNK_DEFER_CANCEL();
    return read(fd, bytes, len);
}
#endif

void cnk_wakeup_send(const cnk_wakeup *wakeup) {
    uint64_t one = 1;
    ssize_t n;
    do n = wakeup_write(wakeup->write, &one, sizeof one);
    while (n < 0 && errno == EINTR);
    CNK_ASSERT(n > 0 || errno == EAGAIN); /* EAGAIN: full, so readable; all else is a descriptor that is not ours */
}

void cnk_wakeup_take(const cnk_wakeup *wakeup) {
    uint64_t room[8];
    ssize_t n;
    do n = wakeup_read(wakeup->read, room, sizeof room);
    while (n == (ssize_t)sizeof room || (n < 0 && errno == EINTR)); /* a pipe keeps the bytes of every send */
}

void cnk_wakeup_close(cnk_wakeup *wakeup) {
    CNK_DEFER_CANCEL();
    if (wakeup->read >= 0) close(wakeup->read);
    if (wakeup->write >= 0 && wakeup->write != wakeup->read) close(wakeup->write);
    *wakeup = (cnk_wakeup)CNK_WAKEUP_INIT;
}

/* ---- files, variables, time ------------------------------------------------------------------------------------- */

int cnk_fsync(int fd) {
#ifdef F_FULLFSYNC
    return fcntl(fd, F_FULLFSYNC); /* fsync on macOS leaves the data in the device's volatile cache */
#else
    return fsync(fd);
#endif
}

char **cnk_environment(void) {
#ifdef __APPLE__
    return *_NSGetEnviron(); /* only programs have `environ` there, not shared libraries */
#else
    return environ;
#endif
}

int64_t cnk_wall_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

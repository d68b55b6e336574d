/* What systems do differently: threads' names, clocks of condition variables, wake-up descriptors. */
#include "io/system.h"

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
#endif

#include "base/assert.h"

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

int cnk_condition_init(pthread_cond_t *condition) {
    pthread_condattr_t attributes;
    int rc = pthread_condattr_init(&attributes);
    if (rc != 0) return rc;
    rc = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    if (rc == 0) rc = pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
    return rc;
}

/* ---- wake-ups --------------------------------------------------------------------------------------------------- */

int cnk_wakeup_open(cnk_wakeup *wakeup) {
#ifdef __linux__
    wakeup->read = wakeup->write = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return wakeup->read < 0 ? -1 : 0;
#else
    int ends[2];
    if (pipe(ends) != 0) return -1;
    *wakeup = (cnk_wakeup){ends[0], ends[1]};
    for (int i = 0; i < 2; i++)
        if (fcntl(ends[i], F_SETFD, FD_CLOEXEC) != 0 || fcntl(ends[i], F_SETFL, O_NONBLOCK) != 0) return -1;
    return 0;
#endif
}

void cnk_wakeup_send(const cnk_wakeup *wakeup) {
    uint64_t one = 1;
    ssize_t n;
    do n = write(wakeup->write, &one, sizeof one);
    while (n < 0 && errno == EINTR);
    CNK_ASSERT(n > 0 || errno == EAGAIN); /* EAGAIN: full, so readable; all else is a descriptor that is not ours */
}

void cnk_wakeup_take(const cnk_wakeup *wakeup) {
    uint64_t room[8];
    while (read(wakeup->read, room, sizeof room) < 0 && errno == EINTR)
        ;
}

void cnk_wakeup_close(cnk_wakeup *wakeup) {
    if (wakeup->read >= 0) close(wakeup->read);
    if (wakeup->write >= 0 && wakeup->write != wakeup->read) close(wakeup->write);
    *wakeup = (cnk_wakeup)CNK_WAKEUP_INIT;
}

int64_t cnk_wall_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Preloaded into chronikd by tests/bench/steady. Prints the CPU time of each long turn of an event loop. Linux only. */
#include <stdio.h>
#include <sys/epoll.h>
#include <time.h>

enum { TOLD_FROM_US = 200 };

static long long cpu_us(void) {
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * 1000000LL + t.tv_nsec / 1000;
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout) {
    static _Thread_local long long began_us;
    const long long us = cpu_us() - began_us;
    if (us >= TOLD_FROM_US) fprintf(stderr, "turn %lld\n", us);
    const int count = epoll_pwait(epfd, events, maxevents, timeout, NULL);
    began_us = cpu_us();
    return count;
}

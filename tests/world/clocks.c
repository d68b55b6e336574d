/* All clocks run at one speed. A host has its own wall clock. Each process has its own monotonic one, as after a reboot. */
#include "world/clocks.h"

#include <sys/time.h>

#include "world/scheduler.h"

#define BEGIN_NS (UINT64_C(1893974400) * SECOND) /* Monday, 7 January 2030 */

enum { READING_NS = 500 }; /* so that a spin ends */

uint64_t world_wall(void) { return BEGIN_NS + world_now() + (uint64_t)running->process->host->clock_ahead_ns; }

static uint64_t clock_read(clockid_t clock) {
    time_spend(READING_NS);

    switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE: return world_wall();
    case CLOCK_BOOTTIME:
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE: return (uint64_t)((int64_t)world_now() - running->process->boot_ns);
    default: halt("there is no clock %d", (int)clock);
    }
}

uint64_t clock_deadline(clockid_t clock, const struct timespec *until) {
    const uint64_t shown_ns = clock_read(clock);
    return world_now() + (ns_of(until) > shown_ns ? ns_of(until) - shown_ns : 0);
}

int WRAP(clock_gettime)(clockid_t clock, struct timespec *ret_time) {
    *ret_time = timespec_of(clock_read(clock));
    return 0;
}

int WRAP(gettimeofday)(struct timeval *ret_time, void *zone) {
    (void)zone;
    const struct timespec t = timespec_of(clock_read(CLOCK_REALTIME));
    *ret_time = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return 0;
}

time_t WRAP(time)(time_t *ret_time) {
    const time_t seconds = timespec_of(clock_read(CLOCK_REALTIME)).tv_sec;
    if (ret_time) *ret_time = seconds;
    return seconds;
}

int WRAP(nanosleep)(const struct timespec *duration, struct timespec *ret_left) {
    (void)ret_left;
    fiber_sleep(ns_of(duration));
    return 0;
}

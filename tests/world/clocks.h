/* The clocks of the running fiber's host. */
#ifndef WORLD_CLOCKS_H
#define WORLD_CLOCKS_H

#include <time.h>

#include "world/world.h"

/* Returns the wall clock's nanoseconds since 1970. */
uint64_t world_wall(void);

/* Returns the world's time at which the clock will show `until`. */
uint64_t clock_deadline(clockid_t clock, const struct timespec *until);

static inline uint64_t ns_of(const struct timespec *t) { return (uint64_t)t->tv_sec * SECOND + (uint64_t)t->tv_nsec; }

static inline struct timespec timespec_of(uint64_t ns) {
    return (struct timespec){(time_t)(ns / SECOND), (long)(ns % SECOND)};
}

#endif

/* The pause between tries, which doubles up to a limit. The caller chooses the unit, and adds its own jitter. */
#ifndef CNK_BASE_BACKOFF_H
#define CNK_BASE_BACKOFF_H

#include <stdint.h>

/* Returns `pause` doubled so many times, or `limit` if that is less. It never overflows. */
static inline uint64_t cnk_backoff(uint64_t pause, uint64_t doublings, uint64_t limit) {
    if (pause == 0) return 0;
    return doublings < 64 && pause <= limit >> doublings ? pause << doublings : limit;
}

/* Returns the next pause, for a caller that keeps its last pause instead of a count. `last` is 0 before the first
 * pause. */
static inline uint64_t cnk_backoff_next(uint64_t last, uint64_t first, uint64_t limit) {
    return last == 0 ? first : cnk_backoff(last, 1, limit);
}

#endif

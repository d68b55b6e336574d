/* The arithmetic of a consumer group's lag, for the library and the programs. chronik-lag(7) defines it. */
#ifndef CNK_BASE_LAG_H
#define CNK_BASE_LAG_H

#include <stdint.h>

typedef struct cnk_lag {
    int64_t total;   /* offsets from the commit to the end, as in Kafka's tools */
    int64_t deleted; /* the part below the partition's start */
    int64_t skipped; /* the part of the rest that a recovery has skipped; only a read finds it */
} cnk_lag;

/* Returns the lag in a partition with the offsets from `start` up to `end`. A negative commit is none: the lag then
 * counts from the start. A commit beyond the end has no lag. */
static inline cnk_lag cnk_lag_of(int64_t commit, int64_t start, int64_t end) {
    const int64_t from = commit < 0 ? start : commit;
    if (from >= end) return (cnk_lag){0};

    return (cnk_lag){.total = end - from, .deleted = from < start ? (start < end ? start : end) - from : 0};
}

/* Returns the part of a lag that a consumer can still read. */
static inline int64_t cnk_lag_readable(cnk_lag lag) { return lag.total - lag.deleted - lag.skipped; }

/* Returns the sum of two lags. */
static inline cnk_lag cnk_lag_sum(cnk_lag a, cnk_lag b) {
    return (cnk_lag){a.total + b.total, a.deleted + b.deleted, a.skipped + b.skipped};
}

#endif

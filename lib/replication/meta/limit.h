/* The limits by which stored data expires, and the broker's verdict on one (housekeeping/grace.h). */
#ifndef CNK_META_LIMIT_H
#define CNK_META_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

/* Each value is in milliseconds, except BYTES. A negative value deletes nothing. HOLDS records store these numbers. */
typedef enum cnk_limit {
    CNK_LIMIT_AGE,        /* retention.ms */
    CNK_LIMIT_BYTES,      /* retention.bytes */
    CNK_LIMIT_LAG,        /* min.compaction.lag.ms */
    CNK_LIMIT_TOMBSTONES, /* delete.retention.ms */
    CNK_TOPIC_LIMITS,
    CNK_LIMIT_OFFSETS = CNK_TOPIC_LIMITS, /* offsets.retention.minutes */
    CNK_LIMIT_PRODUCERS,                  /* producer.id.expiration.ms */
    CNK_LIMIT_TXN_IDS,                    /* transactional.id.expiration.ms */
    CNK_LIMIT_DELETED,                    /* 0: a deleted topic has a deadline of its own */
    CNK_LIMIT_BACKUPS,                    /* object.store.backup.keep.ms */
    CNK_LIMITS
} cnk_limit;

/* Why a limit waits. HOLDS records store these numbers. */
typedef enum cnk_hold_cause {
    CNK_HOLD_NONE,
    CNK_HOLD_CHANGE, /* of options at run time, which did not name this limit */
    CNK_HOLD_START,
    CNK_HOLD_RESTORE,
    CNK_HOLD_PROMOTION,
    CNK_HOLD_UPGRADE,
    CNK_HOLD_CLOCK, /* only in a verdict */
    CNK_HOLD_CAUSES
} cnk_hold_cause;

typedef struct cnk_limit_verdict {
    int64_t rule;    /* the limit once nothing waits */
    int64_t limit;   /* the limit that may delete now */
    int64_t now_ms;  /* the Unix time by which ages count; behind the clock after a jump */
    int64_t left_ms; /* of the wait */
    cnk_hold_cause cause;
} cnk_limit_verdict;

/* Returns whether `limit` deletes something that `other` keeps. */
static inline bool cnk_limit_is_stricter(int64_t limit, int64_t other) {
    return limit >= 0 && (other < 0 || limit < other);
}

/* Returns the limit that keeps more. */
static inline int64_t cnk_limit_laxer(int64_t a, int64_t b) { return cnk_limit_is_stricter(a, b) ? b : a; }

/* Returns the Unix time at which data has the age `limit`, or -1 if none can be so old. */
static inline int64_t cnk_limit_cutoff_ms(int64_t limit, int64_t now_ms) {
    return limit >= 0 && now_ms >= limit ? now_ms - limit : -1;
}

#endif

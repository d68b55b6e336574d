/* Tells which producer ids were given out before the last recovery. Their transactions may have lost records, so
 * coordinators fence them.
 *
 * A recovery lets the next producer id leap beyond a multiple of CNK_META_PRODUCER_LEAP, and sets the bit CNK_META_PRODUCER_MARK in it.
 * So the counter itself is the record of the fence. The leaps of earlier releases have no mark, and fence nobody after an upgrade.
 * Any thread. */
#ifndef CNK_META_PRODUCER_FLOOR_H
#define CNK_META_PRODUCER_FLOOR_H

#include "replication/meta/meta.h"

#define CNK_META_PRODUCER_MARK (INT64_C(1) << 39)

/* Returns the next id after a recovery within a cluster. */
static inline int64_t cnk_meta_producer_leap(int64_t next) {
    return (int64_t)((uint64_t)next + CNK_META_PRODUCER_LEAP) | CNK_META_PRODUCER_MARK;
}

/* Returns the next id of a directory that was restored from a backup. `restored` is the least id after that restore, or
 * 0. */
static inline int64_t cnk_meta_producer_next(int64_t next, int64_t restored) {
    return next < restored ? restored | CNK_META_PRODUCER_MARK : next;
}

/* Returns the id below which all ids are older than the last recovery, or 0 if none is fenced. */
static inline int64_t cnk_meta_producer_floor(int64_t next) {
    return next & CNK_META_PRODUCER_MARK ? next - next % CNK_META_PRODUCER_LEAP : 0;
}

#endif

/* The pace: one rate for the background work on the log's disk, set by the time that commits take. In a library's log, nothing waits.
 * Any thread. */
#ifndef CNK_WAL_PACE_H
#define CNK_WAL_PACE_H

#include "storage/wal/wal.h"

/* The kinds that are at work get equal shares of the rate. */
typedef enum cnk_work {
    CNK_WORK_CONVERT,
    CNK_WORK_KEEP_UP, /* the conversion of a file that cannot stay: its share follows the speed of the log */
    CNK_WORK_REWRITE,
    CNK_WORK_TAKE,
    CNK_WORK_SEND,
    CNK_WORK_UPLOAD,
    CNK_WORK_READ, /* consumers' reads beside another one */
    CNK_WORK_SCAN, /* SQL and views */
    CNK_WORK_COUNT
} cnk_work;

/* Returns how many bytes to read or write at once, since a commit may have to wait for them: `bytes_max`, or a smaller
 * multiple of 4096. */
size_t cnk_wal_pace_step(cnk_wal *wal, cnk_work work, size_t bytes_max);
/* Counts bytes that were read or written. Returns the nanoseconds to wait before the next ones. */
uint64_t cnk_wal_pace_pay(cnk_wal *wal, cnk_work work, uint64_t bytes);
/* Counts the bytes only if they need no wait. Returns false otherwise, and without a pace. */
bool cnk_wal_pace_try(cnk_wal *wal, cnk_work work, uint64_t bytes);
/* Reports work that cannot wait, so that the commits beside it do not pass for those of a quiet disk. */
void cnk_wal_pace_bypass(cnk_wal *wal);
/* Returns the current rate in bytes per second, or 0 if there is no pace. */
uint64_t cnk_wal_pace_rate(cnk_wal *wal);

/* Measures producers for one user. It belongs to that user's thread, and begins zeroed. */
typedef struct cnk_wal_gauge {
    uint64_t at_ns, bytes; /* the last measurement, and the log's payload until then */
} cnk_wal_gauge;

/* Returns true if producers have written more than `bytes_per_s` since the last measurement, which must lie before `now_ns`.
 * It also works in a library's log. */
bool cnk_wal_pace_measure_busy(cnk_wal *wal, cnk_wal_gauge *gauge, uint64_t now_ns, uint64_t bytes_per_s);

#endif

/* The calls of chronik/log.h without their events, which a higher module makes. Any thread. */
#ifndef CNK_LOG_PUBLIC_H
#define CNK_LOG_PUBLIC_H

#include <chronik/log.h>

#include "storage/wal/waits.h"

typedef struct cnk_log_batches {
    uint8_t *data; /* whole batches, side by side; the caller's, for cnk_free. NULL: none */
    size_t len;
    int64_t offset;     /* the offset that was asked for, as a number */
    int64_t start, end; /* of the log */
} cnk_log_batches;

/* Reads whole batches like chronik_log_read, into memory that the caller frees. */
int cnk_log_batches_read(chronik_log *log, int64_t offset, uint32_t bytes_max, chronik_error *err,
                         cnk_log_batches *ret_batches);

/* Waits for an offset like chronik_log_wait, and ends in wait->done instead of an event. */
int cnk_log_wait_start(chronik_log *log, int64_t offset, int timeout_ms, cnk_wal_wait *wait);

#endif

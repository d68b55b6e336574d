/* Keeps consumers' reads below the disk's bandwidth cap, so that they do not stall commits. Any thread. */
#ifndef CNK_WAL_PACE_READ_H
#define CNK_WAL_PACE_READ_H

#include "storage/wal/wal.h"

/* Counts bytes that were read from the log's disk. Returns the nanoseconds to wait: 0 without a cap, or without commits. */
uint64_t cnk_wal_pace_pay_read(cnk_wal *wal, uint64_t bytes);

#endif

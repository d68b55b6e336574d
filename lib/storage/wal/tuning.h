/* An open log, with its knowledge of the producers and of the disk. Only the option `paces` uses that. */
#ifndef CNK_WAL_TUNING_H
#define CNK_WAL_TUNING_H

#include "storage/wal/cap.h"
#include "storage/wal/internal.h"
#include "storage/wal/sharing.h"

typedef struct cnk_wal_tuned {
    cnk_wal wal; /* first: cnk_wal_free frees both */
    cnk_wal_cap cap;
    cnk_wal_sharing sharing;
} cnk_wal_tuned;

static inline cnk_wal_tuned *cnk_wal_tuned_of(cnk_wal *wal) { return CNK_CONTAINER(wal, cnk_wal_tuned, wal); }

/* Counts zeros that were written to a new file. Returns the nanoseconds to wait before the next ones. */
uint64_t cnk_wal_pace_pay_zeros(cnk_wal *wal, uint64_t bytes);

#endif

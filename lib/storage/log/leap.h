/* Counts, writes and recognizes the batches that span the offsets which a recovery leaves out. leap.c has the rule. */
#ifndef CNK_LOG_LEAP_H
#define CNK_LOG_LEAP_H

#include "platform/base/offset_gap.h"
#include "storage/log/batch_reader.h"
#include "storage/log/log.h"

#define CNK_LOG_RECOVERY_TERMS (UINT32_C(1) << 14) /* a recovery leaves out at least so many terms */
#define CNK_LOG_RESTORE_BITS 20                    /* of a term; the number of the last restore stands above them */

typedef struct cnk_log_recovery {
    uint32_t term;     /* in which the log goes on. It has the recovery's number */
    uint32_t restores; /* the number of the directory's last restore from a store, or 0 */
} cnk_log_recovery;

/* Returns the number of gaps that the recovery owes a log whose last entry has this term. */
uint32_t cnk_log_leap_count(uint32_t last_term, cnk_log_recovery recovery);
/* Appends those gaps, as entries of `entry_term`. Returns the WAL's errors. For the thread of the stream's shard. */
int cnk_log_leap(cnk_log *log, cnk_log_recovery recovery, uint32_t entry_term);
/* Returns the highest restore's number that the recoveries up to this term have used up. */
uint32_t cnk_log_leap_restores_used(uint32_t term);

/* Returns whether the header is a leap's. Compaction keeps such a batch, as the only trace of the loss. */
bool cnk_log_is_leap(const uint8_t header[CNK_BATCH_HEADER_BYTES]);
/* Returns the first offset of the reader's next batch if that is a leap, or -1. */
int64_t cnk_log_leap_first(const cnk_log_batch_reader *fetched);
/* Returns the first offset of the leap within which the reader begins, or -1. Such a position comes from lost records. */
int64_t cnk_log_leap_before(const cnk_log_batch_reader *fetched);

#endif

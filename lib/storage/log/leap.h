/* Recognizes the batch that spans the offsets which a recovery has left out. Any thread. */
#ifndef CNK_LOG_LEAP_H
#define CNK_LOG_LEAP_H

#include "storage/log/batch_reader.h"

#define CNK_LOG_LEAP (INT32_C(1) << 30)

/* Returns whether the header is a leap's. Compaction keeps such a batch, as the only trace of the loss. */
bool cnk_log_is_leap(const uint8_t header[CNK_BATCH_HEADER_BYTES]);
/* Returns the first offset of the reader's next batch if that is a leap, or -1. */
int64_t cnk_log_leap_first(const cnk_log_batch_reader *fetched);
/* Returns the first offset of the leap within which the reader begins, or -1. Such a position comes from lost records. */
int64_t cnk_log_leap_before(const cnk_log_batch_reader *fetched);

#endif

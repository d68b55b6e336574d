/* Strides: parts of a WAL file in which the small batches of many partitions are read together. */
#ifndef CNK_REQUEST_READ_STRIDE_H
#define CNK_REQUEST_READ_STRIDE_H

#include "broker/request/read_cache.h"

/* Returns how many pieces fit the read's limit. The first one always does. */
size_t cnk_stride_count_fitting(const cnk_cold_read *read, size_t *ret_bytes);
/* Returns the limit for a read of these pieces: `bytes_max`, or less if small batches go on in another stride. */
uint32_t cnk_stride_limit(const cnk_file_piece *pieces, size_t count, uint32_t bytes_max);
/* Returns how often the read has to skip other data to reach a small batch. 0: it gains nothing from company. */
uint32_t cnk_stride_skips(const cnk_cold_read *read);
/* Returns whether two reads with skips begin in the same stride. */
bool cnk_stride_is_shared(const cnk_cold_read *a, const cnk_cold_read *b);
/* Fills the ropes of a chain of reads with skips. Blocks. After any failure all ropes are empty. */
void cnk_stride_read(cnk_cold_read *chain);

#endif

/* Checks the records of a compressed batch while it is decompressed (K5). Any thread. */
#ifndef CNK_RECORD_SCAN_H
#define CNK_RECORD_SCAN_H

#include "platform/codec/codec.h"
#include "storage/record/batch.h"

typedef struct cnk_scan_options {
    uint32_t record_bytes_max;    /* max.decompressed.message.bytes */
    bool trusts;                  /* produce.trust.compressed: only the form and an old maxTimestamp are checked */
    cnk_codec_contexts *contexts; /* may be NULL */
} cnk_scan_options;

/* Completes cnk_batch_validate for a batch that `scan_later` has left unopened, and sets its `latest`. The errors are the same.
 * EAGAIN: the batch decompresses to more than `look_bytes_max`, or is likely to. Memory does not grow with the batch or its records,
 * except for snappy with far references. */
int cnk_batch_scan(cnk_batch *batch, const cnk_batch_rules *rules, const cnk_scan_options *options,
                   cnk_batch_fault *ret_fault);

#endif

/* A forwarded fetch as its leader sees it (E14). */
#ifndef CNK_REQUEST_FETCH_ROW_H
#define CNK_REQUEST_FETCH_ROW_H

#include "broker/request/forward.h"

typedef struct cnk_forward_fetch_args {
    /* asked */
    int64_t offset;
    uint32_t bytes_max;
    uint32_t min_bytes; /* fewer bytes are not sent */
    bool read_committed;
    /* answered; the batches are the payload */
    int64_t high_watermark, last_stable_offset, log_start_offset;
    int64_t compaction_reach;
    bool put_off;  /* ask again, although the partition may not change */
    bool withheld; /* there are batches, but fewer bytes than min_bytes */
    const cnk_log_aborted *aborted;
    size_t aborted_count;
} cnk_forward_fetch_args;

extern const cnk_forward_row cnk_request_fetch_row;

#endif

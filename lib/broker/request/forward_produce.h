/* Produce as a forwarded operation. The call's payload is the batch. */
#ifndef CNK_REQUEST_FORWARD_PRODUCE_H
#define CNK_REQUEST_FORWARD_PRODUCE_H

#include "broker/request/forward.h"
#include "storage/record/batch.h"

typedef struct cnk_produce_args {
    /* asked */
    cnk_text transactional_id;
    bool sequenced; /* the sending node has given the batch its producer and sequence (E10) */
    bool compares;
    int64_t expected_end;
    uint64_t key;
    uint16_t key_tag;
    uint32_t key_body;
    int32_t key_partitions;
    bool only_looks;
    /* answered */
    bool appended; /* the batch has reached the leader's log, so an error leaves its outcome open */
    int64_t base_offset, append_time_ms, start_offset, end_offset;
    int32_t duplicate_count;
    uint32_t duplicate_body;
    cnk_text why; /* the records break their schema, or cannot be checked */
    cnk_record_verdict *faults;
    size_t fault_count;
} cnk_produce_args;

extern const cnk_forward_row cnk_request_produce_row;

#endif

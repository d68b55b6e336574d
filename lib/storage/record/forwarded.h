/* The producer ids that nodes give to forwarded batches (E10). Their highest bits are a tag, by which a stored batch
 * shows that its author gave it no producer. The broker's own ids stay far below. */
#ifndef CNK_RECORD_FORWARDED_H
#define CNK_RECORD_FORWARDED_H

#include "storage/record/batch.h"

#define CNK_FORWARDED_TAG INT64_C(0x1c4b)
#define CNK_FORWARDED_ID_BITS 50

/* Returns an allocated producer id with the tag in its highest bits. */
static inline int64_t cnk_forwarded_producer_id(int64_t allocated_id) {
    return allocated_id ^ (CNK_FORWARDED_TAG << CNK_FORWARDED_ID_BITS);
}

/* Returns whether the batch's producer id has the tag. */
static inline bool cnk_batch_was_forwarded(const cnk_batch *batch) {
    return batch->producer_id >> CNK_FORWARDED_ID_BITS == CNK_FORWARDED_TAG;
}

#endif

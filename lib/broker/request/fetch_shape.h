/* The form in which Kafka's consumers get offsets without records (K16). fetch_shape.c has the steps. */
#ifndef CNK_REQUEST_FETCH_SHAPE_H
#define CNK_REQUEST_FETCH_SHAPE_H

#include "broker/request/fetch.h"

/* One partition's batches as its consumer gets them. The slices point into the want's data, and to `header`. */
typedef struct cnk_fetch_shaped {
    cnk_fetch_want *want;
    struct iovec *slices;
    size_t slice_count, slice_capacity;
    uint32_t bytes;
    int error;
    int64_t end;                            /* of the stored batches */
    uint8_t header[CNK_BATCH_HEADER_BYTES]; /* of the last batch, if its last offset has changed */
} cnk_fetch_shaped;

/* Shapes the wants that have sparse batches. Returns false if none has; otherwise cnk_fetch_shape_done follows. */
bool cnk_fetch_shape_begin(cnk_fetch_state *state);
/* Continues the fetch, in fetch.c. With `has_passed`, a want had no record, and its offset has moved on. */
void cnk_fetch_shape_done(cnk_fetch_state *state, bool has_passed);
/* Frees state->shaping, which must exist. */
void cnk_fetch_shape_free(cnk_fetch_state *state);

/* Moves a consumer's want over the partition's known gap, and remembers a later gap that the want has passed. */
void cnk_fetch_shape_skip_gap(cnk_partition *p, cnk_fetch_want *w);
/* Writes the batch that takes a reader over a gap to read.end. Returns its length, or 0 if the reader is to wait. */
uint32_t cnk_fetch_shape_ending(cnk_fetch_want *w, const cnk_log *log, uint8_t ret_batch[CNK_MARKER_BYTES]);

#endif

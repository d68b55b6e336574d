/* Finds the header `traceparent` in records. Any thread. */
#ifndef CNK_RECORD_TRACE_PARENTS_H
#define CNK_RECORD_TRACE_PARENTS_H

#include <sys/uio.h>

#include "platform/trace/trace.h"

enum {
    CNK_TRACE_PARENTS_MAX = 64,        /* that one request joins */
    CNK_TRACE_SCAN_BYTES = 2 << 20,    /* bytes of a request's batches that are searched for parents */
    CNK_TRACE_OPENED_BYTES = 256 << 10 /* bytes that are decompressed for that search */
};

/* The sampled parents that the records of one request name, each once for each part of the request. Zeroed at first. */
typedef struct cnk_trace_parents {
    size_t count, scanned_bytes, opened_bytes;
    bool any; /* a record names a parent, sampled or not */
    struct cnk_trace_found {
        cnk_trace_parent parent;
        uint32_t part;
        int64_t offset; /* of the first record that names it, as its batch says */
    } at[CNK_TRACE_PARENTS_MAX];
} cnk_trace_parents;

/* Adds the parents of the batches in `slices`, from an offset on. The batches may be damaged; the search ends there, or
 * at its limits. */
void cnk_trace_parents_find(cnk_trace_parents *found, const cnk_tracer *tracer, uint32_t part,
                            const struct iovec *slices, size_t slice_count, int64_t from_offset);

#endif

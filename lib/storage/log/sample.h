/* Keeps a sample of a partition's last offsets from falling into a gap, as a recovery or a link leaves one. Any thread. */
#ifndef CNK_LOG_SAMPLE_H
#define CNK_LOG_SAMPLE_H

#include "storage/log/batch_reader.h"

/* Returns the offset at which a sample should begin, given its first fetch, of which nothing is read yet. That is the
 * fetch's own offset, unless it lies inside a batch without records. Then the sample takes as many offsets before that
 * batch as it has lost to it, but none below `start`. */
static inline int64_t cnk_log_sample_from(const cnk_log_batch_reader *fetched, int64_t start) {
    uint8_t head[CNK_BATCH_HEADER_BYTES];
    cnk_slices at = fetched->at;
    cnk_batch gap;
    if (at.left < sizeof head) return fetched->wanted;
    cnk_slices_copy(&at, head, sizeof head);
    if (cnk_batch_parse(head, sizeof head, &gap) != 0 || gap.count > 0) return fetched->wanted;
    const int64_t lost = gap.base_offset + gap.last_offset_delta + 1 - fetched->wanted;
    if (lost <= 0 || gap.base_offset >= fetched->wanted || gap.base_offset <= start) return fetched->wanted;
    return gap.base_offset - lost > start ? gap.base_offset - lost : start;
}

#endif

/* Gives a compressed batch the portable form of its codec: for a produce (K5), and for a fetch (K18). Any thread. */
#ifndef CNK_RECORD_REWRITE_H
#define CNK_RECORD_REWRITE_H

#include "platform/codec/codec.h"
#include "storage/record/batch.h"

#define CNK_BATCH_CODEC_BITS 7u /* of the attributes */

/* Returns whether cnk_batch_check_form may find something, by the framing alone. `behind` stands behind the header,
 * and has at least the rest of the batch. */
static inline bool cnk_batch_may_need_rewrite(const uint8_t header[CNK_BATCH_HEADER_BYTES], const cnk_slices *behind) {
    const unsigned codec = header[22] & CNK_BATCH_CODEC_BITS;
    if (codec == CNK_CODEC_NONE) return false;

    const cnk_slices records = {behind->slices, behind->at,
                                (size_t)cnk_load_be32(header + 8) + 12 - CNK_BATCH_HEADER_BYTES};
    return records.left > 0 && cnk_codec_may_need_rewrite(codec, &records);
}

/* Returns EUNSUPPORTEDFORMAT if some consumers cannot read the batch's form; 0; ENOMEM; or EBOMB beyond `bytes_max`.
 * gzip is decompressed only if it seems to have a second member, and passes if that fails. `contexts` may be NULL. */
int cnk_batch_check_form(const cnk_batch *batch, cnk_codec_contexts *contexts, uint64_t bytes_max);

/* Makes `ret_out` a writer with the same batch in the portable form. The caller has checked the CRC, and frees the
 * writer after an error too. The errors are those of cnk_codec_rewrite; ETOOLARGE if the batch grows too much. */
int cnk_batch_rewrite(const cnk_batch *batch, cnk_writer *ret_out);

/* Sets the length and the CRC of the one batch that the writer holds. */
void cnk_batch_seal(cnk_writer *batch);

#endif

/* See rewrite.h. The records stay as they are; the header gets a new length and CRC. */
#include "storage/record/rewrite.h"

#define GROWTH_MAX (16u << 20) /* beyond twice the batch's size */

static int discard(void *arg, const uint8_t *piece, size_t len) {
    (void)arg, (void)piece, (void)len;
    return 0;
}

int cnk_batch_check_form(const cnk_batch *batch, cnk_codec_contexts *contexts, uint64_t bytes_max) {
    const unsigned codec = cnk_batch_codec(batch);
    const uint8_t *data = batch->data + CNK_BATCH_HEADER_BYTES;
    const size_t len = batch->len - CNK_BATCH_HEADER_BYTES;
    if (codec != CNK_CODEC_GZIP) return cnk_codec_needs_rewrite(codec, data, len) ? CHRONIK_EUNSUPPORTEDFORMAT : 0;

    const struct iovec records = {(void *)(uintptr_t)data, len};
    if (!cnk_codec_may_need_rewrite(codec, &(cnk_slices){&records, 0, len})) return 0;

    int rc = cnk_codec_stream_portable(contexts, codec, data, len, bytes_max, discard, NULL);
    if (rc == CHRONIK_EUNSUPPORTEDFORMAT) {
        rc = cnk_codec_stream(codec, data, len, bytes_max, discard, NULL);
        if (rc == 0) return CHRONIK_EUNSUPPORTEDFORMAT;
    }
    return rc == CHRONIK_ECORRUPTMESSAGE ? 0 : rc;
}

int cnk_batch_rewrite(const cnk_batch *batch, cnk_writer *ret_out) {
    const uint64_t bytes_max = 2 * (uint64_t)batch->len + GROWTH_MAX;
    cnk_writer_growing(ret_out, bytes_max < INT32_MAX ? (size_t)bytes_max : INT32_MAX);
    cnk_write_bytes(ret_out, batch->data, CNK_BATCH_HEADER_BYTES);

    const int rc = cnk_codec_rewrite(cnk_batch_codec(batch), batch->data + CNK_BATCH_HEADER_BYTES,
                                     batch->len - CNK_BATCH_HEADER_BYTES, CNK_BATCH_OPENED_MAX, ret_out);
    if (rc == 0) cnk_batch_seal(ret_out);
    return rc;
}

void cnk_batch_seal(cnk_writer *batch) {
    const uint8_t *header = batch->data;
    cnk_batch_complete(batch->data, batch->len, cnk_load_be16(header + 21) & 7u, (int32_t)cnk_load_be32(header + 57));
}

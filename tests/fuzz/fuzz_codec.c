/* Codecs: byte 0 chooses the codec, bytes 1 and 2 the limit. The rest is decompressed as it is: no more than the limit
 * comes out, a failure leaves nothing behind, and piece by piece the same comes. Then it is compressed and must come back the
 * same, both ways. */
#include <string.h>

#include "platform/base/assert.h"
#include "platform/codec/format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int compare(void *arg, const uint8_t *piece, size_t len) {
    cnk_reader *expected = arg; /* NULL: there is an error to come */
    if (expected == NULL) return 0;
    const uint8_t *same = cnk_read_bytes(expected, len);
    CNK_ASSERT(same != NULL && len > 0 && memcmp(same, piece, len) == 0);
    return 0;
}

/* `whole`: what decompressing at once gave. */
static void check_stream(unsigned codec, const uint8_t *data, size_t size, uint64_t limit, int whole,
                         const cnk_writer *out) {
    cnk_reader expected = cnk_reader_of(out->data, out->len);
#ifdef CNK_TEST_HOOKS
    cnk_codec_whole_bytes = limit & 8 ? 100 : CNK_CODEC_WHOLE_BYTES;
#endif
    int rc = cnk_codec_stream(codec, data, size, limit, compare, whole ? NULL : &expected);
    CNK_ASSERT((rc == 0) == (whole == 0));
    if (rc == 0) CNK_ASSERT(cnk_reader_left(&expected) == 0);
}

static bool is_portable(unsigned codec, const uint8_t *data, size_t size, const cnk_writer *content) {
    cnk_reader expected = cnk_reader_of(content->data, content->len);
    return !cnk_codec_needs_rewrite(codec, data, size) &&
           cnk_codec_stream_portable(NULL, codec, data, size, content->len, compare, &expected) == 0 &&
           cnk_reader_left(&expected) == 0;
}

/* Readable data is portable, or its rewrite is. */
static void check_rewrite(unsigned codec, const uint8_t *data, size_t size, const cnk_writer *content) {
    if (is_portable(codec, data, size, content)) return;

    cnk_writer rewritten;
    cnk_writer_growing(&rewritten, 0);
    CNK_ASSERT(cnk_codec_rewrite(codec, data, size, content->len, &rewritten) == 0);
    CNK_ASSERT(is_portable(codec, rewritten.data, rewritten.len, content));
    cnk_writer_free(&rewritten);
}

/* The framing tells the same wherever the data is split. */
static void check_split(unsigned codec, const uint8_t *data, size_t size, size_t at) {
    uint8_t *bytes = (uint8_t *)(uintptr_t)data;
    const struct iovec whole = {bytes, size}, halves[] = {{bytes, at}, {bytes + at, size - at}};
    CNK_ASSERT(cnk_codec_may_need_rewrite(codec, &(cnk_slices){&whole, 0, size}) ==
               cnk_codec_may_need_rewrite(codec, &(cnk_slices){halves, 0, size}));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 3) return 0;
    unsigned codec = data[0] % 6;
    uint64_t limit = (uint64_t)cnk_load_be16(data + 1) * 8;
    cnk_writer out, packed;
    data += 3, size -= 3;
    for (size_t at = 0; at <= size; at += 1 + size / 256) check_split(codec, data, size, at);

    cnk_writer_growing(&out, 0);
    int rc = cnk_codec_decompress(codec, data, size, limit, &out);
    CNK_ASSERT(out.len <= limit && out.error == 0);
    if (rc) CNK_ASSERT(out.len == 0);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EBOMB || rc == CHRONIK_ECORRUPTMESSAGE || rc == CHRONIK_EUNSUPPORTEDCODEC);
    CNK_ASSERT((rc == CHRONIK_EUNSUPPORTEDCODEC) == (codec >= CNK_CODEC_COUNT));
    check_stream(codec, data, size, limit, rc, &out);
    if (rc == 0)
        check_rewrite(codec, data, size, &out);
    else
        (void)cnk_codec_needs_rewrite(codec, data, size);
    cnk_writer_free(&out);
    if (codec >= CNK_CODEC_COUNT) return 0;

    cnk_writer_growing(&out, 0), cnk_writer_growing(&packed, 0);
    CNK_ASSERT(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, data, size, &packed) == 0);
    CNK_ASSERT(cnk_codec_decompress(codec, packed.data, packed.len, size, &out) == 0);
    CNK_ASSERT(out.len == size && (size == 0 || memcmp(out.data, data, size) == 0));
    check_stream(codec, packed.data, packed.len, size, 0, &out);
    CNK_ASSERT(is_portable(codec, packed.data, packed.len, &out));
    cnk_writer_free(&out), cnk_writer_free(&packed);
    return 0;
}

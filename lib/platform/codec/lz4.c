/* lz4's frame format through liblz4. Written as Kafka's Java client demands it: independent blocks of 64 KiB, no
 * checksums but the header's. Read as liblz4 reads it: dependent blocks, checksums, content size, larger blocks.
 *
 * liblz4's contexts come from its own allocator; they are bounded by the frame's block size, at most 4 MiB and twice
 * that for dependent blocks. */
#include <lz4frame.h>
#include <string.h>

#include "platform/codec/format.h"

#define MAGIC 0x184D2204u
#define MAGIC_SKIPPABLE 0x184D2A50u /* with any four low bits */
#define MAGIC_BYTES 4u
#define HEADER_BYTES_MIN 7u
#define DESCRIPTOR_MAX 14u /* FLG to dictionary */

/* The bits of FLG. */
#define IS_INDEPENDENT 0x20u
#define HAS_BLOCK_CHECKSUMS 0x10u
#define HAS_SIZE 0x08u
#define HAS_CHECKSUM 0x04u
#define HAS_DICTIONARY 0x01u

#define BLOCK_STORED 0x80000000u /* in a block's length: it is not compressed */

#define LEVEL_FAST 0
#define LEVEL_DEFAULT 9 /* Kafka's, which means the fast compressor, also where it is set (its Lz4BlockOutputStream) */

/* Want of memory must not pass for damage: the one goes away, the other is told to the producer as final. liblz4 gives
 * its error codes a stable name only. */
static int failure(size_t code, int otherwise) {
    return strcmp(LZ4F_getErrorName(code), "ERROR_allocation_failed") == 0 ? CHRONIK_ENOMEM : otherwise;
}

static bool begins_frame(const uint8_t *src, size_t len) {
    return len >= HEADER_BYTES_MIN && (cnk_load_le32(src) == MAGIC || (cnk_load_le32(src) & ~15u) == MAGIC_SKIPPABLE);
}

static int lz4_decompress_frames(LZ4F_dctx *ctx, const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    for (;;) {
        uint8_t *to;
        size_t room;
        int error = cnk_codec_sink_room(sink, len * 3, &to, &room);
        if (error) return error;
        size_t took = len, gave = room;
        size_t hint = LZ4F_decompress(ctx, to, &gave, src, &took, NULL);
        if (LZ4F_isError(hint)) return failure(hint, CHRONIK_ECORRUPTMESSAGE);
        src += took;
        len -= took;
        error = cnk_codec_sink_took(sink, gave);
        if (error) return error;
        if (hint == 0 && !begins_frame(src, len)) return 0;
        if (took == 0 && gave == 0) return CHRONIK_ECORRUPTMESSAGE; /* there was room, so the frame is cut short */
    }
}

/* The head, which is a frame's header, or empty; then the rest of the frame. */
static int lz4_decompress_after(const uint8_t *head, size_t head_len, const uint8_t *src, size_t len,
                                cnk_codec_sink *sink) {
    LZ4F_dctx *ctx = sink->context;
    if (len == 0) return CHRONIK_ECORRUPTMESSAGE;
    if (!ctx && LZ4F_isError(LZ4F_createDecompressionContext(&ctx, LZ4F_VERSION))) return CHRONIK_ENOMEM;
    sink->context = ctx;
    size_t took = head_len, gave = 0;
    uint8_t nothing[1];
    size_t hint = head_len ? LZ4F_decompress(ctx, nothing, &gave, head, &took, NULL) : 0;
    int error = 0;
    if (LZ4F_isError(hint))
        error = failure(hint, CHRONIK_ECORRUPTMESSAGE);
    else if (took != head_len)
        error = CHRONIK_ECORRUPTMESSAGE;
    if (error == 0) error = lz4_decompress_frames(ctx, src, len, sink);
    return error;
}

static void lz4_release(void *ctx) { LZ4F_freeDecompressionContext(ctx); }

static int lz4_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    return lz4_decompress_after(NULL, 0, src, len, sink);
}

static int lz4_compress(int level, const uint8_t *src, size_t len, cnk_writer *out) {
    LZ4F_preferences_t prefs = {.frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent},
                                .compressionLevel = level == LEVEL_DEFAULT ? LEVEL_FAST : level};
    size_t bound = LZ4F_compressFrameBound(len, &prefs);
    int error = cnk_writer_reserve(out, bound);
    if (error) return error;
    size_t n = LZ4F_compressFrame(out->data + out->len, bound, src, len, &prefs);
    if (LZ4F_isError(n)) return failure(n, CHRONIK_EINTERNAL);
    out->len += n;
    return 0;
}

/* ---- the portable form -------------------------------------------------------------------------------------------- */

static bool lz4_may_need_rewrite(const cnk_slices *data) {
    const size_t len = data->left;
    uint8_t head[HEADER_BYTES_MIN];
    if (len < sizeof head) return false;

    cnk_codec_peek(data, 0, head, sizeof head);
    if (!begins_frame(head, sizeof head)) return false;
    const unsigned flags = head[MAGIC_BYTES];
    if (cnk_load_le32(head) != MAGIC || (flags & (IS_INDEPENDENT | HAS_DICTIONARY)) != IS_INDEPENDENT) return true;

    for (uint64_t at = HEADER_BYTES_MIN + (flags & HAS_SIZE ? 8 : 0); at + 4 <= len;) {
        cnk_codec_peek(data, at, head, 4);
        const uint32_t block = cnk_load_le32(head);
        if (block == 0) return at + (flags & HAS_CHECKSUM ? 8 : 4) < len;
        if (block == BLOCK_STORED || block == 1) return true; /* Java takes an empty block for the end */
        at += (block & ~BLOCK_STORED) + (flags & HAS_BLOCK_CHECKSUMS ? 8 : 4);
    }
    return false;
}

static bool lz4_needs_rewrite(const uint8_t *src, size_t len) {
    const struct iovec whole = {(void *)(uintptr_t)src, len};
    return lz4_may_need_rewrite(&(cnk_slices){&whole, 0, len});
}

typedef struct encoder {
    LZ4F_cctx *ctx;
    LZ4F_preferences_t prefs;
    cnk_writer *out;
} encoder;

static int count_written(cnk_writer *out, size_t result) {
    if (LZ4F_isError(result)) return failure(result, CHRONIK_EINTERNAL);
    out->len += result;
    return 0;
}

/* An empty piece ends the frame. */
static int encode_piece(void *arg, const uint8_t *piece, size_t len) {
    const encoder *e = arg;
    const size_t bound = LZ4F_compressBound(len, &e->prefs);
    const int error = cnk_writer_reserve(e->out, bound);
    if (error) return error;

    uint8_t *to = e->out->data + e->out->len;
    return count_written(e->out, len ? LZ4F_compressUpdate(e->ctx, to, bound, piece, len, NULL)
                                     : LZ4F_compressEnd(e->ctx, to, bound, NULL));
}

/* Each independent block begins without history. So a large frame gets the largest blocks, and grows least. */
static int lz4_rewrite(const uint8_t *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    encoder e = {.prefs.frameInfo.blockMode = LZ4F_blockIndependent, .out = out};
    e.prefs.frameInfo.blockSizeID = len < CNK_CODEC_PIECE_BYTES ? LZ4F_max64KB : LZ4F_max4MB;
    int error = cnk_writer_reserve(out, LZ4F_HEADER_SIZE_MAX);
    if (error) return error;
    if (LZ4F_isError(LZ4F_createCompressionContext(&e.ctx, LZ4F_VERSION))) return CHRONIK_ENOMEM;

    error = count_written(out, LZ4F_compressBegin(e.ctx, out->data + out->len, LZ4F_HEADER_SIZE_MAX, &e.prefs));
    if (error == 0) error = cnk_codec_stream(CNK_CODEC_LZ4, src, len, bytes_max, encode_piece, &e);
    if (error == 0) error = encode_piece(&e, NULL, 0);

    LZ4F_freeCompressionContext(e.ctx);
    return error;
}

/* ---- the mistake of message format 0 ----------------------------------------------------------------------------
 *
 * A frame's header: 4 magic, 1 FLG, 1 BD, [8 content size], [4 dictionary], 1 checksum: the second byte of the XXH32 of
 * all between the magic and itself; with the mistake, of the magic, too. liblz4 keeps its XXH32 to itself. */

static uint32_t rotated(uint32_t v, unsigned by) { return v << by | v >> (32 - by); }

static uint8_t header_checksum(const uint8_t *p, size_t len) { /* of less than 16 bytes */
    uint32_t h = 374761393u + (uint32_t)len;
    for (; len >= 4; p += 4, len -= 4) h = rotated(h + cnk_load_le32(p) * 3266489917u, 17) * 668265263u;
    for (; len > 0; p++, len--) h = rotated(h + *p * 374761393u, 11) * 2654435761u;
    h = (h ^ h >> 15) * 2246822519u;
    h = (h ^ h >> 13) * 3266489917u;
    return (uint8_t)((h ^ h >> 16) >> 8);
}

int cnk_codec_lz4_decompress_unchecked(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    uint8_t head[MAGIC_BYTES + DESCRIPTOR_MAX + 1];
    if (len <= MAGIC_BYTES) return CHRONIK_ECORRUPTMESSAGE;
    size_t descriptor = 2 + (src[MAGIC_BYTES] & HAS_SIZE ? 8u : 0) + (src[MAGIC_BYTES] & HAS_DICTIONARY ? 4u : 0);
    size_t head_len = MAGIC_BYTES + descriptor + 1;
    if (len <= head_len) return CHRONIK_ECORRUPTMESSAGE;
    memcpy(head, src, head_len);
    head[head_len - 1] = header_checksum(head + MAGIC_BYTES, descriptor);
    return lz4_decompress_after(head, head_len, src + head_len, len - head_len, sink);
}

void cnk_codec_lz4_mistake(uint8_t *frame) { frame[MAGIC_BYTES + 2] = header_checksum(frame, MAGIC_BYTES + 2); }

const cnk_codec_format cnk_codec_lz4 = {"lz4",
                                        1,
                                        17,
                                        LEVEL_DEFAULT,
                                        lz4_decompress,
                                        lz4_compress,
                                        lz4_release,
                                        lz4_may_need_rewrite,
                                        lz4_needs_rewrite,
                                        lz4_rewrite};

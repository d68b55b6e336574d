/* zstd through libzstd. A frame that states its size is decompressed straight into the output, if that holds it; others,
 * Kafka's Java client's among them, are streamed through a window of at most 2^27 bytes (what zstd's own tools accept).
 * libzstd's contexts come from its own allocator. */
#include <zstd.h>
#include <zstd_errors.h>

#include "platform/codec/format.h"

#define WINDOW_LOG_MAX 27

/* Want of memory must not pass for damage: the one goes away, the other is told to the producer as final. */
static int failure(size_t code, int otherwise) {
    return ZSTD_getErrorCode(code) == ZSTD_error_memory_allocation ? CHRONIK_ENOMEM : otherwise;
}

/* The whole input is one frame that states a size within the limit. */
static int single_frame(const uint8_t *src, size_t len, size_t plain_len, cnk_codec_sink *sink) {
    int error = cnk_writer_reserve(sink->out, plain_len ? plain_len : 1);
    if (error) return error;
    size_t n = ZSTD_decompressDCtx(sink->context, sink->out->data + sink->out->len, plain_len, src, len);
    if (ZSTD_isError(n)) return failure(n, CHRONIK_ECORRUPTMESSAGE);
    return cnk_codec_sink_took(sink, n);
}

static int stream_frames(ZSTD_DCtx *ctx, const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    ZSTD_inBuffer in = {src, len, 0};
    size_t hint;
    do {
        uint8_t *to;
        size_t room, before = in.pos;
        int error = cnk_codec_sink_room(sink, (len - in.pos) * 4, &to, &room);
        if (error) return error;
        ZSTD_outBuffer out = {to, room, 0};
        hint = ZSTD_decompressStream(ctx, &out, &in);
        if (ZSTD_isError(hint)) return failure(hint, CHRONIK_ECORRUPTMESSAGE);
        error = cnk_codec_sink_took(sink, out.pos);
        if (error) return error;
        if (out.pos == 0 && in.pos == before) return CHRONIK_ECORRUPTMESSAGE; /* cut short */
    } while (hint != 0 || in.pos < in.size);
    return 0;
}

/* Decompressing in one go checks neither the window nor the sizes of blocks, as a stream does (RFC 8878, 3.1.1). Returns the
 * window of a single frame without a stated size, rounded down. 0: it is no such frame, or may break these limits. */
static size_t checked_window(const uint8_t *src, size_t len) {
    enum { HEADER_BYTES = 6, OPTIONAL_FIELDS = 0xe3, BLOCK_RLE = 1 };
    if (ZSTD_findFrameCompressedSize(src, len) != len || src[0] != (ZSTD_MAGICNUMBER & 0xff)) return 0;
    if ((src[4] & OPTIONAL_FIELDS) || src[5] > (WINDOW_LOG_MAX - 10) << 3) return 0;

    const size_t window = (size_t)1 << (10 + (src[5] >> 3));
    for (size_t at = HEADER_BYTES; at + 3 <= len;) {
        const size_t header = src[at] | (size_t)src[at + 1] << 8 | (size_t)src[at + 2] << 16, size = header >> 3;
        if (size > window || size > ZSTD_BLOCKSIZE_MAX) return 0;
        if (header & 1) return window;
        at += 3 + ((header >> 1 & 3) == BLOCK_RLE ? 1 : size);
    }
    return 0;
}

/* Piece by piece, a frame that does not say its size: in one go, if that is enough; EAGAIN: it is not. */
static int at_once(ZSTD_DCtx *ctx, const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    const uint64_t left = cnk_codec_sink_left(sink);
    const size_t max = left < cnk_codec_whole_bytes ? (size_t)left : cnk_codec_whole_bytes;
    const size_t window = len > cnk_codec_whole_bytes ? 0 : checked_window(src, len);
    if (window == 0) return CHRONIK_EAGAIN;
    int error = cnk_writer_reserve(sink->out, max ? max : 1);
    if (error) return error;
    size_t n = ZSTD_decompressDCtx(ctx, sink->out->data, max, src, len);
    if (!ZSTD_isError(n)) return n > window ? CHRONIK_EAGAIN : cnk_codec_sink_took(sink, n);
    if (ZSTD_getErrorCode(n) != ZSTD_error_dstSize_tooSmall) return failure(n, CHRONIK_ECORRUPTMESSAGE);
    return left <= cnk_codec_whole_bytes ? CHRONIK_EBOMB : CHRONIK_EAGAIN;
}

static int zstd_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    if (len == 0) return CHRONIK_ECORRUPTMESSAGE;
    unsigned long long stated = ZSTD_getFrameContentSize(src, len);
    if (stated == ZSTD_CONTENTSIZE_ERROR) return CHRONIK_ECORRUPTMESSAGE;
    if (sink->context == NULL) sink->context = ZSTD_createDCtx();
    ZSTD_DCtx *ctx = sink->context;
    if (ctx == NULL) return CHRONIK_ENOMEM;
    if (stated != ZSTD_CONTENTSIZE_UNKNOWN) {
        if (stated > cnk_codec_sink_left(sink)) return CHRONIK_EBOMB;
        if (cnk_codec_sink_holds(sink, stated) && ZSTD_findFrameCompressedSize(src, len) == len)
            return single_frame(src, len, (size_t)stated, sink);
    }
    ZSTD_DCtx_setParameter(ctx, ZSTD_d_windowLogMax, WINDOW_LOG_MAX);
    int error = sink->take ? at_once(ctx, src, len, sink) : CHRONIK_EAGAIN;
    if (error == CHRONIK_EAGAIN) error = stream_frames(ctx, src, len, sink);
    return error;
}

static void zstd_release(void *ctx) { ZSTD_freeDCtx(ctx); }

static int zstd_compress(int level, const uint8_t *src, size_t len, cnk_writer *out) {
    size_t bound = ZSTD_compressBound(len);
    int error = cnk_writer_reserve(out, bound);
    if (error) return error;
    size_t n = ZSTD_compress(out->data + out->len, bound, src, len, level);
    if (ZSTD_isError(n)) return failure(n, CHRONIK_EINTERNAL);
    out->len += n;
    return 0;
}

const cnk_codec_format cnk_codec_zstd = {"zstd", -131072, 22, 3, zstd_decompress, zstd_compress, zstd_release};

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

typedef struct frame {
    uint64_t window;
    uint64_t len;       /* more than the input's if that is cut short */
    bool breaks_limits; /* of the window, or of the size of blocks */
} frame;

/* Decompressing in one go checks neither the window nor the sizes of blocks, as a stream does (RFC 8878, 3.1.1). This
 * reads the headers of the first frame. Returns false if it is no frame of that section. */
static bool measure_slices(const cnk_slices *data, frame *ret_frame) {
    enum { HEADER_BYTES_MIN = 6, HEADER_BYTES_MAX = 18, SINGLE_SEGMENT = 0x20, HAS_CHECKSUM = 4, BLOCK_RLE = 1 };
    uint8_t src[HEADER_BYTES_MAX];
    const size_t len = data->left, head_len = len < sizeof src ? len : sizeof src;
    if (len < HEADER_BYTES_MIN) return false;

    cnk_codec_peek(data, 0, src, head_len);
    if (cnk_load_le32(src) != ZSTD_MAGICNUMBER) return false;

    const unsigned flags = src[4], size_bytes = 1u << (flags >> 6), dictionary_bytes = 1u << (flags & 3) >> 1;
    frame f = {.len = 5 + dictionary_bytes + size_bytes};
    if (flags & SINGLE_SEGMENT) {
        f.window = ZSTD_getFrameContentSize(src, head_len);
    } else {
        f.window = (uint64_t)(8 + (src[5] & 7)) << (7 + (src[5] >> 3));
        f.len += size_bytes > 1; /* the window's byte; it replaces a size of one byte */
    }
    f.breaks_limits = f.window > 1u << WINDOW_LOG_MAX;

    uint32_t header = 0;
    while (!(header & 1) && f.len + 3 <= len) {
        cnk_codec_peek(data, f.len - 1, src, 4);
        header = cnk_load_le32(src) >> 8;
        f.breaks_limits |= header >> 3 > f.window || header >> 3 > ZSTD_BLOCKSIZE_MAX;
        f.len += 3 + ((header >> 1 & 3) == BLOCK_RLE ? 1 : header >> 3);
    }

    if (flags & HAS_CHECKSUM) f.len += 4;
    if (!(header & 1)) f.len = UINT64_MAX;
    *ret_frame = f;
    return true;
}

static bool measure_frame(const uint8_t *src, size_t len, frame *ret_frame) {
    const struct iovec whole = {(void *)(uintptr_t)src, len};
    return measure_slices(&(cnk_slices){&whole, 0, len}, ret_frame);
}

/* Piece by piece, a frame that does not say its size: in one go, if that is enough; EAGAIN: it is not. */
static int at_once(ZSTD_DCtx *ctx, const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    const uint64_t left = cnk_codec_sink_left(sink);
    const size_t max = left < cnk_codec_whole_bytes ? (size_t)left : cnk_codec_whole_bytes;
    frame f;
    if (len > cnk_codec_whole_bytes || !measure_frame(src, len, &f) || f.len != len || f.breaks_limits)
        return CHRONIK_EAGAIN;
    int error = cnk_writer_reserve(sink->out, max ? max : 1);
    if (error) return error;
    size_t n = ZSTD_decompressDCtx(ctx, sink->out->data, max, src, len);
    if (!ZSTD_isError(n)) return n > f.window ? CHRONIK_EAGAIN : cnk_codec_sink_took(sink, n);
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
    int error = sink->take && stated == ZSTD_CONTENTSIZE_UNKNOWN ? at_once(ctx, src, len, sink) : CHRONIK_EAGAIN;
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

/* In one go, a match may reach back beyond the window. Only a stream with a small output finds that. */
static bool fails_as_stream(const uint8_t *src, size_t len) {
    uint8_t piece[1024]; /* the least window */
    ZSTD_inBuffer in = {src, len, 0};
    ZSTD_DCtx *ctx = ZSTD_createDCtx();
    if (ctx == NULL) return true;

    size_t hint = 1, total = 0;
    for (bool moves = true; moves && hint != 0 && !ZSTD_isError(hint) && total <= cnk_codec_whole_bytes;) {
        ZSTD_outBuffer out = {piece, sizeof piece, 0};
        hint = ZSTD_decompressStream(ctx, &out, &in);
        moves = out.pos > 0;
        total += out.pos;
    }

    ZSTD_freeDCtx(ctx);
    return hint != 0;
}

static bool zstd_may_need_rewrite(const cnk_slices *data) {
    frame f;
    return !measure_slices(data, &f) || f.len < data->left || f.breaks_limits;
}

/* libzstd also knows skippable frames, and perhaps those from before its version 0.8. */
static bool zstd_needs_rewrite(const uint8_t *src, size_t len) {
    frame f;
    if (!measure_frame(src, len, &f)) return !ZSTD_isError(ZSTD_findFrameCompressedSize(src, len));
    if (f.len != len) return f.len < len;

    const unsigned long long stated = ZSTD_getFrameContentSize(src, len);
    return f.breaks_limits || (stated > f.window && stated <= cnk_codec_whole_bytes && fails_as_stream(src, len));
}

typedef struct encoder {
    ZSTD_CCtx *ctx;
    cnk_writer *out;
} encoder;

/* An empty piece ends the frame. */
static int encode_piece(void *arg, const uint8_t *piece, size_t len) {
    const encoder *e = arg;

    for (ZSTD_inBuffer in = {piece, len, 0};;) {
        const int error = cnk_writer_reserve(e->out, 4096);
        if (error) return error;

        ZSTD_outBuffer to = {e->out->data, e->out->capacity, e->out->len};
        const size_t unwritten = ZSTD_compressStream2(e->ctx, &to, &in, len ? ZSTD_e_continue : ZSTD_e_end);
        if (ZSTD_isError(unwritten)) return failure(unwritten, CHRONIK_EINTERNAL);

        e->out->len = to.pos;
        if (len ? in.pos == len : unwritten == 0) return 0;
    }
}

static int zstd_rewrite(const uint8_t *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    encoder e = {ZSTD_createCCtx(), out};
    if (e.ctx == NULL) return CHRONIK_ENOMEM;

    int error = cnk_codec_stream(CNK_CODEC_ZSTD, src, len, bytes_max, encode_piece, &e);
    if (error == 0) error = encode_piece(&e, src, 0);
    ZSTD_freeCCtx(e.ctx);
    return error;
}

const cnk_codec_format cnk_codec_zstd = {"zstd",
                                         -131072,
                                         22,
                                         3,
                                         zstd_decompress,
                                         zstd_compress,
                                         zstd_release,
                                         zstd_may_need_rewrite,
                                         zstd_needs_rewrite,
                                         zstd_rewrite};

/* gzip through zlib: one member written, any number read. zlib's memory comes from base/mem. */
#include <string.h>
#include <zlib.h>

#include "platform/base/mem.h"
#include "platform/codec/format.h"

#define MAGIC "\x1f\x8b\x08" /* with the only method */
#define HEADER_BYTES 10
#define WINDOW_ZLIB 15
#define WINDOW_GZIP (15 + 16)       /* the largest window, gzip's header and trailer */
#define INPUT_MAX ((size_t)1 << 30) /* zlib counts in unsigned int */

static void *z_alloc(void *opaque, unsigned count, unsigned size) {
    (void)opaque;
    return cnk_calloc(count, size);
}

static void z_release(void *opaque, void *p) {
    (void)opaque;
    cnk_free(p);
}

static unsigned at_most(size_t len) { return (unsigned)(len < INPUT_MAX ? len : INPUT_MAX); }

/* One call of inflate: 1 at a member's end, 0 to go on, or an error. */
static int inflate_some(z_stream *z, const uint8_t *end, cnk_codec_sink *sink) {
    uint8_t *to;
    size_t room, left = (size_t)(end - z->next_in);
    int error = cnk_codec_sink_room(sink, left * 4, &to, &room);
    if (error) return error;
    z->avail_in = at_most(left);
    z->next_out = to;
    z->avail_out = at_most(room);
    int rc = inflate(z, Z_NO_FLUSH);
    error = cnk_codec_sink_took(sink, (size_t)(z->next_out - to));
    if (error) return error;
    if (rc == Z_STREAM_END) return 1;
    if (rc == Z_MEM_ERROR) return CHRONIK_ENOMEM;
    /* Z_BUF_ERROR: there was room, so what is missing is input. */
    return rc == Z_OK ? 0 : CHRONIK_ECORRUPTMESSAGE;
}

static void gzip_release(void *z) {
    inflateEnd(z);
    cnk_free(z);
}

static int prepare(int window, cnk_codec_sink *sink) {
    if (sink->context) return inflateReset(sink->context) == Z_OK ? 0 : CHRONIK_EINTERNAL;
    z_stream *z = sink->context = cnk_malloc(sizeof *z);
    if (z == NULL) return CHRONIK_ENOMEM;
    *z = (z_stream){.zalloc = z_alloc, .zfree = z_release};
    return inflateInit2(z, window) == Z_OK ? 0 : CHRONIK_ENOMEM;
}

/* Looks at the bytes behind a member: 1 if they are ignored, 0 to read them as the next member, or an error. */
static int begin_tail(int window, const uint8_t *tail, const uint8_t *end, cnk_codec_sink *sink) {
    if (sink->tail == CNK_CODEC_TAIL_NONE) return CHRONIK_EUNSUPPORTEDFORMAT;

    const bool is_member = end - tail >= HEADER_BYTES && memcmp(tail, MAGIC, 3) == 0;
    return is_member || sink->tail == CNK_CODEC_TAIL_MEMBERS ? prepare(window, sink) : 1;
}

static int inflate_all(int window, const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    const uint8_t *end = src + len;
    if (len == 0) return CHRONIK_ECORRUPTMESSAGE;
    int error = prepare(window, sink);
    if (error) return error;
    z_stream *z = sink->context;
    z->next_in = (Bytef *)(uintptr_t)src;
    do {
        error = inflate_some(z, end, sink);
        if (error == 1 && z->next_in < end) error = begin_tail(window, z->next_in, end, sink);
    } while (error == 0);
    return error == 1 ? 0 : error;
}

static int gzip_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    return inflate_all(WINDOW_GZIP, src, len, sink);
}

int cnk_codec_zlib_inflate(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    return inflate_all(WINDOW_ZLIB, src, len, sink);
}

typedef struct encoder {
    z_stream z;
    cnk_writer *out;
} encoder;

static int encoder_init(encoder *e, int level, cnk_writer *out) {
    *e = (encoder){{.zalloc = z_alloc, .zfree = z_release}, out};
    return deflateInit2(&e->z, level, Z_DEFLATED, WINDOW_GZIP, 8, Z_DEFAULT_STRATEGY) == Z_OK ? 0 : CHRONIK_ENOMEM;
}

static int encode(encoder *e, const uint8_t *src, size_t len, bool is_last) {
    z_stream *z = &e->z;
    cnk_writer *out = e->out;
    const uint8_t *end = src + len;
    z->next_in = (Bytef *)(uintptr_t)src;

    for (size_t hint = deflateBound(z, len);; hint = 4096) {
        const int error = cnk_writer_reserve(out, hint);
        if (error) return error;

        z->avail_in = at_most((size_t)(end - z->next_in));
        z->next_out = out->data + out->len;
        z->avail_out = at_most(out->capacity - out->len);
        const int rc = deflate(z, is_last && z->next_in + z->avail_in == end ? Z_FINISH : Z_NO_FLUSH);
        out->len = (size_t)(z->next_out - out->data);

        if (rc == Z_STREAM_ERROR) return CHRONIK_EINTERNAL;
        if (is_last ? rc == Z_STREAM_END : z->next_in == end) return 0;
    }
}

static int gzip_compress(int level, const uint8_t *src, size_t len, cnk_writer *out) {
    encoder e;
    int error = encoder_init(&e, level, out);
    if (error) return error;

    error = encode(&e, src, len, true);
    deflateEnd(&e.z);
    return error;
}

static bool may_begin_member(const cnk_slices *data, size_t at) {
    enum { RESERVED_FLAGS = 0xE0 };
    uint8_t head[4];
    if (at == 0 || data->left - at < HEADER_BYTES) return false;

    cnk_codec_peek(data, at, head, sizeof head);
    return memcmp(head, MAGIC, 3) == 0 && !(head[3] & RESERVED_FLAGS);
}

/* A member does not state its length. The next one's header fixes 27 bits, which chance gives once in 128 MiB. */
static bool gzip_may_need_rewrite(const cnk_slices *data) {
    for (cnk_slices rest = *data; rest.left > 0;) {
        const size_t before = data->left - rest.left;
        const struct iovec run = cnk_slices_next(&rest, rest.left);
        const uint8_t *start = run.iov_base, *end = start + run.iov_len;

        for (const uint8_t *p = start; (p = memchr(p, MAGIC[0], (size_t)(end - p))) != NULL;) {
            const bool differs = ++p < end && *p != (uint8_t)MAGIC[1];
            if (!differs && may_begin_member(data, before + (size_t)(p - 1 - start))) return true;
        }
    }
    return false;
}

static int encode_piece(void *e, const uint8_t *piece, size_t len) { return encode(e, piece, len, false); }

static int gzip_rewrite(const uint8_t *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    encoder e;
    int error = encoder_init(&e, Z_DEFAULT_COMPRESSION, out);
    if (error) return error;

    error = cnk_codec_stream(CNK_CODEC_GZIP, src, len, bytes_max, encode_piece, &e);
    if (error == 0) error = encode(&e, src, 0, true);
    deflateEnd(&e.z);
    return error;
}

const cnk_codec_format cnk_codec_gzip = {
    "gzip", 1,           9, Z_DEFAULT_COMPRESSION, gzip_decompress, gzip_compress, gzip_release, gzip_may_need_rewrite,
    NULL,   gzip_rewrite};

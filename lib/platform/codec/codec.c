/* The front of all codecs: levels, limits, and what is left of `out` after a failure. No state; any thread. */
#include "platform/codec/codec.h"

#include "platform/base/mem.h"
#include "platform/codec/format.h"

struct cnk_codec_contexts {
    void *of_codec[CNK_CODEC_COUNT];
    cnk_writer piece;
};

static int none_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    if (len > cnk_codec_sink_left(sink)) return CHRONIK_EBOMB;
    if (sink->take) return cnk_codec_sink_give(sink, src, len);
    cnk_write_bytes(sink->out, src, len);
    return sink->out->error;
}

static int none_compress(int level, const uint8_t *src, size_t len, cnk_writer *out) {
    (void)level;
    cnk_write_bytes(out, src, len);
    return out->error;
}

static const cnk_codec_format none = {"none", 1, 0, 0, none_decompress, none_compress, NULL, NULL, NULL, NULL};

static const cnk_codec_format *format_of(unsigned codec) {
    static const cnk_codec_format *const formats[CNK_CODEC_COUNT] = {
        [CNK_CODEC_NONE] = &none,         [CNK_CODEC_GZIP] = &cnk_codec_gzip, [CNK_CODEC_SNAPPY] = &cnk_codec_snappy,
        [CNK_CODEC_LZ4] = &cnk_codec_lz4, [CNK_CODEC_ZSTD] = &cnk_codec_zstd,
    };
    return codec < CNK_CODEC_COUNT ? formats[codec] : NULL;
}

const char *cnk_codec_name(unsigned codec) {
    const cnk_codec_format *format = format_of(codec);
    return format ? format->name : NULL;
}

bool cnk_codec_level_valid(unsigned codec, int level) {
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return false;
    if (level == CNK_CODEC_LEVEL_DEFAULT) return true;
    if (codec == CNK_CODEC_GZIP && level == -1) return true; /* zlib's own word for its default */
    return level >= format->level_min && level <= format->level_max;
}

/* A writer's error is sticky; a failed call must leave the writer usable and as it was. */
static int undo(cnk_writer *out, size_t start, int error) {
    out->len = start;
    out->error = 0;
    return error;
}

static void release(const cnk_codec_format *format, void *context) {
    if (context) format->release(context);
}

static uint64_t bounded(uint64_t bytes_max) { return bytes_max < SIZE_MAX / 4 ? bytes_max : SIZE_MAX / 4; }

static int decompress(unsigned codec, cnk_codec_tail tail, const void *src, size_t len, uint64_t bytes_max,
                      cnk_writer *out) {
    if (out->error) return out->error;
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return CHRONIK_EUNSUPPORTEDCODEC;
    cnk_codec_sink sink = {.out = out, .start = out->len, .max = bounded(bytes_max), .tail = tail};
    int error = format->decompress(src ? src : "", len, &sink);
    release(format, sink.context);
    return error ? undo(out, sink.start, error) : 0;
}

int cnk_codec_decompress(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    return decompress(codec, CNK_CODEC_TAIL_ANY, src, len, bytes_max, out);
}

int cnk_codec_decompress_portable(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    return decompress(codec, CNK_CODEC_TAIL_NONE, src, len, bytes_max, out);
}

int cnk_codec_gzip_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    return decompress(CNK_CODEC_GZIP, CNK_CODEC_TAIL_MEMBERS, src, len, bytes_max, out);
}

int cnk_codec_zlib_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    if (out->error) return out->error;
    cnk_codec_sink sink = {.out = out, .start = out->len, .max = bounded(bytes_max), .tail = CNK_CODEC_TAIL_MEMBERS};
    const int error = cnk_codec_zlib_inflate(src ? src : "", len, &sink);
    release(&cnk_codec_gzip, sink.context);
    return error ? undo(out, sink.start, error) : 0;
}

static int stream(unsigned codec, cnk_codec_tail tail, const void *src, size_t len, uint64_t bytes_max,
                  cnk_codec_take *take, void *arg) {
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return CHRONIK_EUNSUPPORTEDCODEC;
    cnk_writer piece;
    cnk_writer_growing(&piece, CNK_CODEC_WHOLE_BYTES);
    cnk_codec_sink sink = {.out = &piece, .max = bounded(bytes_max), .take = take, .arg = arg, .tail = tail};
    int error = format->decompress(src ? src : "", len, &sink);
    release(format, sink.context);
    cnk_writer_free(&piece);
    return error;
}

int cnk_codec_stream(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_codec_take *take, void *arg) {
    return stream(codec, CNK_CODEC_TAIL_ANY, src, len, bytes_max, take, arg);
}

cnk_codec_contexts *cnk_codec_contexts_new(void) {
    cnk_codec_contexts *contexts = cnk_calloc(1, sizeof *contexts);
    if (contexts) cnk_writer_growing(&contexts->piece, CNK_CODEC_WHOLE_BYTES);
    return contexts;
}

void cnk_codec_contexts_free(cnk_codec_contexts *contexts) {
    if (!contexts) return;
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) release(format_of(codec), contexts->of_codec[codec]);
    cnk_writer_free(&contexts->piece);
    cnk_free(contexts);
}

int cnk_codec_stream_portable(cnk_codec_contexts *contexts, unsigned codec, const void *src, size_t len,
                              uint64_t bytes_max, cnk_codec_take *take, void *arg) {
    const cnk_codec_format *format = format_of(codec);
    if (!contexts || !format) return stream(codec, CNK_CODEC_TAIL_NONE, src, len, bytes_max, take, arg);

    cnk_codec_sink sink = {.out = &contexts->piece,
                           .max = bounded(bytes_max),
                           .take = take,
                           .arg = arg,
                           .context = contexts->of_codec[codec],
                           .tail = CNK_CODEC_TAIL_NONE};
    const int error = format->decompress(src ? src : "", len, &sink);
    contexts->of_codec[codec] = error ? NULL : sink.context;
    if (!error) return 0;

    /* A context that has stopped within a frame must not see another producer's data. */
    release(format, sink.context);
    return undo(&contexts->piece, 0, error);
}

bool cnk_codec_needs_rewrite(unsigned codec, const void *src, size_t len) {
    const cnk_codec_format *format = format_of(codec);
    return format && format->needs_rewrite && format->needs_rewrite(src, len);
}

bool cnk_codec_may_need_rewrite(unsigned codec, const cnk_slices *data) {
    const cnk_codec_format *format = format_of(codec);
    return format && format->may_need_rewrite && format->may_need_rewrite(data);
}

int cnk_codec_rewrite(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    if (out->error) return out->error;
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL || format->rewrite == NULL) return CHRONIK_EUNSUPPORTEDCODEC;

    const size_t start = out->len;
    const int error = format->rewrite(src, len, bytes_max, out);
    return error ? undo(out, start, error) : 0;
}

int cnk_codec_compress(unsigned codec, int level, const void *src, size_t len, cnk_writer *out) {
    if (out->error) return out->error;
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return CHRONIK_EUNSUPPORTEDCODEC;
    if (!cnk_codec_level_valid(codec, level)) return CHRONIK_EINVAL;
    size_t start = out->len;
    if (level == CNK_CODEC_LEVEL_DEFAULT) level = format->level_default;
    int error = format->compress(level, src ? src : "", len, out);
    return error ? undo(out, start, error) : 0;
}

int cnk_codec_lz4_old_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    if (out->error) return out->error;
    cnk_codec_sink sink = {.out = out, .start = out->len, .max = bounded(bytes_max)};
    int error = cnk_codec_lz4_decompress_unchecked(src ? src : "", len, &sink);
    release(&cnk_codec_lz4, sink.context);
    return error ? undo(out, sink.start, error) : 0;
}

int cnk_codec_lz4_old_compress(const void *src, size_t len, cnk_writer *out) {
    size_t start = out->len;
    int error = cnk_codec_compress(CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, src, len, out);
    if (error == 0) cnk_codec_lz4_mistake(out->data + start);
    return error;
}

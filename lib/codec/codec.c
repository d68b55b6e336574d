/* The front of all codecs: levels, limits, and what is left of `out` after a failure. No state; any thread. */
#include "codec/codec.h"

#include "codec/format.h"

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

static const cnk_codec_format none = {"none", 1, 0, 0, none_decompress, none_compress};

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

static uint64_t bounded(uint64_t bytes_max) { return bytes_max < SIZE_MAX / 4 ? bytes_max : SIZE_MAX / 4; }

int cnk_codec_decompress(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    if (out->error) return out->error;
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return CHRONIK_EUNSUPPORTEDCODEC;
    cnk_codec_sink sink = {.out = out, .start = out->len, .max = bounded(bytes_max)};
    int error = format->decompress(src ? src : "", len, &sink);
    return error ? undo(out, sink.start, error) : 0;
}

int cnk_codec_zlib_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    if (out->error) return out->error;
    cnk_codec_sink sink = {.out = out, .start = out->len, .max = bounded(bytes_max)};
    const int error = cnk_codec_zlib_inflate(src ? src : "", len, &sink);
    return error ? undo(out, sink.start, error) : 0;
}

int cnk_codec_stream(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_codec_take *take, void *arg) {
    const cnk_codec_format *format = format_of(codec);
    if (format == NULL) return CHRONIK_EUNSUPPORTEDCODEC;
    cnk_writer piece;
    cnk_writer_growing(&piece, CNK_CODEC_WHOLE_BYTES);
    cnk_codec_sink sink = {.out = &piece, .max = bounded(bytes_max), .take = take, .arg = arg};
    int error = format->decompress(src ? src : "", len, &sink);
    cnk_writer_free(&piece);
    return error;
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
    return error ? undo(out, sink.start, error) : 0;
}

int cnk_codec_lz4_old_compress(const void *src, size_t len, cnk_writer *out) {
    size_t start = out->len;
    int error = cnk_codec_compress(CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, src, len, out);
    if (error == 0) cnk_codec_lz4_mistake(out->data + start);
    return error;
}

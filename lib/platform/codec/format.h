/* The codecs' own table: one row for each compression. */
#ifndef CNK_CODEC_FORMAT_H
#define CNK_CODEC_FORMAT_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "platform/codec/codec.h"

/* What may follow the first member of gzip. */
typedef enum cnk_codec_tail { CNK_CODEC_TAIL_ANY, CNK_CODEC_TAIL_MEMBERS, CNK_CODEC_TAIL_NONE } cnk_codec_tail;

/* What a decompression may still give. Room is asked for one byte beyond the limit, so that reaching the limit and
 * passing it can be told apart without knowing how a library behaves with no room at all. */
typedef struct cnk_codec_sink {
    cnk_writer *out;
    size_t start; /* out->len at the beginning */
    uint64_t max;
    cnk_codec_take *take; /* NULL, or: `out` holds one piece, which is handed on at once */
    void *arg;
    uint64_t given; /* bytes handed on */
    void *context;  /* the library's; the sink's maker releases it. NULL: none yet */
    cnk_codec_tail tail;
} cnk_codec_sink;

/* Room for at least one byte, for `hint` bytes where the limit allows: 0 and its place and size, or EBOMB, ENOMEM,
 * ETOOLARGE. */
int cnk_codec_sink_room(cnk_codec_sink *sink, size_t hint, uint8_t **ret_to, size_t *ret_room);
int cnk_codec_sink_took(cnk_codec_sink *sink, size_t len); /* counts len bytes; EBOMB when they pass the limit */
uint64_t cnk_codec_sink_left(const cnk_codec_sink *sink);  /* up to the limit */
#ifdef CNK_TEST_HOOKS
extern uint32_t cnk_codec_whole_bytes; /* CNK_CODEC_WHOLE_BYTES, or less, for tests of what larger ones go through */
#else
#define cnk_codec_whole_bytes CNK_CODEC_WHOLE_BYTES
#endif
bool cnk_codec_sink_holds(const cnk_codec_sink *sink, uint64_t len); /* may so much be written in one go? */
/* Hands on what lies elsewhere; only where there is `take`. */
int cnk_codec_sink_give(cnk_codec_sink *sink, const uint8_t *data, size_t len);

/* Copies `len` bytes from a position in the data, which must have them. */
static inline __attribute__((always_inline)) void cnk_codec_peek(const cnk_slices *data, uint64_t at, uint8_t *to,
                                                                 size_t len) {
    if (data->at + at + len <= data->slices->iov_len) {
        memcpy(to, (const uint8_t *)data->slices->iov_base + data->at + at, len);
        return;
    }

    cnk_slices from = *data;
    cnk_slices_copy(&from, NULL, (size_t)at);
    cnk_slices_copy(&from, to, len);
}

typedef struct cnk_codec_format {
    const char *name;
    int level_min, level_max, level_default; /* default: as the library takes it; min > max: no levels */
    int (*decompress)(const uint8_t *src, size_t len, cnk_codec_sink *sink);
    int (*compress)(int level, const uint8_t *src, size_t len, cnk_writer *out); /* level: in range, or the default */
    void (*release)(void *context);                                              /* NULL: the codec has no context */
    bool (*may_need_rewrite)(const cnk_slices *data);                            /* NULL: never */
    bool (*needs_rewrite)(const uint8_t *src, size_t len);                       /* NULL: the framing does not tell */
    int (*rewrite)(const uint8_t *src, size_t len, uint64_t bytes_max, cnk_writer *out);
} cnk_codec_format;

/* The same with lz4's mistake of old. */
int cnk_codec_lz4_decompress_unchecked(const uint8_t *src, size_t len, cnk_codec_sink *sink);
void cnk_codec_lz4_mistake(uint8_t *frame); /* of a frame that cnk_codec_lz4 has written */

int cnk_codec_zlib_inflate(const uint8_t *src, size_t len, cnk_codec_sink *sink);
extern const cnk_codec_format cnk_codec_gzip, cnk_codec_snappy, cnk_codec_lz4, cnk_codec_zstd;

#endif

/* codec: Kafka's compressions, each through its own library, bounded.
 *
 * The numbers are those of a batch's attributes. Whole buffers in, appended to a writer out, or given piece by piece;
 * only a caller's cnk_codec_contexts is kept between calls, so everything here may be called from any thread.
 *
 * What is read: gzip members (RFC 1952), one or more; snappy raw or in xerial's frames, as Kafka's Java client
 * sends it; lz4 or zstd frames, one or more. Other bytes behind gzip or lz4 are ignored, as in Kafka. What is written:
 * one gzip member; xerial frames with blocks of 32 KiB; an lz4 frame with independent blocks of 64 KiB; one
 * zstd frame. All of it is what Kafka's Java client reads. */
#ifndef CNK_CODEC_CODEC_H
#define CNK_CODEC_CODEC_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/rope.h"

enum {
    CNK_CODEC_NONE = 0,
    CNK_CODEC_GZIP = 1,
    CNK_CODEC_SNAPPY = 2,
    CNK_CODEC_LZ4 = 3,
    CNK_CODEC_ZSTD = 4,
    CNK_CODEC_COUNT = 5
};

#define CNK_CODEC_LEVEL_DEFAULT INT_MIN

/* "none", "gzip", "snappy", "lz4", "zstd"; NULL for other numbers. */
const char *cnk_codec_name(unsigned codec);

/* The level lies in Kafka's range: gzip -1 and 1 to 9, lz4 1 to 17, zstd -131072 to 22. The default always does; for
 * none and snappy it is the only one. lz4's default, 9, means the fast compressor, as in Kafka. */
bool cnk_codec_level_valid(unsigned codec, int level);

/* Appends what src[0..len) decompresses to, at most `bytes_max` bytes, to `out` (which may have a limit of its own).
 * Memory: what is appended, and the library's window (at most 128 MiB of address space for zstd, touched only as far
 * as there is output). 0, or with `out` as it was: EBOMB (more than bytes_max), ECORRUPTMESSAGE, EUNSUPPORTEDCODEC,
 * ENOMEM, ETOOLARGE (the writer's own limit). NONE copies. */
int cnk_codec_decompress(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);

/* Does the same for HTTP's gzip, where bytes behind the last member are an error. */
int cnk_codec_gzip_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);
/* Does the same for zlib's format (RFC 1950), which HTTP calls deflate. It is no codec of Kafka. */
int cnk_codec_zlib_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);

/* Gives what src[0..len) decompresses to, piece by piece, in order. A piece lives until `take` returns; another result
 * than 0, a negative one, ends the call, which returns it. Memory does not depend on how much comes out: a piece, which has
 * CNK_CODEC_PIECE_BYTES, or up to CNK_CODEC_WHOLE_BYTES where that is all, and the library's window (zstd: as the frame
 * says, at most 128 MiB). The exception is a block of snappy that refers to more than CNK_CODEC_SNAPPY_HISTORY bytes
 * back: it is held whole. Damage may be found after pieces have been given. Else as cnk_codec_decompress. NONE gives
 * src itself. */
typedef int cnk_codec_take(void *arg, const uint8_t *piece, size_t len);
int cnk_codec_stream(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_codec_take *take, void *arg);

/* The libraries' contexts and the buffer for a piece, kept from call to call. For one thread at a time. */
typedef struct cnk_codec_contexts cnk_codec_contexts;
/* Returns an empty set, or NULL without memory. */
cnk_codec_contexts *cnk_codec_contexts_new(void);
/* Frees the set. NULL-safe. */
void cnk_codec_contexts_free(cnk_codec_contexts *contexts);

/* Returns whether the framing shows a form that some consumers cannot read. README.md lists the portable forms. It
 * decompresses only a small zstd frame that outgrows its window, and returns false for gzip. */
bool cnk_codec_needs_rewrite(unsigned codec, const void *src, size_t len);
/* Returns the same by the framing alone, for data that may lie in several slices. It decompresses nothing. For gzip it
 * returns whether some bytes look like the start of a second member, which only decompressing can confirm. */
bool cnk_codec_may_need_rewrite(unsigned codec, const cnk_slices *data);
/* Works like cnk_codec_decompress. EUNSUPPORTEDFORMAT: it is gzip that needs a rewrite. */
int cnk_codec_decompress_portable(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);
/* Works like cnk_codec_stream, with that error too. It reuses the contexts unless they are NULL. */
int cnk_codec_stream_portable(cnk_codec_contexts *contexts, unsigned codec, const void *src, size_t len,
                              uint64_t bytes_max, cnk_codec_take *take, void *arg);
/* Appends the same content in the codec's portable form, piece by piece. It is for data that needs a rewrite. The
 * errors are those of cnk_codec_decompress. */
int cnk_codec_rewrite(unsigned codec, const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);

#define CNK_CODEC_PIECE_BYTES 65536u
#define CNK_CODEC_WHOLE_BYTES (1u << 20) /* at once is quicker than through a window */
#define CNK_CODEC_SNAPPY_HISTORY 65536u  /* libsnappy, snappy-java and librdkafka compress blocks of 64 KiB */

/* Appends the compressed form of src[0..len) to `out`. 0, or with `out` as it was: EUNSUPPORTEDCODEC, EINVAL (level),
 * ENOMEM, ETOOLARGE. NONE copies. */
int cnk_codec_compress(unsigned codec, int level, const void *src, size_t len, cnk_writer *out);

/* lz4 in Kafka's message format 0, whose producers computed the frame header's checksum over the magic, too. Readers of
 * that format look away: as cnk_codec_decompress, whatever the checksum. Its writers keep the mistake, for consumers of
 * that format demand it: as cnk_codec_compress, at the default level. */
int cnk_codec_lz4_old_decompress(const void *src, size_t len, uint64_t bytes_max, cnk_writer *out);
int cnk_codec_lz4_old_compress(const void *src, size_t len, cnk_writer *out);

#endif

/* snappy through libsnappy, raw or in the frames of xerial's snappy-java, which Kafka's Java client uses:
 *
 *   0  82 53 4E 41 50 50 59 00   magic
 *   8  i32 version   12 i32 least version that reads it      (big-endian)
 *   16 (i32 length > 0, length bytes of raw snappy)*         where a length would be, a whole header may come again
 *
 * Raw snappy states its length first. It is believed only where the input could hold as much: no element gives more
 * than 64 bytes for 3.
 *
 * libsnappy has no form that gives piece by piece. For blocks larger than a piece there is one here: an element is
 * literal bytes, or a copy of what came up to 2^32 bytes before. Most writers compress 64 KiB at a time, so the
 * history has that size. Go's refer further back, and such a block is decompressed whole.
 *
 * Byte table of an element: the tag's bits 0-1 say what it is:
 *   0  literal of (tag >> 2) + 1 bytes, or, from 60 on, the length - 1 follows in 1 to 4 bytes, le
 *   1  copy of ((tag >> 2) & 7) + 4 bytes, from (tag >> 5) << 8 | u8 back
 *   2  copy of (tag >> 2) + 1 bytes, from u16 le back            3  the same, from u32 le back */
#include <snappy-c.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/codec/format.h"

#define XERIAL_MAGIC_BYTES 8u
#define XERIAL_HEADER_BYTES 16u
#define XERIAL_BLOCK_BYTES 32768u

static const uint8_t xerial_header[XERIAL_HEADER_BYTES] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0,
                                                           0,    0,   0,   1,   0,   0,   0,   1};

#define BEYOND_HISTORY 1 /* no error: those are negative */
#define COPY_MAX 64u
#define HISTORY_BYTES (CNK_CODEC_SNAPPY_HISTORY + CNK_CODEC_PIECE_BYTES)

typedef struct history {
    cnk_codec_sink *sink;
    size_t len, given;                      /* in `data`: written, and of it handed on */
    uint64_t total;                         /* written at all */
    uint8_t data[HISTORY_BYTES + COPY_MAX]; /* a copy may write so much too far */
} history;

/* Hands on what is new, and keeps the last 64 KiB. */
static int history_turn(history *h) {
    int error = h->len > h->given ? cnk_codec_sink_give(h->sink, h->data + h->given, h->len - h->given) : 0;
    size_t kept = h->len < CNK_CODEC_SNAPPY_HISTORY ? h->len : CNK_CODEC_SNAPPY_HISTORY;
    memmove(h->data, h->data + h->len - kept, kept);
    h->len = h->given = kept;
    return error;
}

static int add_literal(history *h, const uint8_t *from, size_t len) {
    int error = 0;
    h->total += len;
    while (len && error == 0) {
        size_t n = HISTORY_BYTES - h->len;
        if (n > len) n = len;
        memcpy(h->data + h->len, from, n);
        from += n;
        h->len += n;
        len -= n;
        if (h->len == HISTORY_BYTES) error = history_turn(h);
    }
    return error;
}

/* Up to COPY_MAX bytes. */
static int add_copy(history *h, size_t back, size_t len) {
    if (back == 0 || back > h->total) return CHRONIK_ECORRUPTMESSAGE;
    if (back > CNK_CODEC_SNAPPY_HISTORY) return BEYOND_HISTORY;
    int error = HISTORY_BYTES - h->len < len ? history_turn(h) : 0;
    uint8_t *to = h->data + h->len;
    const uint8_t *from = to - back;
    if (back >= COPY_MAX) /* of a constant size: no call */
        memcpy(to, from, COPY_MAX);
    else
        for (size_t i = 0; i < len; i++) to[i] = from[i];
    h->len += len;
    h->total += len;
    return error;
}

static uint32_t read_le(cnk_reader *r, unsigned bytes) {
    uint32_t v = 0;
    for (unsigned i = 0; i < bytes; i++) v |= (uint32_t)cnk_read_u8(r) << 8 * i;
    return v;
}

static int element(history *h, cnk_reader *r) {
    unsigned tag = cnk_read_u8(r), n = tag >> 2;
    if ((tag & 3) == 0) {
        size_t len = (size_t)(n < 60 ? n : read_le(r, n - 59)) + 1;
        const uint8_t *from = cnk_read_bytes(r, len);
        return from ? add_literal(h, from, len) : CHRONIK_ECORRUPTMESSAGE;
    }
    size_t len = (tag & 3) == 1 ? (n & 7) + 4 : n + 1;
    size_t back = (tag & 3) == 1 ? (size_t)(tag >> 5) << 8 | cnk_read_u8(r) : read_le(r, (tag & 3) == 2 ? 2 : 4);
    return r->error ? CHRONIK_ECORRUPTMESSAGE : add_copy(h, back, len);
}

/* Decompresses the whole block, and hands on all but its first `given` bytes. */
static int give_rest(const uint8_t *src, size_t len, size_t plain_len, size_t given, cnk_codec_sink *sink) {
    if (given > plain_len) return CHRONIK_ECORRUPTMESSAGE;
    uint8_t *plain = cnk_malloc(plain_len);
    if (plain == NULL) return CHRONIK_ENOMEM;

    int error = CHRONIK_ECORRUPTMESSAGE;
    if (snappy_uncompress((const char *)src, len, (char *)plain, &plain_len) == SNAPPY_OK)
        error = cnk_codec_sink_give(sink, plain + given, plain_len - given);
    cnk_free(plain);
    return error;
}

static int raw_stream(const uint8_t *src, size_t len, size_t plain_len, cnk_codec_sink *sink) {
    const uint64_t given_before = sink->given;
    cnk_reader r = cnk_reader_of(src, len);
    history *h = cnk_malloc(sizeof *h);
    if (h == NULL) return CHRONIK_ENOMEM;
    h->sink = sink;
    h->len = h->given = 0;
    h->total = 0;
    int error = 0;
    while (cnk_read_u8(&r) & 0x80) /* the length */
        ;
    while (error == 0 && cnk_reader_left(&r) && h->total <= plain_len) error = element(h, &r);
    if (error == 0 && h->total != plain_len) error = CHRONIK_ECORRUPTMESSAGE;
    if (error == 0) error = history_turn(h);
    cnk_free(h);
    return error == BEYOND_HISTORY ? give_rest(src, len, plain_len, (size_t)(sink->given - given_before), sink) : error;
}

static int raw_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    size_t plain_len;
    if (snappy_uncompressed_length((const char *)src, len, &plain_len) != SNAPPY_OK) return CHRONIK_ECORRUPTMESSAGE;
    if (plain_len / 22 > len) return CHRONIK_ECORRUPTMESSAGE;
    if (plain_len > cnk_codec_sink_left(sink)) return CHRONIK_EBOMB;
    if (!cnk_codec_sink_holds(sink, plain_len)) return raw_stream(src, len, plain_len, sink);
    int error = cnk_writer_reserve(sink->out, plain_len);
    if (error) return error;
    size_t room = plain_len;
    char *to = (char *)sink->out->data + sink->out->len;
    if (snappy_uncompress((const char *)src, len, to, &room) != SNAPPY_OK || room != plain_len)
        return CHRONIK_ECORRUPTMESSAGE;
    return cnk_codec_sink_took(sink, plain_len);
}

static bool at_xerial_header(const cnk_reader *r) {
    return cnk_reader_left(r) >= XERIAL_HEADER_BYTES && memcmp(r->p, xerial_header, XERIAL_MAGIC_BYTES) == 0;
}

static int snappy_decompress(const uint8_t *src, size_t len, cnk_codec_sink *sink) {
    cnk_reader r = cnk_reader_of(src, len);
    if (!at_xerial_header(&r)) return raw_decompress(src, len, sink);
    while (cnk_reader_left(&r)) {
        if (at_xerial_header(&r)) {
            cnk_read_bytes(&r, XERIAL_HEADER_BYTES);
            continue;
        }
        uint32_t block_len = cnk_read_be32(&r);
        const uint8_t *block = cnk_read_bytes(&r, block_len);
        if (block == NULL || block_len == 0) return CHRONIK_ECORRUPTMESSAGE;
        int error = raw_decompress(block, block_len, sink);
        if (error) return error;
    }
    return 0;
}

static int snappy_compress_block(const uint8_t *src, size_t len, cnk_writer *out) {
    size_t bound = snappy_max_compressed_length(len);
    int error = cnk_writer_reserve(out, 4 + bound);
    if (error) return error;
    uint8_t *at = out->data + out->len;
    if (snappy_compress((const char *)src, len, (char *)at + 4, &bound) != SNAPPY_OK) return CHRONIK_EINTERNAL;
    cnk_store_be32(at, (uint32_t)bound);
    out->len += 4 + bound;
    return 0;
}

static int xerial_compress(int level, const uint8_t *src, size_t len, cnk_writer *out) {
    (void)level;
    cnk_write_bytes(out, xerial_header, sizeof xerial_header);
    int error = out->error;
    for (size_t n; len && error == 0; src += n, len -= n) {
        n = len < XERIAL_BLOCK_BYTES ? len : XERIAL_BLOCK_BYTES;
        error = snappy_compress_block(src, n, out);
    }
    return error;
}

static bool snappy_may_need_rewrite(const cnk_slices *data) {
    uint8_t head[XERIAL_HEADER_BYTES];
    if (data->left < sizeof head) return false;

    cnk_codec_peek(data, 0, head, sizeof head);
    if (memcmp(head, xerial_header, XERIAL_MAGIC_BYTES) != 0) return false;
    if (memcmp(head, xerial_header, sizeof head) != 0) return true;

    for (uint64_t at = sizeof head; at + sizeof head <= data->left; at += UINT64_C(4) + cnk_load_be32(head)) {
        cnk_codec_peek(data, at, head, XERIAL_MAGIC_BYTES);
        if (memcmp(head, xerial_header, XERIAL_MAGIC_BYTES) == 0) return true;
    }
    return false;
}

static bool snappy_needs_rewrite(const uint8_t *src, size_t len) {
    const struct iovec whole = {(void *)(uintptr_t)src, len};
    return snappy_may_need_rewrite(&(cnk_slices){&whole, 0, len});
}

/* The blocks stay as they are, behind one header. */
static int snappy_rewrite(const uint8_t *src, size_t len, uint64_t bytes_max, cnk_writer *out) {
    (void)bytes_max;
    cnk_write_bytes(out, xerial_header, sizeof xerial_header);

    for (cnk_reader r = cnk_reader_of(src, len); cnk_reader_left(&r);) {
        const uint8_t *start = r.p;
        const bool is_header = at_xerial_header(&r);
        cnk_read_bytes(&r, is_header ? XERIAL_HEADER_BYTES : cnk_read_be32(&r));
        if (r.error) return CHRONIK_ECORRUPTMESSAGE;
        if (!is_header) cnk_write_bytes(out, start, (size_t)(r.p - start));
    }
    return out->error;
}

const cnk_codec_format cnk_codec_snappy = {
    "snappy",      1, 0, 0, snappy_decompress, xerial_compress, NULL, snappy_may_need_rewrite, snappy_needs_rewrite,
    snappy_rewrite};

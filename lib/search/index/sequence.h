/* Packed numbers. A sequence is up to SEQUENCE_MAX rising numbers: consecutive ones, a bitmap, or gaps of one width.
 *
 * Readers may load 8 bytes behind the packed bytes, and writers may store as many. */
#ifndef CNK_INDEX_SEQUENCE_H
#define CNK_INDEX_SEQUENCE_H

#include "platform/base/bytes.h"

enum { SEQUENCE_MAX = 128, PACKED_WIDTH_MAX = 24, SEQUENCE_BYTES_MAX = 16 + SEQUENCE_MAX * 4 };

typedef struct sequence {
    uint32_t count, span; /* the last number is span - 1 above the base */
    uint32_t width;       /* of a gap; 0: a bitmap */
    const uint8_t *bytes; /* NULL: the numbers are consecutive */
    uint32_t at, before;  /* a cursor in the bitmap: a multiple of 64, and how many numbers lie below it */
} sequence;

static inline uint8_t *cnk_varint_put(uint8_t *to, uint64_t v) {
    for (; v >= 0x80; v >>= 7) *to++ = (uint8_t)(v | 0x80);
    *to++ = (uint8_t)v;
    return to;
}

/* As cnk_read_uvarint32, but quick for up to 28 bits. */
static inline uint32_t cnk_varint_get(cnk_reader *r) {
    const uint32_t raw = cnk_load_le32(r->p), ends = ~raw & 0x80808080u;
    const size_t len = ends ? (size_t)__builtin_ctz(ends) / 8 + 1 : SIZE_MAX;
    if (len > cnk_reader_left(r)) return cnk_read_uvarint32(r);
    const uint32_t v = raw & (ends ^ (ends - 1));
    r->p += len;
    return (v & 0x7f) | (v >> 1 & 0x3f80) | (v >> 2 & 0x1fc000) | (v >> 3 & 0xfe00000);
}

static inline uint32_t cnk_packed_at(const uint8_t *bytes, uint32_t width, uint32_t i) {
    const size_t bit = (size_t)i * width;
    return cnk_load_le32(bytes + bit / 8) >> bit % 8 & ((1u << width) - 1);
}

uint32_t cnk_packed_width(const uint32_t *numbers, uint32_t count);
/* These two return the end of the written bytes. */
uint8_t *cnk_packed_put(uint8_t *to, const uint32_t *numbers, uint32_t count, uint32_t width);
uint8_t *cnk_sequence_put(uint8_t *to, const uint32_t *numbers, uint32_t count, uint32_t base);

/* These two return false for malformed bytes. */
bool cnk_sequence_open(cnk_reader *r, uint32_t count, sequence *ret_sequence);
bool cnk_sequence_unpack(const sequence *s, uint32_t base, uint32_t ret_numbers[SEQUENCE_MAX]);
/* Sets the numbers' bits. The bitmap has base + span bits, and a word to spare. */
void cnk_sequence_mark(const sequence *s, uint32_t base, uint64_t *bitmap);

/* These two need no unpacking, but take no gaps. Numbers count from the base. Malformed bytes give wrong results, but within count and span. */
bool cnk_sequence_rank(sequence *s, uint32_t number, uint32_t *ret_index); /* false: it lacks the number */
/* The number at an index. *ret_from is 1 above the number before it, or 0. */
uint32_t cnk_sequence_select(const sequence *s, uint32_t index, uint32_t *ret_from);

#endif

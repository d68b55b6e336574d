#include "search/index/sequence.h"

enum { BITMAP_EXTRA_BITS = 3 }; /* a bitmap may take so much more for each number than gaps, since it is read faster */

uint32_t cnk_packed_width(const uint32_t *numbers, uint32_t count) {
    uint32_t all = 0;
    for (uint32_t i = 0; i < count; i++) all |= numbers[i];
    return all ? 32 - (uint32_t)__builtin_clz(all) : 0;
}

uint8_t *cnk_packed_put(uint8_t *to, const uint32_t *numbers, uint32_t count, uint32_t width) {
    uint64_t pending = 0;
    uint32_t bits = 0;
    for (uint32_t i = 0; i < count && width > 0; i++) {
        pending |= (uint64_t)numbers[i] << bits;
        bits += width;
        cnk_store_le64(to, pending);
        to += bits / 8;
        pending >>= bits & ~7u;
        bits %= 8;
    }
    return to + (bits > 0);
}

uint8_t *cnk_sequence_put(uint8_t *to, const uint32_t *numbers, uint32_t count, uint32_t base) {
    const uint32_t span = numbers[count - 1] - base + 1;
    uint32_t gaps[SEQUENCE_MAX];
    to = cnk_varint_put(to, span - count);
    if (span == count) return to;
    gaps[0] = numbers[0] - base;
    for (uint32_t i = 1; i < count; i++) gaps[i] = numbers[i] - numbers[i - 1] - 1;
    const uint32_t width = cnk_packed_width(gaps, count);
    const bool as_bitmap = span <= count * (width + BITMAP_EXTRA_BITS);
    *to++ = as_bitmap ? 0 : (uint8_t)width;
    if (!as_bitmap) return cnk_packed_put(to, gaps, count, width);
    memset(to, 0, (span + 7) / 8);
    for (uint32_t i = 0; i < count; i++) to[(numbers[i] - base) / 8] |= (uint8_t)(1u << (numbers[i] - base) % 8);
    return to + (span + 7) / 8;
}

bool cnk_sequence_open(cnk_reader *r, uint32_t count, sequence *s) {
    const uint32_t missing = cnk_varint_get(r);
    *s = (sequence){.count = count, .span = count + missing, .at = (count + missing + 63) & ~63u, .before = count};
    if (missing == 0) return !r->error;
    if (missing >> PACKED_WIDTH_MAX || r->p == r->end) return false;
    s->width = *r->p++;
    s->bytes = r->p;
    const size_t len = ((s->width ? s->width * count : s->span) + 7) / 8;
    if (s->width > PACKED_WIDTH_MAX || len > cnk_reader_left(r)) return false;
    r->p += len;
    return true;
}

/* The 64 bits from `at` on, of a sequence without gaps. */
static inline uint64_t word_at(const sequence *s, uint32_t at) {
    const uint64_t word = s->bytes ? cnk_load_le64(s->bytes + at / 8) : UINT64_MAX;
    return s->span - at < 64 ? word & ((UINT64_C(1) << (s->span - at)) - 1) : word;
}

bool cnk_sequence_unpack(const sequence *from, uint32_t base, uint32_t to[SEQUENCE_MAX]) {
    const sequence s = *from;
    uint32_t n = 0;
    if (!s.bytes) {
        for (uint32_t i = 0; i < SEQUENCE_MAX; i++) to[i] = base + i;
        return true;
    }
    for (uint32_t last = base - 1; s.width && n < s.count; n++) to[n] = last += cnk_packed_at(s.bytes, s.width, n) + 1;
    for (uint32_t at = 0; !s.width && at < s.span; at += 64)
        for (uint64_t word = word_at(&s, at); word; word &= word - 1)
            to[n++ % SEQUENCE_MAX] = base + at + (uint32_t)__builtin_ctzll(word);
    return n == s.count && to[n - 1] == base + s.span - 1;
}

void cnk_sequence_mark(const sequence *from, uint32_t base, uint64_t *bitmap) {
    const sequence s = *from;
    for (uint32_t i = 0, bit = base; s.width && i < s.count; i++, bit++) {
        bit += cnk_packed_at(s.bytes, s.width, i);
        if (bit >= base + s.span) return;
        bitmap[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    if (s.width) return;
    uint64_t *to = bitmap + base / 64, carry = 0;
    for (uint32_t at = 0; at < s.span; at += 64) {
        const uint64_t word = word_at(&s, at);
        *to++ |= word << base % 64 | carry;
        carry = word >> 1 >> (63 - base % 64);
    }
    *to |= carry;
}

/* ---- single numbers ------------------------------------------------------------------------------------------------- */

#define EACH_BYTE UINT64_C(0x0101010101010101)

/* Byte i counts the bits of the bytes up to i. */
static inline uint64_t running_counts(uint64_t word) {
    word -= word >> 1 & EACH_BYTE * 0x55;
    word = (word & EACH_BYTE * 0x33) + (word >> 2 & EACH_BYTE * 0x33);
    return ((word + (word >> 4)) & EACH_BYTE * 0x0f) * EACH_BYTE;
}

static inline uint32_t bits_in(uint64_t word) { return (uint32_t)(running_counts(word) >> 56); }

static inline uint32_t bytes_up_to(uint64_t counts, uint32_t limit) {
    return (uint32_t)((((limit | 0x80) * EACH_BYTE - counts) >> 7 & EACH_BYTE) * EACH_BYTE >> 56);
}

/* The place of the set bit that has `index` below it. It finds the byte, spreads that over a word, and does the same again. */
static inline uint32_t select_bit(uint64_t word, uint64_t counts, uint32_t index) {
    const uint32_t shift = bytes_up_to(counts, index) * 8;
    const uint64_t spread = (word >> shift & 0xff) * EACH_BYTE & UINT64_C(0x8040201008040201);
    const uint64_t ones = (spread + EACH_BYTE * 0x7f) >> 7 & EACH_BYTE;
    return shift + bytes_up_to(ones * EACH_BYTE, index - (uint32_t)(counts << 8 >> shift & 0xff));
}

bool cnk_sequence_rank(sequence *s, uint32_t number, uint32_t *ret) {
    *ret = number;
    if (number >= s->span || !s->bytes) return number < s->span;
    for (; s->at > number; s->at -= 64) s->before -= bits_in(word_at(s, s->at - 64));
    for (; s->at + 64 <= number; s->at += 64) s->before += bits_in(word_at(s, s->at));
    const uint64_t up_to = cnk_load_le64(s->bytes + s->at / 8) << (63 - number % 64);
    *ret = s->before + bits_in(up_to) - 1;
    return up_to >> 63 && *ret < s->count;
}

uint32_t cnk_sequence_select(const sequence *s, uint32_t index, uint32_t *ret_from) {
    *ret_from = s->bytes ? 0 : index;
    for (uint32_t at = 0; s->bytes && at < s->span; at += 64) {
        const uint64_t word = word_at(s, at), counts = running_counts(word);
        const uint32_t count = (uint32_t)(counts >> 56), bit = index < count ? select_bit(word, counts, index) : 64;
        const uint64_t below = bit < 64 ? word & ((UINT64_C(1) << bit) - 1) : word;
        if (below) *ret_from = at + 64 - (uint32_t)__builtin_clzll(below);
        if (bit < 64) return at + bit;
        index -= count;
    }
    if (s->bytes) *ret_from = 0;
    return *ret_from;
}

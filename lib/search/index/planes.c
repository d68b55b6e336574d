/* The loops over words have a fixed length and no branches, so that compilers vectorize them. */
#include "search/index/planes.h"

#include "platform/base/port.h"

#define ALWAYS_INLINE static inline __attribute__((always_inline))

/* ---- masks ------------------------------------------------------------------------------------------------------------ */

ALWAYS_INLINE uint32_t count_words(const row_mask *a, const row_mask *b) {
    uint32_t count = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < PLANE_WORDS; i++) count += (uint32_t)__builtin_popcountll(a->words[i] & b->words[i]);
    return count;
}

#ifdef __x86_64__
__attribute__((target("popcnt"))) static uint32_t count_by_popcnt(const row_mask *a, const row_mask *b) {
    return count_words(a, b);
}
#endif

static uint32_t count_common(const row_mask *a, const row_mask *b) {
#ifdef __x86_64__
    if (CNK_X86_HAS("popcnt")) return count_by_popcnt(a, b);
#endif
    return count_words(a, b);
}

uint32_t cnk_mask_count(const row_mask *m) { return count_common(m, m); }

uint32_t cnk_mask_first(const row_mask *m) {
    for (uint32_t i = 0; i < PLANE_WORDS; i++)
        if (m->words[i]) return i * 64 + (uint32_t)__builtin_ctzll(m->words[i]);
    return PLANE_ROWS;
}

uint32_t cnk_mask_list(const row_mask *m, uint16_t ret_rows[PLANE_ROWS]) {
    uint32_t count = 0;
    for (int i = 0; i < PLANE_WORDS; i++)
        for (uint64_t left = m->words[i]; left; left &= left - 1)
            ret_rows[count++] = (uint16_t)(i * 64 + __builtin_ctzll(left));
    return count;
}

void cnk_mask_and(row_mask *restrict m, const row_mask *restrict other) {
#pragma GCC unroll 8
    for (size_t i = 0; i < PLANE_WORDS; i++) m->words[i] &= other->words[i];
}

void cnk_mask_or(row_mask *restrict m, const row_mask *restrict other) {
#pragma GCC unroll 8
    for (size_t i = 0; i < PLANE_WORDS; i++) m->words[i] |= other->words[i];
}

void cnk_mask_remove(row_mask *restrict m, const row_mask *restrict other) {
#pragma GCC unroll 8
    for (size_t i = 0; i < PLANE_WORDS; i++) m->words[i] &= ~other->words[i];
}

/* ---- codes to planes and back ----------------------------------------------------------------------------------------- */

/* A step in transposing 64 x 64 bits: the squares of `size` bits beside the diagonal change places. */
ALWAYS_INLINE void swap_squares(uint64_t *m, unsigned size, unsigned words) {
    const uint64_t low = UINT64_MAX / ((UINT64_C(1) << size) + 1);
    for (uint64_t *pair = m; pair < m + words; pair += (size_t)2 * size)
        for (size_t i = 0; i < size; i++) {
            const uint64_t differ = (pair[i] >> size ^ pair[i + size]) & low;
            pair[i] ^= differ << size;
            pair[i + size] ^= differ;
        }
}

/* The steps commute. In these orders each can leave out the words from `width` on, which are 0. */
void cnk_planes_pack(uint64_t codes[64], row_mask *planes, unsigned width, uint32_t word) {
#pragma GCC unroll 6
    for (unsigned step = 0; step < 6; step++) swap_squares(codes, 32u >> step, width);
    for (unsigned bit = 0; bit < width; bit++) planes[bit].words[word] = codes[bit];
}

void cnk_planes_unpack(bit_planes p, uint32_t word, uint64_t ret_codes[64]) {
    memset(ret_codes, 0, 64 * sizeof *ret_codes);
    for (unsigned bit = 0; bit < p.width; bit++) ret_codes[bit] = p.at[bit].words[word];
#pragma GCC unroll 6
    for (unsigned step = 0; step < 6; step++) swap_squares(ret_codes, 1u << step, p.width);
}

uint64_t cnk_planes_code(bit_planes p, uint32_t row) {
    uint64_t code = 0;
    for (unsigned bit = p.width; bit-- > 0;) code = code << 1 | cnk_mask_has(&p.at[bit], row);
    return code;
}

/* ---- all rows at once ------------------------------------------------------------------------------------------------- */

exact_uint cnk_planes_sum(bit_planes p, const row_mask *rows) {
    exact_uint sum = 0;
    for (unsigned bit = p.width; bit-- > 0;) sum = sum * 2 + count_common(&p.at[bit], rows);
    return sum;
}

static void keep_bit(row_mask *rows, const row_mask *plane, bool set) {
    if (set)
        cnk_mask_and(rows, plane);
    else
        cnk_mask_remove(rows, plane);
}

void cnk_planes_keep_like(bit_planes p, uint32_t row, row_mask *rows) {
    for (unsigned bit = 0; bit < p.width; bit++) keep_bit(rows, &p.at[bit], cnk_mask_has(&p.at[bit], row));
}

/* From the lowest bit up: a higher bit that differs from the code's overrules the lower ones. */
static void at_least(bit_planes p, uint64_t code, row_mask *ret) {
    memset(ret, 0xff, sizeof *ret);
    for (unsigned bit = code ? (unsigned)__builtin_ctzll(code) : p.width; bit < p.width; bit++) {
        if (code >> bit & 1)
            cnk_mask_and(ret, &p.at[bit]);
        else
            cnk_mask_or(ret, &p.at[bit]);
    }
}

void cnk_planes_keep_from(bit_planes p, uint64_t code, row_mask *rows) {
    row_mask from;
    at_least(p, code, &from);
    cnk_mask_and(rows, &from);
}

void cnk_planes_keep_below(bit_planes p, uint64_t code, row_mask *rows) {
    row_mask from;
    at_least(p, code, &from);
    cnk_mask_remove(rows, &from);
}

static bool any_has(const row_mask *rows, const row_mask *plane, bool set) {
    const uint64_t flip = set ? 0 : UINT64_MAX;
    for (size_t i = 0; i < PLANE_WORDS; i++)
        if (rows->words[i] & (plane->words[i] ^ flip)) return true;
    return false;
}

uint64_t cnk_planes_keep_extreme(bit_planes p, bool greatest, row_mask *rows) {
    for (unsigned bit = p.width; bit-- > 0;)
        if (any_has(rows, &p.at[bit], greatest)) keep_bit(rows, &p.at[bit], greatest);
    return cnk_planes_code(p, cnk_mask_first(rows));
}

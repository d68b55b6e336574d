/* Sets of a run's rows, as bitmaps. `words` is even, so the loops take two words at a time. */
#ifndef CNK_INDEX_ROW_SET_H
#define CNK_INDEX_ROW_SET_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

typedef uint64_t word_pair __attribute__((vector_size(16), aligned(8), may_alias));

static inline size_t cnk_set_words(uint32_t rows) { return ((size_t)rows + 127) / 128 * 2; }
static inline bool cnk_set_has(const uint64_t *set, uint32_t row) { return set[row / 64] >> row % 64 & 1; }
static inline void cnk_set_add(uint64_t *set, uint32_t row) { set[row / 64] |= UINT64_C(1) << row % 64; }
static inline void cnk_set_remove(uint64_t *set, uint32_t row) { set[row / 64] &= ~(UINT64_C(1) << row % 64); }
static inline void cnk_set_clear(uint64_t *set, size_t words) { memset(set, 0, words * 8); }
static inline void cnk_set_copy(uint64_t *to, const uint64_t *from, size_t words) { memcpy(to, from, words * 8); }

static inline void cnk_set_or(uint64_t *to, const uint64_t *other, size_t words) {
    for (size_t i = 0; i < words; i += 2) *(word_pair *)(to + i) |= *(const word_pair *)(other + i);
}

static inline bool cnk_set_mask(uint64_t *to, const uint64_t *a, const uint64_t *b, uint64_t flip, size_t words) {
    word_pair any = {0, 0};
    for (size_t i = 0; i < words; i += 2)
        any |= *(word_pair *)(to + i) = *(const word_pair *)(a + i) & (*(const word_pair *)(b + i) ^ flip);
    return any[0] | any[1];
}

/* These two return false if the result is empty. `to` may be an operand. */
static inline bool cnk_set_and(uint64_t *to, const uint64_t *a, const uint64_t *b, size_t words) {
    return cnk_set_mask(to, a, b, 0, words);
}

static inline bool cnk_set_minus(uint64_t *to, const uint64_t *a, const uint64_t *b, size_t words) {
    return cnk_set_mask(to, a, b, UINT64_MAX, words);
}

static inline void cnk_set_remove_range(uint64_t *set, uint32_t from, uint32_t to) {
    for (; from < to; from = (from | 63) + 1) {
        const uint64_t all = to - from < 64 ? (UINT64_C(1) << (to - from)) - 1 : UINT64_MAX;
        set[from / 64] &= ~(all << from % 64);
    }
}

/* Moves *row to the next lower row of the set. False: there is none. */
static inline bool cnk_set_before(const uint64_t *set, uint32_t *row) {
    uint32_t at = *row / 64;
    uint64_t word = *row % 64 ? set[at] & ((UINT64_C(1) << *row % 64) - 1) : 0;
    while (word == 0 && at > 0) word = set[--at];
    if (word) *row = at * 64 + 63 - (uint32_t)__builtin_clzll(word);
    return word != 0;
}

static inline uint32_t cnk_set_count(const uint64_t *set, size_t words) {
    word_pair sums = {0, 0}; /* four of 16 bits in each word */
    for (size_t i = 0; i < words; i += 2) {
        word_pair v = *(const word_pair *)(set + i);
        v -= v >> 1 & UINT64_C(0x5555555555555555);
        v = (v & UINT64_C(0x3333333333333333)) + (v >> 2 & UINT64_C(0x3333333333333333));
        v = (v + (v >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f);
        sums += (v + (v >> 8)) & UINT64_C(0x00ff00ff00ff00ff);
    }
    sums = sums * UINT64_C(0x0001000100010001) >> 48;
    return (uint32_t)(sums[0] + sums[1]);
}

#endif

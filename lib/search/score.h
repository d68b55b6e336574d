/* The arithmetic of scores, for the index. No result falls when `times` or a value rises, or when the length falls. */
#ifndef CNK_SEARCH_SCORE_H
#define CNK_SEARCH_SCORE_H

#include "search/query.h"

/* Scores take a record's length in terms by its four highest bits. */
static inline uint32_t cnk_length_class(uint32_t terms) {
    if (terms < 16) return terms;
    const uint32_t shift = 28 - (uint32_t)__builtin_clz(terms);
    return shift * 8 + (terms >> shift);
}

/* The value of a leaf in a record that meets it so many times. */
float cnk_scorer_value(const cnk_scorer *scorer, uint32_t leaf, uint32_t times, uint8_t length_class);
/* A record's score, from the values of all leaves. `met` has the leaves that it meets; NULL gives an upper bound. */
float cnk_scorer_total(const cnk_scorer *scorer, const cnk_matcher *met, const float *values);

#endif

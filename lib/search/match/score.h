/* The arithmetic of scores, for the index. No result falls when `times` or a value rises, or when the length falls. */
#ifndef CNK_SEARCH_SCORE_H
#define CNK_SEARCH_SCORE_H

#include "search/match/query.h"

/* Returns the class of a record's length in terms. Scores use only a length's four highest bits. */
static inline uint32_t cnk_length_class(uint32_t terms) {
    if (terms < 16) return terms;
    const uint32_t shift = 28 - (uint32_t)__builtin_clz(terms);
    return shift * 8 + (terms >> shift);
}

/* Returns the value of a leaf in a record that meets it so many times. */
float cnk_scorer_value(const cnk_scorer *scorer, uint32_t leaf, uint32_t times, uint8_t length_class);
/* Returns a record's score, from the values of all leaves. `met` has the leaves that it meets; NULL gives an upper
 * bound. */
float cnk_scorer_total(const cnk_scorer *scorer, const cnk_matcher *met, const float *values);

/* A tally is all that a scorer has learnt, as so many counts. Tallies of different records add up. */
enum { CNK_SCORER_TALLY_MAX = 2 + CNK_QUERY_LEAVES_MAX };
/* Returns the number of counts in the scorer's tally. */
size_t cnk_scorer_tally_count(const cnk_scorer *scorer);
/* Returns the place of count `i`, to read or to change it. */
uint64_t *cnk_scorer_tally_at(cnk_scorer *scorer, size_t i);
/* Appends bytes that two scorers share only if they take the same tally from any record, wherever it lies. */
void cnk_scorer_describe(const cnk_scorer *scorer, cnk_writer *out);

#endif

/* Scores of the run at hand, from frequencies and lengths. A group is 64 rows, one word of a set.
 *
 *     cnk_rank_bound → the caller judges → cnk_rank_prepare → cnk_rank_row … */
#ifndef CNK_INDEX_RANK_H
#define CNK_INDEX_RANK_H

#include "search/index/finder.h"

typedef struct ranker {
    finder *f;
    uint32_t count;  /* of leaves */
    float bar_score; /* bounds the rows that are not promising */
    struct ranked_leaf {
        row_verdict verdict;
        float *bounds; /* of its value, by group; NULL: it adds nothing to a score */
        float *kept;   /* values by frequency and length; 0: not computed yet */
        bool counts;   /* its value depends on how often a record meets it */
        bool exact;    /* the lists tell how often a record meets it */
    } leaves[RANKED_LEAVES_MAX];
    float values[RANKED_LEAVES_MAX];
    float failed[RANKED_LEAVES_MAX], failed_bound; /* the best values that have not passed the bar */
    float *bounds, *list_bounds;                   /* by group */
    uint64_t *promising;                           /* the rows that may pass the bar */
    split_window lengths;                          /* the owner frees its bytes */
    cnk_matcher met;
} ranker;

ranker *cnk_rank_new(finder *f); /* in the finder's memory. NULL: an error */
/* Finds the promising rows by the impacts of blocks. False: there are none. */
bool cnk_rank_bound(ranker *r, cnk_bar bar, const uint64_t *asked);
/* Narrows them to the verdict's rows. Those whose score only the record can tell leave `verdict.yes`. */
void cnk_rank_prepare(ranker *r, cnk_bar bar, row_verdict verdict);
/* The score of a promising row in `verdict.yes`; for any other row, or if it cannot pass the bar, an upper bound. */
float cnk_rank_row(ranker *r, cnk_bar bar, uint32_t row);

#endif

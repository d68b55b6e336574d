/* Sorts buckets, and prunes terms that have too many. The sum of each pruning's greatest dropped count bounds the error
 * of every count. */
#ifndef CNK_SEARCH_AGGS_TERMS_H
#define CNK_SEARCH_AGGS_TERMS_H

#include "search/match/aggs.h"

typedef struct ranked_bucket {
    double rank; /* the lowest comes first; then the key decides */
    agg_bucket *bucket;
    int key_order; /* 1, or -1 for descending keys */
} ranked_bucket;

/* Returns all buckets of terms or of a histogram, in the order of the answer. The caller frees the list. NULL: no
 * memory. */
ranked_bucket *cnk_aggs_sorted(const cnk_aggs *a, const agg *x, const agg_result *r);
/* Returns doc_count_error_upper_bound. -1: buckets were dropped, and the order gives no bound. */
int64_t cnk_aggs_terms_error(const agg *x, const agg_result *r);

/* Drops the worst buckets of terms if there are too many buckets; the caller holds none. ENOMEM; ETOOLARGE: that was not enough. */
int cnk_aggs_prune(cnk_aggs *a);

#endif

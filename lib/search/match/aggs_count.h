/* Puts rows into buckets, one by one. Errors: ENOMEM, ETOOLARGE. */
#ifndef CNK_SEARCH_AGGS_COUNT_H
#define CNK_SEARCH_AGGS_COUNT_H

#include "search/match/aggs.h"

/* Counts rows of `inputs` and `matches`, for one aggregation and all within it. A row counts once for a bucket, however
 * many of its values lie there. */
int cnk_aggs_count_rows(cnk_aggs *a, const agg *x, agg_result *to, const uint16_t *rows, uint32_t count);
/* Finds or makes a value's bucket in terms or a histogram. *ret_bucket is NULL if the value belongs in none. */
int cnk_aggs_bucket_of(cnk_aggs *a, const agg *x, agg_result *in, value_cell cell, const cnk_text *texts,
                       agg_bucket **ret_bucket);

#endif

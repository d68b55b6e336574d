/* The buckets of histograms. A step is a date_histogram's first millisecond of a bucket, or a histogram's number of intervals. */
#ifndef CNK_SEARCH_AGGS_STEP_H
#define CNK_SEARCH_AGGS_STEP_H

#include "search/match/aggs.h"

#define AGG_TIME_MS_MAX INT64_C(10000000000000000) /* also of an interval */
#define AGG_STEP_MAX INT64_C(9000000000000000000)

/* Gives the step of a value's bucket. Returns false if the value belongs in none. */
bool cnk_aggs_step_of(const agg *x, value_cell cell, const cnk_text *texts, int64_t *ret_step);
/* Reads a value as a time in milliseconds. Returns false if it is no time. */
bool cnk_aggs_time_of(const agg *x, value_cell cell, const cnk_text *texts, int64_t *ret_ms);
/* Gives the step of a time's bucket. Returns false if the time is out of range. */
bool cnk_aggs_step_of_time(const agg *x, int64_t ms, int64_t *ret_step);
/* Returns the step of the next bucket, which is always greater. */
int64_t cnk_aggs_step_after(const agg *x, int64_t step);

#endif

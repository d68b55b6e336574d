/* Counts rows in arrays, by value, where a column has many values but they lie close together, as the places of texts do. Buckets and sketches then
 * get each value once for several blocks. Errors stay in the reader. */
#ifndef CNK_INDEX_COLUMN_TALLY_H
#define CNK_INDEX_COLUMN_TALLY_H

#include "search/index/chunk_read.h"
#include "search/match/aggs.h"

typedef struct run_counter { /* aggregations at work on a run */
    column_reader *reader;
    cnk_aggs *aggs;
    run_column *columns[AGG_FIELDS_MAX];
    struct value_tally *tallies[AGG_FIELDS_MAX]; /* each aggregation has a field of its own */
} run_counter;

/* A histogram's steps for the least and the greatest value of the block at hand. False: its steps do not rise with its codes. */
bool cnk_tally_steps(const run_counter *k, const agg *x, int64_t *ret_first, int64_t *ret_last);
/* The block has codes, and each row a value. False: arrays cannot serve `x` here, and nothing is counted. */
bool cnk_tally_add(run_counter *k, const agg *x, agg_result *to, const row_mask *rows);
/* Moves all counts into the results, and frees the arrays: at the run's end, and before buckets are pruned. */
void cnk_tally_finish(run_counter *k);

#endif

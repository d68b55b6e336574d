/* Aggregations on the columns of a run. Errors stay in the reader. */
#ifndef CNK_INDEX_COLUMN_AGGS_H
#define CNK_INDEX_COLUMN_AGGS_H

#include "search/index/columns.h"

/* Keeps in the reader which rows match each filter. Rows in doubt move to `to_scan`. */
void cnk_columns_judge_filters(column_reader *r, const cnk_aggs *aggs, uint64_t *rows, uint64_t *to_scan);
void cnk_columns_aggregate(column_reader *r, cnk_aggs *aggs, const uint64_t *rows);

#endif

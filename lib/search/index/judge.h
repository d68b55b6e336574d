/* Judges the rows of the run at hand by terms and columns. The functions overwrite the verdict, which lies within `asked`. */
#ifndef CNK_INDEX_JUDGE_H
#define CNK_INDEX_JUDGE_H

#include "search/index/finder.h"

void cnk_judge_leaf(finder *f, const found_leaf *leaf, const uint64_t *asked, row_verdict to);
void cnk_judge_node(finder *f, found_node *node, const uint64_t *asked, row_verdict to);
/* For the columns: judges a filter of the aggregations. */
int cnk_judge_filter(void *f, const cnk_query *filter, const uint64_t *asked, uint64_t *yes, uint64_t *may);

#endif

/* Hands over the rows of a run that may reach a page of sorted hits. Errors stay in the reader. */
#ifndef CNK_INDEX_COLUMN_TOP_H
#define CNK_INDEX_COLUMN_TOP_H

#include "search/index/columns.h"

void cnk_columns_top(column_reader *r, const column_collector *to, const uint64_t *rows);

#endif

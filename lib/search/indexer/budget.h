/* How much of the disk the index may take. */
#ifndef CNK_INDEXER_BUDGET_H
#define CNK_INDEXER_BUDGET_H

#include "search/indexer/indexer.h"

void cnk_indexer_budget_begin(cnk_indexer *x);
/* Between two turns. A job asks the file system; `then` calls cnk_indexer_budget_set. */
void cnk_indexer_budget_measure(cnk_indexer *x, void (*then)(cnk_indexer *x));
void cnk_indexer_budget_set(cnk_indexer *x);
bool cnk_indexer_budget_has_room(const cnk_indexer *x);                  /* for the index of old records */
bool cnk_indexer_budget_has_spare(const cnk_indexer *x, uint64_t bytes); /* for a file that displaces no other */
uint64_t cnk_indexer_budget_file_max(const cnk_indexer *x);              /* bytes of a merge or a copy that may begin */

#endif

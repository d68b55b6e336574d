/* Builds and merges, which run beside each other and beside the turns. */
#ifndef CNK_INDEXER_WORK_H
#define CNK_INDEXER_WORK_H

#include "search/indexer/indexer.h"

/* In a turn, which it ends. `apply` is called between two turns, after cnk_indexer_work_end, and frees the work. */
void cnk_indexer_work_begin(cnk_indexer *x, index_work *work, cnk_offsets offsets, void (*apply)(index_work *work));
void cnk_indexer_work_job(index_work *work, unsigned lane, int64_t (*step)(chronik_job *job),
                          void (*then)(index_work *work));
void cnk_indexer_work_end(index_work *work);
void cnk_indexer_works_apply(cnk_indexer *x);
/* For `apply`: takes work->split. It covers its offsets if it is still `wanted` and there is no error. Returns whether it does. */
bool cnk_indexer_work_cover(index_work *work, bool wanted);
bool cnk_indexer_has_thread(const cnk_indexer *x); /* for one more work */

#endif

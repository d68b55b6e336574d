/* Merges splits. True: a job has begun, and goes on with the turn. False: nothing is due. */
#ifndef CNK_INDEXER_MERGE_H
#define CNK_INDEXER_MERGE_H

#include "indexer/indexer.h"

bool cnk_indexer_merge(cnk_indexer *x);

#endif

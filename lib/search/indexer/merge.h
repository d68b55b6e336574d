/* Merges splits. True: a work has begun, and the turn has ended. False: nothing is due. */
#ifndef CNK_INDEXER_MERGE_H
#define CNK_INDEXER_MERGE_H

#include "search/indexer/indexer.h"

bool cnk_indexer_merge(cnk_indexer *x);

#endif

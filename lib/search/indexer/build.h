/* Builds a split from records. */
#ifndef CNK_INDEXER_BUILD_H
#define CNK_INDEXER_BUILD_H

#include "search/indexer/indexer.h"

void cnk_indexer_build(cnk_indexer *x, cnk_offsets gap); /* begins a work, and ends the turn */
void cnk_indexer_builds_free(cnk_indexer *x);            /* the memory that is kept from build to build */

#endif

/* Builds a split from records. */
#ifndef CNK_INDEXER_BUILD_H
#define CNK_INDEXER_BUILD_H

#include "indexer/indexer.h"

void cnk_indexer_build(cnk_indexer *x); /* makes a split of x->wanted, and ends the turn */
/* `done` follows, possibly from inside, finds the result in x->part, and calls cnk_indexer_fetch_end. */
void cnk_indexer_fetch(cnk_indexer *x, int64_t offset, uint32_t bytes, void (*done)(cnk_fetch *op));
void cnk_indexer_fetch_end(cnk_indexer *x);

#endif

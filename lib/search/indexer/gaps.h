/* Chooses the offsets to index next. */
#ifndef CNK_INDEXER_GAPS_H
#define CNK_INDEXER_GAPS_H

#include "search/indexer/indexer.h"

uint64_t cnk_indexer_tail_share(size_t partitions); /* bytes for each, if this node leads so many of the topic's */
bool cnk_indexer_tail_is_old(const index_part *part);
bool cnk_indexer_is_claimed(const index_part *part, cnk_offsets offsets); /* a work has some of them */
/* The newest range to index next. False: there is none that is worth it. */
bool cnk_indexer_gap(const cnk_indexer *x, index_part *part, cnk_offsets *ret_gap);

#endif

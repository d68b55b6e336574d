/* Copies splits from other replicas. */
#ifndef CNK_INDEXER_COPY_RECEIVE_H
#define CNK_INDEXER_COPY_RECEIVE_H

#include "search/indexer/indexer.h"

/* True: the turn has ended, since a copy has begun or is under way. */
bool cnk_indexer_copy(cnk_indexer *x);
void cnk_indexer_copy_reset(index_part *part); /* it has another leader */
void cnk_indexer_copy_put_off(const cnk_indexer *x,
                              index_part *part); /* a copy was useless: the next round waits an hour */

#endif

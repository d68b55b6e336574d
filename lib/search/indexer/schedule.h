/* Chooses the work of a partition's turn. */
#ifndef CNK_INDEXER_SCHEDULE_H
#define CNK_INDEXER_SCHEDULE_H

#include "search/indexer/indexer.h"

void cnk_indexer_turn_begin(cnk_indexer *x); /* a step: the turn of x->now begins */

#endif

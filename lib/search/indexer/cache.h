/* Keeps splits open between searches. Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_INDEXER_CACHE_H
#define CNK_INDEXER_CACHE_H

#include "search/indexer/indexer.h"

typedef struct index_use { /* of a split, by one lookup; its job opens the parts of `reader` that are missing */
    index_split *split;
    index_reader reader;
    bool borrows_tail, borrows_file; /* from the cache */
    bool keeps_file;                 /* a descriptor is reserved for it */
} index_use;

void cnk_indexer_use_begin(cnk_indexer *x, index_split *split, index_use *ret_use);
void cnk_indexer_use_over(index_use *use); /* also in its job: closes a file that the cache will not take */
void cnk_indexer_use_end(cnk_indexer *x, index_use *use);
/* Whether the directory of a split in the store may have a file. If so, split->number names it from now on. */
bool cnk_indexer_cache_on_disk(cnk_indexer *x, index_split *split);
void cnk_indexer_cache_forget(cnk_indexer *x, index_split *split); /* no view has it any more */
void cnk_indexer_cache_sweep(cnk_indexer *x);                      /* at each look */

#endif

/* The index's part of an erasure (lib/broker/erase): it drops the splits that may have words of deleted records. Shard 0's thread. */
#ifndef CNK_INDEXER_ERASE_H
#define CNK_INDEXER_ERASE_H

#include "search/indexer/indexer.h"

/* Returns the number of the first file that is made from now on. */
uint64_t cnk_indexer_erase_begin(cnk_indexer *x);
/* Gives a turn to each partition that needs one, and returns how many are not clean yet. */
uint64_t cnk_indexer_erase_advance(cnk_indexer *x);
/* Counts the files that belong to no clean split. The map's keys are their numbers. */
size_t cnk_indexer_erase_strays(const cnk_indexer *x, const cnk_map *numbers);
/* Ends the erasure, so that no further split is rejected. */
void cnk_indexer_erase_end(cnk_indexer *x);

/* Marks the splits of a partition's view as stale that the erasure rejects. The indexer calls it in the partition's
 * turn, with the log's start. */
void cnk_indexer_erase_mark(const cnk_indexer *x, index_part *part, int64_t start);
/* Returns whether a running erasure rejects the split, because it may have words of deleted or compacted records. */
bool cnk_indexer_erase_rejects(const cnk_indexer *x, const index_part *part, const index_split *split);

#endif

/* Tracks which offsets have a split. */
#ifndef CNK_INDEXER_COVERAGE_H
#define CNK_INDEXER_COVERAGE_H

#include "search/indexer/indexer.h"

/* A copy without a file; NULL: no memory. */
index_split *cnk_indexer_object_of(const index_split *split, const char *key);
bool cnk_indexer_places_equal(const cnk_split_place *a, const cnk_split_place *b);
void cnk_indexer_split_free(index_split *split);
void cnk_indexer_splits_free(cnk_list *list);
void cnk_indexer_found(index_part *part, index_split *split);            /* into part->found */
void cnk_indexer_key_set(cnk_indexer *x, index_split *split, char *key); /* of a split in the view of x->now; taken */
size_t cnk_indexer_before(const index_view *view, int64_t offset);       /* how many splits begin below it; NULL-safe */
index_split *cnk_indexer_same(const index_part *part, const index_split *split); /* in the view; NULL: none is */
/* Covers its offsets from now on, instead of all that overlap them, and owns it. Over the budget files go. False: no memory. */
bool cnk_indexer_cover(cnk_indexer *x, index_part *part, index_split *split);
/* Drops what is below x->start, damaged or stale. `all`: everything, but objects stay in the store. */
void cnk_indexer_uncover(cnk_indexer *x, index_part *part, bool all);
void cnk_indexer_shrink(cnk_indexer *x); /* drops the files that exceed the budget */
void cnk_indexer_leads_set(cnk_indexer *x, index_part *part, bool leads);
uint64_t cnk_indexer_uncovered(const index_view *view, cnk_offsets within); /* offsets; NULL-safe */
void cnk_indexer_view_free(cnk_indexer *x, index_view *view);               /* gives a reference back; NULL-safe */

#endif

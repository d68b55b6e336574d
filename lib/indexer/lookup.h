/* Asks the index on behalf of a search. */
#ifndef CNK_INDEXER_LOOKUP_H
#define CNK_INDEXER_LOOKUP_H

#include "indexer/indexer.h"

/* NULL: there is no index of this partition. */
index_look *cnk_indexer_lookup_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t below);
void cnk_indexer_lookup_free(index_look *look);                              /* NULL-safe */
bool cnk_indexer_lookup_waits(const index_look *look, const index_far *far); /* for the store, before it can go on */
/* In a job: the next ranges below look->below, and from question.within.from on. Returns soon, perhaps without one. */
void cnk_indexer_lookup_on(index_look *look, cnk_split_question question, const index_far *far);
bool cnk_indexer_lookup_has_counted(const index_look *look, int64_t offset); /* of a record that matches */

#endif

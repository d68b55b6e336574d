/* Reads splits from the object store, in waves: begin → add … → fetch → done. */
#ifndef CNK_INDEXER_REMOTE_READ_H
#define CNK_INDEXER_REMOTE_READ_H

#include "indexer/indexer.h"

/* For one search; borrows all. NULL: no memory. */
index_far *cnk_indexer_remote_new(cnk_indexer *x, const cnk_terms *terms, const atomic_bool *stopped);
void cnk_indexer_remote_begin(index_far *far);
/* Its next splits. False: the wave is full. */
bool cnk_indexer_remote_add(index_far *far, const index_look *look, int64_t floor);
bool cnk_indexer_remote_fetch(index_far *far, void (*done)(void *arg), void *arg); /* false: it is empty */
void cnk_indexer_remote_free(index_far *far); /* between waves; NULL-safe, as are these: */
bool cnk_indexer_remote_has(const index_far *far, const index_look *look, const index_split *split);
int cnk_indexer_remote_find(const index_far *far, const index_look *look, const index_split *split,
                            const cnk_split_question *question, cnk_split_answer *answer);

#endif

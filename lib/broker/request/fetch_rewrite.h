/* Gives consumers stored batches in the portable form of their codec (K18). fetch_rewrite.c has the steps. */
#ifndef CNK_REQUEST_FETCH_REWRITE_H
#define CNK_REQUEST_FETCH_REWRITE_H

#include "broker/request/fetch.h"
#include "storage/record/rewrite.h"

/* Returns whether the fetch asks for the portable form, and a batch of it may have another. */
bool cnk_fetch_rewrite_is_due(const cnk_fetch_state *state);
/* Rewrites such batches, if state->reserved gives the room. Returns false without memory, and the wants have that
 * error; otherwise cnk_fetch_rewrite_done follows. */
bool cnk_fetch_rewrite_begin(cnk_fetch_state *state);
/* Continues the fetch, in fetch.c. The new batches take so many bytes. With `lacks_room`, a batch needed a rewrite,
 * and nothing was reserved. */
void cnk_fetch_rewrite_done(cnk_fetch_state *state, uint64_t bytes, bool lacks_room);
/* Frees state->rewriting, which must exist. */
void cnk_fetch_rewrite_free(cnk_fetch_state *state);

/* Sets `may_hot_need_rewrite` of a want with hot data. The partition's shard. */
void cnk_fetch_rewrite_check_hot(const cnk_partition *p, const cnk_log *log, cnk_fetch_want *w);

#endif

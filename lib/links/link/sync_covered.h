/* Covered commits (L23). A commit is covered if all copies have the records from before it. Shard 0. */
#ifndef CNK_LINK_SYNC_COVERED_H
#define CNK_LINK_SYNC_COVERED_H

#include "links/link/sync_round.h"

#define CNK_SYNC_COVERED_PREFIX CNK_COORD_PRODUCER_GROUP "__link."

/* Returns the id of the reserved group that holds a group's covered commits. If `p` is NULL, the round is given up. */
cnk_text cnk_sync_covered_id(cnk_sync *s, cnk_text group);
/* Stores the last covered commit wherever a copied one is ahead of it or will be, and then calls `next`. If that fails
 * for a group, only its covered commits stay `passed`. */
void cnk_sync_covered_store(cnk_sync *s, cnk_sync_step *next);

#endif

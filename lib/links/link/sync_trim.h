/* Copies the source's deletions for a link that also copies commits (L5). Shard 0. */
#ifndef CNK_LINK_SYNC_TRIM_H
#define CNK_LINK_SYNC_TRIM_H

#include "links/link/sync_round.h"

/* Trims the copies as far as the written commits allow, adds the round to the history, and goes on with the next step. */
void cnk_sync_trim(cnk_sync *s);

#endif

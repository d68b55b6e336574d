/* What a failover would lose, repeat or expose now, apart from the partitions' lag (L30). Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_FAILOVER_H
#define CNK_LINK_FAILOVER_H

#include "links/link/sync_round.h"

/* Counts the round's groups whose commits are not final here. The counts last until the next call. */
void cnk_failover_note_groups(cnk_sync *s);
/* Writes the duty's `risks`, from those counts, the source's topics and the last comparison. */
void cnk_failover_update(const cnk_sync *s);

#endif

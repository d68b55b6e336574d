/* Decides which commits must wait for records (L6). It needs the copies' states and offsets, and does no I/O. Shard 0. */
#ifndef CNK_LINK_SYNC_HOLD_H
#define CNK_LINK_SYNC_HOLD_H

#include "links/link/sync_history.h"

/* Returns the partition in the worst state that is not stable up to the snapshot's end, or NULL. A NULL snapshot stands
 * for this round. */
const cnk_sync_partition *cnk_sync_hold_worst(const cnk_sync_round *r, const cnk_sync_snapshot *snapshot);
/* Sets each due commit's `passed`, and each group's `awaited` and `awaited_copy`. It needs the partitions' `holds_all`. */
void cnk_sync_hold_decide(cnk_sync *s);
/* Sets each commit's `covered`. */
void cnk_sync_hold_find_covered(cnk_sync *s);

#endif

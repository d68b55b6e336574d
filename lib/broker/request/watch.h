/* Fires the watches of a partition that has changed, and tells their watchers at the next flush. A watch fires once.
 * For the shard's thread. */
#ifndef CNK_REQUEST_WATCH_H
#define CNK_REQUEST_WATCH_H

#include "broker/shard/shard.h"

/* Fires all watches that are armed on the partition. */
void cnk_watch_moved(cnk_partition *p);
/* Calls `news` of each watcher whose watches have fired. */
void cnk_watch_flush(cnk_shard *shard);

#endif

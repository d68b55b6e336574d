/* Purges deleted topics when their time is over, or something else needs them gone. Each call is for the shard's thread. */
#ifndef CNK_HOUSEKEEPING_PURGER_H
#define CNK_HOUSEKEEPING_PURGER_H

#include "broker/shard/shard.h"

/* Makes the node's purger, which runs on shard 0. Returns 0 or ENOMEM. */
int cnk_housekeeping_purger_new(cnk_broker *broker);
/* Frees the purger, if there is one. */
void cnk_housekeeping_purger_free(cnk_broker *broker);
/* Schedules a look, since the metadata or the disk's room may have changed. Only shard 0 acts on it, and only if a
 * topic is deleted. */
void cnk_housekeeping_purger_wake(cnk_shard *shard);
/* Purges a deleted topic that has kept a marker of this shard waiting for a minute. */
void cnk_housekeeping_purger_unblock_markers(cnk_shard *shard);

#endif

/* Forgets idle producers.  The leader decides, and a committed entry makes every replica forget the same ones. For the
 * shard's thread. */
#ifndef CNK_HOUSEKEEPING_PRODUCER_EXPIRY_H
#define CNK_HOUSEKEEPING_PRODUCER_EXPIRY_H

#include "broker/shard/shard.h"

/* Schedules the next check, if the shard has producers and none is scheduled. */
void cnk_expiry_watch(cnk_shard *shard);
/* Begins a round at once, before a short run stops. */
void cnk_expiry_catch_up(cnk_shard *shard);
/* Restarts the partition's expiry at the log's end, when this node becomes its leader. */
void cnk_expiry_led(cnk_partition *p);

#endif

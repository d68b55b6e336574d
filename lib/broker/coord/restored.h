/* Tells a shard's coordinators of a restore, which the metadata shows only from its next block of producer ids on. The shard's thread. */
#ifndef CNK_COORD_RESTORED_H
#define CNK_COORD_RESTORED_H

#include "broker/coord/coord.h"

/* Stores the least producer id after the restore, or 0, for the shard's coordinators. */
void cnk_coord_shard_restored(cnk_coord_shard *shard, int64_t least_id);

#endif

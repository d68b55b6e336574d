/* The module's parts of a shard and of a partition. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_HOUSEKEEPING_H
#define CNK_HOUSEKEEPING_HOUSEKEEPING_H

#include "broker/shard/shard.h"

/* Makes shard->housekeeping, which cnk_free frees, and starts nothing. Returns 0 or ENOMEM. */
int cnk_housekeeping_open(cnk_shard *shard);
/* Frees all that shard->housekeeping holds, also after an open that has failed. */
void cnk_housekeeping_close(cnk_shard *shard);
/* Fills in the module's figures. Any thread. */
void cnk_housekeeping_stats(const cnk_shard *shard, cnk_shard_stats *ret_stats);

extern const size_t cnk_housekeeping_partition_bytes; /* of p->housekeeping */
/* Initializes p->housekeeping, which is zeroed, and adds the partition to the shard's rounds. */
void cnk_housekeeping_partition_init(cnk_partition *p);
/* Takes the partition out of the rounds, before it is freed. */
void cnk_housekeeping_partition_close(cnk_partition *p);

#endif

/* Chooses the partition to compact next; tier/compact.c does the work. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_COMPACTION_H
#define CNK_HOUSEKEEPING_COMPACTION_H

#include "broker/shard/shard.h"

/* Schedules the first look for partitions to compact. */
void cnk_housekeeping_compaction_start(cnk_shard *shard);
/* Logs what compaction will delete of a topic that has a new hold. */
void cnk_housekeeping_compaction_warn(cnk_shard *shard, const cnk_meta_topic *topic);
/* Schedules a look at once, before a short run stops. */
void cnk_housekeeping_compaction_catch_up(cnk_shard *shard);
/* Returns whether a partition is still due since then. Without `after_first`, one round is enough. */
bool cnk_housekeeping_compaction_is_behind(const cnk_shard *shard, bool after_first);
/* Asks for a round that removes an overdue tombstone which was spared as the last record. Returns false if there is none. */
bool cnk_housekeeping_compaction_erase_spared(cnk_partition *p, const cnk_meta_topic *topic);
/* Makes the log forget the aborted transactions of which compaction has left no record. */
void cnk_housekeeping_compaction_forget_aborted(const cnk_partition *p);
/* Returns a bit for each cnk_limit whose wait spared records or tombstones at the last look. */
unsigned cnk_housekeeping_compaction_waits(const cnk_partition *p);

#endif

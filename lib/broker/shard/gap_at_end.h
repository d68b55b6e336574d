/* Lists the note `gap-at-end` for compacted partitions whose last offset has no record. The shard's thread. */
#ifndef CNK_SHARD_GAP_AT_END_H
#define CNK_SHARD_GAP_AT_END_H

#include "broker/shard/shard.h"

/* Reports that the partition has no record at its last offset. The note stays until another record follows. */
void cnk_shard_gap_at_end_found(cnk_partition *p);

#endif

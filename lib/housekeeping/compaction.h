/* Schedules compaction. For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_COMPACTION_H
#define CNK_HOUSEKEEPING_COMPACTION_H

#include "shard/shard.h"

typedef struct cnk_compactor cnk_compactor;
int cnk_housekeeping_compaction_new(cnk_shard *shard);
void cnk_housekeeping_compaction_free(cnk_shard *shard);
void cnk_housekeeping_compaction_start(cnk_shard *shard);
void cnk_housekeeping_compaction_forget_aborted(
    const cnk_partition *p); /* transactions of which compaction has left no record */

#endif

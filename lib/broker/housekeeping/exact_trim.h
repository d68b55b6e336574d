/* Trims the shard's replicas to the exact entry while the disk has no spare space. */
#ifndef CNK_HOUSEKEEPING_EXACT_TRIM_H
#define CNK_HOUSEKEEPING_EXACT_TRIM_H

#include "broker/shard/shard.h"
#include "storage/tier/erase.h"

typedef struct cnk_exact_trim { /* zeroed at first */
    cnk_shard *shard;
    atomic_bool is_running;
    chronik_post post;
    size_t it;             /* in shard->partitions */
    cnk_map known, passed; /* stream → the start that its trim has reached: in the last pass, and in this one */

    /* the search under way */
    chronik_job job;
    uint64_t stream, wal_stream;
    int64_t start;
    cnk_tier_border border;
    int code;
} cnk_exact_trim;

/* Starts a pass on the shard, unless one runs. Shard 0's thread, before the broker stops. */
void cnk_housekeeping_exact_trim_start(cnk_exact_trim *t, cnk_shard *shard);
/* Frees the results of the last pass. */
void cnk_housekeeping_exact_trim_free(cnk_exact_trim *t);

#endif

/* Chooses the deleted topics that exceed a limit. For purger.c, on shard 0's thread. */
#ifndef CNK_HOUSEKEEPING_PURGE_LIMIT_H
#define CNK_HOUSEKEEPING_PURGE_LIMIT_H

#include "broker/housekeeping/purge_room.h"

typedef struct cnk_purge_limit { /* zeroed at first. Streams are numbered as they are created */
    uint64_t recent_stream;      /* topics from this one on were created recently */
    uint64_t period_stream;      /* the first of the present period */
    uint64_t next_stream;        /* at the last call */
    int64_t period_ms;           /* monotonic: when that period began */
    bool has_tenants;            /* multi.tenant */
} cnk_purge_limit;

/* Notes which topics are new. Call it with each change of the metadata's head, and before a choice. */
void cnk_housekeeping_purge_limit_note(cnk_purge_limit *limit, const cnk_meta_image *head, bool leads, int64_t now_ms);
/* `uses` has the order of the image's by_deletion. disk_bytes 0: the disk's size is unknown. */
void cnk_housekeeping_purge_limit_choose(const cnk_purge_limit *limit, const cnk_meta_image *image,
                                         const cnk_deleted_use *uses, uint64_t disk_bytes, cnk_purge_choice *choice);

#endif

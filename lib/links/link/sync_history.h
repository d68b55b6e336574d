/* Snapshots of earlier rounds: the source's offsets, and the commits that waited (L6) or were ahead (L23). Shard 0. */
#ifndef CNK_LINK_SYNC_HISTORY_H
#define CNK_LINK_SYNC_HISTORY_H

#include "links/link/sync_round.h"

typedef struct cnk_sync_old_offsets {
    uint64_t stream;
    int64_t start, end; /* at the source; -1: unknown */
} cnk_sync_old_offsets;

typedef struct cnk_sync_old_commit {
    uint64_t stream;
    cnk_text group, metadata;
    int64_t offset;
} cnk_sync_old_commit;

typedef struct cnk_sync_snapshot {
    cnk_arena arena;
    int64_t taken_ms;
    cnk_sync_old_offsets *offsets; /* both arrays are sorted */
    cnk_sync_old_commit *commits;
    size_t offset_count, commit_count;
} cnk_sync_snapshot;

/* Keeps the round as `history[0]`, and in the places of expired snapshots. Without memory, these places stay empty. */
void cnk_sync_history_add(cnk_sync *s);
/* Frees all snapshots. */
void cnk_sync_history_clear(cnk_sync *s);
/* Returns a partition's offsets, or NULL. The snapshot may be NULL. */
const cnk_sync_old_offsets *cnk_sync_history_offsets(const cnk_sync_snapshot *snapshot, const cnk_sync_partition *p);
/* Returns a group's commit in a partition, or NULL. */
const cnk_sync_old_commit *cnk_sync_history_commit(const cnk_sync_snapshot *snapshot, cnk_text group,
                                                   const cnk_sync_partition *p);

#endif

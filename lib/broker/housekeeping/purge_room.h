/* Chooses the deleted topics whose room this node needs. For purger.c, on shard 0's thread. */
#ifndef CNK_HOUSEKEEPING_PURGE_ROOM_H
#define CNK_HOUSEKEEPING_PURGE_ROOM_H

#include "broker/shard/shard.h"
#include "broker/shard/undo_state.h"

typedef struct cnk_deleted_use { /* the bytes of one deleted topic on this node */
    uint64_t in_wal, in_packs;
    uint64_t unstored; /* the part of in_packs that the object store lacks */
    uint32_t replicas;
    bool has_records, has_segments;
    bool has_uncommitted; /* such entries cannot leave the WAL */
    uint64_t counted;     /* while choosing: the bytes that only a purge would free */
} cnk_deleted_use;

typedef struct cnk_purge_choice {
    const cnk_meta_topic **topics; /* with room for all deleted ones */
    size_t count;
    cnk_purge_reason reason;
    char text[160];
} cnk_purge_choice;

typedef struct cnk_purge_room { /* zeroed at first. Times are monotonic; 0: not so */
    bool evicts;                /* deleted topics keep nothing here that the store has */
    uint64_t stored_bytes;      /* in packs, of topics that go to the store */
    int64_t progress_ms;        /* when that figure last changed */
    int64_t over_limit_ms;      /* since then the packs exceed object.store.local.bytes */
    int64_t pinned_ms;          /* since then uncommitted entries hold the WAL's budget */
    int64_t purged_ms;          /* of the last purge, while its space is being freed */
    uint64_t free_bytes;        /* that the disk will have after that */
    uint64_t written_bytes;     /* by the WAL, until then */
} cnk_purge_room;

/* On each shard, while shard 0 leaves `room` alone: adds the shard's replicas of the topic to `use`. */
void cnk_housekeeping_purge_room_measure(const cnk_purge_room *room, cnk_shard *shard, const cnk_meta_topic *topic,
                                         cnk_deleted_use *use);
/* `uses` has the order of the image's by_deletion. */
void cnk_housekeeping_purge_room_choose(cnk_purge_room *room, const cnk_shard *shard, const cnk_meta_image *image,
                                        cnk_deleted_use *uses, cnk_purge_choice *choice);
/* The last purge may not have happened. */
void cnk_housekeeping_purge_room_failed(cnk_purge_room *room);
/* Returns true while time alone may change the choice. */
bool cnk_housekeeping_purge_room_watches(const cnk_purge_room *room);

#endif

/* The room and the counts of deleted topics, for the modules above the broker. For shard 0's thread. */
#ifndef CNK_BROKER_UNDO_H
#define CNK_BROKER_UNDO_H

#include "broker/core/broker.h"
#include "broker/shard/undo_state.h"

typedef struct cnk_undo_stats {
    uint64_t topics, partitions; /* that can be restored */
    uint64_t replicas, bytes;    /* of these, on this node */
    uint64_t restores, purges[CNK_PURGE_REASONS];
} cnk_undo_stats;

/* Counts the deleted topics, their replicas and bytes here, and this node's restores and purges. */
void cnk_broker_undo_stats_get(cnk_shard *first, cnk_undo_stats *ret_stats);
/* Estimates whether a disk would lack the room to keep a topic of so many bytes after its deletion. */
bool cnk_broker_undo_may_lack_room(const cnk_shard *first, const cnk_meta_topic *topic, uint64_t bytes);
/* Wakes the purger: data was refused on some shard, so deleted topics may have to give way. */
void cnk_broker_undo_room_wanted(cnk_shard *first);

#endif

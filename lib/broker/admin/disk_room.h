/* Computes how many bytes deleted topics may keep on a disk. For shard 0's thread. */
#ifndef CNK_ADMIN_DISK_ROOM_H
#define CNK_ADMIN_DISK_ROOM_H

#include "broker/shard/sizes.h"

typedef struct cnk_disk_room {
    uint64_t total_bytes; /* 0: unknown */
    uint64_t free_bytes;  /* with those that the tier can reclaim; only these while the disk is full */
    uint64_t file_bytes;  /* of a file of the WAL */
    bool full;            /* the node takes no records */
} cnk_disk_room;

/* Returns the state of this node's disk, or what another node's beats have told. A node that is down has room. */
cnk_disk_room cnk_admin_disk_room_of(const cnk_broker *broker, int32_t node);
/* Returns the bytes that deleted topics may keep there, once so many are freed. UINT64_MAX: there is no limit. */
uint64_t cnk_admin_disk_room_allowance(const cnk_disk_room *disk, uint64_t freed_bytes);
/* Returns whether any node's disk limits them. */
bool cnk_admin_disk_room_is_short(const cnk_broker *broker);
/* Returns whether a node would purge the topic as soon as it is deleted. `sizes` are from cnk_shard_sizes_survey_unstored. */
bool cnk_admin_disk_room_lacks(const cnk_broker *broker, const cnk_meta_topic *topic, const cnk_partition_sizes *sizes);
/* Estimates the same from the bytes of the whole topic, for a preview. */
bool cnk_admin_disk_room_may_lack(const cnk_broker *broker, const cnk_meta_topic *topic, uint64_t bytes);

#endif

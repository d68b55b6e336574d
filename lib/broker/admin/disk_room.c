/* Room comes before undo, but a topic is purged only if that makes a difference. Space that the tier can reclaim counts as free.
 *
 * Up to 80 %, a disk keeps all deleted topics. Beyond that they may take a tenth of the free space, after the WAL's next
 * files. So a disk that other programs have filled keeps small topics, and the allowance shrinks as the disk fills.
 * An eighth of a WAL file is always allowed, since so little would not let a full node go on. */
#include "broker/admin/disk_room.h"

#include "broker/shard/op_peers.h"
#include "storage/tier/space.h"

enum { ROOMY_PART = 5, FREE_PART = 10, NEXT_FILES = 2, FILE_PART = 8 };

/* A WAL that has used up its budget makes no new file, so only the tier finds the disk full. */
static bool is_full_here(const cnk_broker *broker, const cnk_wal_stats *wal) {
    cnk_tier_stats tier = {0};
    if (broker->options.tier) cnk_tier_stats_get(broker->options.tier, &tier);
    return wal->full || (tier.paused && wal->room_bytes < wal->file_bytes);
}

cnk_disk_room cnk_admin_disk_room_of(const cnk_broker *broker, int32_t node) {
    const cnk_broker_options *o = &broker->options;
    const bool is_here = node == o->node_id;
    cnk_wal_stats wal;
    cnk_wal_stats_get(broker->wal, &wal);
    cnk_disk_room disk = {.file_bytes = wal.file_bytes, .full = is_here && is_full_here(broker, &wal)};
    uint64_t reclaim_bytes = 0;

    if (broker->nodes && (is_here || cnk_broker_node_up(broker, node))) {
        /* A cluster's node measures in a job, since it has to outlast a disk that hangs. */
        const cnk_condition told = cnk_cluster_condition(broker->nodes->cluster, node);
        disk.full |= told.disk == CNK_DISK_FULL;
        disk.total_bytes = told.free_bytes >= 0 ? told.disk_bytes : 0;
        disk.free_bytes = told.free_bytes >= 0 ? (uint64_t)told.free_bytes : 0;
        reclaim_bytes = told.reclaim_bytes;
    } else if (is_here) {
        reclaim_bytes = cnk_tier_space_account(o->tier).expected_bytes;
        if (o->space && o->space(o->hook_arg, &disk.total_bytes, &disk.free_bytes) != 0)
            disk.total_bytes = disk.free_bytes = 0;
    }

    disk.free_bytes = (disk.full ? 0 : disk.free_bytes) + reclaim_bytes;
    return disk;
}

uint64_t cnk_admin_disk_room_allowance(const cnk_disk_room *disk, uint64_t freed_bytes) {
    const uint64_t free_bytes = disk->free_bytes + freed_bytes, next_bytes = NEXT_FILES * disk->file_bytes;
    const bool stays_full = disk->full && free_bytes < next_bytes;
    if (!stays_full && free_bytes >= disk->total_bytes / ROOMY_PART) return UINT64_MAX;
    const uint64_t share = free_bytes > next_bytes ? (free_bytes - next_bytes) / FREE_PART : 0;
    return share > disk->file_bytes / FILE_PART ? share : disk->file_bytes / FILE_PART;
}

/* Gives all nodes in turn; `it` begins as 0. */
static bool next_node(const cnk_broker *broker, size_t *it, int32_t *ret_node) {
    const cnk_meta_nodes *all = broker->shards[0].image->nodes;
    if (*it >= (all ? all->count : 1)) return false;
    *ret_node = all ? all->at[*it].who.node : broker->options.node_id;
    ++*it;
    return true;
}

bool cnk_admin_disk_room_is_short(const cnk_broker *broker) {
    int32_t node;
    for (size_t it = 0; next_node(broker, &it, &node);) {
        const cnk_disk_room disk = cnk_admin_disk_room_of(broker, node);
        if (cnk_admin_disk_room_allowance(&disk, 0) != UINT64_MAX) return true;
    }
    return false;
}

static uint64_t bytes_on(const cnk_meta_topic *topic, int32_t node, const cnk_partition_sizes *sizes,
                         uint64_t each_bytes) {
    uint64_t bytes = 0;
    for (const cnk_meta_partition *p = topic->partitions; p < topic->partitions + topic->partition_total; p++) {
        const cnk_meta_list replicas = cnk_meta_replicas_of(p);
        if (cnk_meta_list_has(&replicas, node)) bytes += sizes ? cnk_shard_sizes_get(sizes, p->stream) : each_bytes;
    }
    return bytes;
}

static bool lacks(const cnk_broker *broker, const cnk_meta_topic *topic, const cnk_partition_sizes *sizes,
                  uint64_t each_bytes) {
    int32_t node;
    for (size_t it = 0; next_node(broker, &it, &node);) {
        const uint64_t bytes = bytes_on(topic, node, sizes, each_bytes);
        if (bytes == 0) continue;
        const cnk_disk_room disk = cnk_admin_disk_room_of(broker, node);
        const bool can_upload = topic->settings.stored && !disk.full;
        if (!can_upload && bytes > cnk_admin_disk_room_allowance(&disk, 0)) return true;
    }
    return false;
}

bool cnk_admin_disk_room_lacks(const cnk_broker *broker, const cnk_meta_topic *topic,
                               const cnk_partition_sizes *sizes) {
    return lacks(broker, topic, sizes, 0);
}

bool cnk_admin_disk_room_may_lack(const cnk_broker *broker, const cnk_meta_topic *topic, uint64_t bytes) {
    return lacks(broker, topic, NULL, bytes / (uint64_t)topic->partition_total);
}

/* Gathers the counts of deleted topics, and passes questions about their room on to the broker's parts. */
#include "broker/core/undo.h"

#include "broker/admin/disk_room.h"
#include "broker/housekeeping/purger.h"

void cnk_broker_undo_stats_get(cnk_shard *first, cnk_undo_stats *ret) {
    const cnk_meta_image *image = first->image;
    cnk_undo_state *state = cnk_publisher_undo_state(first->broker->publisher);
    *ret = (cnk_undo_stats){.topics = image->deleted_count,
                            .partitions = image->deleted_partition_count,
                            .bytes = atomic_load(&state->deleted_bytes),
                            .restores = atomic_load(&state->restores)};
    for (size_t why = 0; why < CNK_PURGE_REASONS; why++) ret->purges[why] = atomic_load(&state->purges[why]);
    for (size_t t = 0; t < image->deleted_count; t++) {
        const cnk_meta_topic *topic = image->by_deletion[t];
        for (int32_t i = 0; i < topic->partition_total; i++)
            ret->replicas += cnk_shard_has(first, &topic->partitions[i]) || cnk_shard_query_holds(first, topic, i);
    }
}

bool cnk_broker_undo_may_lack_room(const cnk_shard *first, const cnk_meta_topic *topic, uint64_t bytes) {
    return cnk_admin_disk_room_may_lack(first->broker, topic, bytes);
}

void cnk_broker_undo_room_wanted(cnk_shard *first) { cnk_housekeeping_purger_wake(first); }

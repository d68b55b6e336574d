/* A partition's leader and in-sync replicas, as operators are shown them. Shard 0's thread. */
#ifndef CNK_RUNTIME_PLACEMENT_H
#define CNK_RUNTIME_PLACEMENT_H

#include "broker/core/broker.h"

/* Returns the partition's leader, or -1 if none is known, no node hears it, or it is still starting. A starting node serves no
 * clients, and its lead may be from before its restart. */
static inline int32_t cnk_placement_leader(const cnk_broker *broker, const cnk_meta_partition *p) {
    const int32_t id = cnk_leader_of(p->leader).id;
    if (id < 0 || !cnk_broker_node_serves(broker, id)) return -1;
    return cnk_broker_peer_is_starting(broker, id) ? -1 : id;
}

/* Returns whether the node's replica is in sync. One that a move is still filling is not. */
static inline bool cnk_placement_in_sync(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number,
                                         int32_t node) {
    const cnk_meta_move *move = cnk_meta_move_of(topic, number);
    return cnk_broker_in_sync(broker, &topic->partitions[number], node) &&
           (move == NULL || move->previous.count == 0 || cnk_meta_list_has(&move->previous, node));
}

/* Returns whether all replicas of the partition are in sync. */
static inline bool cnk_placement_is_whole(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number) {
    const cnk_meta_partition *p = &topic->partitions[number];
    for (unsigned i = 0; i < p->replica_count; i++)
        if (!cnk_placement_in_sync(broker, topic, number, p->replicas[i])) return false;
    return true;
}

#endif

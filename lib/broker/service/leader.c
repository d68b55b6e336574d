/* See leader.h. */
#include "broker/service/leader.h"

#include "broker/shard/hand_over.h"
#include "broker/shard/peers.h"

void cnk_service_leader_prefer(cnk_shard *shard, const cnk_meta_partition *partition) {
    const cnk_partition *p = cnk_shard_partition(shard, partition->stream);
    if (!shard->nodes || partition->replicas[0] == shard->broker->options.node_id) return;
    if (!cnk_partition_has_replica(p) || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) return;

    const uint64_t member = cnk_shard_peers_member(shard->nodes, partition->replicas[0]);
    if (!cnk_shard_hands_over(p) && cnk_replica_keeps_up(p->replica, member))
        (void)cnk_shard_hand_over(shard, p->replica, member); /* the caller looks at the leader, and tries again */
}

/* A query replica is in sync once it has the entries that were committed a round ago. It falls out of sync as other
 * replicas do (isr.c). The verdict only chooses the node that searches and indexes: a wrong one costs time, not hits.
 *
 * Owner: the thread of the partition's shard. The other shards read the verdict in cnk_meta_leader. */
#include "broker/shard/query_replica.h"

#include "broker/shard/isr.h"
#include "broker/shard/peers.h"
#include "replication/meta/roles.h"

enum { LATE_ROUNDS = 10 };

bool cnk_shard_is_query_node(const cnk_shard *shard) {
    const cnk_meta_node *self = cnk_meta_node_find(shard->image, shard->broker->options.node_id);
    return self && cnk_meta_node_queries(self);
}

bool cnk_shard_query_holds(const cnk_shard *shard, const cnk_meta_topic *topic, int32_t partition) {
    const cnk_voter *who = cnk_meta_query_node(shard->image, topic, partition);
    return who && who->node == shard->broker->options.node_id;
}

const cnk_voter *cnk_shard_query_learner(const cnk_partition *p) {
    const cnk_replica_config *members = p && p->replica ? cnk_replica_config_of(p->replica) : NULL;
    if (members == NULL || members->learners.count == 0) return NULL;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    const cnk_voter *who = topic ? cnk_meta_query_node(p->shard->image, topic, p->number) : NULL;
    return who && cnk_shard_peers_among(p->shard->nodes, &members->learners, who->node) ? who : NULL;
}

static bool update_in_sync(cnk_partition *p, const cnk_voter *who, uint64_t has) {
    if (has >= (p->query.committed ? p->query.committed : cnk_replica_commit_index(p->replica)) ||
        cnk_replica_is_steady(p->replica, cnk_replica_member(who))) {
        p->query.late_rounds = 0;
        return true;
    }
    return cnk_leader_query_of(p->leader) == who->node && cnk_shard_peers_well(p->shard->nodes, who->node) &&
           !cnk_replica_is_behind(p->replica, cnk_replica_member(who)) && ++p->query.late_rounds < LATE_ROUNDS;
}

bool cnk_shard_query_look(cnk_partition *p) {
    if (p->replica == NULL || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) {
        p->query.committed = 0;
        return false;
    }
    const cnk_voter *who = cnk_shard_query_learner(p);
    uint64_t has = 0;
    if (who) (void)cnk_replica_match(p->replica, cnk_replica_member(who), &has);
    const int32_t node = who && update_in_sync(p, who, has) ? who->node : -1;
    p->query.committed = cnk_replica_commit_index(p->replica);
    if (node != cnk_leader_query_of(p->leader)) {
        cnk_leader_query_set(p->leader, node);
        cnk_shard_isr_tell(p->shard->nodes, -1, p->stream, (int32_t)cnk_replica_term(p->replica));
    }
    return who && has < p->query.committed && cnk_shard_peers_well(p->shard->nodes, who->node);
}

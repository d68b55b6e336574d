/* Finds a request's partition: its shard, the caller's rights and the leader, or the error if one of them is missing.
 *
 *   caller's shard: cnk_shard_route_find ──message──► route->owner: cnk_shard_route_partition ──► cnk_shard_route_leads
 *
 * All operations on partitions use these functions. An operation checks its own further conditions itself, such as a
 * commit in the leader's term. */
#include "broker/shard/route.h"

#include "broker/shard/peers.h"
#include "broker/shard/query_replica.h"

int cnk_shard_route_find(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                         const cnk_meta_topic **ret_topic) {
    const cnk_text name = route->topic;
    const cnk_meta_topic *topic = name.p ? cnk_meta_topic_by_name(home->image, name.p, name.len)
                                         : cnk_meta_topic_by_id(home->image, &route->topic_id);
    route->leader = (cnk_leader){-1, -1};
    route->stream = 0;
    route->owner = NULL;
    if (topic == NULL && name.p == NULL) return CHRONIK_EUNKNOWNTOPICID;
    /* Rights come first: whoever has none does not learn what there is. */
    const int rc = topic                                                         ? cnk_shard_may(context, right, topic)
                   : cnk_shard_may_use(context, right, CNK_RESOURCE_TOPIC, name) ? CHRONIK_EUNKNOWNTOPIC
                                                                                 : CHRONIK_ETOPICAUTH;
    if (rc == CHRONIK_ETOPICAUTH)
        cnk_shard_audit_refusal(context, right, CNK_RESOURCE_TOPIC,
                                topic ? (cnk_text){topic->name, topic->name_len} : name);
    else if (topic && (route->partition < 0 || route->partition >= topic->partition_count))
        return CHRONIK_EUNKNOWNTOPIC;
    if (rc != 0) return rc;
    route->stream = topic->partitions[route->partition].stream;
    route->owner = cnk_shard_owner(home->broker, route->stream);
    *ret_topic = topic;
    const cnk_leader leader = cnk_leader_of(topic->partitions[route->partition].leader);
    /* Whoever leads a partition that moves away serves it until another node leads. */
    if (cnk_shard_has(home, &topic->partitions[route->partition]) || leader.id == home->broker->options.node_id)
        return 0;
    route->leader = leader;
    return CHRONIK_ENOTLEADER;
}

int cnk_shard_route_find_any(cnk_shard *home, const cnk_context *context, cnk_right right, cnk_route *route,
                             const cnk_meta_topic **ret_topic) {
    const int rc = cnk_shard_route_find(home, context, right, route, ret_topic);
    return rc == CHRONIK_ENOTLEADER && cnk_shard_query_holds(home, *ret_topic, route->partition) ? 0 : rc;
}

static const cnk_meta_topic *topic_of(const cnk_shard *home, const cnk_route *route) {
    return route->topic.p ? cnk_meta_topic_by_name(home->image, route->topic.p, route->topic.len)
                          : cnk_meta_topic_by_id(home->image, &route->topic_id);
}

bool cnk_shard_route_is_denied(const cnk_shard *home, const cnk_context *context, cnk_right right,
                               const cnk_route *route) {
    if (context == NULL || context->asker == NULL) return false;
    const cnk_meta_topic *topic = topic_of(home, route);
    return topic && cnk_shard_may(context, right, topic) == CHRONIK_ETOPICAUTH;
}

int cnk_shard_route_partition(const cnk_shard *owner, uint64_t stream, cnk_partition **ret_partition) {
    cnk_partition *p = cnk_shard_partition(owner, stream);
    *ret_partition = p;
    if (p == NULL || p->life == CNK_LIFE_DROPPING || p->deleted) return CHRONIK_EUNKNOWNTOPIC;
    return p->replica && !cnk_shard_peers_halted(p) ? 0 : CHRONIK_ESTORAGE;
}

bool cnk_shard_route_is_halted(const cnk_shard *home, const cnk_route *route, int error) {
    if (error != CHRONIK_ESTORAGE || home->nodes == NULL) return false;
    const cnk_meta_topic *topic = topic_of(home, route);
    if (topic == NULL || route->partition < 0 || route->partition >= topic->partition_count) return false;
    const cnk_meta_partition *p = &topic->partitions[route->partition];
    if (p->replica_count != 1) return false;
    if (p->replicas[0] == home->broker->options.node_id) return atomic_load(&home->broker->nodes->lacks_data);
    return cnk_cluster_condition(home->nodes->cluster, p->replicas[0]).doubts & CNK_DOUBT_OLDER;
}

bool cnk_shard_route_is_unwritable(const cnk_shard *home, const cnk_route *route) {
    const cnk_meta_topic *topic = home->nodes ? topic_of(home, route) : NULL;
    if (topic == NULL || route->partition < 0 || route->partition >= topic->partition_count) return false;

    const cnk_meta_partition *p = &topic->partitions[route->partition];
    unsigned up = 0, unwritable = 0;
    for (unsigned i = 0; i < p->replica_count; i++) {
        if (!cnk_cluster_up(home->nodes->cluster, p->replicas[i])) continue;
        up++;
        unwritable += cnk_cluster_condition(home->nodes->cluster, p->replicas[i]).unwritable;
    }
    return unwritable > 0 && (up - unwritable) * 2 <= p->replica_count;
}

static bool leads(const cnk_partition *p) {
    const cnk_replica_role role = cnk_replica_role_of(p->replica);
    return role == CNK_ROLE_LEADER || role == CNK_ROLE_ELECTED;
}

cnk_leader cnk_shard_route_leader(const cnk_partition *p) {
    if (p->shard->broker->nodes && !leads(p)) {
        const cnk_leader told = cnk_leader_of(p->leader);
        return told.id == p->shard->broker->options.node_id ? (cnk_leader){-1, -1} : told;
    }
    return (cnk_leader){cnk_replica_leader(p->replica), (int32_t)cnk_replica_term(p->replica)};
}

int cnk_shard_route_leads(const cnk_partition *p, int32_t epoch, cnk_leader *ret_leader) {
    const cnk_leader now = cnk_shard_route_leader(p);
    const bool here = now.id >= 0 && (p->shard->broker->nodes == NULL || leads(p));
    if (here && (epoch == -1 || epoch == now.epoch)) return 0;
    *ret_leader = now;
    return !here || epoch == -1 ? CHRONIK_ENOTLEADER : epoch < now.epoch ? CHRONIK_EFENCEDEPOCH : CHRONIK_EUNKNOWNEPOCH;
}

/* One question at a time; who comes while it is under way needs the next. */
static void on_confirmed(cnk_replica_confirm *question, int code) {
    cnk_partition *p = CNK_CONTAINER(question, cnk_partition, confirm.question);
    p->confirm.busy = false;
    if (code == 0) p->confirm.confirmed = p->confirm.asked;
    if (p->confirm.asking) return;
    p->shard->broker->hooks->leadership_answered(p);
}

bool cnk_shard_route_raise_doubt(cnk_partition *p, uint32_t *asked) {
    if (p->shard->broker->nodes == NULL) return false;
    if (*asked == 0) *asked = p->confirm.asked + 1;
    if ((int32_t)(p->confirm.confirmed - *asked) >= 0) return false;
    if (p->confirm.busy) return true;
    p->confirm.busy = true;
    p->confirm.asked++;
    p->confirm.question.run = on_confirmed;
    p->confirm.asking = true;
    cnk_replica_confirm_leader(p->replica, &p->confirm.question);
    p->confirm.asking = false;
    return (int32_t)(p->confirm.confirmed - *asked) < 0;
}

int cnk_shard_route_error(int rc) {
    return rc == CHRONIK_ENOSPC || rc == CHRONIK_EFENCED || rc == CHRONIK_ECORRUPT ? CHRONIK_ESTORAGE : rc;
}

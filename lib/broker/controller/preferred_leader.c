/* Leaders go home: the first of a partition's replicas is to lead it, so that all nodes have the same to do. After a failure others lead;
 * once the first one has been well for a whole round, and keeps up, it gets its partition back. A hand-over stops the producers for a moment.
 * So after some that have failed, it is tried again only when that replica has all that is committed.
 * On slow disks it would stop them for many seconds, so it waits.
 *
 * Owner: the shard's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/disk_health.h"
#include "broker/controller/op_nodes.h"
#include "broker/controller/preferred_leader.h"
#include "broker/shard/damage.h"
#include "broker/shard/hand_over.h"
#include "broker/shard/messages.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"

/* The election timeout covers only the pauses of a majority. */
static bool would_lose_lead(const cnk_nodes *n, const cnk_replica *r, int32_t node) {
    return cnk_cluster_condition(n->cluster, node).delay.pause_ms >=
           cnk_replica_shard_election_ms(n->shard->replicas) + cnk_replica_majority_delay(r).pause_ms;
}

static bool goes_home(const cnk_nodes *n, const cnk_meta_partition *mp) {
    uint64_t has;
    bool steady = false;
    for (size_t i = 0; i < n->known_count; i++) steady |= n->known[i].id == mp->replicas[0] && n->known[i].rounds > 1;
    const cnk_partition *p = steady ? cnk_shard_partition(cnk_nodes_shard(n), mp->stream) : NULL;
    if (!cnk_partition_has_replica(p) || cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER) return false;
    if (cnk_controller_disks_are_slow(n, p->replica, mp->replicas[0])) return false;
    if (would_lose_lead(n, p->replica, mp->replicas[0])) return false;
    if (cnk_shard_damage_is_shunned(p, mp->replicas[0])) return false; /* its repair needs another leader */

    const uint64_t member = cnk_shard_peers_member(n, mp->replicas[0]);
    const bool has_all =
        cnk_replica_match(p->replica, member, &has) == 0 && has >= cnk_replica_commit_index(p->replica);
    const bool may_get_all = cnk_replica_keeps_up(p->replica, member) && !cnk_replica_hands_over_in_vain(p->replica);
    return (has_all || may_get_all) && cnk_shard_hand_over(n->shard, p->replica, member);
}

static void on_balance(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, balance)->nodes;
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    size_t handed = 0;
    const size_t most = CNK_NODES_BALANCE_MAX + cnk_nodes_shard(n)->partitions.count / CNK_NODES_BALANCE_PART;
    if (cnk_nodes_shard(n)->stopping) return;
    for (size_t i = 0; i < n->known_count; i++)
        n->known[i].rounds = cnk_shard_peers_may_lead(n, n->known[i].id) ? n->known[i].rounds + 1 : 0;
    const bool any_away = n->round - n->controller->away_round <= CNK_ROUNDS_IN_A_SWEEP;

    /* Stale metadata may prefer another node, which would hand the partition back. */
    const bool is_informed = cnk_shard_controller(n->shard) >= 0;
    for (size_t t = 0; is_informed && any_away && t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total && handed < most; i++)
            handed += goes_home(n, &image->by_id[t]->partitions[i]);
    cnk_shard_peers_after(n, deadline, CNK_NODES_BALANCE_TICKS);
}

static bool hand_partitions_over(cnk_nodes *n) {
    const cnk_partition *p;
    bool any = false;
    for (size_t it = 0; (p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &it)) != NULL;)
        if (cnk_partition_has_replica(p)) any |= cnk_shard_hand_over(n->shard, p->replica, 0);
    if (n->controller->balance.slot != 0) cnk_shard_deadline_clear(cnk_nodes_shard(n), &n->controller->balance);
    return any;
}

static bool leads_partitions(const cnk_shard *shard) {
    const cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;)
        if (p->replica && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER) return true;
    return false;
}

void cnk_controller_hand_over(cnk_nodes *n) {
    n->controller->hands_over |= hand_partitions_over(n);
    atomic_store(&n->controller->handed_over, !n->controller->hands_over || !leads_partitions(n->shard));
}

static void announce_stop(const cnk_broker *broker) {
    cnk_condition own = cnk_cluster_condition(broker->nodes->cluster, broker->options.node_id);
    if (own.stopping) return;

    own.stopping = true;
    cnk_cluster_condition_set(broker->nodes->cluster, own);
}

/* Before a stop, others take over at once, while clients are still told where to go. */
bool cnk_broker_hand_over(cnk_broker *broker) {
    if (broker->nodes == NULL) return false;

    announce_stop(broker);
    const bool metadata = cnk_replica_hand_over(cnk_publisher_replica(broker->publisher), 0) == 0;
    cnk_shard_signal_others(broker->shards, CNK_SIGNAL_HAND_OVER);
    return hand_partitions_over(broker->nodes) || metadata || broker->shard_count > 1;
}

bool cnk_broker_leads(const cnk_broker *broker) {
    if (broker->nodes == NULL) return false;
    for (size_t i = 1; i < broker->shard_count; i++)
        if (!atomic_load(&broker->shards[i].nodes->controller->handed_over)) return true;
    return leads_partitions(broker->shards) ||
           cnk_replica_role_of(cnk_publisher_replica(broker->publisher)) == CNK_ROLE_LEADER;
}

void cnk_controller_preferred_leader_begin(cnk_nodes *n) {
    n->controller->balance.fire = on_balance;
    cnk_shard_peers_after(n, &n->controller->balance, CNK_NODES_BALANCE_TICKS);
}

/* What the broker's parts tell other nodes, and want to know of them. Nothing here calls those parts, so all may call it.
 *
 * Owner: the shard's thread; shard 0's for functions that take the broker. */
#include "replication/cluster/pairs.h"
#include "replication/cluster/witness.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"
#include "broker/shard/scrub.h"
#include "platform/problem/list.h"
#include "broker/shard/isr.h"
#include "broker/shard/peers.h"
#include "broker/shard/messages.h"
#include "storage/wal/hang.h"

cnk_cluster *cnk_shard_cluster(const cnk_shard *shard) { return shard->nodes ? shard->nodes->cluster : NULL; }

bool cnk_shard_node_up(const cnk_shard *shard, int32_t node) {
    return shard->nodes ? cnk_cluster_up(shard->nodes->cluster, node) : node == shard->broker->options.node_id;
}

bool cnk_shard_node_serves(const cnk_shard *shard, int32_t node) {
    return cnk_shard_node_up(shard, node) || (shard->nodes && cnk_cluster_witness(shard->nodes->cluster, node) >= 0);
}

bool cnk_shard_node_listed(const cnk_shard *shard, int32_t node) {
    return cnk_shard_node_serves(shard, node) || (shard->nodes && cnk_cluster_listed(shard->nodes->cluster, node));
}

bool cnk_shard_node_ended(const cnk_shard *shard, int32_t node) {
    return shard->nodes && cnk_cluster_ended(shard->nodes->cluster, node);
}

/* A witness hears only a node that does not stop. So that node has started again, and is cut off from this one. */
bool cnk_shard_node_stops(const cnk_shard *shard, int32_t node) {
    const cnk_cluster *cluster = cnk_shard_cluster(shard);
    return cluster && cnk_cluster_condition(cluster, node).stopping && cnk_cluster_witness(cluster, node) < 0;
}

cnk_cluster *cnk_broker_cluster(const cnk_broker *broker) { return cnk_shard_cluster(broker->shards); }
bool cnk_broker_node_up(const cnk_broker *broker, int32_t node) { return cnk_shard_node_up(broker->shards, node); }
bool cnk_broker_node_serves(const cnk_broker *b, int32_t node) { return cnk_shard_node_serves(b->shards, node); }

const cnk_meta_node *cnk_broker_node_newest(const cnk_broker *b, int32_t node) {
    const cnk_meta_node *newest = cnk_meta_node_find(cnk_meta_image_head(cnk_publisher_meta(b->publisher)), node);
    return newest ? newest : cnk_meta_node_find(b->shards->image, node);
}

bool cnk_broker_peer_is_starting(const cnk_broker *b, int32_t node) {
    if (node == b->options.node_id || !cnk_broker_node_up(b, node)) return false;
    return cnk_cluster_condition(b->nodes->cluster, node).starting;
}

void cnk_shard_peers_send(cnk_shard *shard, cnk_replica *replica, const chronik_raft_message *message) {
    if (shard->nodes) cnk_cluster_send(shard->nodes->cluster, replica, message);
}

void cnk_shard_peers_lead(cnk_shard *shard, uint64_t stream, int32_t epoch) {
    if (shard->nodes == NULL) return;
    cnk_shard_isr_tell(shard->nodes, -1, stream, epoch);
    cnk_shard_signal_others(shard, CNK_SIGNAL_LEADERS);
}

void cnk_shard_peers_writable(cnk_shard *shard) {
    if (shard->nodes) cnk_cluster_writable(shard->nodes->cluster);
}

bool cnk_shard_peers_confirmed(const cnk_shard *shard) { return shard->nodes == NULL || shard->nodes->confirmed; }

void cnk_shard_peers_changed(const cnk_nodes *n) {
    if (n->broker->shard_count > 1) cnk_shard_signal(n->broker->shards, CNK_SIGNAL_BULLETIN);
}

bool cnk_shard_peers_ready(const cnk_broker *broker) {
    if (broker->nodes == NULL) return true;
    for (size_t i = 1; i < broker->shard_count; i++)
        if (!broker->shards[i].nodes->report.ready) return false;
    return broker->nodes->confirmed && cnk_pairs_settled(broker->nodes->cluster);
}

/* The least that all nodes go by that are up, and do not lag behind for long. */
uint64_t cnk_shard_peers_version(const cnk_broker *broker, uint64_t version) {
    cnk_nodes *n = broker->nodes;
    for (size_t i = 0; n && i < n->known_count; i++) {
        const bool lags = n->known[i].version < version && cnk_cluster_up(n->cluster, n->known[i].id);
        if (!lags) {
            n->known[i].behind_ns = 0;
            continue;
        }
        if (n->known[i].behind_ns == 0) n->known[i].behind_ns = cnk_shard_run_ns(&broker->shards[0]);
        if (cnk_shard_run_ns(&broker->shards[0]) - n->known[i].behind_ns < CNK_NODES_LAG_MS * UINT64_C(1000000))
            version = n->known[i].version;
    }
    return version;
}

void cnk_shard_peers_image(cnk_shard *shard) {
    if (shard->nodes) shard->broker->hooks->metadata_changed(shard->nodes);
}

cnk_node_set cnk_shard_peers_of(const cnk_broker *broker, const cnk_meta_image *image) {
    const cnk_voters *founders = &broker->options.nodes;
    cnk_node_set all = {.count = (uint8_t)(image->nodes ? image->nodes->count : founders->count)};
    for (size_t i = 0; i < all.count; i++) all.voter[i] = image->nodes ? image->nodes->at[i].who : founders->voter[i];
    return all;
}

cnk_node_set cnk_shard_peers_storing(const cnk_broker *broker, const cnk_meta_image *image) {
    if (image->nodes == NULL) return cnk_shard_peers_of(broker, image);
    cnk_node_set set = {.count = 0};
    for (size_t i = 0; i < image->nodes->count; i++)
        if (cnk_meta_node_stores(image, &image->nodes->at[i]) && !(image->nodes->at[i].flags & CNK_NODE_LEAVES))
            set.voter[set.count++] = image->nodes->at[i].who;
    return set;
}

uint64_t cnk_shard_peers_member(const cnk_nodes *n, int32_t node) {
    const cnk_meta_node *known = cnk_meta_node_find(cnk_nodes_shard(n)->image, node);
    if (known) return cnk_replica_member(&known->who);
    const cnk_node_set all = cnk_shard_peers_of(n->broker, cnk_nodes_shard(n)->image);
    for (size_t i = 0; i < all.count; i++)
        if (all.voter[i].node == node) return cnk_replica_member(&all.voter[i]);
    return 0;
}

bool cnk_shard_peers_among(const cnk_nodes *n, const cnk_voters *voters, int32_t node) {
    const uint64_t member = cnk_shard_peers_member(n, node);
    for (size_t i = 0; i < voters->count; i++)
        if (cnk_replica_member(&voters->voter[i]) == member) return true;
    return false;
}

const cnk_meta_topic *cnk_shard_peers_topic(const cnk_meta_image *image, uint64_t stream, int32_t *ret_partition) {
    return cnk_meta_topic_any_by_stream(image, stream, ret_partition);
}

bool cnk_shard_peers_well(const cnk_nodes *n, int32_t node) {
    return cnk_cluster_up(n->cluster, node) && cnk_cluster_condition(n->cluster, node).disk == CNK_DISK_WELL;
}

static bool serves_store(const cnk_nodes *n, int32_t node) {
    const cnk_condition its = cnk_cluster_condition(n->cluster, node);
    return its.has_store && !its.lacks_store && cnk_shard_peers_well(n, node);
}

bool cnk_shard_peers_is_fit(const cnk_nodes *n, int32_t node) {
    if (!cnk_shard_peers_well(n, node)) return false;
    if (!cnk_cluster_condition(n->cluster, node).lacks_store) return true;
    for (size_t i = 0; i < n->known_count; i++)
        if (serves_store(n, n->known[i].id)) return false;
    return !serves_store(n, n->broker->options.node_id);
}

bool cnk_shard_peers_may_lead(const cnk_nodes *n, int32_t node) {
    return cnk_shard_peers_is_fit(n, node) && !cnk_cluster_condition(n->cluster, node).starting;
}

bool cnk_shard_peers_is_too_early(const cnk_nodes *n, const cnk_replica *r, int32_t node) {
    return cnk_cluster_condition(n->cluster, node).starting && cnk_replica_stream_id(r) != CNK_META_STREAM;
}

int32_t cnk_shard_query_searcher(const cnk_shard *shard, const cnk_meta_topic *topic, int32_t partition) {
    const int32_t node = cnk_leader_query_of(topic->partitions[partition].leader);
    const cnk_voter *who = node >= 0 ? cnk_meta_query_node(shard->image, topic, partition) : NULL;
    return who && who->node == node && cnk_shard_peers_may_lead(shard->nodes, node) ? node : -1;
}

void cnk_shard_peers_after(const cnk_nodes *n, cnk_deadline *deadline, uint32_t ticks) {
    cnk_shard *shard = cnk_nodes_shard(n);
    const uint64_t tick_ms = n->broker->options.tick_ms ? n->broker->options.tick_ms : CNK_REPLICA_TICK_MS;
    cnk_shard_deadline_set_reserved(shard, deadline, cnk_shard_now_ns(shard) + ticks * tick_ms * UINT64_C(1000000));
}

uint64_t cnk_shard_peers_down_ns(const cnk_nodes *n, int32_t node) {
    for (size_t i = 0; i < n->known_count; i++)
        if (n->known[i].id == node && n->known[i].down_ns != 0) return cnk_shard_run_ns(n->shard) - n->known[i].down_ns;
    return 0;
}

/* Adds those of the voters that are well and have all that is committed. False: no majority of them is well. */
static bool add_heirs(const cnk_nodes *n, const cnk_replica *r, const cnk_voters *voters, uint64_t *heirs,
                      size_t *count) {
    size_t well = 0;
    uint64_t has;
    for (size_t i = 0; i < voters->count; i++) {
        const cnk_voter *v = &voters->voter[i];
        if (!cnk_shard_peers_well(n, v->node)) continue;
        well++;
        if (!cnk_shard_peers_is_fit(n, v->node) || cnk_shard_peers_is_too_early(n, r, v->node)) continue;
        if (v->node != n->broker->options.node_id && cnk_replica_match(r, cnk_replica_member(v), &has) == 0 &&
            has >= cnk_replica_commit_index(r))
            heirs[(*count)++] = cnk_replica_member(v);
    }
    return well * 2 > voters->count;
}

/* Without a majority that is well, the election could fail, and then nobody would serve readers either. While the members change, only a voter
 * that is to go may have everything. */
bool cnk_shard_peers_step_back(const cnk_nodes *n, cnk_replica *r, uint32_t turn) {
    const cnk_replica_config *members = cnk_replica_config_of(r);
    uint64_t heirs[CNK_REPLICA_VOTERS_MAX];
    size_t count = 0;
    if (!cnk_replica_leads(r) || !add_heirs(n, r, &members->new_, heirs, &count)) return false;
    if (count == 0 && !add_heirs(n, r, &members->old, heirs, &count)) return false;
    return count > 0 &&
           cnk_replica_hand_over(r, heirs[(cnk_hash_u64(cnk_replica_stream_id(r)) % count + turn) % count]) == 0;
}

/* ---- looking ---- */

const char *cnk_broker_node_state(const cnk_broker *broker, int32_t node) {
    if (!cnk_broker_node_up(broker, node)) return "down";
    if (!broker->nodes && cnk_wal_is_hung(broker->wal)) return "hung";
    if (!broker->nodes && cnk_problem_count(broker->options.problems, CNK_PROBLEM_FENCED)) return "fenced";
    if (!broker->nodes && cnk_problem_count(broker->options.problems, CNK_PROBLEM_DISK_FULL)) return "full";
    switch (broker->nodes ? cnk_cluster_condition(broker->nodes->cluster, node).disk : CNK_DISK_WELL) {
    case CNK_DISK_WELL:
        return broker->nodes && cnk_cluster_condition(broker->nodes->cluster, node).lacks_store ? "storeless" : "up";
    case CNK_DISK_HUNG: return "hung";
    case CNK_DISK_FULL: return "full";
    default: return "fenced";
    }
}

bool cnk_broker_upgrade_due(const cnk_broker *broker) {
    const cnk_meta_image *image = broker->shards[0].image;
    return broker->nodes && image->nodes && cnk_meta_level_required(image) < CNK_META_CLUSTER_LEVEL;
}

int32_t cnk_broker_upgrade_lacks(const cnk_broker *broker, const cnk_meta_image *image) {
    for (size_t i = 0; broker->nodes && image->nodes && i < image->nodes->count; i++) {
        const int32_t node = image->nodes->at[i].who.node;
        if (!cnk_broker_node_up(broker, node) ||
            cnk_cluster_condition(broker->nodes->cluster, node).level < CNK_META_CLUSTER_LEVEL)
            return node;
    }
    return -1;
}

bool cnk_broker_node_votes(const cnk_broker *broker, int32_t node) {
    const cnk_voters *voters = &cnk_replica_config_of(cnk_publisher_replica(broker->publisher))->new_;
    return broker->nodes == NULL || cnk_shard_peers_among(broker->nodes, voters, node);
}

void cnk_shard_peers_observers(const cnk_nodes *n, cnk_node_set *ret, uint64_t ret_index[CNK_META_NODES_MAX]) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    ret->count = 0;
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++) {
        const cnk_voter *who = &image->nodes->at[i].who;
        uint64_t index = image->version;
        if (cnk_broker_node_votes(n->broker, who->node)) continue;
        for (size_t k = 0; k < n->known_count; k++)
            if (n->known[k].id == who->node && n->known[k].version < index) index = n->known[k].version;
        ret_index[ret->count] = index;
        ret->voter[ret->count++] = *who;
    }
}

static void look_at(const cnk_broker *broker, const cnk_meta_topic *topic, int32_t number, cnk_members_stats *ret) {
    const cnk_meta_partition *mp = &topic->partitions[number];
    if (cnk_leader_of(mp->leader).id != broker->options.node_id) return;
    ret->led++;
    ret->query_missing += cnk_meta_query_node(broker->shards[0].image, topic, number) &&
                          cnk_shard_query_searcher(broker->shards, topic, number) < 0;
    for (unsigned i = 0; i < mp->replica_count; i++) ret->missing += !cnk_broker_in_sync(broker, mp, mp->replicas[i]);
}

void cnk_shard_peers_count(const cnk_nodes *n, cnk_members_stats *ret) {
    ret->refilled = n->refilled;
    ret->damaged = n->damage.by_stream.count + n->renewal.damaged;
    ret->unsure = cnk_replica_shard_unsure_count(n->shard->replicas);
    ret->halted = n->halted;
    ret->repaired = n->damage.repaired;
}

static void add_counts(cnk_members_stats *to, const cnk_members_stats *from) {
    to->refilled += from->refilled;
    to->damaged += from->damaged;
    to->unsure += from->unsure;
    to->halted += from->halted;
    to->repaired += from->repaired;
}

void cnk_broker_members_get(const cnk_broker *broker, cnk_members_stats *ret) {
    const cnk_meta_image *image = broker->shards[0].image;
    const cnk_node_set all = cnk_shard_peers_of(broker, image);
    *ret = (cnk_members_stats){.nodes = all.count ? all.count : 1, .up = all.count ? 0 : 1};
    if (broker->nodes) {
        cnk_shard_peers_count(broker->nodes, ret);
        for (size_t i = 1; i < broker->shard_count; i++) add_counts(ret, &broker->shards[i].nodes->report.stats);
    }
    ret->voters = cnk_replica_config_of(cnk_publisher_replica(broker->publisher))->new_.count;
    ret->scrubbed = cnk_shard_scrub_bytes(broker);
    ret->elections = atomic_load(&broker->elections);
    ret->voters_up = ret->up;
    ret->upgrade_due = cnk_broker_upgrade_due(broker);
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++)
        ret->leaving += (image->nodes->at[i].flags & CNK_NODE_LEAVES) != 0;
    for (size_t i = 0; i < all.count; i++) {
        if (!cnk_broker_node_up(broker, all.voter[i].node)) continue;
        ret->up++;
        ret->voters_up += cnk_broker_node_votes(broker, all.voter[i].node);
    }
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_total; i++) look_at(broker, image->by_name[t], i, ret);
}

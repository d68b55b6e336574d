/* The two questions of a rolling restart. The answers rest on this node's replicas, and on the leaders' lists in shard/isr.c.
 *
 * A node cannot catch up with a partition that has no leader. But it may only not have heard of the leader yet, so such a partition
 * is passed over after LEADERLESS_ROUNDS. Deleted topics count for neither question.
 *
 * A starting node votes and stands for election, since a partition may need its log. But it accepts no clients before it has the
 * metadata, which a cut can delay for any time. So its beats say that it is starting: no node gives it a partition, and it passes on
 * those that it wins.
 *
 * Owner: the shard's thread. */
#include "broker/controller/readiness.h"

#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/op_readiness.h"
#include "broker/controller/voters.h"
#include "broker/shard/isr.h"
#include "broker/shard/messages.h"
#include "platform/base/mem.h"
#include "replication/meta/deleted.h"
#include "replication/meta/roles.h"

enum {
    LEADERLESS_ROUNDS = 5,
    LATE_ROUNDS = 2 /* nodes that start together get ready within this time, and keep their partitions */
};

typedef enum progress { BEHIND, LEADERLESS, IN_SYNC } progress;

void cnk_broker_accepts_clients(cnk_broker *broker) {
    if (broker->nodes == NULL) return;

    cnk_condition own = cnk_cluster_condition(broker->nodes->cluster, broker->options.node_id);
    own.starting = false;
    cnk_cluster_condition_set(broker->nodes->cluster, own);
}

static bool may_another_lead(const cnk_nodes *n) {
    for (size_t i = 0; i < n->known_count; i++)
        if (cnk_shard_peers_may_lead(n, n->known[i].id)) return true;
    return false;
}

void cnk_controller_readiness_step_back(const cnk_nodes *n) {
    cnk_controller *c = n->controller;
    const bool is_late = cnk_cluster_condition(n->cluster, n->broker->options.node_id).starting && may_another_lead(n);

    c->late_rounds = is_late ? c->late_rounds + 1 : 0;
    if (c->late_rounds < LATE_ROUNDS) return;

    const cnk_partition *p;
    for (size_t it = 0; (p = cnk_map_next(&n->shard->partitions, &it)) != NULL;)
        if (cnk_partition_has_replica(p)) (void)cnk_shard_peers_step_back(n, p->replica, c->late_rounds);
}

static bool votes(const cnk_nodes *n, const cnk_replica *r) {
    return r && cnk_shard_peers_among(n, &cnk_replica_config_of(r)->new_, n->broker->options.node_id);
}

static bool takes_part(const cnk_nodes *n, uint64_t stream) {
    const cnk_replica *r = cnk_controller_replica(n, stream);
    return votes(n, r) && cnk_replica_leader(r) >= 0 && cnk_replica_settled(r);
}

/* A node that is about to vote has not caught up before it does. */
static bool has_metadata(const cnk_nodes *n) {
    const cnk_replica *r = cnk_controller_replica(n, CNK_META_STREAM);
    if (takes_part(n, CNK_META_STREAM)) return true;
    if (r == NULL || cnk_replica_leader(r) < 0 || !cnk_replica_settled(r)) return false;
    const cnk_voters wanted = cnk_controller_voters_wanted(n);
    return !cnk_shard_peers_among(n, &wanted, n->broker->options.node_id);
}

static bool has_leader(const cnk_nodes *n, const cnk_meta_leader *leader) {
    return cnk_cluster_up(n->cluster, cnk_leader_of(leader).id);
}

static progress progress_of(const cnk_nodes *n) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    progress all = IN_SYNC;
    if (!n->confirmed || (cnk_nodes_is_first(n) && !has_metadata(n))) return BEHIND;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_partition *p = &image->by_name[t]->partitions[i];
            if (!cnk_nodes_owns(n, p->stream) || !cnk_shard_has(cnk_nodes_shard(n), p)) continue;
            if (!has_leader(n, p->leader))
                all = LEADERLESS;
            else if (!takes_part(n, p->stream) || !cnk_shard_in_sync(n->shard, p, n->broker->options.node_id))
                return BEHIND;
        }
    return all;
}

void cnk_controller_readiness_round(const cnk_nodes *n) {
    cnk_controller *c = n->controller;
    if (c->caught_up.reached) return;
    const progress now = progress_of(n);
    c->caught_up.leaderless_rounds = now == LEADERLESS ? c->caught_up.leaderless_rounds + 1 : 0;
    c->caught_up.reached = now == IN_SYNC || c->caught_up.leaderless_rounds >= LEADERLESS_ROUNDS;
}

bool cnk_broker_caught_up(const cnk_broker *broker) {
    for (size_t i = 1; broker->nodes && i < broker->shard_count; i++)
        if (!broker->shards[i].nodes->report.caught_up) return false;
    return broker->nodes == NULL || broker->nodes->controller->caught_up.reached;
}

static bool has_majority_up(const cnk_broker *broker, const cnk_meta_partition *partition) {
    unsigned up = 0;
    for (unsigned i = 0; i < partition->replica_count; i++) up += cnk_broker_node_up(broker, partition->replicas[i]);
    return up > partition->replica_count / 2U;
}

/* Partitions with one replica do not count in favour: with those alone, the last node of three would be ready. */
bool cnk_broker_has_majority(const cnk_broker *broker) {
    const cnk_meta_image *image = broker->shards[0].image;
    bool replicates = false;
    if (cnk_broker_controller(broker) >= 0) return true;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_count; i++) {
            const cnk_meta_partition *partition = &image->by_name[t]->partitions[i];
            if (!cnk_shard_has(broker->shards, partition)) continue;
            if (!has_majority_up(broker, partition)) return false;
            replicates |= partition->replica_count > 1;
        }
    return replicates && broker->nodes->confirmed;
}

/* The others close their connections when they commit the record of its removal, so a node rarely sees it. */
bool cnk_broker_is_removed(const cnk_broker *broker) {
    const cnk_nodes *n = broker->nodes;
    if (n == NULL || cnk_nodes_shard(n)->image->nodes == NULL) return false;
    const cnk_meta_node *self = cnk_meta_node_find(cnk_nodes_shard(n)->image, broker->options.node_id);
    if (self && !(self->flags & CNK_NODE_LEAVES)) return false;
    if (cnk_broker_controller(broker) < 0) return true;
    return !votes(n, cnk_controller_replica(n, CNK_META_STREAM)) &&
           !cnk_meta_node_is_used(cnk_nodes_shard(n)->image, broker->options.node_id);
}

/* Without a leader, no node knows which replicas are in sync. */
static bool blocks_stop(const cnk_nodes *n, uint64_t stream, bool led) {
    const cnk_replica *r = n ? cnk_controller_replica(n, stream) : NULL;
    if (r == NULL) return false;
    if (!led && votes(n, r) && cnk_replica_config_of(r)->new_.count > 1) return true;
    return cnk_shard_isr_without_self(n, r) != CNK_QUORUM_KEPT;
}

/* A replicated partition has one voter while its other replicas are being copied. */
static bool has_last_replica(const cnk_nodes *n, uint64_t stream) {
    const cnk_replica *r = cnk_controller_replica(n, stream);
    if (!votes(n, r) || cnk_replica_config_of(r)->new_.count > 1) return false;

    int32_t number = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(n->shard->image, stream, &number);
    return topic && topic->partitions[number].replica_count > 1;
}

bool cnk_broker_metadata_blocks_stop(const cnk_broker *broker) {
    return blocks_stop(broker->nodes, CNK_META_STREAM, cnk_broker_controller(broker) >= 0);
}

typedef struct stop_check {
    cnk_tour tour;
    cnk_map blocking;
    bool failed;
    void (*done)(void *arg, const cnk_map *blocking);
    void *arg;
} stop_check;

static void check_shard(cnk_tour *tour, cnk_shard *shard) {
    stop_check *c = CNK_CONTAINER(tour, stop_check, tour);
    const cnk_partition *p;
    for (size_t it = 0; shard->nodes && (p = cnk_map_next(&shard->partitions, &it)) != NULL;)
        if (!cnk_meta_deleted_by_id(shard->image, &p->topic_id) &&
            (blocks_stop(shard->nodes, p->stream, has_leader(shard->nodes, p->leader)) ||
             has_last_replica(shard->nodes, p->stream)))
            c->failed |= cnk_map_put(&c->blocking, p->stream, c) != 0;
}

static void checked(cnk_tour *tour) {
    stop_check *c = CNK_CONTAINER(tour, stop_check, tour);
    c->done(c->arg, c->failed ? NULL : &c->blocking);
    cnk_map_free(&c->blocking);
    cnk_free(c);
}

int cnk_broker_partitions_block_stop(cnk_broker *broker, void (*done)(void *arg, const cnk_map *blocking), void *arg) {
    if (broker->shards[0].stopping) return CHRONIK_ESHUTDOWN;
    stop_check *c = cnk_malloc(sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    *c = (stop_check){.tour = {.visit = check_shard, .done = checked}, .done = done, .arg = arg};
    cnk_shard_tour(broker->shards, &c->tour, 0, broker->shard_count);
    return 0;
}

/* Which replicas are out of sync. A partition's leader judges once a round, and tells all nodes when the list changes.
 *
 *     a replica that lacks entries which were committed a round ago     is out of sync
 *     on a node that is down, or whose disk is not well                 at once
 *     that does not vote, or needs entries that have left the WAL       at once
 *     any other one                                                     after LATE_ROUNDS
 *
 * It is in sync again in the first round in which it has them. A distant replica never has them under load, and is in sync while it is steady
 * (replica/progress.c). One that has just caught up from packs counts as any other one, since it needs some rounds to reach the WAL.
 * The list is for people, tools, stops and min.insync.replicas: commits do not use it.
 * A partition whose replicas lack nothing takes no memory here.
 *
 * Owner: the thread of the partition's shard. The other shards read the list as bits in cnk_meta_leader. */
#include "broker/shard/isr.h"

#include "broker/shard/peers.h"
#include "platform/base/mem.h"

#define LATE_ROUNDS 10u
#define UNKNOWN_ROUNDS 60u /* that a list is kept of a partition which the metadata does not have */

typedef struct behind {
    cnk_list node; /* in nodes->behind.all, the one looked at last at the end */
    uint64_t stream;
    uint64_t committed; /* a round ago; 0: another node led then */
    uint32_t round;
    cnk_meta_list out;
    uint8_t late[CNK_META_REPLICAS_MAX];   /* rounds, by the replica's place in the metadata */
    bool caught_up[CNK_META_REPLICAS_MAX]; /* when it last lacked nothing, it was reading from packs */
} behind;

static void forget(cnk_nodes *n, behind *l) {
    if (l == NULL) return;
    cnk_map_remove(&n->behind.by_stream, l->stream);
    cnk_list_remove(&l->node);
    cnk_free(l);
}

static void touch(cnk_nodes *n, behind *l) {
    l->round = n->round;
    cnk_list_remove(&l->node);
    cnk_list_push_back(&n->behind.all, &l->node);
}

/* NULL: no memory. */
static behind *keep(cnk_nodes *n, uint64_t stream) {
    behind *l = cnk_map_get(&n->behind.by_stream, stream);
    if (l) return l;
    l = cnk_calloc(1, sizeof *l);
    if (l == NULL || cnk_map_put(&n->behind.by_stream, stream, l) != 0) {
        cnk_free(l);
        return NULL;
    }
    l->stream = stream;
    touch(n, l);
    return l;
}

void cnk_shard_isr_free(cnk_nodes *n) {
    while (!cnk_list_empty(&n->behind.all)) forget(n, CNK_CONTAINER(n->behind.all.next, behind, node));
    cnk_map_free(&n->behind.by_stream);
}

void cnk_shard_isr_round(cnk_nodes *n) {
    CNK_LIST_EACH (node, &n->behind.all) {
        if (n->round - CNK_CONTAINER(node, behind, node)->round < UNKNOWN_ROUNDS) return;
        forget(n, CNK_CONTAINER(node, behind, node));
    }
}

_Static_assert(CNK_META_REPLICAS_MAX <= 16, "cnk_meta_leader.out_of_sync has 16 bits");

static void show(const cnk_nodes *n, uint64_t stream, const cnk_meta_list *out) {
    int32_t number = 0;
    unsigned bits = 0;
    const cnk_meta_topic *topic =
        n->broker->shard_count > 1 ? cnk_shard_peers_topic(n->shard->image, stream, &number) : NULL;
    if (topic == NULL) return;
    const cnk_meta_partition *mp = &topic->partitions[number];
    for (unsigned i = 0; i < mp->replica_count; i++) bits |= (unsigned)cnk_meta_list_has(out, mp->replicas[i]) << i;
    atomic_store_explicit(&mp->leader->out_of_sync, (uint16_t)bits, memory_order_relaxed);
}

static bool is_shown_out(const cnk_meta_partition *mp, int32_t node) {
    const unsigned bits = atomic_load_explicit(&mp->leader->out_of_sync, memory_order_relaxed);
    for (unsigned i = 0; i < mp->replica_count; i++)
        if (mp->replicas[i] == node) return bits >> i & 1;
    return false;
}

void cnk_shard_isr_image(cnk_nodes *n) {
    if (n->broker->shard_count == 1) return;
    CNK_LIST_EACH (node, &n->behind.all) {
        const behind *l = CNK_CONTAINER(node, behind, node);
        if (l->out.count > 0) show(n, l->stream, &l->out);
    }
}

void cnk_shard_isr_tell(const cnk_nodes *n, int32_t node, uint64_t stream, int32_t epoch) {
    const behind *l = cnk_map_get(&n->behind.by_stream, stream);
    cnk_meta_list out = {.count = 0};
    for (unsigned i = 0; l && i < l->out.count; i++) /* a new leader begins with the last one's list */
        if (l->out.node[i] != n->broker->options.node_id) out.node[out.count++] = l->out.node[i];
    const cnk_partition *p = cnk_shard_partition(n->shard, stream);
    const int32_t query = p ? cnk_leader_query_of(p->leader) : -1;
    if (query >= 0 && out.count < CNK_META_REPLICAS_MAX) out.node[out.count++] = ~query;
    cnk_cluster_lead(n->cluster, node, stream, epoch, &out);
}

void cnk_shard_isr_heard(cnk_nodes *n, const cnk_meta_partition *mp, cnk_meta_list out) {
    const bool names_query = out.count > 0 && out.node[out.count - 1] < 0;
    cnk_leader_query_set(mp->leader, names_query ? ~out.node[--out.count] : -1);
    forget(n, cnk_map_get(&n->behind.by_stream, mp->stream));
    behind *l = out.count > 0 ? keep(n, mp->stream) : NULL;
    if (l) l->out = out;
    show(n, mp->stream, l ? &out : &(cnk_meta_list){.count = 0});
}

static bool lacks(const cnk_nodes *n, const cnk_replica *r, int32_t node, uint64_t index) {
    uint64_t has;
    return node != n->broker->options.node_id &&
           (cnk_replica_match(r, cnk_shard_peers_member(n, node), &has) != 0 || has < index);
}

static bool votes(const cnk_nodes *n, const cnk_replica *r, int32_t node) {
    return cnk_shard_peers_among(n, &cnk_replica_config_of(r)->new_, node);
}

static bool is_far(const cnk_replica *r, uint64_t member) {
    return cnk_replica_is_behind(r, member) && !cnk_replica_keeps_up(r, member);
}

static void judge(cnk_nodes *n, const cnk_meta_partition *mp, const cnk_replica *r, behind *l) {
    const uint64_t committed = cnk_replica_commit_index(r);
    cnk_meta_list out = {.count = 0};
    for (unsigned i = 0; i < mp->replica_count; i++) {
        const int32_t node = mp->replicas[i];
        const uint64_t member = cnk_shard_peers_member(n, node);
        if (!lacks(n, r, node, l->committed ? l->committed : committed)) {
            l->late[i] = 0;
            l->caught_up[i] = cnk_replica_is_behind(r, member);
        } else if (cnk_replica_is_steady(r, member) && cnk_shard_peers_well(n, node)) {
            continue;
        } else if (cnk_meta_list_has(&l->out, node) || !cnk_shard_peers_well(n, node) || !votes(n, r, node) ||
                   (!l->caught_up[i] && is_far(r, member)) || ++l->late[i] >= LATE_ROUNDS) {
            out.node[out.count++] = node;
        }
    }
    l->committed = committed;
    if (out.count == l->out.count && memcmp(out.node, l->out.node, out.count * sizeof out.node[0]) == 0) return;
    l->out = out;
    show(n, l->stream, &out);
    cnk_shard_isr_tell(n, -1, l->stream, (int32_t)cnk_replica_term(r));
}

bool cnk_shard_isr_look(cnk_nodes *n, const cnk_meta_partition *mp, const cnk_replica *led) {
    behind *l = cnk_map_get(&n->behind.by_stream, mp->stream);
    bool any = false;
    if (l) touch(n, l);
    if (led == NULL) return false;
    for (unsigned i = 0; i < mp->replica_count; i++)
        any |= lacks(n, led, mp->replicas[i], cnk_replica_commit_index(led));
    if (any) l = keep(n, mp->stream);
    if (l) judge(n, mp, led, l);
    if (!any) forget(n, l);
    return any;
}

/* A voter whose directory has been replaced is out of sync until the new directory votes in its place. */
static cnk_quorum_state quorum_of(const cnk_nodes *n, const cnk_voters *voters, const behind *l, int32_t minimum) {
    size_t in_sync = 0, well = 0;
    if (voters->count < 2 || !cnk_shard_peers_among(n, voters, n->broker->options.node_id)) return CNK_QUORUM_KEPT;
    for (size_t i = 0; i < voters->count; i++) {
        const int32_t node = voters->voter[i].node;
        if (node == n->broker->options.node_id || !cnk_shard_peers_well(n, node)) continue;
        well++;
        in_sync += cnk_shard_peers_among(n, voters, node) && !(l && cnk_meta_list_has(&l->out, node));
    }
    const size_t majority = voters->count / 2u + 1;
    const size_t needed = minimum > (int32_t)majority && minimum < voters->count ? (size_t)minimum : majority;
    return in_sync >= needed ? CNK_QUORUM_KEPT : well >= needed ? CNK_QUORUM_LAGS : CNK_QUORUM_LOST;
}

/* The topic's min.insync.replicas. It is 0 for the metadata, and while this node's replica does not count towards it. */
static int32_t minimum_of(const cnk_nodes *n, uint64_t stream, const behind *l) {
    int32_t number = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(n->shard->image, stream, &number);
    if (topic == NULL || (l && cnk_meta_list_has(&l->out, n->broker->options.node_id))) return 0;
    return topic->settings.min_insync_replicas;
}

cnk_quorum_state cnk_shard_isr_without_self(const cnk_nodes *n, const cnk_replica *r) {
    const behind *l = cnk_map_get(&n->behind.by_stream, cnk_replica_stream_id(r));
    const int32_t minimum = minimum_of(n, cnk_replica_stream_id(r), l);
    const cnk_quorum_state next = quorum_of(n, &cnk_replica_config_of(r)->new_, l, minimum);
    const cnk_quorum_state old = quorum_of(n, &cnk_replica_config_of(r)->old, l, minimum);
    return next > old ? next : old;
}

bool cnk_shard_isr_needs_self(cnk_nodes *n) {
    CNK_LIST_EACH (node, &n->behind.all) {
        const behind *l = CNK_CONTAINER(node, behind, node);
        const cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), l->stream);
        const cnk_replica *r = cnk_partition_has_replica(p) ? p->replica : NULL;
        if (r && !cnk_meta_list_has(&l->out, n->broker->options.node_id) &&
            cnk_shard_isr_without_self(n, r) == CNK_QUORUM_LAGS)
            return true;
    }
    return false;
}

bool cnk_broker_is_needed(const cnk_broker *broker) {
    cnk_nodes *n = broker->nodes;
    if (n == NULL) return false;
    for (size_t i = 1; i < broker->shard_count; i++)
        if (broker->shards[i].nodes->report.needed) return true;
    if (cnk_shard_isr_needs_self(n)) return true;
    return n->confirmed && cnk_shard_isr_without_self(n, cnk_publisher_replica(broker->publisher)) == CNK_QUORUM_LAGS;
}

bool cnk_shard_in_sync(const cnk_shard *shard, const cnk_meta_partition *mp, int32_t node) {
    const cnk_nodes *n = shard->nodes;
    if (n == NULL) return true;
    if (!cnk_cluster_up(n->cluster, node)) return false;
    if (cnk_leader_of(mp->leader).id == node) return true;
    if (!cnk_nodes_owns(n, mp->stream)) return !is_shown_out(mp, node);
    const behind *l = cnk_map_get(&n->behind.by_stream, mp->stream);
    return l == NULL || !cnk_meta_list_has(&l->out, node);
}

bool cnk_broker_in_sync(const cnk_broker *broker, const cnk_meta_partition *mp, int32_t node) {
    return cnk_shard_in_sync(broker->shards, mp, node);
}

/* ---- min.insync.replicas ---- */

/* A commit alone shows that so many replicas have the entry. */
static bool is_within_majority(const cnk_partition *p, int32_t minimum) {
    return p->shard->nodes == NULL || minimum <= cnk_replica_config_of(p->replica)->new_.count / 2 + 1;
}

static int32_t minimum_in_force(const cnk_partition *p, int32_t minimum) {
    const int32_t replicas = cnk_replica_config_of(p->replica)->new_.count;
    return minimum > replicas && p->shard->broker->options.lowers_min_insync ? replicas : minimum;
}

bool cnk_shard_isr_enough(const cnk_partition *p, int32_t minimum) {
    const cnk_voters *voters = &cnk_replica_config_of(p->replica)->new_;
    const cnk_nodes *n = p->shard->nodes;
    int32_t count = 0;
    minimum = minimum_in_force(p, minimum);
    if (minimum > voters->count) return false;
    if (is_within_majority(p, minimum) || !cnk_replica_leads(p->replica)) return true; /* a follower names the leader */
    const behind *l = cnk_map_get(&n->behind.by_stream, p->stream);
    for (size_t i = 0; i < voters->count; i++) {
        const int32_t node = voters->voter[i].node;
        count += node == n->broker->options.node_id ||
                 (cnk_cluster_up(n->cluster, node) && !(l && cnk_meta_list_has(&l->out, node)));
    }
    return count >= minimum;
}

int cnk_shard_isr_reached(const cnk_partition *p, int32_t minimum, uint64_t index) {
    const cnk_voters *voters = &cnk_replica_config_of(p->replica)->new_;
    int32_t count = 0;
    minimum = minimum_in_force(p, minimum);
    if (is_within_majority(p, minimum)) return 0;
    if (!cnk_replica_leads(p->replica)) return CHRONIK_ENOTLEADER;
    const bool synced_here = index <= cnk_replica_commit_index(p->replica);
    for (size_t i = 0; i < voters->count; i++)
        count += voters->voter[i].node == p->shard->broker->options.node_id
                     ? synced_here
                     : !lacks(p->shard->nodes, p->replica, voters->voter[i].node, index);
    if (count >= minimum) return 0;
    return cnk_shard_isr_enough(p, minimum) ? CHRONIK_EAGAIN : CHRONIK_ETIMEDOUT;
}

/* Controllers vote. While they are fewer than three, the nodes with the role `all` join them, and then those with `ingest`. Five of this pool
 * vote at most. They are chosen one by one: available nodes first, then by role, then from the rack with the fewest voters, then by standing.
 * So any node but a query node stands in for a voter that is away, and makes way when a better one is back. */
#include "broker/controller/voters.h"

#include "broker/admin/placement.h"
#include "replication/meta/roles.h"

enum { RANK_QUERY = 3 };

static unsigned rank_of(const cnk_candidate *c) {
    static const unsigned ranks[] = {
        [CNK_NODE_CONTROLLER] = 0, [CNK_NODE_ALL] = 1, [CNK_NODE_INGEST] = 2, [CNK_NODE_QUERY] = RANK_QUERY};
    return ranks[c->role];
}

static size_t seats(const cnk_candidate *all, size_t count) {
    size_t pool = 0;
    for (unsigned rank = 0; rank < RANK_QUERY && pool < CNK_META_JOB_NODES_MIN; rank++)
        for (size_t i = 0; i < count; i++) pool += rank_of(&all[i]) == rank;
    if (pool < CNK_META_JOB_NODES_MIN) return count < CNK_META_JOB_NODES_MIN ? count : CNK_META_JOB_NODES_MIN;
    return pool < CNK_META_VOTERS_MAX ? pool : CNK_META_VOTERS_MAX;
}

/* 0 for all nodes that can vote now. */
static unsigned absence_of(const cnk_candidate *c) { return c->standing < CNK_STANDING_VOTER_AWAY ? 0 : c->standing; }

static bool is_better(const cnk_candidate *a, const cnk_candidate *b, const uint8_t *in_rack) {
    if ((rank_of(a) == RANK_QUERY) != (rank_of(b) == RANK_QUERY)) return rank_of(b) == RANK_QUERY;
    if (absence_of(a) != absence_of(b)) return absence_of(a) < absence_of(b);
    if (rank_of(a) != rank_of(b)) return rank_of(a) < rank_of(b);
    if (in_rack[a->rack] != in_rack[b->rack]) return in_rack[a->rack] < in_rack[b->rack];
    return a->standing < b->standing;
}

cnk_voters cnk_controller_voters_choose(const cnk_candidate *all, size_t count) {
    bool taken[CNK_META_NODES_MAX] = {false};
    uint8_t in_rack[CNK_META_NODES_MAX + 1] = {0};
    cnk_voters chosen = {.count = 0};
    for (const size_t wanted = seats(all, count); chosen.count < wanted;) {
        size_t best = count;
        for (size_t i = 0; i < count; i++)
            if (!taken[i] && (best == count || is_better(&all[i], &all[best], in_rack))) best = i;
        /* It would never catch up, and every other change would wait for it. */
        if (all[best].standing == CNK_STANDING_UNFIT && chosen.count >= CNK_META_JOB_NODES_MIN) break;
        taken[best] = true;
        if (all[best].rack != 0) in_rack[all[best].rack]++;
        chosen.voter[chosen.count++] = all[best].who;
    }
    return chosen;
}

static bool is_away(const cnk_nodes *n, int32_t node) {
    const uint64_t timeout_ns = (uint64_t)n->broker->options.voter_timeout_ms * 1000000;
    if (timeout_ns == 0) return false;
    return cnk_shard_peers_down_ns(n, node) >= timeout_ns;
}

static cnk_standing standing_of(const cnk_nodes *n, const cnk_replica_config *now, int32_t node) {
    if (cnk_shard_peers_among(n, &now->new_, node)) {
        if (cnk_cluster_up(n->cluster, node)) return CNK_STANDING_VOTER;
        return is_away(n, node) ? CNK_STANDING_VOTER_AWAY : CNK_STANDING_VOTER_DOWN;
    }
    if (!cnk_shard_peers_well(n, node)) return CNK_STANDING_UNFIT;
    return cnk_shard_peers_among(n, &now->learners, node) ? CNK_STANDING_LEARNER : CNK_STANDING_OBSERVER;
}

/* A node that leaves keeps its vote while it has partitions, but gets no new one. */
static bool is_candidate(const cnk_nodes *n, const cnk_replica_config *now, const cnk_meta_node *node) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    if (cnk_meta_is_dismissed(image, &node->who)) return false;
    return !(node->flags & CNK_NODE_LEAVES) ||
           (cnk_shard_peers_among(n, &now->new_, node->who.node) && cnk_meta_node_is_used(image, node->who.node));
}

static bool has_majority(const cnk_nodes *n, const cnk_voters *voters) {
    size_t up = 0;
    for (size_t i = 0; i < voters->count; i++) up += cnk_cluster_up(n->cluster, voters->voter[i].node);
    return up * 2 > voters->count;
}

cnk_voters cnk_controller_voters_wanted(const cnk_nodes *n) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    const cnk_replica_config *now = cnk_replica_config_of(cnk_publisher_replica(n->broker->publisher));
    cnk_candidate all[CNK_META_NODES_MAX];
    size_t count = 0;
    if (image->nodes == NULL) return n->broker->options.nodes;
    for (const cnk_meta_node *node = image->nodes->at; node < image->nodes->at + image->nodes->count; node++)
        if (is_candidate(n, now, node))
            all[count++] = (cnk_candidate){node->who, node->role, cnk_admin_place_rack(image, node->who.node),
                                           standing_of(n, now, node->who.node)};
    if (count == 0) return now->new_;
    const cnk_voters wanted = cnk_controller_voters_choose(all, count);
    return has_majority(n, &wanted) ? wanted : now->new_; /* else the change would stop the metadata */
}

/* A node that is up is not always a copy of its partitions. Its beats say so for the node as a whole, and node_loss.c goes by that.
 * Like the free space, this is told only by a broker that tells its release.
 *
 * Owner: shard 0's thread. */
#include "controller/doubts.h"

#include "controller/controller.h"

/* Whoever leads a partition has all its records. Without a leader, nobody can tell what this node lacks. */
static bool shares_leaderless_partition(const cnk_nodes *n) {
    const cnk_meta_image *image = n->shard->image;
    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &image->by_id[t]->partitions[i];
            if (p->state != CNK_PARTITION_ONLINE || cnk_cluster_up(n->cluster, cnk_leader_of(p->leader).id)) continue;
            const cnk_meta_list previous = cnk_meta_move_begin(image->by_id[t], i).previous;
            if (cnk_meta_list_has(&previous, n->broker->options.node_id) ||
                (p->replica_count > 1 && cnk_shard_has(n->shard, p)))
                return true;
        }
    return false;
}

/* An older directory may lack a partition altogether, and then has no unsure replica of it. */
static uint8_t doubts_of(const cnk_nodes *n) {
    cnk_tier *tier = n->broker->options.tier;
    const bool older = atomic_load(&cnk_controller_shared(n)->older);
    bool unsure = older || cnk_replica_shard_unsure_count(n->shard->replicas) > 0;
    bool damaged = n->damage.by_stream.count > 0 || (tier && cnk_tier_damage_count(tier) != n->damage.tier_found);
    for (size_t i = 1; i < n->broker->shard_count; i++) {
        unsure |= n->broker->shards[i].nodes->report.stats.unsure > 0;
        damaged |= n->broker->shards[i].nodes->report.stats.damaged > 0;
    }
    unsure = !n->confirmed || (unsure && shares_leaderless_partition(n));
    return (uint8_t)((unsure ? CNK_DOUBT_UNSURE : 0) | (damaged ? CNK_DOUBT_DAMAGED : 0) |
                     (older ? CNK_DOUBT_OLDER : 0));
}

void cnk_controller_doubts_look(cnk_nodes *n) {
    if (n->broker->options.release == 0) return;
    cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    const uint8_t doubts = doubts_of(n);
    if (own.doubts == doubts) return;
    own.doubts = doubts;
    cnk_cluster_condition_set(n->cluster, own);
}

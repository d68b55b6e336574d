/* A stored cluster may have any level, but a node serves clients only from CNK_META_SERVING_LEVEL on. Until then it replicates
 * and votes. A leader of this release raises the level at once (shard/publish.c), so only a leader of 0.1.6 leaves it low:
 *
 *     this node votes      it takes the lead of the metadata, and raises the level. That needs only a majority
 *     it is an observer    it asks that leader for `cluster upgrade`, which needs all nodes
 *
 * 0.1.6 raises the level without pinning the partitions, and would then move those that were placed by hand. So it is asked
 * only where the level has pins. Below that level every node comes to vote.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/upgrade.h"

#include <stdio.h>

#include "broker/controller/op_nodes.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "replication/cluster/level.h"
#include "replication/meta/features.h"

#define PAUSE_NS                                                                                                       \
    UINT64_C(3000000000) /* between two tries, since a lost election leaves the metadata without a leader */

/* The shard's image may lag behind the commit. */
bool cnk_controller_upgrade_is_awaited(const cnk_nodes *n) {
    const cnk_meta_image *committed = cnk_meta_image_now(cnk_publisher_meta(n->broker->publisher));
    return cnk_meta_level_is_below(committed, CNK_META_SERVING_LEVEL) ||
           cnk_meta_level_is_below(n->shard->image, CNK_META_SERVING_LEVEL);
}

/* The node has all that the leader had committed when it was asked, and no raise is under way. */
static bool leader_leaves_level_low(const cnk_nodes *n) {
    const int32_t leader = cnk_broker_controller(n->broker);
    if (leader < 0 || leader == n->broker->options.node_id || n->current.answered == 0) return false;

    return cnk_replica_commit_index(cnk_publisher_replica(n->broker->publisher)) >= n->current.index &&
           cnk_meta_level_is_below(cnk_nodes_head(n), CNK_META_SERVING_LEVEL);
}

static void on_answer(void *arg, int code, const char *text) {
    cnk_upgrade *upgrade = arg;
    upgrade->asks = false;
    snprintf(upgrade->refusal, sizeof upgrade->refusal, "%s", code == CHRONIK_EINVAL ? text : "");
}

void cnk_controller_upgrade_retry(cnk_nodes *n) {
    cnk_upgrade *upgrade = &n->controller->upgrade;
    const uint64_t now_ns = cnk_shard_now_ns(n->shard);
    if (upgrade->asks || now_ns < upgrade->due_ns || n->shard->stopping || !leader_leaves_level_low(n)) return;
    upgrade->due_ns = now_ns + PAUSE_NS;

    if (cnk_broker_node_votes(n->broker, n->broker->options.node_id)) {
        cnk_replica_take_lead(cnk_publisher_replica(n->broker->publisher));
    } else if (!cnk_meta_level_is_below(cnk_nodes_head(n), CNK_META_PINS_LEVEL)) {
        upgrade->asks = true;
        if (cnk_broker_change_node(n->broker, CNK_NODE_UPGRADE, 0, 0, on_answer, upgrade) != 0) upgrade->asks = false;
    }
}

/* Returns a node that is ignored for its release, or -1. */
static int32_t find_outdated(const cnk_nodes *n) {
    for (size_t i = 0; i < n->known_count; i++)
        if (cnk_cluster_is_outdated(n->cluster, n->known[i].id)) return n->known[i].id;
    return -1;
}

bool cnk_broker_upgrade_obstacle(const cnk_broker *broker, char ret_why[CNK_UPGRADE_OBSTACLE_BYTES]) {
    const cnk_nodes *n = broker->nodes;
    if (n == NULL) return false;

    const int32_t outdated = cnk_broker_controller(broker) < 0 ? find_outdated(n) : -1;
    if (outdated >= 0) {
        snprintf(ret_why, CNK_UPGRADE_OBSTACLE_BYTES, "node %d " CNK_CLUSTER_OUTDATED_TEXT, (int)outdated);
        return true;
    }
    if (!leader_leaves_level_low(n)) return false;

    const char *refusal = n->controller->upgrade.refusal;
    snprintf(
        ret_why, CNK_UPGRADE_OBSTACLE_BYTES, "this node waits for the raise of the cluster's level, which is %u%s%s",
        (unsigned)cnk_nodes_head(n)->features[CNK_FEATURE_CLUSTER],
        refusal[0] ? ". Upgrade a voter of the metadata first, since the leader refuses the raise: " : "", refusal);
    return true;
}

/* Partitions with two voters, of which one is gone for good. They have no majority, so Raft cannot take it out. But the other one has all
 * that was committed, and goes on alone; reassignment.c then gives it new members.
 *
 * Both must never do so. A node is *dismissed* once its removal is final, or its directory is replaced, and that is never taken back. A replica
 * goes on only if its partner is dismissed and its own node is not: whoever was dismissed first cannot see that.
 *
 * An unsure replica (replica/unsure.c) goes on, too: its partner is gone for good, so waiting would bring nothing back.
 *
 * Old metadata may not know a new partner yet, which looks the same. So it counts only once it is current.
 *
 * Owner: the shard's thread. */
#include "broker/controller/controller.h"
#include "broker/controller/forced_reconfig.h"
#include "broker/shard/peers.h"
#include "broker/shard/read_index.h"
#include "platform/problem/list.h"

static bool is_dismissed(const cnk_nodes *n, const cnk_voter *who) {
    const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_shard(n)->image, who->node);
    if (BROKER_BUG(ALONE_EARLY) && node && (node->flags & CNK_NODE_LEAVES)) return true;
    return node == NULL || !cnk_uuid_equal(&node->who.directory, &who->directory) ||
           (node->flags & (CNK_NODE_LEAVES | CNK_NODE_MAY_STAY)) == CNK_NODE_LEAVES;
}

/* While a partner answers, the two have a leader, and that takes it out. NULL: there is none that has to be left behind. */
static const cnk_voter *lost_partner(const cnk_nodes *n, const cnk_partition *p) {
    if (p->gone || p->damaged || p->replica == NULL || !cnk_replica_is_deserted(p->replica)) return NULL;
    const cnk_voter *partner = cnk_replica_partner(p->replica);
    return partner && (is_dismissed(n, partner) || BROKER_BUG(GOES_ALONE)) ? partner : NULL;
}

/* Of three voters or more, the rest may lack committed entries. Only an operator may decide to go on then. */
static bool has_lost_majority(const cnk_nodes *n, const cnk_partition *p) {
    if (p->gone || p->replica == NULL || !cnk_replica_is_deserted(p->replica) || cnk_leader_of(p->leader).id >= 0)
        return false;
    const cnk_voters *voters = &cnk_replica_config_of(p->replica)->new_;
    size_t lost = 0;
    for (size_t i = 0; i < voters->count; i++) lost += is_dismissed(n, &voters->voter[i]);
    return voters->count > 2 && lost * 2 >= voters->count;
}

void cnk_controller_forced_reconfig_look(cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    const bool current =
        n->controller->pairs.member != 0 && cnk_shard_metadata_current(n->shard, &n->controller->pairs.since);
    const cnk_partition *p;
    uint64_t next = 0;
    size_t alone = 0, stranded = 0;
    if ((n->controller->pairs.member != 0 && !current) || is_dismissed(n, &(cnk_voter){o->node_id, o->directory_id}))
        return;
    for (p = NULL; (p = cnk_controller_rounds_suspect(n, p)) != NULL;) {
        const cnk_voter *partner = lost_partner(n, p);
        stranded += has_lost_majority(n, p);
        if (partner && cnk_replica_member(partner) != n->controller->pairs.member)
            next = cnk_replica_member(partner);
        else if (partner)
            alone += cnk_replica_go_alone(p->replica) == 0; /* else in a later round */
    }
    if (stranded > 0)
        cnk_problem_raise(o->problems, CNK_PROBLEM_MAJORITY_LOST, "",
                          "some partitions here had their majority on replaced or removed nodes");
    n->controller->pairs.member = next;
    n->controller->pairs.since = 0;
    if (next != 0) (void)cnk_shard_metadata_current(n->shard, &n->controller->pairs.since);
    if (alone > 0)
        cnk_shard_notice(cnk_nodes_shard(n), 0, "partitions that go on with one of their two replicas: %zu", alone);
}

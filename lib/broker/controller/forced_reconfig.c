/* Partitions with two voters, of which one is gone for good. They have no majority, so Raft cannot take it out. But the other one has all
 * that was committed, and goes on alone; reassignment.c then gives it new members.
 *
 * During a move, the old or the new voters may be such a pair, and a third node may have newer entries. So each member only stops counting
 * the lost voter in that pair (raft/pair.h), and an election finds the newest log.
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
    return node == NULL || !cnk_uuid_equal(&node->who.directory, &who->directory) ||
           (node->flags & (CNK_NODE_LEAVES | CNK_NODE_MAY_STAY)) == CNK_NODE_LEAVES;
}

static size_t count_dismissed(const cnk_nodes *n, const cnk_voters *voters) {
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++) count += is_dismissed(n, &voters->voter[i]);
    return count;
}

/* Returns the dismissed voter of a pair whose other voter remains. Else NULL. */
static const cnk_voter *lost_of_pair(const cnk_nodes *n, const cnk_voters *voters) {
    if (voters->count != 2 || count_dismissed(n, voters) != 1) return NULL;
    return &voters->voter[is_dismissed(n, &voters->voter[0]) ? 0 : 1];
}

static bool lacks_majority(const cnk_nodes *n, const cnk_voters *voters) {
    return voters->count > 0 && count_dismissed(n, voters) * 2 >= voters->count && !lost_of_pair(n, voters);
}

/* The remaining voters may lack committed entries. */
static bool is_stranded(const cnk_nodes *n, const cnk_replica_config *config) {
    return lacks_majority(n, &config->old) || lacks_majority(n, &config->new_);
}

/* Returns true if the replica now goes on without pairs.member. Another lost voter becomes *next, for a later round.
 * While a partner responds, the two have a leader, and that takes it out. */
static bool leave_lost_voter(const cnk_nodes *n, const cnk_partition *p, uint64_t *next) {
    if (!cnk_partition_has_replica(p) || p->damaged || !cnk_replica_is_deserted(p->replica)) return false;

    const cnk_replica_config *config = cnk_replica_config_of(p->replica);
    const cnk_voter *partner = cnk_replica_partner(p->replica), *confirmed = NULL;
    const cnk_voter *lost[] = {lost_of_pair(n, &config->old), lost_of_pair(n, &config->new_)};
    for (size_t i = 0; i < 2; i++) {
        if (lost[i] == NULL) continue;

        if (cnk_replica_member(lost[i]) == n->controller->pairs.member)
            confirmed = lost[i];
        else
            *next = cnk_replica_member(lost[i]);
    }

    if (confirmed == NULL || is_stranded(n, config)) return false;
    return partner ? cnk_replica_go_alone(p->replica) == 0 : cnk_replica_excuse_voter(p->replica, confirmed);
}

/* Only an operator may decide to go on then. */
static bool has_lost_majority(const cnk_nodes *n, const cnk_partition *p) {
    return cnk_partition_has_replica(p) && cnk_replica_is_deserted(p->replica) && cnk_leader_of(p->leader).id < 0 &&
           is_stranded(n, cnk_replica_config_of(p->replica));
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
        stranded += has_lost_majority(n, p);
        alone += leave_lost_voter(n, p, &next);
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

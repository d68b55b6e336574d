/* Is this node's metadata current? That a topic is missing here means little: the node may not have heard of it yet.
 *
 *     ask the metadata's leader how far it is committed ─► a majority confirms ─► that much is applied here
 *
 * One question is under way at a time, and serves all who came before it began.
 *
 * Owner: shard 0's thread. */
#include "broker/nodes.h"

int32_t cnk_broker_controller(const cnk_broker *broker) {
    if (broker->nodes == NULL) return broker->options.node_id;
    const int32_t leader = cnk_replica_leader(cnk_publisher_replica(broker->publisher));
    return leader >= 0 && cnk_broker_node_up(broker, leader) ? leader : -1;
}

static void answered(cnk_nodes *n, int code, uint64_t index) {
    n->current.busy = false;
    if (code != 0) return;
    n->current.answered = n->current.asked;
    n->current.index = index;
    n->current.heard(n);
}

static void on_confirmed(cnk_replica_confirm *c, int code) {
    answered(CNK_CONTAINER(c, cnk_nodes, current.confirm), code, c->index);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    const uint64_t index = cnk_read_le64(&answer);
    answered(CNK_CONTAINER(call, cnk_nodes, current.call), code ? code : answer.error, index);
}

void cnk_current_ask(cnk_nodes *n) {
    const int32_t leader = cnk_broker_controller(n->broker);
    const cnk_writer nothing = {0};
    if (n->current.busy || leader < 0 || cnk_nodes_shard(n)->stopping) return;
    n->current.busy = true;
    n->current.asked++;
    n->current.confirm.run = on_confirmed;
    n->current.call.done = on_answer;
    if (leader == n->broker->options.node_id)
        cnk_replica_confirm_leader(cnk_publisher_replica(n->broker->publisher), &n->current.confirm);
    else if (cnk_cluster_ask(n->cluster, leader, CNK_ASK_CONFIRM, &nothing, &n->current.call) != 0)
        n->current.busy = false;
}

bool cnk_nodes_current(cnk_broker *broker, uint64_t *since) {
    cnk_nodes *n = broker->nodes;
    if (*since == 0) *since = n->current.asked + 1;
    if (n->current.answered < *since) {
        cnk_current_ask(n);
        return false;
    }
    return cnk_replica_commit_index(cnk_publisher_replica(n->broker->publisher)) >= n->current.index &&
           cnk_nodes_shard(n)->image->version >= cnk_meta_image_now(cnk_publisher_meta(broker->publisher))->version;
}

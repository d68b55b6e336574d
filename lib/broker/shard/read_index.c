/* Is this node's metadata current? That a topic is missing here means little: the node may not have heard of it yet.
 *
 *     ask the metadata's leader how far it is committed ─► a majority confirms ─► that much is applied here
 *
 * One question is under way at a time, and serves all who came before it began.
 *
 * Owner: shard 0's thread. The other shards signal their questions, and get the answers in its bulletins. */
#include <stdio.h>

#include "broker/shard/messages.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/read_index.h"
#include "broker/shard/rpc_client.h"

#define WAIT_FIRST_NS UINT64_C(5000000000)  /* a start that takes longer says why, */
#define WAIT_AGAIN_NS UINT64_C(60000000000) /* and again after this */

int32_t cnk_broker_controller(const cnk_broker *broker) {
    if (broker->nodes == NULL) return broker->options.node_id;
    const int32_t leader = cnk_replica_leader(cnk_publisher_replica(broker->publisher));
    return leader >= 0 && cnk_broker_node_up(broker, leader) ? leader : -1;
}

int32_t cnk_shard_controller(const cnk_shard *shard) {
    return shard->nodes && shard->index > 0 ? shard->nodes->metadata_leader : cnk_broker_controller(shard->broker);
}

static void answered(cnk_nodes *n, int code, uint64_t index) {
    n->current.busy = false;
    if (code != 0) return;
    n->current.answered = n->current.asked;
    n->current.index = index;
    n->current.term = n->current.asked_term;
    n->broker->hooks->read_index_answered(n);
    cnk_shard_peers_changed(n);
}

static void on_confirmed(cnk_replica_confirm *c, int code) {
    answered(CNK_CONTAINER(c, cnk_nodes, current.confirm), code, c->index);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    const uint64_t index = cnk_read_le64(&answer);
    answered(CNK_CONTAINER(call, cnk_nodes, current.call), code ? code : answer.error, index);
}

void cnk_shard_read_index_ask(cnk_nodes *n) {
    const int32_t leader = cnk_broker_controller(n->broker);
    const cnk_writer nothing = {0};
    if (n->current.busy || leader < 0 || cnk_nodes_shard(n)->stopping) return;
    n->current.busy = true;
    n->current.asked++;
    n->current.asked_term = cnk_wal_stream_state(cnk_replica_stream(cnk_publisher_replica(n->broker->publisher)))->term;
    n->current.confirm.run = on_confirmed;
    n->current.call.done = on_answer;
    if (leader == n->broker->options.node_id)
        cnk_replica_confirm_leader(cnk_publisher_replica(n->broker->publisher), &n->current.confirm);
    else if (cnk_cluster_ask(n->cluster, leader, CNK_ASK_CONFIRM, &nothing, &n->current.call) != 0)
        n->current.busy = false;
}

void cnk_shard_read_index_progress(cnk_nodes *n) {
    cnk_meta_progress *p = &n->progress;
    p->committed = cnk_replica_commit_index(cnk_publisher_replica(n->broker->publisher));
    p->committed_version = cnk_meta_image_now(cnk_publisher_meta(n->broker->publisher))->version;
    if (n->confirmed && p->confirmed_version == 0) p->confirmed_version = p->committed_version;
    if (p->answered == n->current.answered || p->committed < n->current.index) return;
    p->answered = n->current.answered;
    p->answered_version = p->committed_version;
}

static bool ask_if_current(const cnk_shard *shard, uint64_t since) {
    const cnk_meta_progress *p = &shard->nodes->progress;
    if (p->answered < since) cnk_shard_signal(shard->broker->shards, CNK_SIGNAL_READ_INDEX);
    return p->answered >= since && shard->image->version >= p->answered_version;
}

bool cnk_shard_metadata_current(cnk_shard *shard, uint64_t *since) {
    cnk_broker *broker = shard->broker;
    cnk_nodes *n = broker->nodes;
    if (*since == 0) *since = n->current.asked + 1;
    if (shard->index > 0) return ask_if_current(shard, *since);
    if (n->current.answered < *since) {
        cnk_shard_read_index_ask(n);
        return false;
    }
    return cnk_replica_commit_index(cnk_publisher_replica(n->broker->publisher)) >= n->current.index &&
           cnk_nodes_shard(n)->image->version >= cnk_meta_image_now(cnk_publisher_meta(broker->publisher))->version;
}

/* Equal images may differ in their versions: one from a checkpoint also counts the entries that changed nothing. */
bool cnk_shard_metadata_has(const cnk_shard *shard, uint64_t version) {
    cnk_publisher *publisher = shard->broker->publisher;
    if (shard->image->version >= version) return true;
    if (shard->index > 0)
        return shard->nodes && shard->nodes->progress.committed >= version &&
               shard->image->version >= shard->nodes->progress.committed_version;
    return cnk_replica_commit_index(cnk_publisher_replica(publisher)) >= version &&
           shard->image->version >= cnk_meta_image_now(cnk_publisher_meta(publisher))->version;
}

void cnk_shard_read_index_tell_wait(cnk_nodes *n) {
    const uint64_t now = cnk_shard_now_ns(cnk_nodes_shard(n));
    char down[CNK_CLUSTER_NODES_MAX * sizeof ", 2147483647"] = "";
    if (n->tell_wait_ns == 0) n->tell_wait_ns = now + WAIT_FIRST_NS;
    if (now < n->tell_wait_ns) return;
    n->tell_wait_ns = now + WAIT_AGAIN_NS;
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    int32_t others[CNK_CLUSTER_NODES_MAX], refuser = -1;
    const size_t count = cnk_cluster_others(n->cluster, others);
    for (size_t i = 0; i < count; i++) {
        const size_t len = strlen(down);
        const bool has_left = image->nodes && cnk_meta_node_find(image, others[i]) == NULL;
        if (has_left || cnk_broker_node_up(n->broker, others[i])) continue;
        if (cnk_cluster_answers(n->cluster, others[i])) refuser = others[i];
        snprintf(down + len, sizeof down - len, "%s%d", len ? ", " : "", (int)others[i]);
    }
    char advice[200] = ". If they are lost for good, see 'chronikd cluster recover', which may lose records";
    if (refuser >= 0)
        snprintf(advice, sizeof advice,
                 ". Node %d runs, but refuses this node. If this node was removed or replaced, stop it. Else compare "
                 "cluster.secret",
                 (int)refuser);
    cnk_shard_notice(cnk_nodes_shard(n), CHRONIK_ENOTCONTROLLER, "not ready yet: %s; nodes that are down: %s%s",
                     cnk_broker_controller(n->broker) < 0 ? "it waits for a majority to elect a leader"
                                                          : "it fetches the metadata",
                     down[0] ? down : "none", down[0] && cnk_broker_controller(n->broker) < 0 ? advice : "");
}

/* cluster.admit=auto: the metadata's leader gives the commands add-node and replace-node itself, for one node at a time.
 * New observers change no majority, so in a large cluster those that have waited as long come in together.
 *
 *     the same directory asks, and no rule of change_rules.c objects, in STEADY_ROUNDS rounds ─► a majority confirms the leader
 *     ─► all is checked again, on metadata without an open proposal ─► membership.c
 *
 * The rounds outlast old news: a node that has died silently, or a directory that has made way for the node's real disk. The confirmation
 * keeps a leader without a majority from proposing a replacement, which would be committed when the real disk is back.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/admission.h"

#include "broker/controller/change_rules.h"
#include "broker/controller/controller.h"
#include "platform/base/ascii.h"
#include "replication/meta/roles.h"

enum { STEADY_ROUNDS = 4 };

static bool is_refused(const cnk_nodes *n, const cnk_meta_image *image, int32_t node,
                       char ret_reason[CNK_NODE_REASON_BYTES]) {
    const cnk_change change = {.what = cnk_meta_node_find(image, node) ? CNK_NODE_REPLACE : CNK_NODE_ADD,
                               .node = node,
                               .words = n->broker->options.admits ? CNK_CHANGE_AUTOMATIC : 0};
    return cnk_controller_change_check(n, image, &change, ret_reason) != 0;
}

bool cnk_broker_admission_refused(const cnk_broker *broker, int32_t node, char ret_reason[CNK_NODE_REASON_BYTES]) {
    cnk_stranger s;
    return broker->nodes && cnk_cluster_stranger(broker->nodes->cluster, node, &s) &&
           is_refused(broker->nodes, broker->shards[0].image, node, ret_reason);
}

/* Of the nodes that may come, the one with the lowest id. Node -1: there is none. */
static cnk_voter choose(const cnk_nodes *n) {
    cnk_voter best = {.node = -1};
    cnk_stranger s;
    char reason[CNK_NODE_REASON_BYTES];
    if (cnk_replica_role_of(cnk_publisher_replica(n->broker->publisher)) != CNK_ROLE_LEADER) return best;
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++)
        if (cnk_cluster_stranger_at(n->cluster, i, &s) && (best.node < 0 || s.who.node < best.node) &&
            !is_refused(n, n->shard->image, s.who.node, reason))
            best = s.who;
    return best;
}

static bool is_candidate(const cnk_controller *c, const cnk_voter *who) {
    return who->node >= 0 && who->node == c->admission.candidate.node &&
           cnk_uuid_equal(&who->directory, &c->admission.candidate.directory);
}

static void on_changed(void *arg, int code, const char *text) {
    cnk_controller *c = arg;
    c->admission.busy = false;
    c->admission.rounds = 0;
    cnk_shard_notice(cnk_nodes_shard(&c->nodes), code, "node %d is %s automatically: %s",
                     (int)c->admission.candidate.node, code ? "not let in" : "let in", text);
}

static void on_other_added(void *arg, int code, const char *text) {
    if (code != 0) cnk_shard_notice(cnk_nodes_shard(arg), code, "a node is not let in automatically: %s", text);
}

/* The new nodes that were there when the candidate's rounds began, and still ask. */
static void add_others(cnk_nodes *n) {
    const cnk_controller *c = n->controller;
    cnk_stranger s;
    char reason[CNK_NODE_REASON_BYTES];
    if (cnk_nodes_head(n)->nodes->count < CNK_META_VOTERS_MAX) return;
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++) {
        if (!cnk_cluster_stranger_at(n->cluster, i, &s) || s.since_ns > c->admission.since_ns ||
            cnk_cluster_stranger_heard_ns(n->cluster, s.who.node) < c->admission.round_ns[1] ||
            cnk_meta_node_find(cnk_nodes_head(n), s.who.node) || is_refused(n, cnk_nodes_head(n), s.who.node, reason))
            continue;
        cnk_shard_notice(cnk_nodes_shard(n), 0, "node %d is being let in automatically", (int)s.who.node);
        (void)cnk_broker_change_node(n->broker, CNK_NODE_ADD, s.who.node, CNK_CHANGE_AUTOMATIC, on_other_added, n);
    }
}

static void on_confirmed(cnk_replica_confirm *confirm, int code) {
    cnk_controller *c = CNK_CONTAINER(confirm, cnk_controller, admission.confirm);
    const cnk_nodes *n = &c->nodes;
    c->admission.busy = false;
    if (code != 0 || c->admission.rounds < STEADY_ROUNDS ||
        cnk_nodes_shard(n)->image->version < cnk_nodes_head(n)->version)
        return;
    const cnk_voter who = choose(n);
    if (!is_candidate(c, &who)) return;
    const cnk_node_change what = cnk_meta_node_find(cnk_nodes_head(n), who.node) ? CNK_NODE_REPLACE : CNK_NODE_ADD;
    c->admission.busy = true;
    if (cnk_broker_change_node(n->broker, what, who.node, CNK_CHANGE_AUTOMATIC, on_changed, c) != 0)
        c->admission.busy = false;
    if (what == CNK_NODE_ADD) add_others(&c->nodes);
}

void cnk_controller_admission_round(cnk_nodes *n) {
    cnk_controller *c = n->controller;
    c->admission.round_ns[1] = c->admission.round_ns[0];
    c->admission.round_ns[0] = cnk_shard_now_ns(cnk_nodes_shard(n));
    if (!n->broker->options.admits) return;
    const cnk_voter who = choose(n);
    const uint64_t heard_ns = cnk_cluster_stranger_heard_ns(n->cluster, who.node);
    const bool asks = heard_ns != c->admission.heard_ns;
    if (!is_candidate(c, &who)) c->admission.rounds = 0;
    if (c->admission.rounds == 0) c->admission.since_ns = c->admission.round_ns[0];
    if (asks)
        c->admission.rounds++;
    else if (c->admission.rounds >= STEADY_ROUNDS) /* a slow node keeps its count, but has to ask once more */
        c->admission.rounds = STEADY_ROUNDS - 1;
    c->admission.heard_ns = heard_ns;
    if (c->admission.busy) return;
    c->admission.candidate = who;
    if (c->admission.rounds < STEADY_ROUNDS) return;
    c->admission.busy = true;
    c->admission.confirm.run = on_confirmed;
    cnk_replica_confirm_leader(cnk_publisher_replica(n->broker->publisher), &c->admission.confirm);
}

/* CNK_ASK_WAITING names the nodes that have asked here since the last round, each as cnk_stranger_relay_write has it. */
#include "broker/controller/waiting.h"

#include "broker/controller/controller.h"
#include "broker/controller/keys.h"
#include "broker/shard/rpc_client.h"
#include "replication/meta/roles.h"

void cnk_controller_waiting_round(cnk_nodes *n) {
    const int32_t leader = cnk_broker_controller(n->broker);
    const uint64_t since_ns = n->controller->admission.relayed_ns;
    cnk_stranger s;
    cnk_writer w;
    n->controller->admission.relayed_ns = cnk_shard_now_ns(cnk_nodes_shard(n));
    if (leader < 0 || leader == n->broker->options.node_id) return;
    cnk_writer_growing(&w, 0);
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++)
        if (cnk_cluster_stranger_at(n->cluster, i, &s) && !s.relayed &&
            cnk_cluster_stranger_heard_ns(n->cluster, s.who.node) > since_ns)
            cnk_stranger_relay_write(&s, &w);
    if (w.len > 0) cnk_shard_rpc_notify(n, leader, CNK_ASK_WAITING, &w);
    cnk_writer_free(&w);
}

/* The news may be a round old, so it overrules this node's own only if that is older. */
static bool is_news(const cnk_nodes *n, const cnk_stranger *s) {
    const cnk_meta_node *known = cnk_meta_node_find(cnk_nodes_head(n), s->who.node);
    cnk_stranger heard;
    if (known && cnk_uuid_equal(&known->who.directory, &s->who.directory) && !cnk_controller_key_is_new(known, s))
        return false;
    return !cnk_cluster_stranger(n->cluster, s->who.node, &heard) || heard.relayed ||
           cnk_cluster_stranger_heard_ns(n->cluster, s->who.node) < n->controller->admission.round_ns[1];
}

int cnk_controller_waiting_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    for (cnk_stranger s; cnk_reader_left(&question) > 0;) {
        if (cnk_stranger_relay_read(&question, &s) != 0) return CHRONIK_EPROTO;
        if (is_news(n, &s)) cnk_cluster_stranger_heard(n->cluster, &s);
    }
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

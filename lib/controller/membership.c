/* Nodes come to the cluster, leave it, and get other disks: the metadata's leader writes down what is wanted, and balancer.c and reassignment.c bring it about.
 *
 * Who comes has an empty data directory, and asks all that its list names whether it is in the cluster. Somebody has to let it in.
 *
 * Owner: shard 0's thread. */
#include <stdio.h>

#include "base/mem.h"
#include "controller/membership.h"
#include "controller/op_nodes.h"
#include "controller/shrink.h"
#include "meta/roles.h"
#include "shard/features.h"
#include "shard/peers.h"
#include "shard/publish.h"
#include "shard/rpc_client.h"

typedef struct change {
    cnk_wait wait;
    cnk_cluster_call call;
    void (*done)(void *arg, int code, const char *text);
    void *arg;
    cnk_nodes *nodes;
    cnk_asked asked;
    cnk_node_change what;
    int32_t node;
    cnk_replica_confirm confirm;
    bool shrinks; /* the removal is a step of a shrink */
    char text[CNK_NODE_REASON_BYTES];
} change;

static void answer(change *x, int code, const char *text) {
    x->done(x->arg, code, text);
    cnk_free(x);
}

static void on_committed(cnk_wait *wait, int code) {
    static const char *const texts[] = {
        [CNK_NODE_ADD] = "the node is in the cluster, and gets its share of the partitions",
        [CNK_NODE_REMOVE] = "the node's partitions move to other nodes; then it leaves the cluster",
        [CNK_NODE_REPLACE] = "the node is replaced, and gets its replicas from the other nodes",
        [CNK_NODE_REBALANCE] = "partitions move until all nodes have their share",
        [CNK_NODE_UPGRADE] = "the cluster uses all features of this release; earlier releases cannot run in it"};
    change *x = CNK_CONTAINER(wait, change, wait);
    if (x->shrinks && code == 0)
        answer(x, CHRONIK_EBUSY, x->text);
    else
        answer(x, code, code ? chronik_strerror(code) : texts[x->what]);
}

/* Why it cannot be, for people; NULL: it can. */
static const char *may_leave(change *x, const cnk_meta_image *head) {
    size_t left = 0;
    for (size_t i = 0; i < head->nodes->count; i++)
        left += head->nodes->at[i].who.node != x->node && !(head->nodes->at[i].flags & CNK_NODE_LEAVES) &&
                cnk_meta_node_stores(head, &head->nodes->at[i]);
    for (size_t t = 0; t < head->topic_count; t++)
        for (int32_t i = 0; i < head->by_id[t]->partition_total; i++) {
            if (head->by_id[t]->partitions[i].replica_count <= left) continue;
            snprintf(x->text, sizeof x->text, "topic %.200s has %d replicas, and %zu nodes would be left",
                     head->by_id[t]->name, head->by_id[t]->partitions[i].replica_count, left);
            return x->text;
        }
    return left == 0 ? "it is the only node" : NULL;
}

static const char *may_come(change *x, const cnk_meta_image *head) {
    if (head->nodes->count >= cnk_meta_nodes_max(head)) {
        snprintf(x->text, sizeof x->text, "a cluster has at most %zu nodes%s", cnk_meta_nodes_max(head),
                 cnk_meta_roles_wait(head) ? " until 'chronikd cluster upgrade'" : "");
        return x->text;
    }
    if (!cnk_meta_roles_wait(head) || head->nodes->count != CNK_CLUSTER_NODES_EARLIER) return NULL;
    for (size_t i = 0; i < head->nodes->count; i++) {
        const int32_t node = head->nodes->at[i].who.node;
        if (!cnk_cluster_earlier(x->nodes->cluster, node)) continue;
        snprintf(x->text, sizeof x->text, "node %d is down, or runs an earlier release, which supports only %d nodes",
                 (int)node, CNK_CLUSTER_NODES_EARLIER);
        return x->text;
    }
    return NULL;
}

/* What becomes of the node; NULL, or the reason against it. */
static const char *changed(change *x, const cnk_meta_image *head, cnk_meta_node *node) {
    const cnk_meta_node *known = cnk_meta_node_find(head, x->node);
    cnk_stranger who = {.kafka = 0};
    const bool waits = cnk_cluster_stranger(x->nodes->cluster, x->node, &who);
    if (x->what == CNK_NODE_ADD && known)
        return "the cluster has a node with this id already; if that node has an empty disk, use replace-node";
    if (x->what != CNK_NODE_ADD && known == NULL) return "the cluster has no node with this id";
    if (x->what == CNK_NODE_REPLACE && cnk_cluster_up(x->nodes->cluster, x->node))
        return "the node is up and still has its data directory; only a node with an empty disk can be replaced";
    if (x->what != CNK_NODE_REMOVE && !waits)
        return "no node is waiting to join at that address; start chronikd there first, with an empty data.dir, and "
               "with all nodes in cluster.peers";
    if (x->what == CNK_NODE_ADD && may_come(x, head)) return x->text;
    *node = known ? *known : (cnk_meta_node){.port = who.kafka, .flags = CNK_NODE_FILLS};
    if (x->what == CNK_NODE_REMOVE) {
        node->flags = CNK_NODE_LEAVES;
        return may_leave(x, head);
    }
    node->who = who.who;
    memcpy(node->link.host, who.host, sizeof node->link.host);
    node->link.wal = who.wal;
    node->link.raft = who.raft;
    if (known == NULL) memcpy(node->host, who.host, sizeof node->host);
    if (known == NULL &&
        !cnk_meta_roles_wait(head)) { /* before it registers, so that no partition goes there in vain */
        node->role = who.role;
        node->drained = !cnk_meta_node_stores(head, node);
    }
    return NULL;
}

/* Its replicas are to come from the others, and do not count until they are there. */
static void begin_anew(cnk_meta_command *command, const cnk_meta_image *head, int32_t node) {
    for (size_t t = 0; t < head->topic_count; t++)
        for (int32_t i = 0; i < head->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &head->by_id[t]->partitions[i];
            cnk_meta_move move = cnk_meta_move_begin(head->by_id[t], i);
            cnk_meta_list to = {.count = p->replica_count}, from = {.count = 0};
            memcpy(to.node, p->replicas, sizeof to.node);
            const cnk_meta_list *all = move.previous.count > 0 ? &move.previous : &to;
            if (!cnk_meta_list_has(all, node)) continue;
            for (unsigned r = 0; r < all->count; r++)
                if (all->node[r] != node) from.node[from.count++] = all->node[r];
            move.previous = from;
            from.count = 0;
            for (unsigned r = 0; r < move.stayed.count; r++)
                if (move.stayed.node[r] != node) from.node[from.count++] = move.stayed.node[r];
            cnk_meta_move_left(&move, &from);
            cnk_meta_command_target(command, &head->by_id[t]->id, &to, &move);
        }
}

static const char *may_upgrade(change *x, const cnk_meta_image *head) {
    const int32_t node = cnk_broker_upgrade_lacks(x->nodes->broker, head);
    if (node < 0) return NULL;
    snprintf(x->text, sizeof x->text, "node %d %s", (int)node,
             cnk_broker_node_up(x->nodes->broker, node) ? "runs an earlier release; restart it with this one first"
                                                        : "is down; start it with this release, or remove it");
    return x->text;
}

static void carry_out(change *x) {
    cnk_publisher *pub = x->nodes->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    cnk_meta_node node;
    cnk_meta_command command;
    uint64_t index;
    const char *why = head->nodes == NULL             ? "the cluster is still forming; try again"
                      : x->what == CNK_NODE_REBALANCE ? NULL
                      : x->what == CNK_NODE_UPGRADE   ? may_upgrade(x, head)
                                                      : changed(x, head, &node);
    if (why) {
        answer(x, CHRONIK_EINVAL, why);
        return;
    }
    cnk_meta_command_init(&command);
    cnk_shard_feature_add_members(x->nodes->broker, &command);
    if (x->what == CNK_NODE_UPGRADE) cnk_meta_command_feature(&command, CNK_FEATURE_CLUSTER, CNK_META_CLUSTER_LEVEL);
    if (x->what < CNK_NODE_REBALANCE) cnk_meta_command_node(&command, &node);
    if (x->what == CNK_NODE_REPLACE) begin_anew(&command, head, x->node);
    for (size_t i = 0; i < head->nodes->count && x->what == CNK_NODE_REBALANCE; i++) {
        node = head->nodes->at[i];
        node.flags |= CNK_NODE_FILLS;
        cnk_meta_command_node(&command, &node);
    }
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    x->wait.run = on_committed;
    if (rc == 0)
        cnk_publisher_when_committed(pub, &x->wait, index);
    else
        answer(x, rc, chronik_strerror(rc));
}

static void on_shrink_confirmed(cnk_replica_confirm *confirm, int code) {
    change *x = CNK_CONTAINER(confirm, change, confirm);
    int32_t node = -1;
    const int rc = code ? code : cnk_controller_shrink_step(x->nodes, x->node, &node, x->text);
    if (node < 0) {
        answer(x, rc, code ? chronik_strerror(code) : x->text);
        return;
    }
    x->shrinks = true;
    x->what = CNK_NODE_REMOVE;
    x->node = node;
    carry_out(x);
}

/* Disks are deleted when a shrink is said to be done, so a deposed leader must not say it. */
static void begin(change *x) {
    x->confirm.run = on_shrink_confirmed;
    if (x->what == CNK_NODE_SHRINK)
        cnk_replica_confirm_leader(cnk_publisher_replica(x->nodes->broker->publisher), &x->confirm);
    else
        carry_out(x);
}

bool cnk_broker_waits(const cnk_broker *broker, size_t *it, int32_t *ret_node, char ret_host[256], uint16_t *ret_port) {
    cnk_stranger s;
    for (; broker->nodes && *it < CNK_CLUSTER_NODES_MAX; ++*it) {
        if (!cnk_cluster_stranger_at(broker->nodes->cluster, *it, &s)) continue;
        const cnk_meta_node *node = cnk_meta_node_find(broker->shards[0].image, s.who.node);
        if (node && cnk_uuid_equal(&node->who.directory, &s.who.directory)) continue; /* let in a moment ago */
        ++*it;
        *ret_node = s.who.node;
        memcpy(ret_host, s.host, sizeof s.host);
        *ret_port = s.kafka;
        return true;
    }
    return false;
}

/* ---- from other nodes, and to them ------------------------------------------------------------------------------------------ */

static void answer_afar(void *arg, int code, const char *text) {
    const change *x = arg;
    const cnk_writer w = {.data = (uint8_t *)(uintptr_t)text, .len = strlen(text)};
    cnk_cluster_answer(x->nodes->cluster, &x->asked, code, &w);
}

/* u8 what · i32 node. Answered by a sentence. */
int cnk_controller_membership_change(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const uint8_t what = cnk_read_u8(&question);
    const int32_t node = (int32_t)cnk_read_le32(&question);
    if (question.error != 0 || what > CNK_NODE_SHRINK) return CHRONIK_EPROTO;
    change *x = cnk_calloc(1, sizeof *x);
    if (x == NULL) return CHRONIK_ENOMEM;
    *x = (change){.done = answer_afar, .arg = x, .nodes = n, .asked = *asked, .what = what, .node = node};
    begin(x);
    return 0;
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader r) {
    change *x = CNK_CONTAINER(call, change, call);
    const size_t left = cnk_reader_left(&r), len = left < sizeof x->text ? left : sizeof x->text - 1;
    if (len > 0) memcpy(x->text, r.p, len);
    x->text[len] = 0;
    if (code == CHRONIK_EPROTO && x->what == CNK_NODE_SHRINK)
        answer(x, CHRONIK_EINVAL, "the metadata's leader runs an earlier release; upgrade it, or use remove-node");
    else
        answer(x, code, len > 0 ? x->text : chronik_strerror(code));
}

int cnk_broker_change_node(cnk_broker *broker, cnk_node_change what, int32_t node,
                           void (*done)(void *arg, int code, const char *text), void *arg) {
    cnk_nodes *n = broker->nodes;
    const int32_t leader = cnk_broker_controller(broker);
    uint8_t bytes[5];
    cnk_writer w;
    if (n == NULL) return CHRONIK_EUNSUPPORTED;
    if (leader < 0) return CHRONIK_ENOTCONTROLLER;
    change *x = cnk_calloc(1, sizeof *x);
    if (x == NULL) return CHRONIK_ENOMEM;
    *x = (change){.done = done, .arg = arg, .nodes = n, .call.done = on_answer, .what = what, .node = node};
    if (what == CNK_NODE_UPGRADE && may_upgrade(x, broker->shards[0].image)) { /* an older leader could not say why */
        answer(x, CHRONIK_EINVAL, x->text);
        return 0;
    }
    if (leader == broker->options.node_id) {
        begin(x);
        return 0;
    }
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, (uint8_t)what);
    cnk_write_le32(&w, (uint32_t)node);
    const int rc = cnk_cluster_ask(n->cluster, leader, CNK_ASK_CHANGE, &w, &x->call);
    if (rc != 0) cnk_free(x);
    return rc;
}

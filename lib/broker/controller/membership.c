/* Nodes come to the cluster, leave it, and get other disks: the metadata's leader writes down what is wanted, and balancer.c and reassignment.c bring it about.
 *
 * Who comes has an empty data directory, and asks all that its list names whether it is in the cluster. Somebody has to let it in.
 *
 *     a majority confirms the leader ─► change_rules.c ─► for a removal: the sizes of all replicas, and both steps again ─► the metadata
 *
 * Owner: shard 0's thread. */
#include <stdio.h>

#include "broker/admin/own_purge.h"
#include "broker/controller/change_rules.h"
#include "broker/controller/controller.h"
#include "broker/controller/keys.h"
#include "broker/controller/membership.h"
#include "broker/controller/node_loss.h"
#include "broker/controller/op_nodes.h"
#include "broker/controller/removal.h"
#include "broker/controller/shrink.h"
#include "broker/controller/upgrade.h"
#include "broker/shard/features.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"

typedef struct change {
    cnk_wait wait;
    cnk_cluster_call call;
    void (*done)(void *arg, int code, const char *text);
    void *arg;
    cnk_nodes *nodes;
    cnk_asked asked;
    cnk_node_change what;
    int32_t node; /* for a shrink: the number of nodes that stay */
    unsigned words;
    cnk_replica_confirm confirm;
    bool surveyed; /* `sizes` has been filled */
    cnk_partition_sizes sizes;
    cnk_stranger replacement;
    char text[CNK_NODE_REASON_BYTES];
} change;

static void begin(change *x);

static void answer(change *x, int code, const char *text) {
    x->done(x->arg, code, text);
    cnk_map_free(&x->sizes.kib_by_stream);
    cnk_free(x);
}

static uint64_t bytes_on_node(const cnk_meta_image *image, const cnk_partition_sizes *sizes, int32_t node) {
    uint64_t bytes = 0;
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &image->by_id[t]->partitions[i];
            const cnk_meta_list replicas = cnk_meta_replicas_of(p);
            if (cnk_meta_list_has(&replicas, node)) bytes += cnk_shard_sizes_get(sizes, p->stream);
        }
    return bytes;
}

/* Only a warning, since some replicas are better than none. */
static void warn_of_small_disk(void *arg, cnk_partition_sizes *sizes) {
    change *x = arg;
    if (sizes) x->sizes = *sizes;

    const uint64_t needed = bytes_on_node(x->nodes->shard->image, &x->sizes, x->node);
    const uint64_t room = cnk_controller_room_on(x->replacement.disk_bytes, x->replacement.free_bytes, needed);
    if (needed > room) {
        const size_t len = strlen(x->text);
        snprintf(x->text + len, sizeof x->text - len,
                 ". Warning: the replicas of node %d need %" PRIu64 " MB, but its new disk has space for %" PRIu64
                 " MB until it is %d %% full. Enlarge the disk, or move partitions to other nodes",
                 (int)x->node, needed / 1000000 + 1, room / 1000000, CNK_ROOM_FILL_PERCENT);
        cnk_shard_notice(x->nodes->shard, CHRONIK_ENOSPC, "%s", x->text);
    }
    answer(x, 0, x->text);
}

static void on_committed(cnk_wait *wait, int code) {
    static const char *const texts[] = {
        [CNK_NODE_ADD] = "the node is in the cluster, and gets its share of the partitions",
        [CNK_NODE_REMOVE] = "the node's partitions move to other nodes; then it leaves the cluster",
        [CNK_NODE_REPLACE] = "the node is replaced, and gets its replicas from the other nodes",
        [CNK_NODE_REBALANCE] = "partitions move until all nodes have their share",
        [CNK_NODE_UPGRADE] =
            "the cluster may use all features of this release; releases with a lower cluster level cannot run in it",
        [CNK_NODE_CANCEL] = "the removal is cancelled; the node stays, and gets its share of the partitions"};
    change *x = CNK_CONTAINER(wait, change, wait);
    if (code == 0 && x->what == CNK_NODE_REPLACE && x->text[0])
        cnk_shard_notice(x->nodes->shard, CHRONIK_ENOTENOUGHREPLICAS, "%s", x->text);
    if (code != 0) {
        answer(x, code, chronik_strerror(code));
        return;
    }

    if (!x->text[0]) snprintf(x->text, sizeof x->text, "%s", texts[x->what]);
    if (x->replacement.disk_bytes == 0 || cnk_shard_sizes_survey_unstored(x->nodes->broker, warn_of_small_disk, x) != 0)
        answer(x, x->what == CNK_NODE_SHRINK ? CHRONIK_EBUSY : 0, x->text);
}

/* A final removal stays final. A repeated command makes one final only if it accepts the loss. */
static uint8_t leaving_flags(const cnk_nodes *n, const cnk_meta_image *head, const cnk_meta_node *node,
                             unsigned words) {
    const bool may_change = (node->flags & CNK_NODE_MAY_STAY) && (words & CNK_CHANGE_ACCEPT_LOSS);
    if ((node->flags & CNK_NODE_LEAVES) && !may_change) return node->flags;
    return cnk_controller_removal_is_awaited(n, head, node) ? CNK_NODE_LEAVES : CNK_NODE_LEAVES | CNK_NODE_MAY_STAY;
}

/* The node's record once the directory that waits is let in. */
static cnk_meta_node admitted(const cnk_nodes *n, const cnk_meta_image *head, int32_t id) {
    const cnk_meta_node *known = cnk_meta_node_find(head, id);
    cnk_stranger who = {.kafka = 0};
    (void)cnk_cluster_stranger(n->cluster, id, &who);
    cnk_meta_node node = known ? *known : (cnk_meta_node){.port = who.kafka, .flags = CNK_NODE_FILLS};
    if (known) node.former = known->who.directory;
    node.who = who.who;
    if (cnk_meta_has_keys(head)) node.key = who.key;
    memcpy(node.link.host, who.host, sizeof node.link.host);
    node.link.wal = who.wal;
    node.link.raft = who.raft;
    if (known == NULL) {
        memcpy(node.host, who.host, sizeof node.host);
        node.role = who.role; /* before it registers, so that no partition goes there in vain */
        node.drained = !cnk_meta_node_stores(head, &node);
    }
    return node;
}

/* Its replicas are to come from the others, and do not count until they are there. */
static void begin_anew(cnk_meta_command *command, const cnk_meta_image *head, int32_t node) {
    for (size_t t = 0; t < head->held_count; t++)
        for (int32_t i = 0; i < head->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &head->by_id[t]->partitions[i];
            cnk_meta_move move = cnk_meta_move_begin(head->by_id[t], i);
            cnk_meta_list to = cnk_meta_replicas_of(p), from = {.count = 0};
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

/* False: there is nothing to write. */
static bool write_change(const cnk_nodes *n, const cnk_meta_image *head, const cnk_change *c,
                         cnk_meta_command *command) {
    bool any = c->what != CNK_NODE_CANCEL;
    if (c->what == CNK_NODE_UPGRADE) cnk_meta_command_feature(command, CNK_FEATURE_CLUSTER, CNK_META_CLUSTER_LEVEL);
    if (c->what == CNK_NODE_UPGRADE && !cnk_meta_has_keys(head)) cnk_controller_keys_record(n, head, command);
    if (c->what == CNK_NODE_ADD || c->what == CNK_NODE_REPLACE) {
        const cnk_meta_node node = admitted(n, head, c->node);
        cnk_meta_command_node(command, &node);
    }
    if (c->what == CNK_NODE_REPLACE) begin_anew(command, head, c->node);
    for (size_t i = 0; i < head->nodes->count; i++) {
        cnk_meta_node node = head->nodes->at[i];
        const bool named = node.who.node == c->node, leaves = node.flags & CNK_NODE_LEAVES;
        if (c->what == CNK_NODE_CANCEL && leaves && (named || c->node < 0)) {
            cnk_controller_removal_cancel(n, head, &node, command);
            any = true;
        } else if (c->what == CNK_NODE_REBALANCE && !leaves) {
            node.flags |= CNK_NODE_FILLS;
            cnk_meta_command_node(command, &node);
        } else if ((c->what == CNK_NODE_REMOVE || c->what == CNK_NODE_SHRINK) && named) {
            node.flags = leaving_flags(n, head, &node, c->words);
            cnk_meta_command_node(command, &node);
        }
    }
    return any;
}

/* Tells of the partitions that begin_anew leaves without a node to copy from. */
static void describe_loss(change *x, const cnk_meta_image *head) {
    size_t count = 0;
    for (size_t t = 0; t < head->topic_count; t++)
        for (int32_t i = 0; i < head->by_name[t]->partition_total; i++) {
            const cnk_meta_partition *p = &head->by_name[t]->partitions[i];
            const cnk_meta_list from = cnk_meta_move_begin(head->by_name[t], i).previous;
            count += from.count > 0 ? from.count == 1 && from.node[0] == x->node
                                    : p->replica_count == 1 && p->replicas[0] == x->node;
        }
    if (count > 0)
        snprintf(x->text, sizeof x->text,
                 "node %d is replaced. Partitions whose only replica was on its old disk: %zu. They have lost their "
                 "records, and have no leader until 'chronikd cluster recover --empty --yes' lets them begin empty",
                 (int)x->node, count);
}

/* Nobody has accepted the loss of their records, and a restore must not bring back a part of a topic. */
static void purge_deleted_on(const cnk_nodes *n, int32_t node) {
    const cnk_meta_image *head = cnk_nodes_head(n);
    const cnk_meta_topic **topics = cnk_calloc(head->deleted_count + 1, sizeof(cnk_meta_topic *));
    char text[100];
    cnk_own_purge purge = {.reason = CNK_PURGE_NODE, .text = text, .topics = topics};
    snprintf(text, sizeof text, "the disk of node %d is given up, and may have the only copy of its records",
             (int)node);
    for (size_t t = 0; topics && t < head->deleted_count; t++)
        if (cnk_controller_loss_risks_topic(n, head->by_deletion[t], node))
            topics[purge.topic_count++] = head->by_deletion[t];
    if (purge.topic_count > 0) (void)cnk_admin_own_purge(n->shard, &purge);
    cnk_free(topics);
}

static void propose(change *x, const cnk_change *c) {
    cnk_publisher *pub = x->nodes->broker->publisher;
    cnk_meta_command command;
    uint64_t index = 0;
    cnk_meta_command_init(&command);
    cnk_shard_feature_add_members(x->nodes->broker, &command);
    if (c->what == CNK_NODE_REPLACE && cnk_nodes_head(x->nodes)->deleted_count > 0) purge_deleted_on(x->nodes, c->node);
    if (c->what == CNK_NODE_REPLACE) describe_loss(x, cnk_nodes_head(x->nodes));
    if (c->what == CNK_NODE_REPLACE) (void)cnk_cluster_stranger(x->nodes->cluster, c->node, &x->replacement);
    if (c->what == CNK_NODE_UPGRADE &&
        cnk_nodes_head(x->nodes)->features[CNK_FEATURE_CLUSTER] >= CNK_META_CLUSTER_LEVEL)
        snprintf(x->text, sizeof x->text, "the cluster already has this release's cluster level; nothing has changed");
    const bool any = write_change(x->nodes, cnk_nodes_head(x->nodes), c, &command);
    const int rc = any ? cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index) : 0;
    cnk_meta_command_free(&command);
    if (x->surveyed) cnk_controller_room_update(x->nodes, &x->sizes); /* the balancer's may be older */
    x->sizes = (cnk_partition_sizes){.total_bytes = 0};
    if (c->what == CNK_NODE_CANCEL) x->nodes->controller->cancelled_ns = cnk_shard_now_ns(x->nodes->shard);
    if (c->what == CNK_NODE_SHRINK) snprintf(x->text, sizeof x->text, "node %d is being removed", (int)c->node);
    x->wait.run = on_committed;
    if (rc == 0 && any)
        cnk_publisher_when_committed(pub, &x->wait, index);
    else
        answer(x, rc, rc ? chronik_strerror(rc) : "no node is being removed");
}

static void on_key_recorded(cnk_wait *wait, int code) {
    change *x = CNK_CONTAINER(wait, change, wait);
    answer(x, code, code ? chronik_strerror(code) : x->text);
}

/* The node keeps its directory, and so its replicas. */
static void propose_key(change *x, cnk_meta_node node, const cnk_uuid *key) {
    cnk_publisher *pub = x->nodes->broker->publisher;
    char fingerprint[CNK_UUID_TEXT_SIZE];
    cnk_meta_command command;
    uint64_t index = 0;

    node.key = *key;
    cnk_meta_command_init(&command);
    cnk_meta_command_node(&command, &node);
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);

    cnk_uuid_format(key, fingerprint);
    snprintf(x->text, sizeof x->text, "the node's new key %s is recorded; it keeps its data", fingerprint);
    x->wait.run = on_key_recorded;
    if (rc == 0)
        cnk_publisher_when_committed(pub, &x->wait, index);
    else
        on_key_recorded(&x->wait, rc);
}

static void on_surveyed(void *arg, cnk_partition_sizes *sizes) {
    change *x = arg;
    if (sizes == NULL) {
        answer(x, CHRONIK_EAGAIN, "the sizes of the partitions are not known; try again");
        return;
    }
    x->sizes = *sizes;
    x->surveyed = true;
    begin(x);
}

/* The answer to the first command may have been lost. */
static bool repeats_replacement(const change *x) {
    const cnk_meta_node *known = cnk_meta_node_find(x->nodes->shard->image, x->node);
    cnk_stranger waiting;
    return x->what == CNK_NODE_REPLACE && !(x->words & CNK_CHANGE_AUTOMATIC) && known &&
           cnk_cluster_stranger(x->nodes->cluster, x->node, &waiting) &&
           cnk_uuid_equal(&known->who.directory, &waiting.who.directory) && !cnk_controller_key_is_new(known, &waiting);
}

static void decide(change *x) {
    cnk_node_set goes = {.count = 0};
    cnk_change c = {.what = x->what, .node = x->node, .words = x->words, .sizes = x->surveyed ? &x->sizes : NULL};
    if (repeats_replacement(x)) {
        answer(x, 0, "the node has been replaced already");
        return;
    }
    if (x->what == CNK_NODE_SHRINK) {
        const int step = cnk_controller_shrink_step(x->nodes, x->node, &goes, x->text);
        if (goes.count == 0) {
            answer(x, step, x->text);
            return;
        }
        c.goes = &goes;
        c.node = goes.voter[goes.count - 1].node;
    }

    const cnk_meta_node *known = cnk_meta_node_find(cnk_nodes_head(x->nodes), x->node);
    cnk_stranger waiting;
    const bool has_new_key = x->what == CNK_NODE_REPLACE &&
                             cnk_cluster_stranger(x->nodes->cluster, x->node, &waiting) &&
                             cnk_controller_key_is_new(known, &waiting);

    int rc = cnk_controller_change_check(x->nodes, cnk_nodes_head(x->nodes), &c, x->text);
    if (rc != 0)
        answer(x, rc, x->text);
    else if (has_new_key)
        propose_key(x, *known, &waiting.key);
    else if (x->surveyed || (x->what != CNK_NODE_REMOVE && x->what != CNK_NODE_SHRINK))
        propose(x, &c);
    else if ((rc = cnk_shard_sizes_survey(x->nodes->broker, NULL, on_surveyed, x)) != 0)
        answer(x, rc, chronik_strerror(rc));
}

static void on_confirmed(cnk_replica_confirm *confirm, int code) {
    change *x = CNK_CONTAINER(confirm, change, confirm);
    if (code == CHRONIK_ENOTLEADER)
        answer(x, code, "no majority of the nodes confirms the metadata's leader; start more nodes, and try again");
    else if (code != 0)
        answer(x, code, chronik_strerror(code));
    else
        decide(x);
}

/* A deposed leader must not say that a shrink is done, since disks are deleted then. Nor may it give up a disk by its old news: its proposal
 * could be committed when that disk is back. */
static void begin(change *x) {
    const bool gives_up = x->what == CNK_NODE_REMOVE || x->what == CNK_NODE_REPLACE || x->what == CNK_NODE_SHRINK;
    x->confirm.run = on_confirmed;
    if (gives_up && !(x->words & CNK_CHANGE_AUTOMATIC))
        cnk_replica_confirm_leader(cnk_publisher_replica(x->nodes->broker->publisher), &x->confirm);
    else
        decide(x);
}

bool cnk_broker_waits(const cnk_broker *broker, size_t *it, cnk_stranger *ret_waiting) {
    cnk_stranger s;
    for (; broker->nodes && *it < CNK_CLUSTER_NODES_MAX; ++*it) {
        if (!cnk_cluster_stranger_at(broker->nodes->cluster, *it, &s)) continue;
        const cnk_meta_node *node = cnk_meta_node_find(broker->shards[0].image, s.who.node);
        if (cnk_controller_key_is_new(node, &s))
            s.kafka = node->port; /* a member's greeting does not name it */
        else if (node && cnk_uuid_equal(&node->who.directory, &s.who.directory))
            continue; /* let in a moment ago */

        ++*it;
        *ret_waiting = s;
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

/* u8 what · i32 node · u8 words. Answered by a sentence. */
int cnk_controller_membership_change(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const uint8_t what = cnk_read_u8(&question);
    const int32_t node = (int32_t)cnk_read_le32(&question);
    const unsigned words = cnk_read_u8(&question);
    if (question.error != 0 || what > CNK_NODE_CANCEL || (node < 0 && what != CNK_NODE_CANCEL) ||
        words > (CNK_CHANGE_FORCE | CNK_CHANGE_ACCEPT_LOSS))
        return CHRONIK_EPROTO;
    change *x = cnk_calloc(1, sizeof *x);
    if (x == NULL) return CHRONIK_ENOMEM;
    *x = (change){
        .done = answer_afar, .arg = x, .nodes = n, .asked = *asked, .what = what, .node = node, .words = words};
    begin(x);
    return 0;
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader r) {
    change *x = CNK_CONTAINER(call, change, call);
    const size_t left = cnk_reader_left(&r), len = left < sizeof x->text ? left : sizeof x->text - 1;
    if (len > 0) memcpy(x->text, r.p, len);
    x->text[len] = 0;
    answer(x, code, len > 0 ? x->text : chronik_strerror(code));
}

int cnk_broker_change_node(cnk_broker *broker, cnk_node_change what, int32_t node, unsigned words,
                           void (*done)(void *arg, int code, const char *text), void *arg) {
    cnk_nodes *n = broker->nodes;
    const int32_t leader = cnk_broker_controller(broker);
    uint8_t bytes[6];
    cnk_writer w;
    if (n == NULL) return CHRONIK_EUNSUPPORTED;
    if (leader < 0) return CHRONIK_ENOTCONTROLLER;
    change *x = cnk_calloc(1, sizeof *x);
    if (x == NULL) return CHRONIK_ENOMEM;
    *x = (change){
        .done = done, .arg = arg, .nodes = n, .call.done = on_answer, .what = what, .node = node, .words = words};

    /* A leader of an earlier release would report its own level as reached. This node's rules refuse the upgrade instead,
     * unless this node waits for that level before it serves (upgrade.c). */
    const bool is_early = what == CNK_NODE_UPGRADE && !cnk_controller_upgrade_is_awaited(n) &&
                          cnk_cluster_condition(n->cluster, leader).level < CNK_META_CLUSTER_LEVEL;
    if (leader == broker->options.node_id || is_early) {
        begin(x);
        return 0;
    }
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, (uint8_t)what);
    cnk_write_le32(&w, (uint32_t)node);
    cnk_write_u8(&w, (uint8_t)words);
    const int rc = cnk_cluster_ask(n->cluster, leader, CNK_ASK_CHANGE, &w, &x->call);
    if (rc != 0) cnk_free(x);
    return rc;
}

/* The rules for changes of nodes, as one list. Commands, routes, the C API, shrinks and automatic admission all reach the metadata through
 * membership.c, which asks here. The status asks, too, before it recommends a command.
 *
 * A rule only reads. The first one that objects gives the reason. A reason that names a command says what that command would lose.
 * Reasons go into JSON as they are, so they have no double quotes.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/change_rules.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "broker/controller/controller.h"
#include "broker/controller/keys.h"
#include "broker/controller/node_loss.h"
#include "broker/controller/removal.h"
#include "broker/controller/voters.h"
#include "platform/base/ascii.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"

#define CANCELLED_NS UINT64_C(5000000000) /* a waiting shrink asks each second, so it ends within this time */

typedef struct facts {
    const cnk_nodes *nodes;
    const cnk_meta_image *image;
    const cnk_change *change;
    int id;                     /* the change's node */
    const cnk_meta_node *known; /* NULL: the cluster has no node with that id */
    bool waits;                 /* an empty directory asks to be let in under that id, */
    cnk_stranger stranger;      /* and this is it */
    bool has_new_key;           /* it is the member's own directory, so a replacement only records its key */
    cnk_node_set left;          /* the nodes that take partitions after a removal */
    char *reason;
} facts;

static bool object(const facts *f, const char *format, ...) CHRONIK_PRINTF(2, 3);
static bool object(const facts *f, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(f->reason, CNK_NODE_REASON_BYTES, format, args);
    va_end(args);
    return true;
}

static bool goes(const facts *f, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(f->image, id);
    return id == f->id || (f->change->goes && cnk_node_set_has(f->change->goes, id)) ||
           (node && (node->flags & CNK_NODE_LEAVES));
}

/* ---- the node, and the directory that waits ---- */

static bool is_unproven(const facts *f) {
    return f->waits && !f->stranger.proven && object(f, "it has not proved cluster.secret");
}

static bool has_no_leader(const facts *f) {
    return (f->image->nodes == NULL || cnk_broker_controller(f->nodes->broker) < 0) &&
           object(f, "the metadata has no leader. If a majority is lost for good, 'chronikd cluster recover' goes on "
                     "without it, and may lose acknowledged records");
}

static bool is_forming(const facts *f) {
    return f->image->nodes == NULL && object(f, "the cluster is still forming; try again");
}

static bool is_unknown(const facts *f) {
    return f->known == NULL && f->id >= 0 && object(f, "the cluster has no node with this id");
}

static bool is_member(const facts *f) {
    if (f->known == NULL) return false;
    if ((f->known->flags & CNK_NODE_LEAVES) && (f->known->flags & CNK_NODE_MAY_STAY))
        return object(f, "node %d is being removed; 'chronikd cluster cancel %d' keeps it", f->id, f->id);
    if (f->known->flags & CNK_NODE_LEAVES)
        return object(f, "node %d is being removed, and that is final. It can join as a new node once it has left",
                      f->id);
    return object(f, "the cluster has a node with this id already. If its disk is lost for good, replace-node gives "
                     "that disk up");
}

static bool is_let_in(const facts *f) {
    return f->waits && !f->has_new_key && cnk_uuid_equal(&f->known->who.directory, &f->stranger.who.directory) &&
           object(f, "it has been let in already");
}

static bool is_up(const facts *f) {
    const bool automatic = f->change->words & CNK_CHANGE_AUTOMATIC;
    const bool other_answers = automatic && !f->has_new_key && cnk_cluster_answers(f->nodes->cluster, f->id);
    if (!cnk_cluster_up(f->nodes->cluster, f->id) && !other_answers) return false;
    return automatic
               ? object(f, "a node with this id is up, and has its data; give the new node another id")
               : object(f, "the node is up and still has its data directory; only a node with an empty disk can be "
                           "replaced");
}

static bool none_waits(const facts *f) {
    return !f->waits && object(f, "no node is waiting to join at that address; start chronikd there first, with an "
                                  "empty data.dir, and with all nodes in cluster.peers");
}

static bool is_leaving(const facts *f) {
    return (f->known->flags & CNK_NODE_LEAVES) && object(f, "the node with this id is being removed");
}

static bool is_at(const cnk_meta_link *link, const cnk_stranger *s) {
    return link->host[0] && strcasecmp(link->host, s->host) == 0 && link->raft == s->raft;
}

/* A founder that has never registered has only its entry in this node's list. */
static bool has_same_address(const facts *f) {
    const cnk_broker_options *o = &f->nodes->broker->options;
    const cnk_stranger *s = &f->stranger;
    if (f->known->own.host[0] || f->known->link.host[0]) return is_at(&f->known->own, s) || is_at(&f->known->link, s);
    for (size_t i = 0; i < o->nodes.count; i++)
        if (o->nodes.voter[i].node == f->id)
            return strcasecmp(o->addresses[i].host, s->host) == 0 && o->addresses[i].port == s->kafka;
    return false;
}

static bool has_moved(const facts *f) {
    return !has_same_address(f) && object(f, "the node with this id had another address. If its disk is lost for good, "
                                             "replace-node gives that disk up");
}

/* ---- the cluster's size, and other changes ---- */

static bool is_too_large(const facts *f) {
    return f->image->nodes->count >= CNK_META_NODES_MAX &&
           object(f, "a cluster has at most %d nodes", (int)CNK_META_NODES_MAX);
}

/* A shrink would never end if the nodes that it has removed came back. */
static bool disturbs_removal(const facts *f) {
    for (size_t i = 0; i < f->image->nodes->count; i++)
        if (f->image->nodes->at[i].flags & CNK_NODE_LEAVES)
            return !cnk_controller_removal_needs_node(f->nodes) && object(f, "another node is being removed");
    return false;
}

/* Another node is to vote on the metadata, and does not yet. */
static bool other_joins(const facts *f) {
    const cnk_voters all = cnk_controller_voters_wanted(f->nodes);
    const cnk_voters *voters = &cnk_replica_config_of(cnk_publisher_replica(f->nodes->broker->publisher))->new_;
    for (size_t i = 0; i < all.count; i++)
        if (all.voter[i].node != f->id && !cnk_shard_peers_among(f->nodes, voters, all.voter[i].node))
            return object(f, "node %d has to finish joining first", (int)all.voter[i].node);
    return false;
}

static bool is_last(const facts *f) { return f->left.count == 0 && object(f, "it is the only node"); }

static bool leaves_too_few(const facts *f) {
    return f->left.count < CNK_META_JOB_NODES_MIN &&
           object(f, "a cluster needs %d nodes to bear a failure, and %d would be left", CNK_META_JOB_NODES_MIN,
                  f->left.count);
}

static bool other_is_unwell(const facts *f) {
    for (const cnk_meta_node *node = f->image->nodes->at; node < f->image->nodes->at + f->image->nodes->count; node++)
        if (!goes(f, node->who.node) && !cnk_meta_node_queries(node) && !cnk_shard_peers_well(f->nodes, node->who.node))
            return object(f, "waiting for node %d, which is %s", (int)node->who.node,
                          cnk_broker_node_state(f->nodes->broker, node->who.node));
    return false;
}

static bool was_cancelled(const facts *f) {
    const uint64_t cancelled_ns = f->nodes->controller->cancelled_ns;
    return cancelled_ns != 0 && cnk_shard_now_ns(f->nodes->shard) - cancelled_ns < CANCELLED_NS &&
           object(f, "a removal has just been cancelled, which ends a shrink. To begin anew, run it again in five "
                     "seconds");
}

static bool cannot_cancel(const facts *f) {
    if (f->known && !(f->known->flags & CNK_NODE_LEAVES)) return object(f, "node %d is not being removed", f->id);
    for (const cnk_meta_node *node = f->image->nodes->at; node < f->image->nodes->at + f->image->nodes->count; node++)
        if ((f->known == NULL || f->known == node) &&
            (node->flags & (CNK_NODE_LEAVES | CNK_NODE_MAY_STAY)) == CNK_NODE_LEAVES)
            return object(f,
                          "the removal of node %d is final: it began at a low cluster level, or partitions "
                          "had to go on while the node was down. It can join as a new node once it has left",
                          (int)node->who.node);
    return false;
}

/* `cluster upgrade` would leave out the pins that come with the raise. */
static bool is_being_raised(const facts *f) {
    return cnk_meta_level_is_below(f->image, CNK_META_BASE_LEVEL) &&
           object(f, "the leader is still raising the cluster's level; try again");
}

static bool lacks_release(const facts *f) {
    const int32_t node = cnk_broker_upgrade_lacks(f->nodes->broker, f->image);
    return node >= 0 &&
           object(f, "node %d %s", (int)node,
                  cnk_broker_node_up(f->nodes->broker, node) ? "runs an earlier release; restart it with this one first"
                                                             : "is down; start it with this release, or remove it");
}

/* ---- the partitions. Deleted topics refuse no change: they are purged if they hold one up ---- */

static bool lacks_nodes_for_replicas(const facts *f) {
    for (size_t t = 0; t < f->image->topic_count; t++) {
        const cnk_meta_topic *topic = f->image->by_name[t];
        for (int32_t i = 0; i < topic->partition_total; i++)
            if (topic->partitions[i].replica_count > f->left.count)
                return object(f, "topic %s has %d replicas, and %d nodes would be left; give it fewer first%s",
                              topic->name, topic->partitions[i].replica_count, f->left.count,
                              topic->settings.min_insync_replicas > f->left.count
                                  ? ", and lower its min.insync.replicas before that"
                                  : "");
    }
    return false;
}

static bool lacks_nodes_for_min_insync(const facts *f) {
    for (size_t t = 0; t < f->image->topic_count; t++) {
        const cnk_meta_topic *topic = f->image->by_name[t];
        if (topic->settings.min_insync_replicas > f->left.count)
            return object(
                f,
                "topic %s has min.insync.replicas=%d, and %d nodes would be left, so it could take no records "
                "with acks=all; lower that first",
                topic->name, (int)topic->settings.min_insync_replicas, f->left.count);
    }
    return false;
}

/* What else the operator has to know of the partition. */
static void explain(const facts *f, const cnk_loss *loss, char *text, size_t size) {
    const int32_t leader = cnk_leader_of(loss->topic->partitions[loss->partition].leader).id;
    if (loss->doubted >= 0)
        snprintf(text, size, ", since node %d %s", (int)loss->doubted,
                 cnk_cluster_condition(f->nodes->cluster, loss->doubted).doubts & CNK_DOUBT_UNSURE
                     ? "may have lost synced data, or is still starting"
                     : "has damaged replicas");
    else if (loss->replacement_ends_it && cnk_cluster_up(f->nodes->cluster, leader))
        snprintf(text, size, ". Node %d seems to lead it, and has all its records if it still takes writes",
                 (int)leader);
}

static bool loses_records(const facts *f) {
    cnk_loss loss;
    char more[128] = "";
    if (cnk_cluster_up(f->nodes->cluster, f->id)) return false;

    const bool replaces = f->change->what == CNK_NODE_REPLACE;
    if (replaces && f->has_new_key) return false;
    if (!cnk_controller_loss_risks_data(f->nodes, f->image, f->known, &loss) &&
        !(replaces && cnk_controller_loss_doubts_deleted(f->nodes, f->image, f->known, &loss)))
        return false;

    explain(f, &loss, more, sizeof more);
    if (replaces && loss.replacement_ends_it)
        return object(f,
                      "partition %d of %s %s the disk of node %d%s. Bring that disk back. If it is lost for good, this "
                      "gives up its records for ever: chronikd cluster replace-node %d --accept-loss",
                      (int)loss.partition, loss.topic->name, loss.why, f->id, more, f->id);
    if (loss.replacement_ends_it)
        return object(f,
                      "partition %d of %s %s the disk of node %d%s. Bring that disk back. If it is lost for good, "
                      "'chronikd cluster remove-node %d --accept-loss' gives it up, and may lose acknowledged records. "
                      "The status then says if a partition needs a recovery",
                      (int)loss.partition, loss.topic->name, loss.why, f->id, more, f->id);
    return object(f,
                  "partition %d of %s %s the disk of node %d%s. Bring the missing disks back. If they are lost for "
                  "good, 'chronikd cluster recover' gives them up, and may lose acknowledged records",
                  (int)loss.partition, loss.topic->name, loss.why, f->id, more);
}

/* Gives each replica that goes to the node with the most room. False: one fits nowhere. */
static bool place(const facts *f, const cnk_meta_partition *p, uint64_t bytes, uint64_t *room) {
    cnk_meta_list taken = cnk_meta_replicas_of(p);
    for (unsigned r = 0; r < taken.count; r++) {
        size_t best = f->left.count;
        if (!goes(f, taken.node[r])) continue;
        for (size_t i = 0; i < f->left.count; i++)
            if (!cnk_meta_list_has(&taken, f->left.voter[i].node) && (best == f->left.count || room[i] > room[best]))
                best = i;
        if (best == f->left.count || room[best] < bytes) return false;
        room[best] -= bytes;
        taken.node[r] = f->left.voter[best].node;
    }
    return true;
}

static bool lacks_room(const facts *f) {
    const cnk_partition_sizes *sizes = f->change->sizes;
    uint64_t room[CNK_META_NODES_MAX] = {0};
    if (sizes == NULL) return false;
    for (size_t i = 0; i < f->left.count; i++)
        room[i] = cnk_controller_room_left(f->nodes, f->image, sizes, f->left.voter[i].node);
    for (size_t t = 0; t < f->image->topic_count; t++) {
        const cnk_meta_topic *topic = f->image->by_name[t];
        for (int32_t i = 0; i < topic->partition_total; i++) {
            const uint64_t bytes = cnk_shard_sizes_get(sizes, topic->partitions[i].stream);
            if (bytes > 0 && !place(f, &topic->partitions[i], bytes, room))
                return object(f, CNK_NO_ROOM_FORMAT, (int)i, topic->name, bytes / 1000000 + 1, CNK_ROOM_FILL_PERCENT);
        }
    }
    return false;
}

/* ---- the list ---- */

enum {
    ADD = 1 << CNK_NODE_ADD,
    REMOVE = 1 << CNK_NODE_REMOVE,
    REPLACE = 1 << CNK_NODE_REPLACE,
    REBALANCE = 1 << CNK_NODE_REBALANCE,
    UPGRADE = 1 << CNK_NODE_UPGRADE,
    SHRINK = 1 << CNK_NODE_SHRINK,
    CANCEL = 1 << CNK_NODE_CANCEL
};

/* A rule may rely on those before it. */
static const struct rule {
    bool (*objects)(const facts *f);
    unsigned changes;
    unsigned lifted_by; /* a word of the operator */
    bool automatic;     /* only for cluster.admit=auto */
    bool passes;        /* by itself, so a shrink waits */
} rules[] = {
    {is_unproven, .changes = ADD | REPLACE, .automatic = true},
    {has_no_leader, .changes = ADD | REPLACE, .automatic = true},
    {is_forming, .changes = ADD | REMOVE | REPLACE | REBALANCE | UPGRADE | SHRINK | CANCEL},
    {is_unknown, .changes = REMOVE | REPLACE | SHRINK | CANCEL},
    {is_member, .changes = ADD},
    {is_let_in, .changes = REPLACE},
    {is_up, .changes = REPLACE},
    {none_waits, .changes = ADD | REPLACE},
    {is_leaving, .changes = REPLACE, .automatic = true},
    {has_moved, .changes = REPLACE, .automatic = true},
    {disturbs_removal, .changes = ADD, .automatic = true},
    {is_too_large, .changes = ADD},
    {was_cancelled, .changes = SHRINK},
    {is_last, .changes = REMOVE},
    {leaves_too_few, .changes = SHRINK},
    {lacks_nodes_for_replicas, .changes = REMOVE | SHRINK},
    {other_is_unwell, .changes = SHRINK, .passes = true},
    {loses_records, .changes = REMOVE | REPLACE | SHRINK, .lifted_by = CNK_CHANGE_ACCEPT_LOSS, .passes = true},
    {leaves_too_few, .changes = REMOVE, .lifted_by = CNK_CHANGE_FORCE},
    {lacks_nodes_for_min_insync, .changes = REMOVE | SHRINK, .lifted_by = CNK_CHANGE_FORCE},
    {lacks_room, .changes = REMOVE | SHRINK, .lifted_by = CNK_CHANGE_FORCE},
    {other_joins, .changes = ADD | REPLACE, .automatic = true},
    {cannot_cancel, .changes = CANCEL},
    {lacks_release, .changes = UPGRADE},
    {is_being_raised, .changes = UPGRADE},
};

static bool applies(const struct rule *rule, const facts *f) {
    const cnk_change *c = f->change;
    const bool repeated = c->what == CNK_NODE_REMOVE && f->known && (f->known->flags & CNK_NODE_LEAVES);
    if (!(rule->changes & 1u << c->what) || (rule->automatic && !(c->words & CNK_CHANGE_AUTOMATIC))) return false;
    return !(rule->lifted_by & c->words) && !(rule->lifted_by && repeated);
}

int cnk_controller_change_check(const cnk_nodes *n, const cnk_meta_image *image, const cnk_change *change,
                                char reason[CNK_NODE_REASON_BYTES]) {
    const cnk_node_set storing = cnk_shard_peers_storing(n->broker, image);
    facts f = {.nodes = n, .image = image, .change = change, .id = change->node, .reason = reason};
    f.known = cnk_meta_node_find(image, f.id);
    f.waits = f.id >= 0 && cnk_cluster_stranger(n->cluster, f.id, &f.stranger);
    f.has_new_key = f.waits && cnk_controller_key_is_new(f.known, &f.stranger);
    for (size_t i = 0; i < storing.count; i++)
        if (!goes(&f, storing.voter[i].node)) f.left.voter[f.left.count++] = storing.voter[i];
    for (const struct rule *rule = rules; rule < rules + sizeof rules / sizeof rules[0]; rule++) {
        if (!applies(rule, &f) || !rule->objects(&f)) continue;
        const size_t len = strlen(reason);
        if (rule->lifted_by == CNK_CHANGE_FORCE && change->what == CNK_NODE_REMOVE)
            snprintf(reason + len, CNK_NODE_REASON_BYTES - len, ". With --force the removal begins all the same");
        return rule->passes && change->what == CNK_NODE_SHRINK ? CHRONIK_EBUSY : CHRONIK_EINVAL;
    }
    return 0;
}

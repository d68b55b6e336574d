/* Partitions go to nodes that are to fill, and away from nodes that leave or whose role has none. The metadata's leader chooses, a few at a time; reassignment.c brings it about. All
 * else stays where it is: somebody may have wanted it there. A replica goes only to a node that has room for it (room.c).
 *
 * The first of a partition's replicas is its preferred leader (preferred_leader.c). Replicas and leaders are shared out within each topic, since topics differ in their load.
 *
 * Owner: shard 0's thread. */
#include "broker/admin/placement.h"
#include "broker/controller/balancer.h"
#include "broker/controller/controller.h"
#include "broker/controller/removal.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "platform/base/mem.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/roles.h"

enum {
    MOVES_MAX = 32,   /* at a time, or more in a large cluster: */
    WAVES_MAX = 32,   /* so many times these are all its partitions. Each wave costs the new nodes two checkpoints */
    CHANGES_MAX = 256 /* in one round */
};

typedef struct load {
    const cnk_meta_node *node;
    size_t replicas, firsts;             /* it leads those where it comes first, as long as it can */
    size_t topic_replicas, topic_firsts; /* the same, of the topic at hand */
    uint8_t rack;
    bool drains;  /* it leaves, or its role has no partitions */
    bool crowded; /* its disk: it gets only replicas that no other node can take as well */
} load;

typedef struct balance {
    cnk_nodes *nodes;
    const cnk_meta_image *head;
    load load[CNK_META_NODES_MAX];
    size_t count, staying, replicas, moving;
    cnk_meta_command command;
    size_t changes;
    size_t gap; /* a node gives a replica only to one that has at least so many fewer of the topic; 0: to any */
    bool racks; /* some node has one */
    bool waits; /* a partition cannot grow yet */
} balance;

static load *load_of(balance *b, int32_t node) {
    const cnk_meta_node *known = cnk_meta_node_find(b->head, node);
    return known ? &b->load[known - b->head->nodes->at] : NULL;
}

static size_t share(const balance *b) { return b->staying ? b->replicas / b->staying : 0; }

static void count(balance *b) {
    const double fill_limit = cnk_admin_place_fill_limit(b->nodes->broker, b->head);
    for (size_t i = 0; i < b->head->nodes->count; i++, b->count++) {
        b->load[i].node = &b->head->nodes->at[i];
        b->load[i].rack = cnk_admin_place_rack(b->head, b->load[i].node->who.node);
        b->load[i].crowded = cnk_admin_place_disk(b->nodes->broker, b->load[i].node->who.node).fill > fill_limit;
        b->racks |= b->load[i].rack != 0;
        b->load[i].drains =
            (b->load[i].node->flags & CNK_NODE_LEAVES) || !cnk_meta_node_stores(b->head, b->load[i].node);
        b->staying += !b->load[i].drains;
    }
    for (size_t t = 0; t < b->head->held_count; t++) {
        const cnk_meta_topic *topic = b->head->by_id[t];
        for (size_t m = 0; m < topic->move_count; m++) b->moving += topic->moves[m].previous.count > 0;
        for (int32_t i = 0; i < topic->partition_total; i++)
            for (unsigned r = 0; r < topic->partitions[i].replica_count; r++, b->replicas++) {
                load *l = load_of(b, topic->partitions[i].replicas[r]);
                if (l == NULL) continue;
                l->replicas++;
                l->firsts += r == 0;
            }
    }
}

static void count_topic(balance *b, const cnk_meta_topic *topic) {
    for (size_t i = 0; i < b->count; i++) b->load[i].topic_replicas = b->load[i].topic_firsts = 0;
    for (int32_t i = 0; i < topic->partition_total; i++)
        for (unsigned r = 0; r < topic->partitions[i].replica_count; r++) {
            load *l = load_of(b, topic->partitions[i].replicas[r]);
            if (l == NULL) continue;
            l->topic_replicas++;
            l->topic_firsts += r == 0;
        }
}

/* The replicas in the node's rack, but for the one that goes. */
static unsigned neighbours(balance *b, const cnk_meta_list *replicas, const load *goes, const load *l) {
    unsigned count = 0;
    for (unsigned r = 0; r < replicas->count && l->rack != 0; r++) {
        const load *other = load_of(b, replicas->node[r]);
        count += other && other != goes && other->rack == l->rack;
    }
    return count;
}

/* A new node tells its rack a moment after it has come. */
static bool may_fill(const balance *b, const load *l) {
    return (l->node->flags & CNK_NODE_FILLS) && (l->rack != 0 || !b->racks) &&
           cnk_broker_node_up(b->nodes->broker, l->node->who.node);
}

/* Racks count first. A node's share may be out of reach, but those of one rack can have the same. */
static bool is_gain(balance *b, const cnk_meta_list *replicas, const load *from, const load *to) {
    const unsigned before = neighbours(b, replicas, from, from), after = neighbours(b, replicas, from, to);
    if (before != after) return after < before;
    if (to->crowded || (b->gap > 0 && from->topic_replicas < to->topic_replicas + b->gap)) return false;
    if (to->rack != 0 && to->rack == from->rack) return from->replicas > to->replicas + 1;
    return from->replicas > share(b) && to->replicas < share(b);
}

static bool has_more_room(const load *a, const load *b) {
    return a->crowded != b->crowded ? b->crowded : a->replicas < b->replicas;
}

/* Takes the place of `from`, or with NULL one more: the node with the fewest replicas in its rack, then the one that has least. NULL: there is none. */
static load *taker(balance *b, const cnk_meta_partition *p, const cnk_meta_list *replicas, const load *from) {
    load *best = NULL;
    unsigned fewest = 0;
    for (load *l = b->load; l < b->load + b->count; l++) {
        if (l->drains || !cnk_shard_peers_well(b->nodes, l->node->who.node) ||
            cnk_meta_list_has(replicas, l->node->who.node))
            continue;
        if (from && !from->drains && !(may_fill(b, l) && is_gain(b, replicas, from, l))) continue;
        const unsigned near = neighbours(b, replicas, from, l);
        if (best && (near > fewest || (near == fewest && !has_more_room(l, best)))) continue;
        if (!cnk_controller_room_fits(b->nodes, l->node->who.node, p->stream)) continue;
        best = l;
        fewest = near;
    }
    return best;
}

static bool leads_less(const load *a, const load *b) {
    return a->topic_firsts != b->topic_firsts ? a->topic_firsts < b->topic_firsts : a->firsts < b->firsts;
}

/* The node that leads least comes first; in a tie the order stays. `before` was first so far. `fills`: only a node that is to fill may pass it. */
static void choose_first(balance *b, int32_t before, cnk_meta_list *to, bool fills) {
    unsigned least = 0;
    load *led = load_of(b, before);
    if (led) {
        led->firsts--;
        led->topic_firsts--;
    }
    for (unsigned r = 1; r < to->count; r++) {
        const load *l = load_of(b, to->node[r]), *best = load_of(b, to->node[least]);
        if (l && best && !l->drains && (!fills || may_fill(b, l)) && leads_less(l, best)) least = r;
    }
    const int32_t first = to->node[least];
    to->node[least] = to->node[0];
    to->node[0] = first;
    led = load_of(b, first);
    if (led) {
        led->firsts++;
        led->topic_firsts++;
    }
}

/* What a single node had, or had to make alone, gets as many replicas as new topics have, once there are so many nodes. */
static bool grow(balance *b, const cnk_meta_topic *topic, int32_t partition) {
    const size_t wanted = (size_t)b->nodes->broker->options.default_replication_factor;
    const cnk_meta_partition *p = &topic->partitions[partition];
    cnk_meta_move move = cnk_meta_move_begin(topic, partition);
    cnk_meta_list to = cnk_meta_replicas_of(p);
    const bool grows = topic->grows || (topic->internal && !cnk_meta_is_machine(topic));
    if (!grows || p->replica_count >= wanted || b->staying < wanted) return false;
    if (p->state != CNK_PARTITION_ONLINE) {
        b->waits = true;
        return false;
    }
    move.previous = to;
    for (load *l; to.count < wanted && (l = taker(b, p, &to, NULL)) != NULL; to.count++) {
        to.node[to.count] = l->node->who.node;
        l->replicas++;
        l->topic_replicas++;
    }
    if (to.count < wanted) { /* a node is down, or has no room */
        b->waits = true;
        return false;
    }
    for (unsigned r = p->replica_count; r < to.count; r++) cnk_controller_room_charge(b->nodes, to.node[r], p->stream);
    choose_first(b, to.node[0], &to, false);
    cnk_meta_command_target(&b->command, &topic->id, &to, &move);
    b->moving++;
    b->changes++;
    return true;
}

/* One replica goes elsewhere, from a node that leaves, or from the one that has most. */
static void look_at(balance *b, const cnk_meta_topic *topic, int32_t partition) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    cnk_meta_move move = cnk_meta_move_begin(topic, partition);
    cnk_meta_list to = cnk_meta_replicas_of(p);
    load *from = NULL, *with = NULL;
    unsigned at = 0;
    if (move.previous.count > 0 || grow(b, topic, partition) || p->state != CNK_PARTITION_ONLINE) return;
    for (unsigned r = 0; r < to.count; r++) {
        load *l = load_of(b, to.node[r]);
        if (l == NULL || (from && (from->drains || (!l->drains && l->replicas <= from->replicas)))) continue;
        load *other = taker(b, p, &to, l);
        if (other == NULL) continue;
        from = l;
        with = other;
        at = r;
    }
    if (from == NULL) return;
    move.previous = to;
    move.pinned = false;
    to.node[at] = with->node->who.node;
    cnk_controller_room_charge(b->nodes, to.node[at], p->stream);
    choose_first(b, p->replicas[0], &to, false);
    cnk_meta_command_target(&b->command, &topic->id, &to, &move);
    from->replicas--;
    from->topic_replicas--;
    with->replicas++;
    with->topic_replicas++;
    b->moving++;
    b->changes++;
}

/* A move to a node that has failed and is being removed would never end, so it gets another target. */
static void redirect(balance *b, const cnk_meta_topic *topic, cnk_meta_move move) {
    const cnk_meta_partition *p = &topic->partitions[move.partition];
    cnk_meta_list to = cnk_meta_replicas_of(p);
    for (unsigned r = 0; r < to.count; r++) {
        const load *from = load_of(b, to.node[r]);
        if (from == NULL || !(from->node->flags & CNK_NODE_LEAVES) || cnk_meta_list_has(&move.previous, to.node[r]) ||
            cnk_shard_peers_well(b->nodes, to.node[r]))
            continue;
        load *with = taker(b, p, &to, from);
        if (with == NULL) continue;
        to.node[r] = with->node->who.node;
        with->replicas++;
        move.back = move.pinned = false;
        cnk_controller_room_charge(b->nodes, to.node[r], p->stream);
        cnk_meta_command_target(&b->command, &topic->id, &to, &move);
        b->changes++;
        return;
    }
}

static void tend_removals(balance *b) {
    for (const load *l = b->load; l < b->load + b->count; l++) {
        if (!cnk_controller_removal_must_hold(b->nodes, b->head, l->node)) continue;
        cnk_meta_node node = *l->node;
        node.flags = CNK_NODE_LEAVES;
        cnk_meta_command_node(&b->command, &node);
        b->changes++;
    }
    for (size_t t = 0; t < b->head->held_count; t++)
        for (size_t m = 0; m < b->head->by_id[t]->move_count && b->changes < CHANGES_MAX; m++)
            if (b->head->by_id[t]->moves[m].previous.count > 0)
                redirect(b, b->head->by_id[t], b->head->by_id[t]->moves[m]);
}

/* A node that is to fill becomes the preferred leader if it leads too few partitions. No replica moves. */
static void share_lead(balance *b, const cnk_meta_topic *topic, int32_t partition) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    cnk_meta_list to = cnk_meta_replicas_of(p);
    if (p->state != CNK_PARTITION_ONLINE) return;
    choose_first(b, to.node[0], &to, true);
    if (to.node[0] == p->replicas[0]) return;
    const cnk_meta_move move = cnk_meta_move_begin(topic, partition);
    cnk_meta_command_target(&b->command, &topic->id, &to, &move);
    b->changes++;
}

static void each_partition(balance *b, void (*visit)(balance *b, const cnk_meta_topic *topic, int32_t partition)) {
    const size_t wave = b->head->partition_count / WAVES_MAX, moves_max = wave > MOVES_MAX ? wave : MOVES_MAX;
    for (size_t t = 0; t < b->head->held_count; t++) {
        const cnk_meta_topic *topic = b->head->by_id[t];
        count_topic(b, topic);
        for (int32_t i = 0; i < topic->partition_total && b->moving < moves_max && b->changes < CHANGES_MAX; i++)
            visit(b, topic, i);
    }
}

/* Moves that spread a topic come first, then those that leave it as even as it is, then the rest. Otherwise a new node would take the
 * first topics whole. A round ends with the first pass that finds a move, since the image does not show that move yet. */
static void move_replicas(balance *b) {
    const size_t before = b->changes;
    bool fills = false;
    for (size_t i = 0; i < b->count; i++) fills |= may_fill(b, &b->load[i]);
    const size_t last = !fills ? 2 : b->moving > 0 ? 1 : 0;
    for (b->gap = 2;; b->gap--) {
        each_partition(b, look_at);
        if (b->changes > before || b->gap == last) return;
    }
}

/* The others close their connections to a node that is gone. If it still voted on the metadata, the change of voters could lack its majority for good.
 * An observer without partitions could go at once, but it has to learn first that it leaves. */
static bool may_go(const balance *b, int32_t node) {
    const cnk_meta_image *image = cnk_nodes_shard(b->nodes)->image;
    const cnk_meta_node *committed = cnk_meta_node_find(image, node);
    if (committed == NULL || !(committed->flags & CNK_NODE_LEAVES) ||
        cnk_shard_peers_version(b->nodes->broker, image->version) < image->version)
        return false;
    const cnk_replica *meta = cnk_publisher_replica(b->nodes->broker->publisher);
    const cnk_voters *voters = &cnk_replica_config_of(meta)->new_;
    for (size_t i = 0; i < voters->count; i++)
        if (voters->voter[i].node == node) return false;
    return cnk_replica_settled(meta) && !cnk_meta_node_is_used(b->head, node);
}

/* Nothing is left to move: whoever has its share is like all others, and whoever was to leave is gone. */
static void finish(balance *b) {
    for (size_t i = 0; i < b->count; i++) {
        cnk_meta_node node = *b->load[i].node;
        if ((node.flags & CNK_NODE_LEAVES) && may_go(b, node.who.node)) {
            cnk_meta_command_node_gone(&b->command, node.who.node);
            b->changes++;
        } else if (node.flags == CNK_NODE_FILLS && !b->waits && may_fill(b, &b->load[i])) {
            node.flags = 0; /* one that is down gets its share later */
            cnk_meta_command_node(&b->command, &node);
            b->changes++;
        }
    }
}

/* Its role has no partitions, and its record has to follow the number of nodes that store. */
static bool is_drain_due(const cnk_meta_image *head, const cnk_meta_node *node) {
    return !cnk_meta_role_stores(node->role) && node->drained == cnk_meta_lacks_storing_nodes(head);
}

static void note_drained(balance *b) {
    for (const load *l = b->load; l < b->load + b->count; l++) {
        if (!is_drain_due(b->head, l->node) || (!l->node->drained && cnk_meta_node_is_used(b->head, l->node->who.node)))
            continue;
        cnk_meta_node node = *l->node;
        node.drained = !node.drained;
        cnk_meta_command_node(&b->command, &node);
        b->changes++;
    }
}

/* The first moves need not wait for the next round. */
static void on_surveyed(void *arg, cnk_partition_sizes *sizes) {
    cnk_nodes *n = arg;
    const bool was_known = cnk_controller_room_known(n);
    n->controller->room.surveying = false;
    if (sizes == NULL) return;
    cnk_controller_room_update(n, sizes);
    if (!was_known) cnk_controller_balance(n);
}

static void survey(cnk_nodes *n) {
    cnk_writer news;
    cnk_writer_growing(&news, 0);
    cnk_controller_removal_news(n, &news);
    n->controller->room.surveying = true;
    if (cnk_shard_sizes_survey(n->broker, news.error ? NULL : &news, on_surveyed, n) != 0)
        n->controller->room.surveying = false;
    cnk_writer_free(&news);
}

void cnk_controller_balance(cnk_nodes *n) {
    cnk_publisher *pub = n->broker->publisher;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    balance b = {.nodes = n, .head = head};
    bool wanted = false;
    uint64_t index;
    for (size_t i = 0; head->nodes && i < head->nodes->count; i++)
        wanted |= head->nodes->at[i].flags != 0 || is_drain_due(head, &head->nodes->at[i]);
    if (!wanted || cnk_replica_role_of(cnk_publisher_replica(pub)) != CNK_ROLE_LEADER) return;
    if (!cnk_controller_room_known(n)) {
        if (cnk_controller_room_survey_due(n)) survey(n);
        return;
    }
    cnk_controller_removal_round(n);
    count(&b);
    cnk_meta_command_init(&b.command);
    note_drained(&b);
    if (b.changes == 0) tend_removals(&b); /* two records of one node would undo each other */
    move_replicas(&b);
    if (b.moving == 0) each_partition(&b, share_lead);
    if (b.moving == 0 && b.changes == 0) finish(&b);
    if (b.changes > 0) (void)cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &b.command, &index);
    cnk_meta_command_free(&b.command);
    if (cnk_controller_room_survey_due(n)) survey(n);
}

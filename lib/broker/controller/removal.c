/*     a member ◄── cancel ── LEAVES and MAY_STAY ── it is down, and a partition waits for it ──► LEAVES: final
 *                                     └────────────── it has no partition and no vote ───────────────┴──► gone
 *
 * One of two voters goes on alone once its partner's removal is final (forced_reconfig.c). The partner must never count as a member again,
 * since it could then do the same with its older log.
 * If the other voter may lack records, only an operator who accepts the loss makes the removal final.
 *
 * The reason why a removal waits follows from the metadata, the beats, and the sizes in cnk_room. So every node can tell it.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/removal.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/controller/controller.h"
#include "broker/controller/node_loss.h"
#include "platform/problem/list.h"
#include "replication/meta/roles.h"

#define FINAL_AFTER_NS UINT64_C(5000000000) /* down for so long: elections that can succeed are over */
enum { TELL_ROUNDS = 2 };                   /* well within the life of the problem */

typedef enum verdict { GOES_ON, WAITS, NEEDS_NODE } verdict;

typedef struct removal {
    const cnk_nodes *nodes;
    cnk_node_set takers;
    int32_t node;
    verdict verdict;
    uint64_t unfit_stream; /* of a partition that fits nowhere; 0: none */
    size_t left;           /* partitions */
    char reason[CNK_NODE_REASON_BYTES - 60];
} removal;

static bool has_leader(const cnk_nodes *n, const cnk_meta_partition *p) {
    return p->state == CNK_PARTITION_ONLINE && cnk_broker_node_up(n->broker, cnk_leader_of(p->leader).id);
}

/* ---- why it waits ---- */

/* Keeps the first reason of the gravest kind. */
static void note(removal *r, verdict v, const char *format, ...) CHRONIK_PRINTF(3, 4);
static void note(removal *r, verdict v, const char *format, ...) {
    va_list args;
    if (v <= r->verdict) return;
    r->verdict = v;
    va_start(args, format);
    vsnprintf(r->reason, sizeof r->reason, format, args);
    va_end(args);
}

static void look_at_move(removal *r, const cnk_meta_topic *topic, const cnk_meta_move *move) {
    const cnk_meta_partition *p = &topic->partitions[move->partition];
    for (const int32_t *to = p->replicas; to < p->replicas + p->replica_count; to++) {
        if (cnk_meta_list_has(&move->previous, *to)) continue;
        if (!cnk_shard_peers_well(r->nodes, *to))
            note(r, WAITS, "partition %d of %s moves to node %d, which is %s", (int)move->partition, topic->name,
                 (int)*to, cnk_broker_node_state(r->nodes->broker, *to));
        else if (cnk_controller_room_of(r->nodes, &r->nodes->controller->room.sizes, *to) == 0)
            note(r, WAITS, "partition %d of %s moves to node %d, whose disk is more than %d %% full",
                 (int)move->partition, topic->name, (int)*to, CNK_ROOM_FILL_PERCENT);
    }
}

static void look_for_taker(removal *r, const cnk_meta_topic *topic, int32_t number) {
    const cnk_partition_sizes *sizes = &r->nodes->controller->room.sizes;
    const cnk_meta_partition *p = &topic->partitions[number];
    const cnk_meta_list replicas = cnk_meta_replicas_of(p);
    const uint64_t bytes = cnk_shard_sizes_get(sizes, p->stream);
    int32_t unwell = -1;
    bool cramped = false;
    for (const cnk_voter *to = r->takers.voter; to < r->takers.voter + r->takers.count; to++) {
        if (cnk_meta_list_has(&replicas, to->node)) continue;
        if (!cnk_shard_peers_well(r->nodes, to->node))
            unwell = to->node;
        else if (bytes > cnk_controller_room_of(r->nodes, sizes, to->node))
            cramped = true;
        else
            return;
    }
    if (cramped && r->unfit_stream == 0) r->unfit_stream = p->stream;
    if (cramped)
        note(r, NEEDS_NODE, CNK_NO_ROOM_FORMAT, (int)number, topic->name, bytes / 1000000 + 1, CNK_ROOM_FILL_PERCENT);
    else if (unwell >= 0)
        note(r, NEEDS_NODE, "partition %d of %s has to go to node %d, which is %s", (int)number, topic->name,
             (int)unwell, cnk_broker_node_state(r->nodes->broker, unwell));
    else
        note(r, NEEDS_NODE, "topic %s has %d replicas, and %d nodes stay. Add a node, or give the topic fewer replicas",
             topic->name, p->replica_count, r->takers.count);
}

static void look_at(removal *r, const cnk_meta_topic *topic, int32_t number) {
    const cnk_meta_partition *p = &topic->partitions[number];
    const cnk_meta_move *move = cnk_meta_move_of(topic, number);
    const cnk_meta_list replicas = cnk_meta_replicas_of(p);
    const bool stays = cnk_meta_list_has(&replicas, r->node), moves = move && move->previous.count > 0;
    if (!stays && !(moves && cnk_meta_list_has(&move->previous, r->node))) return;
    r->left++;
    if (topic->deleted) return; /* housekeeping/purger.c ends the wait for it */
    if (p->state != CNK_PARTITION_ONLINE)
        note(r, WAITS, "partition %d of %s is still being created", (int)number, topic->name);
    else if (!has_leader(r->nodes, p))
        note(r, WAITS,
             "partition %d of %s has no leader. Start the nodes that are down. If they are lost for good, 'chronikd "
             "cluster recover' goes on without them, and may lose acknowledged records",
             (int)number, topic->name);
    if (moves) look_at_move(r, topic, move);
    if (stays) look_for_taker(r, topic, number);
}

static void look_at_pairs(removal *r, const cnk_meta_node *node) {
    cnk_loss loss;
    if ((node->flags & CNK_NODE_MAY_STAY) && !cnk_broker_node_up(r->nodes->broker, r->node) &&
        cnk_controller_loss_risks_pair(r->nodes, r->nodes->shard->image, node, &loss))
        note(r, WAITS,
             "partition %d of %s %s the disk of node %d. Start that node. If its disk is lost for good, 'chronikd "
             "cluster remove-node %d --accept-loss' goes on without it, and may lose acknowledged records",
             (int)loss.partition, loss.topic->name, loss.why, (int)r->node, (int)r->node);
}

/* False: the node is not being removed. */
static bool examine(const cnk_nodes *n, const cnk_meta_node *node, removal *ret) {
    const cnk_meta_image *image = n->shard->image;
    if (!(node->flags & CNK_NODE_LEAVES)) return false;
    *ret = (removal){.nodes = n, .takers = cnk_shard_peers_storing(n->broker, image), .node = node->who.node};
    look_at_pairs(ret, node);
    for (size_t t = 0; t < image->held_count; t++)
        for (int32_t i = 0; i < image->by_id[t]->partition_total; i++) look_at(ret, image->by_id[t], i);
    return true;
}

static void describe(const removal *r, char text[CNK_NODE_REASON_BYTES]) {
    if (r->verdict != GOES_ON)
        snprintf(text, CNK_NODE_REASON_BYTES, "node %d is being removed, and waits: %s", (int)r->node, r->reason);
    else if (r->left > 0)
        snprintf(text, CNK_NODE_REASON_BYTES, "node %d is being removed; partitions that still have to move: %zu",
                 (int)r->node, r->left);
    else
        snprintf(
            text, CNK_NODE_REASON_BYTES,
            "node %d is being removed; it has no partitions, and leaves when it has no vote and no partition moves",
            (int)r->node);
}

bool cnk_broker_removal_state(const cnk_broker *broker, int32_t id, char ret_text[CNK_NODE_REASON_BYTES]) {
    const cnk_meta_node *node = broker->nodes ? cnk_meta_node_find(broker->shards[0].image, id) : NULL;
    removal r;
    if (node == NULL || !examine(broker->nodes, node, &r)) return false;
    describe(&r, ret_text);
    return true;
}

bool cnk_controller_removal_needs_node(const cnk_nodes *n) {
    const cnk_meta_nodes *all = n->shard->image->nodes;
    removal r;
    for (size_t i = 0; all && i < all->count; i++)
        if (examine(n, &all->at[i], &r) && r.verdict == NEEDS_NODE) return true;
    return false;
}

void cnk_controller_removal_news(const cnk_nodes *n, cnk_writer *news) {
    const cnk_meta_nodes *all = n->shard->image->nodes;
    const cnk_partition_sizes *sizes = &n->controller->room.sizes;
    removal r;
    cnk_write_le64(news, sizes->total_bytes);
    for (size_t i = 0; all && i < all->count; i++) {
        if (!examine(n, &all->at[i], &r) || r.unfit_stream == 0) continue;
        cnk_write_le64(news, r.unfit_stream);
        cnk_write_le64(news, cnk_shard_sizes_get(sizes, r.unfit_stream));
    }
}

void cnk_controller_removal_round(const cnk_nodes *n) {
    const cnk_meta_nodes *all = n->shard->image->nodes;
    char text[CNK_NODE_REASON_BYTES];
    removal r;
    for (size_t i = 0; all && n->round % TELL_ROUNDS == 0 && i < all->count; i++) {
        if (!examine(n, &all->at[i], &r) || r.verdict == GOES_ON) continue;
        describe(&r, text);
        cnk_problem_raise(n->broker->options.problems, CNK_PROBLEM_MOVE_WAITING, "removal", "%s", text);
    }
}

/* ---- the way back ---- */

static bool is_long_down(const cnk_nodes *n, int32_t node) {
    return cnk_shard_peers_down_ns(n, node) >= FINAL_AFTER_NS;
}

/* A group has two voters for a while during a repair, too. The metadata does not show that, but the group has no leader then. */
bool cnk_controller_removal_is_awaited(const cnk_nodes *n, const cnk_meta_image *head, const cnk_meta_node *node) {
    if (cnk_broker_node_up(n->broker, node->who.node)) return false;
    for (size_t t = 0; t < head->held_count; t++)
        for (int32_t i = 0; i < head->by_id[t]->partition_total; i++) {
            const cnk_meta_partition *p = &head->by_id[t]->partitions[i];
            const cnk_meta_list wanted = cnk_meta_replicas_of(p),
                                previous = cnk_meta_move_begin(head->by_id[t], i).previous;
            if (!cnk_meta_list_has(&wanted, node->who.node) && !cnk_meta_list_has(&previous, node->who.node)) continue;
            if (wanted.count == 1 && previous.count <= 1) continue;
            if (wanted.count == 2 || previous.count == 2 || !has_leader(n, p)) return true;
        }
    return false;
}

bool cnk_controller_removal_must_hold(const cnk_nodes *n, const cnk_meta_image *head, const cnk_meta_node *node) {
    cnk_loss loss;
    return (node->flags & CNK_NODE_MAY_STAY) && is_long_down(n, node->who.node) &&
           cnk_controller_removal_is_awaited(n, head, node) && !cnk_controller_loss_risks_pair(n, head, node, &loss);
}

/* As admin/reassign.c cancels a move. An operator's own moves go on, and so do all while the node is not well. */
void cnk_controller_removal_cancel(const cnk_nodes *n, const cnk_meta_image *head, const cnk_meta_node *node,
                                   cnk_meta_command *command) {
    cnk_meta_node stays = *node;
    stays.flags = CNK_NODE_FILLS;
    cnk_meta_command_node(command, &stays);
    for (size_t t = 0; t < head->held_count && cnk_shard_peers_well(n, node->who.node); t++)
        for (size_t m = 0; m < head->by_id[t]->move_count; m++) {
            cnk_meta_move move = head->by_id[t]->moves[m];
            const cnk_meta_list now = cnk_meta_replicas_of(&head->by_id[t]->partitions[move.partition]),
                                to = move.previous;
            if (move.back || move.pinned || to.count != now.count || !cnk_meta_list_has(&to, node->who.node) ||
                cnk_meta_list_has(&now, node->who.node))
                continue;
            move.previous = now;
            move.back = true;
            cnk_meta_command_target(command, &head->by_id[t]->id, &to, &move);
        }
}

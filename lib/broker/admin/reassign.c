/* Partitions are given other nodes (KIP-455). Shard 0 checks and commits what is wanted; controller/reassignment.c brings it about. admin.c shows the steps. */
#include <stdio.h>

#include "broker/admin/admin.h"
#include "broker/admin/op_topics.h"
#include "broker/shard/features.h"
#include "broker/shard/publish.h"
#include "platform/base/assert.h"
#include "replication/meta/machine_topic.h"

static void answer(cnk_admin *admin, int code);

int cnk_broker_reassign(cnk_shard *shard, cnk_reassign *op) {
    cnk_admin *admin = NULL;
    if (op->part_count > CNK_CREATE_TOPICS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_admin_new(shard, op->part_count, op->timeout_ms, op, &admin);
    if (rc != 0) return rc;
    admin->kind = CNK_ADMIN_REASSIGN;
    admin->at_first = cnk_admin_reassign;
    admin->answer = answer;
    admin->machine = op->context && op->context->machine;
    for (size_t i = 0; i < op->part_count && rc == 0; i++) {
        const cnk_reassign_part *part = &op->parts[i];
        const cnk_topic_assignment to = {part->partition, part->nodes, part->node_count};
        rc = cnk_admin_text(admin, part->topic, &admin->items[i].name);
        if (rc == 0) rc = cnk_admin_assignments(admin, &admin->items[i], &to, 1);
        admin->items[i].assigned = !part->cancel;
    }
    if (rc == 0) rc = cnk_admin_audit_begin(admin, op->context);
    return cnk_admin_start(admin, rc, &op->admin);
}

void cnk_broker_reassign_cancel(cnk_reassign *op) {
    if (op->admin) cnk_admin_end(op->admin, CHRONIK_ECANCELED);
}

static void answer(cnk_admin *admin, int code) {
    cnk_reassign *op = admin->op;
    for (size_t i = 0; i < admin->item_count; i++) {
        op->parts[i].error = code ? code : admin->items[i].error;
        snprintf(op->parts[i].error_text, sizeof op->parts[i].error_text, "%s", code ? "" : admin->items[i].text);
    }
    op->admin = NULL;
    op->done(op);
}

/* Back to where it comes from: what has been taken along until then is the way back. */
static void turn_back(const cnk_meta_list *now, cnk_meta_move *move, cnk_meta_list *ret_to) {
    *ret_to = move->previous;
    move->previous = *now;
    move->back = true;
}

static void turn_to(const cnk_meta_list *now, const cnk_topic_assignment *a, cnk_meta_move *move,
                    cnk_meta_list *ret_to) {
    ret_to->count = (uint8_t)a->node_count;
    memcpy(ret_to->node, a->nodes, a->node_count * sizeof *a->nodes);
    if (move->previous.count == 0 || move->back) move->previous = *now;
    move->back = false;
}

/* False: it is refused, or nothing has to change. */
static bool target_of(const cnk_admin *admin, cnk_admin_item *item, cnk_meta_list *ret, cnk_meta_move *ret_move) {
    const cnk_topic_assignment *a = &item->assignments[0];
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(admin->home->broker->publisher));
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(head, item->name.p, item->name.len);
    if (topic == NULL) {
        cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC, "Unable to find a topic named %s.", item->name.p);
        return false;
    }
    if (cnk_meta_is_machine(topic) && !admin->machine) {
        cnk_admin_refuse(item, CHRONIK_EINVALIDTOPIC, CNK_MACHINE_REFUSAL);
        return false;
    }
    if (a->partition < 0 || a->partition >= topic->partition_count) {
        cnk_admin_refuse(item, CHRONIK_EUNKNOWNTOPIC, "Unable to find partition %s:%d.", item->name.p,
                         (int)a->partition);
        return false;
    }
    const cnk_meta_partition *p = &topic->partitions[a->partition];
    cnk_meta_list now = {.count = p->replica_count};
    memcpy(now.node, p->replicas, sizeof now.node);
    *ret_move = cnk_meta_move_begin(topic, a->partition);
    if (!item->assigned && (ret_move->back || ret_move->previous.count < now.count)) {
        /* Nor is there a way back to fewer replicas: one of the others may have been lost with its disk. */
        item->error = CHRONIK_ENOTFOUND;
        return false;
    }
    if (item->assigned && cnk_admin_check_nodes(admin, item, a) != 0) return false;
    if (item->assigned && !admin->machine && a->node_count < now.count &&
        (int32_t)a->node_count < topic->settings.min_insync_replicas) {
        cnk_admin_refuse(item, CHRONIK_EINVALIDASSIGNMENT,
                         "The topic has min.insync.replicas=%d, so %zu replica(s) could take no records with acks=all. "
                         "Lower that option first.",
                         (int)topic->settings.min_insync_replicas, a->node_count);
        return false;
    }
    item->id = topic->id;
    if (!item->assigned)
        turn_back(&now, ret_move, ret);
    else
        turn_to(&now, a, ret_move, ret);
    const bool moves = ret->count != now.count || memcmp(ret->node, now.node, now.count * sizeof now.node[0]) != 0;
    const bool pins = !ret_move->pinned && !admin->machine;
    if (!moves) *ret_move = cnk_meta_move_begin(topic, a->partition);
    ret_move->pinned |= pins;
    return moves || pins;
}

void cnk_admin_reassign(cnk_admin *admin) {
    const cnk_broker *broker = admin->home->broker;
    if (broker->nodes && !admin->machine)
        broker->hooks->check_moves(admin);
    else
        cnk_admin_reassign_propose(admin);
}

void cnk_admin_reassign_propose(cnk_admin *admin) {
    cnk_publisher *pub = admin->home->broker->publisher;
    cnk_meta_command command;
    size_t count = 0;
    int rc = 0;
    cnk_meta_command_init(&command);
    cnk_shard_feature_add_members(admin->home->broker, &command);
    for (size_t i = 0; i < admin->item_count; i++) {
        cnk_meta_list to;
        cnk_meta_move move;
        if (admin->items[i].error != 0 || !target_of(admin, &admin->items[i], &to, &move)) continue;
        cnk_meta_command_target(&command, &admin->items[i].id, &to, &move);
        count++;
    }
    if (count > 0)
        rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &admin->version);
    cnk_meta_command_free(&command);
    cnk_admin_home_everywhere(admin, rc);
}
